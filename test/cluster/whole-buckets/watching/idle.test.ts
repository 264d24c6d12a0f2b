/** Where nothing is written, a watcher costs next to nothing, and one that has gone nothing at all. */
import { expect, test } from "bun:test";
import { EMPTY_BYTES, utf8, utf8Text } from "../../../../src/base/bytes.ts";
import { ImportMarks } from "../../../../src/cluster/local/node/import-marks.ts";
import { ChangeFeed } from "../../../../src/cluster/whole-buckets/watching/change-feed.ts";
import { BucketFeed } from "../../../../src/cluster/whole-buckets/watching/bucket-feed.ts";
import { Watch } from "../../../../src/cluster/whole-buckets/watching/watch.ts";
import { WatchedNodes } from "../../../../src/cluster/whole-buckets/watching/watched-nodes.ts";
import { ManualClock } from "../../../harness/fakes/manual-clock.ts";
import { codeOf, OneNode } from "../../../harness/parts/one-node.ts";

const FROM_NOW = { prefix: EMPTY_BYTES, since: "", withValues: false };
const ALL = { ...FROM_NOW, since: "0" };

/** How much was waited for: whatever goes round and round waits again and again. */
class CountingClock extends ManualClock {
  waits = 0;

  after(delayMs, callback) {
    this.waits++;
    return super.after(delayMs, callback);
  }
}

async function start() {
  const clock = new CountingClock();
  const node = await OneNode.start({ clock });
  const watch = (request) => node.clients.listings.watch("demo", request);
  /** How often somebody waits anew in so many seconds. */
  const waitsIn = async (seconds) => {
    const before = clock.waits;
    for (let i = 0; i < 10 * seconds; i++) {
      clock.advance(100);
      for (let turn = 0; turn < 5; turn++) await new Promise(setImmediate);
    }
    return clock.waits - before;
  };
  return { node, watch, waitsIn };
}

async function read(events, told = []) {
  for await (const event of events) told.push(event);
}

test("a watcher waits a few times a second, and nobody waits for one that has gone, read or not", async () => {
  const { node, watch, waitsIn } = await start();
  await node.put("a", "1");
  const atRest = await waitsIn(60);
  const read1 = await watch(ALL);
  const reading = read(read1);
  const unread = await watch(FROM_NOW);
  const half = await watch(ALL);
  await half.next();
  expect(await waitsIn(60)).toBeLessThan(60 * 5);
  for (const events of [unread, half]) await events.return();
  void read1.return();
  await waitsIn(5);
  await reading;
  expect(await waitsIn(60)).toBe(atRest);
  await node.close();
});

test("a node that has an answer at once, always, is not asked without a pause", async () => {
  const { node } = await start();
  let asked = 0;
  const watch = watchOf(node, async () => {
    if (++asked > 10_000) throw new Error("asked again and again");
    return { reached: { ms: 1, generation: 1, sequence: 1 }, after: EMPTY_BYTES, keys: [] };
  });
  await watch.open();
  for (let ms = 0; ms < 1000; ms++) {
    node.clock.advance(1);
    await new Promise(setImmediate);
  }
  expect(asked).toBeWithin(100, 1001);
  watch.close();
  await node.close();
});

test("a watch does not begin where its feed fails, and asks nobody then", async () => {
  const { node, waitsIn } = await start();
  const atRest = await waitsIn(60);
  const watch = watchOf(node, async () => {
    throw new Error("A defect");
  });
  expect(await codeOf(watch.open())).toBe("internal");
  expect(await waitsIn(60)).toBe(atRest);
  await node.close();
});

test("watchers of different prefixes share one poll, and each gets only its own keys", async () => {
  const { node, waitsIn } = await start();
  const feed = new ChangeFeed(node.local, new ImportMarks(node.local));
  const asked: string[] = [];
  const answer = (question) => (asked.push(utf8Text(question.prefix)), feed.answer(question));
  const nodes = new WatchedNodes(node.local, { answer, clock: feed.clock });
  const read1 = [];
  nodes.read = async (_bucket, key) => (read1.push(utf8Text(key)), { name: {}, event: {} });
  const shared = new BucketFeed(nodes, "demo");
  const open = async (prefix) => {
    const request = { ...FROM_NOW, prefix: utf8(prefix) };
    const watch = new Watch(shared, request);
    await watch.open();
    void read(watch);
    return watch;
  };
  const watches = [await open("users/0/")];
  await waitsIn(5);
  expect(new Set(asked)).toEqual(new Set(["demo\0users/0/"]));
  for (let i = 1; i < 50; i++) watches.push(await open(`users/${i}/`));
  await waitsIn(5);
  asked.length = 0;
  await waitsIn(20);
  expect(asked.length).toBeLessThanOrEqual(11);
  expect(new Set(asked)).toEqual(new Set(["demo\0users/"]));
  for (const key of ["users/7/a", "users/x", "other", "users/49/b"]) {
    await node.put(key, "1");
    await waitsIn(1);
  }
  expect(read1).toEqual(["users/7/a", "users/49/b"]);
  expect(asked.length).toBeLessThanOrEqual(20);
  for (const watch of watches) watch.close();
  feed.stop();
  await node.close();
});

/** Its own node answers so. */
function watchOf({ local }, answer) {
  const feed = { answer, clock: { nowMs: () => local.nowMs() } };
  return new Watch(new BucketFeed(new WatchedNodes(local, feed), "demo"), FROM_NOW);
}
