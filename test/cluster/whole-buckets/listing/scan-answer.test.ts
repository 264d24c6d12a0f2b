/** One node's own word about a range of keys. */
import { expect, test } from "bun:test";
import { compareBytes, concatBytes, hex, utf8, utf8Text } from "../../../../src/base/bytes.ts";
import { Prng } from "../../../../src/base/prng.ts";
import { PartitionSet } from "../../../../src/cluster/local/keyspace/partition-set.ts";
import type { ScanMessage, ScanReply } from "../../../../src/cluster/peers/peer-messages.ts";
import { systemKey } from "../../../../src/cluster/local/keyspace/replica-store.ts";
import { ScanAnswers } from "../../../../src/cluster/whole-buckets/listing/scan-answer.ts";
import { bucketPrefix, internalKeyOf } from "../../../../src/ring/partition.ts";
import { SimDisk } from "../../../../src/simulated-world/disk.ts";
import { type LostRange, WriteBatch, type Store } from "../../../../src/storage/store.ts";
import { CountingCompression, LARGE_BYTES } from "../../../storage/table/support.ts";
import {
  hooksAndWaitsOf,
  type OpenStore,
  SMALL_OPTIONS,
  openStore,
} from "../../../harness/parts/open-store.ts";
import { makeLocalNode } from "../../../harness/parts/local-node.ts";
import { StillClock } from "../../../harness/fakes/still-clock.ts";
import { ScanCluster, nodeId, randomLayout, stateOf } from "../../../harness/parts/scan-cluster.ts";

const Q = 16;
const NONE = new Uint8Array(0);
const ALL: ScanMessage = {
  kind: "range",
  content: "records",
  expiredByMs: 0,
  reader: "",
  digested: NONE,
  bucket: "demo",
  partitions: PartitionSet.all(Q).bytes,
  lower: NONE,
  upper: NONE,
  isReverse: false,
  keysMax: 1000,
  bytesMax: 1_000_000,
};
const KEYS = Array.from({ length: 300 }, (_, i) => `k${String(i).padStart(3, "0")}`);

/** Three tables over each other, with a large record and a small one in every partition. */
async function storeWithLargeRecords(compression: CountingCompression): Promise<OpenStore> {
  const random = new Prng("large");
  const world = { disk: new SimDisk(), clock: new StillClock(), random, compression };
  const opened = await openStore(world, { ...SMALL_OPTIONS, ...ROOMY });
  for (let table = 0; table < 3; table++) {
    const batch = new WriteBatch();
    for (let partition = 0; partition < Q; partition++)
      for (const [bucket, value] of [
        ["big", new Uint8Array(LARGE_BYTES)],
        ["demo", utf8("small")],
      ] as const)
        batch.put(internalKeyOf(partition, bucketPrefix(bucket), utf8(`k${table}`)), value);
    await opened.store.apply(batch);
    await opened.store.flush();
  }
  return opened;
}
const ROOMY = { memtableBytes: 16 << 20, walSegmentBytes: 64 << 20 };

test("a scan unpacks large records only where it gives them", async () => {
  const compression = new CountingCompression();
  const { store, close } = await storeWithLargeRecords(compression);
  const options = makeLocalNode({ store, clock: new StillClock(), identity: { q: Q } });
  for (const isReverse of [false, true]) {
    const { entries } = await new ScanAnswers(options).answer({ ...ALL, isReverse });
    expect(entries).toHaveLength(3 * Q);
    expect(compression.unpacked).toBe(0);
  }
  // Behind a full page is another one, at which nobody looks.
  for (const bucket of ["big", ""]) {
    compression.unpacked = 0;
    const page = await new ScanAnswers(options).answer({
      ...ALL,
      bucket,
      bytesMax: 2.5 * LARGE_BYTES,
    });
    expect(page.hasMore).toBe(true);
    expect(page.entries.filter(({ record }) => record.length === LARGE_BYTES)).toHaveLength(2);
    expect(compression.unpacked).toBe(2);
  }
  await close();
});

