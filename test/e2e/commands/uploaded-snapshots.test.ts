/** Node snapshots of real nodes are uploaded to a directory and to a real S3 server, and fetched again. */
// Needs real time.
import { afterAll, beforeAll, describe, expect, test } from "bun:test";
import * as fs from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { DirectoryPlace } from "../../../src/backup/places/directory-place.ts";
import {
  hasUploadedSnapshots,
  verifyUploadedSnapshots,
} from "../../../src/cli/snapshots/verify.ts";
import { askWith } from "../../released/cluster.ts";
import { contentsOf } from "../../released/contents.ts";
import { writeKinds } from "../../released/kinds.ts";
import { keysIn, readsOf, sendTo } from "../../released/reads.ts";
import { until } from "../../harness/until.ts";
import { untilAllUp } from "../../harness/cluster-eyes.ts";
import { S3Server, WHY_NO_S3 } from "../../harness/s3-server.ts";
import { ClusterProcess, type Finished, hutch, startCommand } from "../../harness/node-process.ts";
import { freePort } from "../../harness/free-port.ts";
import { testUnless } from "../../harness/skips.ts";

const NODES = ["n1", "n2", "n3"];
/** Writes go on during an upload, but leave the processor to it. */
const WRITE_PAUSE_MS = 20;
const PIECE = /\/files\/[^/]+$/;

interface Uploaded {
  readonly uploadedBytes: number;
  readonly reusedBytes: number;
  readonly missing: readonly string[];
}

let directory = "";
let cluster: ClusterProcess;
let s3: S3Server | undefined;

const environmentWith = (more: Record<string, string> = {}): Record<string, string> => ({
  HUTCH_URL: cluster.url(0),
  ...s3?.environment,
  ...more,
});

function run(words: string, more?: Record<string, string>): Promise<Finished> {
  return hutch(["snapshot", ...words.split(" ")], { environment: environmentWith(more) });
}

async function jsonOf<T>(words: string): Promise<T> {
  const { exitCode, stdout, stderr } = await run(`${words} --json`);
  expect([exitCode, exitCode === 0 ? "" : stderr]).toEqual([0, ""]);
  return JSON.parse(stdout) as T;
}

const take = (words: string): Promise<Uploaded> => jsonOf(`take ${words}`);

async function statesIn(place: string): Promise<readonly string[]> {
  type Listing = { snapshots: { name: string; state: string }[] };
  const { snapshots } = await jsonOf<Listing>(`ls --from ${place}`);
  return snapshots.map(({ name, state }) => `${name} ${state}`);
}

/** Makes a directory that holds the uploaded snapshot `old`. Only the first call uploads it. */
async function placeWithOldSnapshot(name: string): Promise<string> {
  const [original, place] = [join(directory, "original"), join(directory, name)];
  if (!fs.existsSync(original)) await take(`old --to ${original}`);
  fs.cpSync(original, place, { recursive: true });
  return place;
}

const localSnapshots = (): readonly string[] =>
  fs.readdirSync(join(cluster.dataDir(0), "snapshots"));

const verify = (path: string): Promise<void> => verifyUploadedSnapshots(new DirectoryPlace(path));

/** Forwards to `target`, unless `intercept` returns a response. */
function proxyTo(
  target: string,
  intercept: (request: Request, path: string) => Promise<Response | undefined>,
): Bun.Server<undefined> {
  return Bun.serve({
    hostname: "127.0.0.1",
    port: 0,
    idleTimeout: 60,
    async fetch(request) {
      const { pathname, search } = new URL(request.url);
      const { method, headers } = request;
      const body = method === "PUT" || method === "POST" ? await request.bytes() : null;
      const own = await intercept(request, pathname);
      return own ?? fetch(target + pathname + search, { method, headers, body });
    },
  });
}

