/** The complete list of buckets and the recovery of lost entries, on whole nodes in virtual time. */
import { expect, test } from "bun:test";
import { FIRST_STAMP } from "../../../../src/cluster/local/buckets/bucket-entry.ts";
import { LISTED_BUCKETS_MAX } from "../../../../src/cluster/local/buckets/bucket-limits.ts";
import { BUCKETS } from "../../../../src/cluster/local/buckets/bucket-properties.ts";
import { SimCluster } from "../../../../src/simulator/cluster.ts";
import { tablesOf } from "../../../../src/simulator/damage.ts";
import { WriteBatch } from "../../../../src/storage/store.ts";
import { damageOf } from "../../../support/disk-damage.ts";

const COMPLETE = "/v1/buckets?complete=true";
const MIB = 1024 * 1024;

interface Listed {
  readonly name: string;
  readonly n: number;
  readonly strong: boolean;
  readonly ttl: number;
  readonly valueBytesMax: number;
}

function put(cluster: SimCluster, path: string, body: string): void {
  expect(cluster.request(0, `/v1/${path}`, { method: "PUT", body }).status).toBeLessThan(300);
}

function listAt(cluster: SimCluster, index: number): readonly Listed[] {
  const answer = cluster.json<{ buckets: Listed[]; complete: boolean }>(index, COMPLETE);
  expect(answer.complete).toBe(true);
  return answer.buckets;
}

/** The node's own list, without the sizes, which the complete list does not have. */
function ownListAt(cluster: SimCluster, index: number): Listed[] {
  const { buckets } = cluster.json<{ buckets: (Listed & { size: object })[] }>(
    index,
    "/v1/buckets",
  );
  return buckets.map(({ size: _, ...bucket }) => bucket);
}

const namesAt = (cluster: SimCluster, index: number): string[] =>
  listAt(cluster, index).map(({ name }) => name);

function warningsOf(cluster: SimCluster): readonly unknown[] {
  return cluster.world.log
    .filter(({ event }) => event === "bucket_properties_lost")
    .map(({ fields }) => fields);
}

/** A cluster with a plain bucket that has a TTL, a strong one with two copies, and one with a value in chunks. */
function filledCluster(seed: string, nodes: number): SimCluster {
  const flags = { memtableBytes: "8MiB", walSegmentBytes: "8MiB", memtableAgeMs: "1h" };
  const cluster = new SimCluster(seed, { nodes, flags }).form();
  put(cluster, "buckets/names", '{"strong":true,"n":2}');
  put(cluster, "buckets/media", '{"valueBytesMax":"1GiB"}');
  put(cluster, "buckets/plain", '{"ttl":86400}');
  put(cluster, "kv/media/film", "x".repeat(2 * MIB));
  for (let i = 0; i < 40; i++) {
    put(cluster, `kv/names/k${i}`, "ann");
    put(cluster, `kv/plain/k${i}`, "value");
  }
  return cluster;
}

function flipFirstBlock(cluster: SimCluster, indexes: readonly number[]): void {
  for (const index of indexes) cluster.world.runUntil(cluster.node(index).inside.store.compact());
  for (const index of indexes) cluster.world.runUntil(cluster.stop(index));
  for (const index of indexes)
    damageOf(cluster.machines[index]!.disk).flipBit(tablesOf(cluster, index)[0]!, 80);
  for (const index of indexes) cluster.restart(index);
}

/** Leaves a node as `hutch repair --accept-loss` does when the damage took only the bucket table. */
function loseEntries(cluster: SimCluster, indexes: readonly number[]): void {
  for (const index of indexes) {
    const { store, buckets } = cluster.clusterOf(index).local;
    const { directory } = cluster.clusterOf(index).local.ports;
    const batch = new WriteBatch();
    for (const { name } of buckets.all()) batch.delete(BUCKETS.key(name));
    cluster.world.runUntil(store.apply(batch));
    directory.forget();
    cluster.crash(index);
  }
  for (const index of indexes) cluster.restart(index);
  cluster.quiesce();
}

const REBUILT = [
  { name: "media", strong: false, valueBytesMax: MIB * MIB },
  { name: "names", strong: true, n: 2 },
  { name: "plain", strong: false, ttl: 0, valueBytesMax: MIB },
];
const WARNING = { buckets: "media,names,plain", strong: "names", large: "media" };

test("inventory: an empty cluster has a complete list, and a deleted bucket is not in it", () => {
  const cluster = new SimCluster("empty", { nodes: 3 }).form();
  expect(namesAt(cluster, 0)).toEqual([]);
  put(cluster, "kv/gone/k", "x");
  put(cluster, "buckets/cached", '{"cache":{"bytesMax":"1MiB"}}');
  for (const path of ["/v1/kv/gone/k", "/v1/buckets/gone"])
    expect(cluster.request(0, path, { method: "DELETE" }).status).toBe(204);
  expect(listAt(cluster, 1)).toEqual(ownListAt(cluster, 0));
  expect(namesAt(cluster, 1)).toEqual(["cached"]);
});