async function oneStore(): Promise<ScanCluster> {
  const cluster = await ScanCluster.start(randomLayout(new Prng("one"), 1, Q, 1));
  const { store } = cluster.stores.get(nodeId(0))!;
  for (const key of KEYS) await cluster.store([nodeId(0)], utf8(key), stateOf(1, `of ${key}`));
  for (const bucket of ["dem", "demo2"])
    await cluster.store([nodeId(0)], utf8("other"), stateOf(1, "v"), bucket);
  await store.apply(new WriteBatch().put(systemKey("x"), utf8("the node's own")));
  await store.apply(new WriteBatch().put(new Uint8Array([0, 1, 2, 9]), utf8("idempotency")));
  return cluster;
}

function answer(
  cluster: ScanCluster,
  changes: Partial<ScanMessage> = {},
  wrap = (store: Store) => store,
): Promise<ScanReply> {
  const store = wrap(cluster.stores.get(nodeId(0))!.store);
  const node = makeLocalNode({ store, clock: cluster.clock, identity: { q: Q } });
  return new ScanAnswers(node).answer({ ...ALL, ...changes });
}

const keysOf = ({ entries }: ScanReply): string[] => entries.map(({ key }) => utf8Text(key)!);

/** Page after page until there is no more. */
async function allPages(cluster: ScanCluster, changes: Partial<ScanMessage>): Promise<ScanReply[]> {
  const pages: ScanReply[] = [];
  let { lower = NONE, upper = NONE } = changes;
  for (;;) {
    const page = await answer(cluster, { ...changes, lower, upper });
    pages.push(page);
    if (!page.hasMore) return pages;
    const last = page.entries.at(-1)!.key;
    if (changes.isReverse === true) upper = last;
    else lower = concatBytes(last, new Uint8Array([0]));
  }
}

test("the bucket's records come in key order, and of other buckets and the node itself none", async () => {
  const cluster = await oneStore();
  const reply = await answer(cluster);
  expect(keysOf(reply)).toEqual(KEYS);
  expect(reply).toMatchObject({ kind: "scan", hasMore: false, isIncomplete: false });
  expect(keysOf(await answer(cluster, { isReverse: true }))).toEqual(KEYS.toReversed());
  const some = await answer(cluster, { lower: utf8("k010"), upper: utf8("k013") });
  expect(keysOf(some)).toEqual(["k010", "k011", "k012"]);
});

test("only the partitions asked for are read", async () => {
  const cluster = await oneStore();
  const set = new PartitionSet(new Uint8Array([0b10010, 0b1]));
  const wanted = KEYS.filter((key) => set.has(cluster.partitionOf(utf8(key))));
  expect(wanted.length).toBeGreaterThan(10);
  for (const isReverse of [false, true]) {
    const reply = await answer(cluster, { partitions: set.bytes, isReverse });
    expect(keysOf(reply)).toEqual(isReverse ? wanted.toReversed() : wanted);
  }
  expect(keysOf(await answer(cluster, { partitions: NONE }))).toEqual([]);
});

test("a page ends at its keys or bytes, but not before its first entry", async () => {
  const cluster = await oneStore();
  const byKeys = await answer(cluster, { keysMax: 7 });
  expect(keysOf(byKeys)).toEqual(KEYS.slice(0, 7));
  expect(byKeys.hasMore).toBe(true);
  const entryBytes = byKeys.entries[0]!.key.length + byKeys.entries[0]!.record.length;
  expect((await answer(cluster, { bytesMax: 3 * entryBytes })).entries.length).toBe(3);
  expect((await answer(cluster, { bytesMax: 0, keysMax: 0 })).entries.length).toBe(1);
  for (const isReverse of [false, true]) {
    const pages = await allPages(cluster, { isReverse, keysMax: 50 });
    expect(pages.length).toBe(6);
    expect(pages.flatMap(keysOf)).toEqual(isReverse ? KEYS.toReversed() : KEYS);
  }
});

