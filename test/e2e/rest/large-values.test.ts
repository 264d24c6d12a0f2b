/** Values of many MB on a cluster whose nodes are killed, and from clients that vanish. */
// Needs real time.
import { afterAll, beforeAll, describe, expect, test } from "bun:test";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { HutchClient } from "../../../src/client/index.ts";
import { describeUnless, lacking } from "../../harness/skips.ts";
import { ClusterProcess, hutch } from "../../harness/node-process.ts";

/** Whole programs start here, on a machine that may be busy. */

const PIECE_BYTES = 1024 * 1024;
/** More than lies in the buffers between two programs. */
const whole = Buffer.concat(
  Array.from({ length: 24 }, (_, index) => Buffer.alloc(PIECE_BYTES, index + 1)),
);
const directory = mkdtempSync(join(tmpdir(), "hutch-large-"));
let cluster;

beforeAll(async () => {
  cluster = await ClusterProcess.start(3, directory, { args: ["--partitions", "16"] });
  const set = ["buckets", "set", "media", "--value-bytes-max", "64MiB", "--url", cluster.url(0)];
  expect((await hutch(set)).stderr).toBe("");
});
afterAll(async () => {
  await cluster?.stop();
  rmSync(directory, { recursive: true, force: true });
});

/** Begins at the first of these nodes. */
const mediaAt = (urls) =>
  new HutchClient({ urls, routing: "any", platform: { random: () => 0 } }).bucket("media");

describe("the client", () => {
  test("sends an upload again to the next node when the first one dies", async () => {
    let openedCount = 0;
    const source = async function* () {
      openedCount++;
      for (let start = 0; start < whole.length; start += PIECE_BYTES) {
        if (start === 8 * PIECE_BYTES && openedCount === 1) await cluster.kill(0);
        yield whole.subarray(start, start + PIECE_BYTES);
      }
    };
    await mediaAt(cluster.urls).upload("film", source);
    expect(openedCount).toBe(2);
    await cluster.restart(0);
  });

  test("goes on with a download at the next node when the first one dies", async () => {
    const { stream, sizeBytes } = await mediaAt(cluster.urls.slice(1)).download("film");
    const digest = new Bun.CryptoHasher("sha256");
    let isKilled = false;
    for await (const bytes of stream) {
      digest.update(bytes);
      if (!isKilled) await cluster.kill(1);
      isKilled = true;
    }
    expect(sizeBytes).toBe(whole.length);
    expect(digest.digest("hex")).toBe(Bun.SHA256.hash(whole, "hex"));
    await cluster.restart(1);
  });
});

describeUnless(lacking("curl"))("curl", () => {
  const film = join(directory, "film");
  beforeAll(() => writeFileSync(film, whole));
  const curl = (...args) => Bun.spawn(["curl", "-sS", ...args], { stdout: "pipe", stderr: "pipe" });

  test("that vanishes in the middle leaves what was there, and nothing where nothing was", async () => {
    const media = mediaAt(cluster.urls);
    await media.put("old", "as it was");
    for (const key of ["old", "new"]) {
      const upload = curl("--limit-rate", "8M", "-T", film, cluster.key(0, "media", key));
      await Bun.sleep(1000);
      upload.kill("SIGKILL");
      expect(await upload.exited).not.toBe(0);
    }
    for (const index of [0, 1, 2]) {
      const here = mediaAt([cluster.url(index)]);
      expect([await here.get("old"), await here.get("new")]).toEqual(["as it was", undefined]);
    }
  });

  test("hears that a bucket takes no more, and how to raise that", async () => {
    await hutch(["buckets", "set", "small", "--value-bytes-max", "20MiB", "--url", cluster.url(0)]);
    for (const bucket of ["small", "demo"]) {
      const upload = curl("-T", film, cluster.key(1, bucket, "film"));
      const { code, detail } = await new Response(upload.stdout).json();
      expect([code, await upload.exited]).toEqual(["value-too-large", 0]);
      expect(detail).toContain(
        `\`hutch buckets set ${bucket} --value-bytes-max SIZE\` raises that`,
      );
    }
  });
});
