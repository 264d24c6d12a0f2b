/** Watches that fall behind miss nothing, hold bounded memory, and delay no other. */
import { expect, test } from "bun:test";
import { EMPTY_BYTES, utf8, utf8Text } from "../../../../src/base/bytes.ts";
import { HutchError } from "../../../../src/base/errors.ts";
import { BucketFeed } from "../../../../src/cluster/whole-buckets/watching/bucket-feed.ts";
import { stateName } from "../../../../src/cluster/whole-buckets/watching/delivered-states.ts";
import { Watch } from "../../../../src/cluster/whole-buckets/watching/watch.ts";
import { WatchedNodes } from "../../../../src/cluster/whole-buckets/watching/watched-nodes.ts";
import { codeOf, OneNode } from "../../../harness/parts/one-node.ts";
import { Marker } from "../../../../src/cluster/whole-buckets/watching/marker.ts";

const ETAG = "0123456789abcdef";

/** A feed over a log of names. Keys in `unreadable` cannot be read, and markers before `lost.ms` are too old. */
async function start() {
  const node = await OneNode.start();
  const nowMs = () => node.local.nowMs();
  const [log, unreadable, lost] = [[], new Set(), { ms: 0 }];
  const answer = async ({ isFromNow, since }) => {
    const isByTime = !isFromNow && since.generation === 0;
    if (isByTime && since.ms < lost.ms) throw new HutchError("too-old", "Restored");
    const from = isByTime ? log.filter(({ ms }) => ms < since.ms).length : since.sequence;
    const sequence = isFromNow ? log.length : Math.min(log.length, from + 1000);
    const reached = { ms: sequence < log.length ? 0 : nowMs(), generation: 1, sequence };
    return { reached, after: EMPTY_BYTES, keys: isFromNow ? [] : log.slice(from, sequence) };
  };
  const nodes = new WatchedNodes(node.local, { answer, clock: { nowMs } });
  nodes.read = async (_bucket, key) =>
    unreadable.has(utf8Text(key)) ? undefined : { name: stateName(key, ETAG), event: { key } };
  const feed = new BucketFeed(nodes, "demo");
  return {
    nodes,
    feed,
    unreadable,
    lost,
    nowMs,
    write: (key) => log.push({ ms: nowMs(), internalKey: utf8(`00demo\0${key}`), etag: ETAG }),
    watch: (prefix, since?) =>
      new Watch(feed, { prefix: utf8(prefix), since: "", withValues: false }, since),
    async run(ms) {
      for (let passed = 0; passed < ms; passed += 10) {
        node.clock.advance(10);
        await new Promise(setImmediate);
      }
    },
    [Symbol.asyncDispose]: () => (feed.close(), node.close()),
  };
}

function read(watch) {
  const seen = { keys: new Set(), markerMs: 0 };
  void (async () => {
    for await (const events of watch)
      for (const { key, marker } of events) {
        if (key !== undefined) seen.keys.add(utf8Text(key));
        if (marker !== undefined) seen.markerMs = Marker.parse(marker).ms;
      }
  })();
  return seen;
}

test.each([1, 7])(
  "%d stalled watches run full beside a reading one, and then catch up",
  async (count) => {
    await using world = await start();
    const watches = Array.from({ length: count + 1 }, () => world.watch(""));
    await Promise.all([...watches.map((watch) => watch.open()), world.run(100)]);
    const prompt = read(watches.pop());
    for (let key = 0; key < 12_000; key++) {
      world.write(key);
      if (key % 500 === 0) await world.run(100);
    }
    await world.run(3000);
    expect([prompt.keys.size, world.feed.lateCount]).toEqual([12_000, count]);
    expect(world.nodes.pendingCount).toBeLessThanOrEqual(Math.min(count * 10_000, 50_000));
    const late = watches.map(read);
    await world.run(5000);
    expect(late.map(({ keys }) => keys.size)).toEqual(watches.map(() => 12_000));
    expect([world.feed.lateCount, world.nodes.pendingCount]).toEqual([0, 0]);
  },
);

test("an unreadable key holds back the marker of its own watch alone", async () => {
  await using world = await start();
  const watches = [world.watch("a"), world.watch("b")];
  await Promise.all([...watches.map((watch) => watch.open()), world.run(100)]);
  const [held, free] = watches.map(read);
  const writtenMs = world.nowMs();
  world.unreadable.add("a1");
  for (const key of ["a1", "a2", "b1"]) world.write(key);
  await world.run(3000);
  expect([...held.keys, ...free.keys]).toEqual(["a2", "b1"]);
  expect([held.markerMs > writtenMs, free.markerMs > writtenMs]).toEqual([false, true]);
  world.unreadable.clear();
  await world.run(3000);
  expect([held.keys.size, held.markerMs > writtenMs]).toEqual([2, true]);
});

test("of the watches that share a catch-up, only those from before a loss are too old", async () => {
  await using world = await start();
  world.lost.ms = Math.floor(world.nowMs() / 1000) * 1000 - 500;
  const codes = [1, -1, 2, -2].map((ms) =>
    codeOf(world.watch("", new Marker(world.lost.ms + ms, new Map())).open()),
  );
  await world.run(500);
  expect((await Promise.all(codes)).map((code) => code === "too-old")).toEqual([
    false,
    true,
    false,
    true,
  ]);
});
