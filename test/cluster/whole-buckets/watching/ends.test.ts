/** Properties of a bucket that are set while it is watched, and a client that falls behind: all is told, or the watch ends. */
import { expect, test } from "bun:test";
import { EMPTY_BYTES, utf8 } from "../../../../src/base/bytes.ts";
import { BucketFeed } from "../../../../src/cluster/whole-buckets/watching/bucket-feed.ts";
import { Watch } from "../../../../src/cluster/whole-buckets/watching/watch.ts";
import { WatchedNodes } from "../../../../src/cluster/whole-buckets/watching/watched-nodes.ts";
import { SimCluster } from "../../../../src/simulator/cluster.ts";
import { listen } from "../../../support/listen.ts";
import { OneNode } from "../../../harness/parts/one-node.ts";

const KEYS = 20;
const LINES = { headers: { Accept: "application/x-ndjson" } };
const DAY_MS = 86_400_000;

/** A bucket is watched, then its properties are set, then it is written to. */
function watchedBefore(properties: object) {
  const cluster = new SimCluster("watched before", { nodes: 5 }).form();
  const watched = { told: new Set<string>(), hasEnded: false };
  const watch = async (): Promise<void> => {
    for await (const text of listen(cluster, 0, "/v1/watch/b", LINES))
      for (const [, key] of text.matchAll(/"key":"(\w+)"/g)) watched.told.add(key!);
    watched.hasEnded = true;
  };
  void watch();
  cluster.world.run(3000);
  const body = JSON.stringify(properties);
  expect(cluster.request(0, "/v1/buckets/b", { method: "PATCH", body }).status).toBe(200);
  for (let i = 0; i < KEYS; i++) {
    const put = cluster.request(i % 5, `/v1/kv/b/k${i}`, { method: "PUT", body: "x" });
    expect(put.status).toBe(204);
  }
  cluster.world.run(5000);
  return watched;
}

test("a bucket that gets one copy while it is watched is told as a whole", () => {
  const { told, hasEnded } = watchedBefore({ n: 1 });
  expect([told.size, hasEnded]).toEqual([KEYS, false]);
});

test("the watch of a bucket that becomes a cache ends", () => {
  const { hasEnded } = watchedBefore({ cache: { bytesMax: "1MiB", policy: "lru" } });
  expect(hasEnded).toBe(true);
});

test.each([
  [DAY_MS / 2, false],
  [2 * DAY_MS, true],
])("a client that reads nothing for %d ms has to begin anew: %p", async (pausedMs, hasToEnd) => {
  const node = await OneNode.start();
  Object.assign(node.local.config, { gcDelayMs: DAY_MS });
  const turn = async (ms) => {
    node.clock.advance(ms);
    for (let i = 0; i < 5; i++) await new Promise(setImmediate);
  };
  let count = 0;
  const watch = watchOf(node, ({ isFromNow }) => {
    const names = isFromNow ? [] : Array.from({ length: 1000 }, () => `00demo\0${count++}`);
    const keys = names.map((name) => ({ internalKey: utf8(name), etag: "0123456789abcdef" }));
    const reached = { ms: node.local.nowMs(), generation: 1, sequence: count };
    return { reached, after: EMPTY_BYTES, keys };
  });
  await watch.open();
  for (let i = 0; i < 100; i++) await turn(10);
  const before = count;
  await turn(pausedMs);
  expect(count).toBe(before);
  let hasEnded = false;
  const reading = (async () => {
    for await (const _ of watch);
    hasEnded = true;
  })();
  while (!hasEnded && count === before) await turn(100);
  expect(hasEnded).toBe(hasToEnd);
  watch.close();
  await turn(1000);
  await reading;
  await node.close();
});

/** Its own node answers so, and there is nothing under any key. */
function watchOf({ local, clients }, answer) {
  const feed = {
    answer: async (question) => answer(question),
    clock: { nowMs: () => local.nowMs() },
  };
  const reads = {
    read: ({ bucket }, request) => clients.keys.read(bucket.name, utf8("x"), request),
  };
  const nodes = new WatchedNodes(local, feed, reads);
  const request = { prefix: EMPTY_BYTES, since: "", withValues: false };
  return new Watch(new BucketFeed(nodes, "demo"), request);
}
