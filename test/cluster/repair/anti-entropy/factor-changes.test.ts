/** A new replication factor rebuilds only the trees whose records change their factor. */
import { expect, test } from "bun:test";
import { utf8 } from "../../../../src/base/bytes.ts";
import { SEARCHES_MAX } from "../../../../src/cluster/repair/anti-entropy/factor-changes.ts";
import { addressOf } from "../../../../src/ring/partition.ts";
import { SimCluster } from "../../../../src/simulator/cluster.ts";
import { MerkleCrashRun } from "./merkle-crash.scenes.ts";
import { settled } from "../../../support/hint-world.ts";
import { ALL, MerkleWorld, Q, keyIn } from "../../../support/merkle-world.ts";

const VALUE = utf8("value");

async function filled(): Promise<MerkleWorld> {
  const world = await MerkleWorld.start();
  await world.fill(64);
  return world;
}

function change(world: MerkleWorld, bucket: string, copies: number): void {
  world.copies.set(bucket, copies);
  world.index.bucketsChanged();
}

/** Returns the number of partitions that are rebuilt because of `act`, after which all trees have to be exact. */
async function rebuiltBy(world: MerkleWorld, act: () => unknown): Promise<number> {
  const { built } = world.index.rebuilder.counters;
  await act();
  await world.idle();
  expect(world.trees()).toBe(world.expected());
  expect(ALL.filter((partition) => !world.index.isTrusted(partition))).toEqual([]);
  return world.index.rebuilder.counters.built - built;
}

test("a new, empty bucket with its own n makes no node read a record, and a filled one only its partition", () => {
  const cluster = new SimCluster("own n", { nodes: 3, flags: { partitions: "16" } }).form();
  const send = (method: string, path: string, body: string): void =>
    expect(cluster.request(0, `/v1/${path}`, { method, body }).status).toBeLessThan(300);
  const sum = (of: "built" | "keysScanned"): number => {
    cluster.quiesce();
    const nodes = cluster.present.map((i) => cluster.clusterOf(i).antiEntropy.trees.rebuilder);
    return nodes.reduce((total, { counters }) => total + counters[of], 0);
  };
  for (let i = 0; i < 100; i++) send("PUT", `kv/old/${i}`, "value");
  const scanned = sum("keysScanned");

  send("PUT", "buckets/new", '{"n":2}');
  expect(sum("keysScanned")).toBe(scanned);

  send("PUT", "kv/new/only", "value");
  const built = sum("built");
  send("PATCH", "buckets/new", '{"n":1}');
  // Two replicas, at the beginning and at the end of the change.
  expect(sum("built") - built).toBeWithin(1, 5);
});

test("a first write that waits while its bucket gets another n enters the tree of that n", () => {
  const cluster = new SimCluster("late write", { nodes: 3, flags: { partitions: "16" } }).form();
  const { local, antiEntropy } = cluster.clusterOf(0);
  const placeIn = (bucket: string) => addressOf(local.buckets.get(bucket), utf8("key"), 4);
  cluster.request(0, "/v1/kv/old/key", { method: "PUT", body: "value" });
  const place = placeIn("new");
  expect(cluster.request(0, "/v1/buckets/new", { method: "PUT", body: '{"n":5}' }).status).toBe(
    200,
  );
  cluster.quiesce();

  const record = local.store.get(placeIn("old").internalKey)!.value.slice();
  cluster.world.runUntil(local.data.replica.writer.write(place, undefined, record, undefined));
  expect(antiEntropy.trees.trees()).toContainEqual({ partition: place.partition, n: 5 });
});

test("only the partitions with a record or a chunk of the bucket are rebuilt", async () => {
  const world = await filled();
  await world.write(keyIn(2, "key", "logs"), VALUE);
  await world.write(keyIn(9, "chunk", "~logs"), VALUE);
  for (const neighbour of ["log", "logs2"]) await world.write(keyIn(4, "key", neighbour), VALUE);
  await world.write(keyIn(5, "collected", "logs"), VALUE);
  await world.opened.store.flush();
  await world.write(keyIn(5, "collected", "logs"), undefined);

  expect(await rebuiltBy(world, () => change(world, "logs", 5))).toBe(2);
  expect(await rebuiltBy(world, () => change(world, "logs", 3))).toBe(2);
});

test("one search finds a filled bucket among many empty ones", async () => {
  const world = await filled();
  await world.write(keyIn(7, "key", "tenant-50"), VALUE);
  for (let i = 0; i < 100; i++) world.copies.set(`tenant-${i}`, 2);
  expect(await rebuiltBy(world, () => world.index.bucketsChanged())).toBe(1);
});

test("the search judges by the moment of the change, and no tree is trusted before its end", async () => {
  const world = await filled();
  await world.write(keyIn(15, "leaves", "logs"), VALUE);
  const rebuilt = await rebuiltBy(world, () => {
    change(world, "logs", 5);
    expect([world.index.isTrusted(0), world.index.pendingCount]).toEqual([false, Q]);
    const arrivals = ALL.map((partition) => world.write(keyIn(partition, "new", "logs"), VALUE));
    return Promise.all([world.write(keyIn(15, "leaves", "logs"), undefined), ...arrivals]);
  });
  expect(rebuilt).toBe(1);
});

test("a crash after the search costs no rebuild, and one during it loads no tree", async () => {
  const first = await filled();
  await rebuiltBy(first, () => change(first, "empty", 1));
  await settled();
  const second = await first.restart("power-loss");
  expect([second.ready(), second.trees()]).toEqual([ALL, second.expected()]);

  change(second, "demo", 1);
  await second.index.close();
  await second.store.flush();
  second.copies.set("demo", 3);
  expect((await second.restart("power-loss")).ready()).toEqual([]);
});

test("a snapshot that a full disk rolls back proves nothing", async () => {
  const world = await filled();
  await world.write(keyIn(0, "stays", "logs"), VALUE);
  const rebuilt = await rebuiltBy(world, async () => {
    world.disk.faults.quotaBytes = 1;
    const refused = world.write(keyIn(1, "large"), new Uint8Array(32_768));
    change(world, "logs", 5);
    await expect(refused).rejects.toMatchObject({ code: "disk-full" });
    world.disk.faults.quotaBytes = 2 ** 40;
  });
  expect(rebuilt).toBeGreaterThanOrEqual(Q);
});

test.each([1, 2, 3, 4, 5])(
  "trees stay exact through new factors, crashes and full disks: seed %d",
  async (seed) => {
    expect(await new MerkleCrashRun(seed, true).run()).toBe("");
  },
);

test("a change beyond the most searches rebuilds all partitions", async () => {
  const world = await filled();
  const changeMany = (count: number, copies: number) => (): void => {
    for (let i = 0; i < count; i++) change(world, `tenant-${i}`, copies);
  };
  expect(await rebuiltBy(world, changeMany(SEARCHES_MAX, 1))).toBe(0);
  expect(await rebuiltBy(world, changeMany(SEARCHES_MAX + 1, 2))).toBe(Q);
});
