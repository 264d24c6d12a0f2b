/** A strong bucket on real nodes: names that many want while nodes die, and the holder of a lease that sleeps through its end. */
// Needs real time.
import { afterAll, beforeAll, expect, test } from "bun:test";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { Archive } from "../../../examples/lease.ts";
import { HutchClient } from "../../../src/client/index.ts";
import { untilAllUp } from "../../harness/cluster-eyes.ts";
import { sliced } from "../../support/long-run.ts";
import { ROOT } from "../../harness/pages.ts";
import { ClusterProcess } from "../../harness/node-process.ts";

const CLIENTS = 100;
const NAMES = sliced(12, 6);
const directory = mkdtempSync(join(tmpdir(), "hutch-strong-"));
let cluster: ClusterProcess;

beforeAll(async () => {
  cluster = await ClusterProcess.start(3, directory, { args: ["--partitions", "16"] });
  await untilAllUp(cluster);
  for (const bucket of ["names", "locks"]) {
    const sent = { method: "PUT", body: '{"strong":true}' };
    expect((await fetch(`${cluster.url(0)}/v1/buckets/${bucket}`, sent)).status).toBe(200);
  }
});
afterAll(async () => {
  await cluster?.stop();
  rmSync(directory, { recursive: true, force: true });
});

test("a name that a hundred want at once has one owner, each time, while nodes die", async () => {
  const clients = [0, 1, 2].map((first) => {
    const urls = [0, 1, 2].map((index) => cluster.url((first + index) % 3));
    return new HutchClient({ urls }).bucket("names");
  });
  /** `undefined` where nobody knows. */
  const claim = async (name, index) => {
    try {
      await clients[index % 3].put(name, `c${index}`, { ifNoneMatch: "*", context: "" });
      return true;
    } catch (error) {
      if (error.code === "precondition-failed") return false;
      expect(error.retry).not.toBe("no");
      return undefined;
    }
  };
  for (let number = 0; number < NAMES; number++) {
    const name = `name-${number}`;
    const claims = Promise.all(Array.from({ length: CLIENTS }, (_, index) => claim(name, index)));
    const victim = number % 3;
    if (number % 2 === 0) await cluster.kill(victim);
    const heard = await claims;
    const owner = await clients[(victim + 1) % 3].get(name);
    const winners = heard.flatMap((isMine, index) => (isMine ? [`c${index}`] : []));
    expect(winners.length).toBeLessThan(2);
    if (number % 2 === 1) expect(winners).toHaveLength(1);
    // A client that was told that the name is another's does not have it.
    expect(heard[Number(owner.slice(1))]).not.toBe(false);
    if (winners.length === 1) expect(owner).toBe(winners[0]);
    if (number % 2 === 0) await cluster.restart(victim);
  }
});

test("examples/lease.ts: a holder that sleeps through the end of its lease writes nothing more", async () => {
  const archive = new Archive();
  const server = Bun.serve({ port: 0, hostname: "127.0.0.1", fetch: archive.fetch });
  const start = () =>
    Bun.spawn([process.execPath, join(ROOT, "examples/lease.ts")], {
      env: {
        ...process.env,
        BUN_BE_BUN: "1",
        HUTCH_URL: cluster.urls.join(","),
        ARCHIVE_URL: `${server.url}`,
      },
      stdio: ["ignore", "pipe", "inherit"],
    });
  const writers = [start()];
  const untilPages = async (writer) => {
    const count = () => archive.pages.filter((page) => page.includes(`${writer.pid} `)).length;
    for (const wanted = count() + 3; count() < wanted;) await Bun.sleep(20);
  };
  try {
    const [sleeper] = writers;
    await untilPages(sleeper);
    sleeper.kill("SIGSTOP");
    const next = start();
    writers.push(next);
    await untilPages(next);
    const before = archive.pages.filter((page) => page.includes(`${sleeper.pid} `)).length;
    sleeper.kill("SIGCONT");
    expect(await sleeper.stdout.text()).toMatch(/the archive has refused it|its lease is lost/);
    expect(archive.pages.filter((page) => page.includes(`${sleeper.pid} `))).toHaveLength(before);
  } finally {
    for (const writer of writers) writer.kill("SIGKILL");
    await server.stop(true);
  }
});
