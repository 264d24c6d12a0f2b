/** A cache on real nodes: what it shows while a node dies and comes back, and what clients of Redis make of it. */
// Needs real time.
import { afterAll, beforeAll, expect, test } from "bun:test";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { Redis } from "ioredis";
import { HutchClient } from "../../../src/client/index.ts";
import { untilAllUp } from "../../harness/cluster-eyes.ts";
import { ClusterProcess, NodeProcess } from "../../harness/node-process.ts";
import { freePort } from "../../harness/free-port.ts";

/** Whole programs start and stop here, on a machine that may be busy. */

const KEYS = Array.from({ length: 60 }, (_, index) => `k${index}`);
const directory = mkdtempSync(join(tmpdir(), "hutch-caches-"));
const makeCache = async (url, bucket) => {
  const sent = { method: "PUT", body: `{"cache":{"bytesMax":"1MiB"}}` };
  expect((await fetch(`${url}/v1/buckets/${bucket}`, sent)).status).toBe(200);
};
let cluster;

beforeAll(async () => {
  cluster = await ClusterProcess.start(3, directory, { args: ["--partitions", "16"] });
  await untilAllUp(cluster);
  await makeCache(cluster.url(0), "pages");
});
afterAll(async () => {
  await cluster?.stop();
  rmSync(directory, { recursive: true, force: true });
});

test("a node dies, others take over its keys, and nothing old is there when it is back", async () => {
  const buckets = [0, 1, 2].map((index) =>
    new HutchClient({ urls: [cluster.url(index)], retries: 0 }).bucket("pages"),
  );
  /** Tried until a node takes it: what is silent is given up after some seconds. */
  const put = async (bucket, key, value) => {
    for (const endMs = Date.now() + 60_000; ; await Bun.sleep(100))
      try {
        return await bucket.put(key, value);
      } catch (error) {
        expect(error.retry).not.toBe("no");
        if (Date.now() > endMs) throw error;
      }
  };
  const shown = (bucket) => Promise.all(KEYS.map((key) => bucket.get(key)));
  /** What is written in the first moments of a new order of nodes is let go once. */
  const untilKept = async (writer, reader, value) => {
    for (let isKept = false; !isKept;) {
      for (const key of KEYS) await put(writer, key, value);
      await Bun.sleep(1000);
      const values = await shown(reader);
      expect(values.every((each) => each === value || each === undefined)).toBe(true);
      isKept = !values.includes(undefined);
    }
  };
  await untilKept(buckets[0], buckets[2], "old");
  await cluster.kill(1);
  await untilKept(buckets[0], buckets[2], "new");
  await cluster.restart(1);
  await untilAllUp(cluster);
  for (const bucket of buckets) expect(await shown(bucket)).not.toContain("old");
  await untilKept(buckets[1], buckets[0], "newest");
});

test("ioredis: counts, ends and lists, and a list of keys that there is not", async () => {
  const redisPort = freePort();
  const args = ["--redis-port", `${redisPort}`, "--redis-buckets", "limits"];
  const node = await NodeProcess.start(join(directory, "alone"), { args });
  const redis = new Redis(redisPort, "127.0.0.1");
  try {
    await makeCache(node.url, "limits");
    expect(await redis.set("lock", "ann", "EX", 60, "NX")).toBe("OK");
    expect(await redis.set("lock", "bob", "EX", 60, "NX")).toBeNull();
    const counts = await Promise.all(Array.from({ length: 100 }, () => redis.incr("hits")));
    expect(counts.at(-1)).toBe(100);
    expect(await redis.multi().rpush("list", "a", "b").lrange("list", 0, -1).exec()).toEqual([
      [null, 2],
      [null, ["a", "b"]],
    ]);
    expect(await redis.mget("lock", "none")).toEqual(["ann", null]);
    expect(await redis.pexpire("hits", 50)).toBe(1);
    await Bun.sleep(100);
    expect(await redis.get("hits")).toBeNull();
    await expect(redis.keys("*")).rejects.toThrow("it is a cache");
  } finally {
    redis.disconnect();
    await node.end("SIGTERM");
  }
});