/** Starts an upload, and holds it when it has read `count` pieces from the nodes. */
async function heldUpload(words: string, count: number, more: Record<string, string> = {}) {
  const [held, released] = [Promise.withResolvers<void>(), Promise.withResolvers<undefined>()];
  let pieces = 0;
  const proxy = proxyTo(cluster.url(0), async (_, path) => {
    if (!PIECE.test(path) || ++pieces <= count) return undefined;
    held.resolve();
    return released.promise;
  });
  const environment = environmentWith({ HUTCH_URL: proxy.url.origin, ...more });
  const command = startCommand(["snapshot", "take", ...words.split(" ")], { environment });
  await Promise.race([held.promise, command.exited]);
  return {
    command,
    release: (): void => released.resolve(undefined),
    [Symbol.dispose]: (): void => void proxy.stop(true),
  };
}

beforeAll(async () => {
  directory = fs.mkdtempSync(join(tmpdir(), "hutch-e2e-"));
  if (WHY_NO_S3 === undefined) s3 = await S3Server.start();
  // No compaction runs, so the tests know which files are new.
  const levels = ["--level0-trigger", "90", "--level0-slowdown", "100", "--level0-stop", "200"];
  cluster = await ClusterProcess.start(3, directory, {
    args: ["--partitions", "16", ...levels],
    argsOf: (index) => ["--audit-log", join(directory, `audit-${index}`)],
  });
  await untilAllUp(cluster);
  const ask = askWith(sendTo(cluster.url(0)));
  await writeKinds(ask);
  // Random values make a file of more than one piece.
  for (let index = 0; index < 100; index++) {
    const body = crypto.getRandomValues(new Uint8Array(50_000));
    await ask(`PUT /v1/kv/plain/k${index}`, { body, headers: { "X-Consistency": "ALL" } });
  }
});

afterAll(async () => {
  await cluster.stop();
  await s3?.stop();
  fs.rmSync(directory, { recursive: true, force: true });
});

