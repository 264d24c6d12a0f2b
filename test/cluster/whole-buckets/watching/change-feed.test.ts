import { expect, spyOn, test } from "bun:test";
import { utf8, utf8Text } from "../../../../src/base/bytes.ts";
import { HutchError } from "../../../../src/base/errors.ts";
import type {
  Changes,
  ChangesQuestion,
} from "../../../../src/cluster/whole-buckets/watching/changes-message.ts";
import { ImportMarks } from "../../../../src/cluster/local/node/import-marks.ts";
import { ChangeFeed } from "../../../../src/cluster/whole-buckets/watching/change-feed.ts";
import { WriteBatch } from "../../../../src/storage/store.ts";
import { OneNode, codeOf } from "../../../harness/parts/one-node.ts";

/** Beside that of the node's own coordinator. */
const feedOf = (node: OneNode): ChangeFeed =>
  new ChangeFeed(node.local, new ImportMarks(node.local));
const NOTHING = new Uint8Array(0);
const DAY_MS = 86_400_000;
const START = { ms: 0, generation: 0, sequence: 0 };
const ASK: ChangesQuestion = {
  isFromNow: false,
  prefix: utf8("demo\0"),
  since: START,
  after: NOTHING,
  waitMs: 0,
};

const keysOf = ({ keys }: Changes): string[] =>
  keys.map(({ internalKey }) => utf8Text(internalKey.slice(2 + "demo\0".length))!).sort();

test("names each key of the bucket that has changed since a position, once, deleted ones too", async () => {
  const node = await OneNode.start();
  const feed = feedOf(node);
  await node.put("early", "1");
  const { reached: since, keys } = await feed.answer({ ...ASK, isFromNow: true });
  expect(keys).toEqual([]);
  await node.put("a", "1");
  await node.put("a", "2");
  await node.put("other", "1", {}, "demo2");
  await node.delete("early");
  const changes = await feed.answer({ ...ASK, since });
  expect(keysOf(changes)).toEqual(["a", "early"]);
  const { etag } = await node.get("a");
  expect(changes.keys.map((one) => one.etag)).toContain(etag);
  expect(keysOf(await feed.answer({ ...ASK, since: changes.reached }))).toEqual([]);
  expect(keysOf(await feed.answer({ ...ASK, since, prefix: utf8("demo\0ea") }))).toEqual(["early"]);
  await node.close();
});

test("the store tells the same as the notes, piece by piece, and so does the next process by the time", async () => {
  const node = await OneNode.start();
  await node.put("before", "1");
  node.clock.advance(3 * 60_000);
  await node.put("on the minute", "1");
  node.clock.advance(60_000);
  const { reached } = await feedOf(node).answer({ ...ASK, isFromNow: true });
  await Promise.all(Array.from({ length: 1500 }, (_, i) => node.put(`k${i}`, "1")));
  await node.opened.store.flush();
  const next = await node.restart();
  const found = new Set<string>();
  const feed = feedOf(next);
  let after = NOTHING;
  let pieces = 0;
  do {
    const changes = await feed.answer({ ...ASK, since: reached, after });
    for (const key of keysOf(changes)) found.add(key);
    ({ after } = changes);
    pieces++;
  } while (after.length > 0);
  expect(pieces).toBe(2);
  expect([...found].filter((key) => key.startsWith("k"))).toHaveLength(1500);
  expect(found.has("before")).toBe(false);
  await next.close();
});

test("a question waits for the next change under its prefix, and no longer than it may", async () => {
  const node = await OneNode.start();
  const feed = feedOf(node);
  const { reached: since } = await feed.answer({ ...ASK, isFromNow: true });
  const waiting = feed.answer({ ...ASK, since, waitMs: 5000 });
  await node.put("x", "1", {}, "demo2");
  await node.put("a", "1");
  expect(keysOf(await waiting)).toEqual(["a"]);
  const { reached } = await feed.answer({ ...ASK, since });
  const inVain = feed.answer({ ...ASK, since: reached, waitMs: 5000 });
  for (let i = 0; i < 20; i++) await Promise.resolve();
  node.clock.advance(5000);
  expect(keysOf(await inVain)).toEqual([]);
  await node.close();
});