test("all buckets: internal keys, partition after partition, without the node's own entries", async () => {
  const cluster = await oneStore();
  const all = (await allPages(cluster, { bucket: "", keysMax: 41 })).flatMap(
    (page) => page.entries,
  );
  expect(all.length).toBe(KEYS.length + 2);
  const keys = all.map(({ key }) => key);
  expect(keys.map(hex)).toEqual(keys.toSorted(compareBytes).map(hex));
  const back = (await allPages(cluster, { bucket: "", isReverse: true, keysMax: 41 })).flatMap(
    ({ entries }) => entries.map(({ key }) => hex(key)),
  );
  expect(back).toEqual(keys.map(hex).reverse());
  const two = await answer(cluster, { bucket: "", partitions: new Uint8Array([0b101, 0x80]) });
  const expected = keys.filter((key) => [0, 2, 15].includes(key[1]!));
  expect(two.entries.map(({ key }) => hex(key))).toEqual(expected.map(hex));
  const [from, to] = [keys[20]!, keys[30]!];
  const part = await answer(cluster, { bucket: "", lower: from, upper: to });
  expect(part.entries.map(({ key }) => hex(key))).toEqual(keys.slice(20, 30).map(hex));
});

/** The store with a range that a damaged table has lost. */
function losing(start: Uint8Array, end: Uint8Array): (store: Store) => Store {
  const lost: LostRange = { start, end, sequenceMax: 1 };
  return (store) => ({
    admit: (purpose) => store.admit(purpose),
    get: (key) => store.get(key),
    apply: (batch) => store.apply(batch),
    ...hooksAndWaitsOf(store),
    whenDurable: (sequence) => store.whenDurable(sequence),
    reportDamage: (thrown) => store.reportDamage(thrown),
    failure: undefined,
    snapshot: () => {
      const snapshot = store.snapshot();
      Object.defineProperty(snapshot, "lostRanges", { value: [lost] });
      return snapshot;
    },
  });
}

test("lost ranges are told where they touch what was asked, and only there", async () => {
  const cluster = await oneStore();
  const at = (key: string): Uint8Array => internalKeyOf(3, utf8("demo\0"), utf8(key));
  const wrap = losing(at("k100"), at("k200"));
  const isIncomplete = async (changes: Partial<ScanMessage>): Promise<boolean> =>
    (await answer(cluster, changes, wrap)).isIncomplete;
  const third = new Uint8Array([0b1000, 0]);
  expect(await isIncomplete({})).toBe(true);
  expect(await isIncomplete({ partitions: third })).toBe(true);
  expect(await isIncomplete({ partitions: new Uint8Array([0b11110111, 0xff]) })).toBe(false);
  expect(await isIncomplete({ upper: utf8("k100") })).toBe(false);
  expect(await isIncomplete({ bucket: "", partitions: third })).toBe(true);
  expect(await isIncomplete({ bucket: "", partitions: new Uint8Array([0b110, 0]) })).toBe(false);
});

test("an answer waits until what it shows is durable", async () => {
  const cluster = await oneStore();
  const waited: number[] = [];
  let release = (): void => undefined;
  const held = new Promise<void>((resolve) => (release = resolve));
  const wrap = (store: Store): Store => ({
    ...losing(new Uint8Array([0xff]), new Uint8Array([0xff, 1]))(store),
    snapshot: () => {
      const snapshot = store.snapshot();
      snapshot.whenDurable = (sequence) => {
        waited.push(sequence);
        return held;
      };
      return snapshot;
    },
  });
  let isAnswered = false;
  const reply = answer(cluster, {}, wrap).then((page) => {
    isAnswered = true;
    return page;
  });
  await cluster.clock.sleep(0);
  for (let turn = 0; turn < 20; turn++) await Promise.resolve();
  expect(isAnswered).toBe(false);
  expect(waited.length).toBe(1);
  expect(waited[0]).toBeGreaterThanOrEqual(KEYS.length);
  release();
  expect(keysOf(await reply)).toEqual(KEYS);
});