describe("in a directory", () => {
  test("a second upload is incremental, and --keep removes only files that no snapshot needs", async () => {
    const place = join(directory, "incremental");
    expect(await hasUploadedSnapshots(new DirectoryPlace(place))).toBe(false);
    const first = await take(`one --to ${place}`);
    expect(first.uploadedBytes).toBeGreaterThan(15_000_000);
    await fetch(cluster.key(0, "plain", "few"), { method: "PUT", body: "writes" });
    const second = await take(`two --to ${place} --keep 1`);
    expect(second.uploadedBytes).toBeLessThan(first.uploadedBytes / 5);
    expect([await statesIn(place), localSnapshots()]).toEqual([["two complete"], []]);
    await verify(place);
    expect((await run(`take two --to ${place}`)).exitCode).toBe(78);
    expect(fs.readFileSync(join(directory, "audit-0"), "utf8")).toContain("/files/IDENTITY");
    const metrics = await (await fetch(`${cluster.url(0)}/metrics`)).text();
    expect(metrics).toMatch(/backup_last_success\S+kind="snapshot"\} [1-9]/);
    expect((await run(`rm two --from ${place} --yes`)).exitCode).toBe(0);
    expect(fs.readdirSync(join(place, "node-files", "n1"))).toEqual([]);
  });

  test("an upload that was killed continues, and leaves one snapshot on the nodes at most", async () => {
    const place = join(directory, "interrupted");
    for (const name of ["abandoned", "again"]) {
      // Nine pieces are in flight at most, so some files are complete by then. Their sizes depend on timing.
      using upload = await heldUpload(`${name} --to ${place}`, name === "abandoned" ? 8 : 13);
      await upload.command.end("SIGKILL");
      expect(localSnapshots()).toHaveLength(1);
    }
    expect(await statesIn(place)).toEqual(["abandoned unfinished", "again unfinished"]);
    await expect(verify(place)).rejects.toThrow("none is complete");
    const { exitCode, stdout, stderr } = await run(`take again --to ${place}`);
    expect([exitCode, localSnapshots()]).toEqual([0, []]);
    expect(stdout).toMatch(/, reused [1-9]/);
    expect(stderr).toMatch(/continuing the upload.*cluster's secret/s);
    await verify(place);
  });

  test("a removal keeps the files that an upload in progress reuses", async () => {
    const place = await placeWithOldSnapshot("concurrent");
    using upload = await heldUpload(`new --to ${place}`, 0);
    expect((await run(`rm old --from ${place} --yes`)).exitCode).toBe(0);
    upload.release();
    expect(await upload.command.exited).toBe(0);
    await verify(place);
  });

  test("an upload whose files vanish writes no manifest", async () => {
    const place = await placeWithOldSnapshot("vanishing");
    using upload = await heldUpload(`new --to ${place}`, 0);
    fs.rmSync(join(place, "node-files"), { recursive: true });
    upload.release();
    expect(await upload.command.exited).toBe(74);
    expect(await statesIn(place)).toContain("new unfinished");
  });

  test("uploads per node make one snapshot, and only the last one removes older snapshots", async () => {
    const place = await placeWithOldSnapshot("per-node");
    await take("new");
    expect((await take(`new --to ${place} --node n2 --keep 1`)).missing).toEqual(["n1", "n3"]);
    expect(await statesIn(place)).toEqual(["new partial", "old complete"]);
    await take(`new --to ${place} --node n1,n3 --keep 1`);
    expect(await statesIn(place)).toEqual(["new complete"]);
    expect(localSnapshots()).toContain("new");
  });

  test("a damaged file fails verify and fetch, no node starts from the rest, and an upload heals it", async () => {
    const place = await placeWithOldSnapshot("damaged");
    const files = join(place, "node-files", "n1");
    const table = join(
      files,
      fs.readdirSync(files).find((name) => /\.sst-\w+$/.test(name))!,
    );
    const bytes = fs.readFileSync(table);
    bytes[10]! ^= 1;
    fs.writeFileSync(table, bytes);
    await expect(verify(place)).rejects.toThrow("old is damaged");
    const dataDir = join(directory, "half");
    const fetching = `fetch old --from ${place} --node n1 --data-dir ${dataDir}`;
    expect(await run(fetching)).toMatchObject({
      exitCode: 74,
      stderr: expect.stringContaining("SHA-256"),
    });
    const addresses = ["--listen", `127.0.0.1:${freePort()}`, "--peer", `127.0.0.1:${freePort()}`];
    expect((await hutch(["serve", "--data-dir", dataDir, ...addresses])).exitCode).toBe(78);
    fs.rmSync(table);
    await take(`two --to ${place}`);
    await verify(place);
    expect((await run(fetching)).exitCode).toBe(0);
    expect((await run(fetching)).exitCode).toBe(73);
  });

  test("the advice for a damaged manifest removes the upload, and no snapshot of a node", async () => {
    const place = await placeWithOldSnapshot("bad-manifest");
    await take("old");
    const folder = join(place, "node-snapshots", "old");
    for (const name of fs.readdirSync(folder)) fs.writeFileSync(join(folder, name), "damaged");
    const { stderr } = await run(`verify ${place}`);
    const [, advised] = /`hutch snapshot (rm[^`]*)`/.exec(stderr)!;
    const removal = advised!.replace("NAME", "old").replace("PLACE", place);
    expect((await run(`${removal} --yes`)).exitCode).toBe(0);
    expect([await statesIn(place), localSnapshots().includes("old")]).toEqual([[], true]);
    await run("rm old --yes");
  });

  test("a file with a known name and length but other content is uploaded again", async () => {
    const place = join(directory, "reused-numbers");
    await take("first --node n1");
    const snapshots = join(cluster.dataDir(0), "snapshots");
    fs.cpSync(join(snapshots, "first"), join(snapshots, "second"), { recursive: true });
    const name = fs.readdirSync(join(snapshots, "second")).find((one) => one.endsWith(".sst"))!;
    const bytes = fs.readFileSync(join(snapshots, "second", name));
    bytes[10]! ^= 1;
    fs.writeFileSync(join(snapshots, "second", name), bytes);
    await take(`first --to ${place} --node n1`);
    expect((await take(`second --to ${place} --node n1`)).uploadedBytes).toBe(bytes.length);
  });

  test("a node serves no file outside its snapshots", async () => {
    const files = `${cluster.url(0)}/v1/admin/snapshots`;
    const paths = [
      "first/files/..%2F..%2FIDENTITY",
      "..%2F/files/IDENTITY",
      "none/files",
      "first/files/CURRENT?offset=-1",
    ];
    const statuses = paths.map(async (path) => (await fetch(`${files}/${path}`)).status);
    expect(await Promise.all(statuses)).toEqual([404, 400, 404, 400]);
  });
});

testUnless(WHY_NO_S3)(
  "object storage that is full, vanishes or refuses the credentials gets no manifest and keeps older snapshots",
  async () => {
    const place = "s3://backups/faults";
    await take(`good --to ${place}`);
    const failing = `take bad --to ${place} --keep 1`;
    expect(await run(failing, { AWS_SECRET_ACCESS_KEY: "wrong" })).toMatchObject({
      exitCode: 77,
      stderr: expect.stringContaining("refuses the credentials"),
    });
    const full = "<Error><Code>XMinioStorageFull</Code><Message>Storage is full</Message></Error>";
    await using proxy = proxyTo(s3!.environment["AWS_ENDPOINT_URL"]!, async ({ method }, path) =>
      method === "PUT" && path.includes("node-files")
        ? new Response(full, { status: 507 })
        : undefined,
    );
    expect(await run(failing, { AWS_ENDPOINT_URL_S3: proxy.url.origin })).toMatchObject({
      exitCode: 74,
      stderr: expect.stringContaining("the storage is full"),
    });
    using upload = await heldUpload(`bad --to ${place} --keep 1`, 0, { AWS_MAX_ATTEMPTS: "3" });
    await s3!.kill();
    upload.release();
    expect(await upload.command.exited).toBe(69);
    await s3!.resume();
    expect(await statesIn(place)).toEqual(["good complete", "bad unfinished"]);
    await verify(join(s3!.objects, "faults"));
  },
);

testUnless(WHY_NO_S3)(
  "the worst day: upload under load, lose all disks, fetch, start at other addresses, compare every key",
  async () => {
    const place = "s3://backups/worst";
    const send = sendTo(cluster.url(0));
    const ask = askWith(send);
    const contents = await contentsOf(async (path) => (await ask(`GET ${path}`)).text());
    const reads = await readsOf(send, keysIn(contents));
    expect(reads.length).toBeGreaterThan(130);
    const properties = await (await ask("GET /v1/buckets?complete=1")).text();
    let written = 0;
    let isLoading = true;
    const load = (async (): Promise<void> => {
      for (; isLoading && written < 20_000; written++) {
        await ask(`PUT /v1/kv/plain/load${written}`, { body: `value ${written}` });
        await Bun.sleep(WRITE_PAUSE_MS);
      }
    })();
    await take(`early --to ${place}`);
    await until(
      "writes are acknowledged",
      async () => written,
      (count) => count > 10,
    );
    const writtenBefore = written;
    await take(`late --to ${place} --keep 1`);
    isLoading = false;
    await load;

    await cluster.kill(2);
    expect((await run(`take lacking --to ${place}`)).exitCode).toBe(69);
    expect(await statesIn(place)).toEqual(["late complete"]);
    await cluster.stop();
    const restored = join(directory, "restored");
    for (const [index, node] of NODES.entries()) {
      fs.rmSync(cluster.dataDir(index), { recursive: true });
      const fetched = await run(
        `fetch late --from ${place} --node ${node} --data-dir ${join(restored, node)}`,
      );
      expect(fetched).toMatchObject({ exitCode: 0, stderr: "" });
    }
    cluster = await ClusterProcess.start(3, restored);
    const again = sendTo(cluster.url(1));
    const strong = reads.filter(({ bucket }) => bucket.startsWith("strong"));
    const statuses = (): Promise<number[]> =>
      Promise.all(
        strong.map(async ({ bucket, key }) => (await again(`/v1/kv64/${bucket}/${key}`)).status),
      );
    await until(
      "strong buckets answer",
      statuses,
      (all) => all.every((status) => status < 500),
      60_000,
    );
    expect(await readsOf(again, reads)).toEqual(reads);
    expect(await (await again("/v1/buckets?complete=1")).text()).toBe(properties);
    expect(writtenBefore).toBeGreaterThan(10);
    for (let index = 0; index < writtenBefore; index++)
      expect(await (await again(`/v1/kv/plain/load${index}`)).text()).toBe(`value ${index}`);
  },
);