test("nothing is named, and no position given, before it is on the disk", async () => {
  const node = await OneNode.start();
  const feed = feedOf(node);
  const { reached: since } = await feed.answer({ ...ASK, isFromNow: true });
  const { store } = node.opened;
  const before = store.lastSequence;
  const written = node.put("a", "1");
  while (store.lastSequence === before) await Promise.resolve();
  const newest = store.lastSequence;
  expect(store.whenDurable(newest)).toBeDefined();
  const [changes, position] = await Promise.all([
    feed.answer({ ...ASK, since }).then((answer) => [answer, store.whenDurable(newest)] as const),
    feed.answer({ ...ASK, isFromNow: true }).then(() => store.whenDurable(newest)),
  ]);
  expect(keysOf(changes[0])).toEqual(["a"]);
  expect([changes[1], position]).toEqual([undefined, undefined]);
  await written;
  await node.close();
});

test("a change is named also where its note goes while the disk is waited for", async () => {
  const node = await OneNode.start();
  const feed = feedOf(node);
  const { reached: since } = await feed.answer({ ...ASK, isFromNow: true });
  const { store } = node.opened;
  const before = store.lastSequence;
  const written = node.put("a", "1");
  while (store.lastSequence === before) await Promise.resolve();
  const asked = feed.answer({ ...ASK, since });
  for (let i = 0; i < 20_000; i++) feed.changing(new WriteBatch(), 0, 3, utf8(`00other${i}`));
  expect(keysOf(await asked)).toEqual(["a"]);
  await written;
  await node.close();
});

test("a node that ends responds to waiting requests, and refuses later ones", async () => {
  const node = await OneNode.start();
  const feed = feedOf(node);
  const { reached: since } = await feed.answer({ ...ASK, isFromNow: true });
  const waiting = feed.answer({ ...ASK, since, waitMs: 5000 });
  for (let i = 0; i < 20; i++) await Promise.resolve();
  feed.stop();
  expect(keysOf(await waiting)).toEqual([]);
  expect(await codeOf(feed.answer({ ...ASK, since, waitMs: 5000 }))).toBe("shutting-down");
  await node.close();
});

test("a change that was refused is no news, however often somebody asks", async () => {
  for (const refuse of [
    ({ disk }) => disk.faults.failNth("append", 1, "no-space"),
    ({ opened: { store } }) => spyOn(store, "apply").mockImplementationOnce(noDescriptor),
  ]) {
    const node = await OneNode.start();
    const feed = feedOf(node);
    await node.put("a", "1");
    const { reached: since } = await feed.answer({ ...ASK, isFromNow: true });
    refuse(node);
    expect(await codeOf(node.put("a", "2"))).toBeOneOf(["disk-full", "overloaded"]);
    const waiting = feed.answer({ ...ASK, since, waitMs: 5000 });
    for (let i = 0; i < 20; i++) await Promise.resolve();
    expect(Bun.peek.status(waiting)).toBe("pending");
    await node.put("b", "1");
    expect(keysOf(await waiting)).toEqual(["b"]);
    await node.close();
  }
});

function noDescriptor() {
  throw new HutchError("overloaded", "Cannot start a new log segment");
}

test("after days without a write a time from then still means something", async () => {
  const node = await OneNode.start();
  Object.assign(node.local.config, { gcDelayMs: DAY_MS });
  const { clock } = feedOf(node);
  await node.put("early", "1");
  const turn = async (ms) => {
    node.clock.advance(ms);
    for (let i = 0; i < 20; i++) await new Promise(setImmediate);
  };
  await turn(60_000);
  const { lastSequence } = node.opened.store;
  await turn(3 * DAY_MS);
  for (const key of ["a", "b", "c"]) await node.put(key, "1");
  await turn(60_000);
  expect(clock.sequenceAt(clock.nowMs() - 600_000)).toBeWithin(1, lastSequence + 1);
  await node.close();
});