test("inventory: one dead node of three is tolerated, and two are named", () => {
  const cluster = new SimCluster("dead", { nodes: 3 }).form();
  put(cluster, "kv/b/k", "x");
  cluster.crash(2);
  expect(namesAt(cluster, 0)).toEqual(["b"]);
  cluster.crash(1);
  const { status, text } = cluster.request(0, COMPLETE);
  expect(status).toBe(503);
  expect(text).toMatch(/16 of 16 partitions lack a quorum.*n2.*n3/);
});

test("inventory: the list fails if the owners of one small bucket are dead, though most nodes are up", () => {
  const cluster = new SimCluster("small", { nodes: 7 }).form();
  put(cluster, "kv/small/k", "x");
  const owners = cluster.ownersOf("small", "k");
  for (const index of owners) cluster.crash(index);
  const asked = cluster.present.find((index) => !owners.includes(index))!;
  expect(cluster.request(asked, COMPLETE).status).toBe(503);
});

test("inventory: buckets beyond the limit of the table are found by their keys, over several pages", () => {
  const cluster = new SimCluster("many", { nodes: 3, flags: { memtableBytes: "8MiB" } }).form();
  const entries = Array.from({ length: LISTED_BUCKETS_MAX }, (_, i) => ({
    ...FIRST_STAMP,
    name: `b${i}`,
    explicit: {},
    isDeleted: false,
    copiesSince: 0,
  }));
  const locals = cluster.present.map((index) => cluster.clusterOf(index).local);
  cluster.world.runUntil(Promise.all(locals.map(({ buckets }) => buckets.merge(entries))));
  put(cluster, "kv/late/k", "x");
  // Only the second node gets these keys, so they have to come over the network.
  const second = locals[1]!;
  const record = second.store.get(
    second.buckets.placeOf(second.buckets.served("late"), Buffer.from("k")).internalKey,
  )!;
  const batch = new WriteBatch();
  for (let i = 0; i < 5000; i++)
    batch.put(
      second.buckets.placeOf(second.buckets.served(`u${i}`), Buffer.from("k")).internalKey,
      record.value,
    );
  cluster.world.runUntil(second.store.apply(batch));
  expect(cluster.request(0, "/v1/buckets").text).not.toContain('"late"');
  const names = namesAt(cluster, 0);
  expect(names).toContain("late");
  expect(names).toHaveLength(LISTED_BUCKETS_MAX + 5001);
});

test("recovery: a lone node with a flipped bit serves its buckets and refuses the complete list", () => {
  const cluster = filledCluster("lone", 1);
  flipFirstBlock(cluster, [0]);
  cluster.quiesce();
  expect(cluster.json<{ buckets: Listed[] }>(0, "/v1/buckets").buckets).toMatchObject(REBUILT);
  expect(warningsOf(cluster)).toMatchObject([WARNING]);
  expect(cluster.request(0, COMPLETE).text).toContain('"code":"data-corrupt"');
});

test("recovery: entries that every node has lost are rebuilt, and the buckets work again", () => {
  const cluster = filledCluster("all", 3);
  loseEntries(cluster, [0, 1, 2]);
  cluster.world.runUntil(cluster.sleep(15_000));
  for (const index of cluster.present)
    expect(cluster.json<{ buckets: Listed[] }>(index, "/v1/buckets").buckets).toMatchObject(
      REBUILT,
    );
  expect(listAt(cluster, 0)).toMatchObject(REBUILT);
  expect(warningsOf(cluster)[0]).toMatchObject(WARNING);
  expect(cluster.request(1, "/v1/kv/names/k1").text).toBe("ann");
  put(cluster, "kv/names/k1", "bob");
  expect(cluster.request(2, "/v1/kv/names/k1").text).toBe("bob");
  put(cluster, "kv/media/other", "y".repeat(2 * MIB));
});

test("recovery: the healer rebuilds a table whose first block is damaged on every node", () => {
  const cluster = filledCluster("healed", 2);
  flipFirstBlock(cluster, [0, 1]);
  cluster.waitFor("a warning", () => warningsOf(cluster).length > 0, 60_000);
  cluster.world.runUntil(cluster.sleep(15_000));
  expect(cluster.json<{ buckets: Listed[] }>(0, "/v1/buckets").buckets).toMatchObject(REBUILT);
});

test.each([
  ["a flipped bit", flipFirstBlock],
  ["accepted loss", loseEntries],
])("recovery: after %s the entries of other nodes win, without a warning", (seed, damage) => {
  const cluster = filledCluster(seed, 3);
  const before = listAt(cluster, 0);
  damage(cluster, [0]);
  cluster.quiesce();
  cluster.world.runUntil(cluster.sleep(5000));
  expect(listAt(cluster, 0)).toEqual(before);
  expect(ownListAt(cluster, 0)).toEqual([...before]);
  expect(warningsOf(cluster)).toEqual([]);
});

test("recovery: a plain bucket with records imported from a strong one stays plain", () => {
  const cluster = filledCluster("imported", 1);
  const body = cluster.request(0, "/v1/export/names").text;
  const headers = { "Content-Type": "application/x-ndjson" };
  cluster.request(0, "/v1/import/copy?mode=merge", { method: "POST", body, headers });
  expect(cluster.request(0, "/v1/kv/copy/k1").text).toBe("ann");
  loseEntries(cluster, [0]);
  expect(listAt(cluster, 0)[0]).toMatchObject({ name: "copy", strong: false });
});
