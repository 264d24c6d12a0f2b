/**
 * Values that are older than a garbage-collected tombstone, on replicas that disagree about them. Every verdict on such
 * a value must end, whatever the replication factor, and whichever replicas are restored, removed or syncing. Each
 * run returns what is wrong, "" for nothing.
 */
import { messageOf } from "../../../src/base/errors.ts";
import { Prng } from "../../../src/base/prng.ts";
import { dropRecords } from "../../../src/cluster/membership/layout/handover.ts";
import { PartitionScan } from "../../../src/cluster/local/keyspace/partition-scan.ts";
import type { ScannedEntry } from "../../../src/cluster/peers/peer-messages.ts";
import { SUSPECTS_COUNT_MAX } from "../../../src/cluster/repair/tombstones/suspect-store.ts";
import type { SimCluster } from "../../../src/simulator/cluster.ts";
import { damageTable, tablesOf } from "../../../src/simulator/damage.ts";
import { SimOperator } from "../../../src/simulator/operator.ts";
import { formed } from "../layout/absent.scenes.ts";
import type { Scenes } from "../../planted/scenes.ts";

const NODES = 5;
/** No fault touches this node, so requests go through it. */
const CALM = NODES - 1;
const KEY_COUNT = 24;
/** Tombstones are collected within this many times gc-delay. */
const COLLECTED_AFTER_DELAYS = 3;
const REST_MS_MAX = 60_000;

export interface Restore {
  readonly n: number;
  /** Nodes that get their disk of before the deletes, or of before all writes. */
  readonly restored: readonly number[];
  readonly emptied?: readonly number[];
  readonly removed?: readonly number[];
  /** Nodes that lose hints meanwhile, and so fetch their partitions while the others rebuild. */
  readonly fetching?: readonly number[];
  readonly isJoined?: boolean;
  readonly areQuarantinesFull?: boolean;
}

export interface Miss {
  readonly n: number;
  /** This node lacks all old values, and the others can vouch for none. */
  readonly lacking: number;
  readonly removed?: readonly number[];
  /** Nodes that lose hints, and so fetch their partitions. */
  readonly fetching?: readonly number[];
}

export interface Damage {
  readonly n: number;
  /** These nodes lose the SSTable that hides the deleted values in an older one. */
  readonly damaged: readonly number[];
  readonly restored?: readonly number[];
  readonly areQuarantinesFull?: boolean;
}

export function runOldValues(seed: number): string {
  const prng = new Prng(`old values/${seed}`);
  const [a, b, c] = [0, 1, 2].map((step) => (seed + step) % CALM) as [number, number, number];
  const perhaps = (node: number): number[] => (prng.chance(0.4) ? [node] : []);
  const second = prng.pick(["restored", "emptied", "fetching", "none"]);
  const only = (role: string): number[] => (second === role ? [b] : []);
  const drawn = {
    n: prng.between(1, 4),
    restored: [a, ...only("restored")],
    emptied: only("emptied"),
    fetching: only("fetching"),
    removed: perhaps(c),
    isJoined: prng.chance(0.3),
  };
  // Beside a second fault a value may be doubtful, and must then wait for room.
  const isSingle = second === "none" && drawn.removed.length === 0;
  const restore = { ...drawn, areQuarantinesFull: isSingle };
  const miss = { n: prng.between(2, 4), lacking: a, fetching: perhaps(b), removed: perhaps(c) };
  const damage = { n: prng.between(2, 4), damaged: [a, ...only("emptied")], restored: perhaps(c) };
  const failure = runRestore(seed, restore) || runMiss(seed, miss) || runDamage(seed, damage);
  return failure || (seed % 4 === 1 ? runPassedOver(seed) || runLongOutage(seed) : "");
}

/** All nodes serve, deleted keys stay deleted, and a later write stays readable if one of its replicas is intact. */
export function runRestore(seed: number, restore: Restore): string {
  const { n, restored, emptied = [], removed = [], fetching = [], isJoined = false } = restore;
  return failureOf(restore, () => {
    const cluster = formed(`restore/${seed}`, NODES, { n });
    const imagesOf = (nodes: readonly number[]) =>
      nodes.map((node) => ({ node, image: cluster.machines[node]!.disk.image.copy() }));
    const images = imagesOf(emptied);
    const [kept, deleted] = [writeAll(cluster, "kept"), writeAll(cluster, "deleted")];
    images.push(...imagesOf(restored));
    for (const { node } of images) restart(cluster, node);
    const late = writeAll(cluster, "late");
    deleteAndCollect(cluster, deleted);
    const lost = [...restored, ...emptied, ...removed];
    const hasReplicaOutside = (nodes: readonly number[]) => (key: string) =>
      cluster.ownersOf("b", key, CALM).some((owner) => !nodes.includes(owner));
    const present = [
      ...kept.filter(hasReplicaOutside([...emptied, ...removed])),
      ...late.filter(hasReplicaOutside(lost)),
    ];
    const absent = deleted.filter((key) => staysDeleted(cluster, key, restored, lost));
    loseHints(cluster, fetching);
    for (const { node } of images) cluster.crash(node);
    for (const node of removed) cluster.destroy(node);
    for (const { node, image } of images) cluster.machines[node]!.replaceDisk(image);
    for (const { node } of images) cluster.restart(node);
    for (const node of fetching) cluster.restart(node);
    if (restore.areQuarantinesFull === true) fillQuarantines(cluster);
    remove(cluster, removed);
    if (isJoined) cluster.add();
    cluster.quiesce(REST_MS_MAX);
    expectReads(cluster, present, 200);
    expectReads(cluster, absent, 404);
  });
}

/** A join completes, and a value that every quorum read has returned stays readable. */
export function runMiss(seed: number, miss: Miss): string {
  const { n, lacking, removed = [], fetching = [] } = miss;
  return failureOf(miss, () => {
    const cluster = formed(`miss/${seed}`, NODES, { n });
    const kept = writeAll(cluster, "kept").filter((key) =>
      cluster.ownersOf("b", key).some((owner) => owner !== lacking && !removed.includes(owner)),
    );
    deleteAndCollect(cluster, writeAll(cluster, "deleted"));
    for (const node of cluster.present) breakContinuity(cluster, node);
    dropAll(cluster, lacking);
    loseHints(cluster, fetching);
    for (const node of fetching) cluster.restart(node);
    for (const node of removed) cluster.destroy(node);
    remove(cluster, removed);
    cluster.add();
    cluster.quiesce(REST_MS_MAX);
    expectReads(cluster, kept, 200);
  });
}

/** Healing ends, and deleted keys stay deleted. */
export function runDamage(seed: number, damage: Damage): string {
  const { n, damaged, restored = [] } = damage;
  return failureOf(damage, () => {
    const cluster = formed(
      `damage/${seed}`,
      NODES,
      { n },
      { level0Trigger: "16", level0Slowdown: "20", level0Stop: "24" },
    );
    const deleted = writeAll(cluster, "deleted");
    const images = restored.map((node) => cluster.machines[node]!.disk.image.copy());
    for (const node of restored) restart(cluster, node);
    const flush = (node: number): unknown =>
      cluster.world.runUntil(cluster.clusterOf(node).local.store.flush());
    damaged.forEach(flush);
    const older = damaged.map((node) => tablesOf(cluster, node));
    deleteAndCollect(cluster, deleted);
    damaged.forEach(flush);
    const lost = [...damaged, ...restored];
    const absent = deleted.filter((key) => staysDeleted(cluster, key, lost, lost));
    for (const node of lost) cluster.crash(node);
    for (const [at, node] of damaged.entries())
      for (const table of tablesOf(cluster, node).filter((name) => !older[at]!.includes(name)))
        damageTable(cluster, node, table, "footer", new Prng(seed));
    for (const [at, node] of restored.entries()) cluster.machines[node]!.replaceDisk(images[at]!);
    for (const node of lost) cluster.restart(node);
    if (damage.areQuarantinesFull === true) fillQuarantines(cluster);
    cluster.quiesce(REST_MS_MAX);
    if (!damaged.every((node) => cluster.foundDamaged.has(node)))
      throw new Error("no damage was found");
    const isHealed = (): boolean => damaged.every((node) => cluster.clusterOf(node).healer.isSound);
    cluster.waitFor("healing ends", isHealed, REST_MS_MAX);
    expectReads(cluster, absent, 404);
  });
}

/** A passed-over member lacks the partitions that it has gained, which is no evidence against a restored replica. */
export function runPassedOver(seed: number): string {
  return failureOf({}, () => {
    const cluster = formed(`passed over/${seed}`, NODES, {}, { gcDelayMs: "30s" }); // or the member would rebuild
    const [away, leaving] = [0, 1];
    const kept = writeAll(cluster, "kept");
    deleteAndCollect(cluster, writeAll(cluster, "deleted", 4 * KEY_COUNT));
    const ownersOf = (key: string): readonly number[] => cluster.ownersOf("b", key, CALM);
    const foreign = kept.filter((key) => !ownersOf(key).includes(away));
    cluster.crash(away);
    cluster.world.runUntil(new SimOperator(cluster).leave(leaving));
    const hasLeft = (node: number): boolean => cluster.clusterOf(node).view.planned.size < NODES;
    cluster.waitFor("the leave completes", () => [2, 3, 4].every(hasLeft), REST_MS_MAX);
    const gained = foreign.map(ownersOf).find((owners) => owners.includes(away));
    if (gained === undefined) throw new Error("the member has gained no key");
    const [restored, lost] = gained.filter((node) => node !== away) as [number, number];
    cluster.world.run(3000);
    const image = cluster.machines[restored]!.disk.image.copy();
    cluster.crash(restored);
    cluster.world.run(2000);
    cluster.restart(restored);
    cluster.world.run(4000);
    cluster.crash(restored);
    cluster.destroy(lost);
    cluster.machines[restored]!.replaceDisk(image);
    cluster.restart(restored);
    cluster.world.run(3000);
    cluster.restart(away);
    remove(cluster, [lost]);
    cluster.quiesce(REST_MS_MAX);
    for (const key of kept) expectStatus(cluster, "GET", key, 200, restored);
  });
}

/** The promise covers a key if a minority of its replicas has got it back, and one replica is intact. */
function staysDeleted(
  cluster: SimCluster,
  key: string,
  holders: readonly number[],
  impaired: readonly number[],
): boolean {
  const owners = cluster.ownersOf("b", key, CALM);
  const isMinority = 2 * owners.filter((owner) => holders.includes(owner)).length <= owners.length;
  return isMinority && owners.some((owner) => !impaired.includes(owner));
}

/** A replica that has missed quorum writes does not outvote the two that return from a long outage with them. */
export function runLongOutage(seed: number): string {
  return failureOf({}, () => {
    const cluster = formed(`outage/${seed}`, NODES);
    const [lacking, returning] = [0, [1, 2]];
    const kept = writeAll(cluster, "kept");
    deleteAndCollect(cluster, writeAll(cluster, "deleted"));
    dropAll(cluster, lacking);
    for (const node of returning) cluster.crash(node);
    cluster.world.run(2 * cluster.config.gcDelayMs);
    for (const node of returning) cluster.restart(node);
    cluster.quiesce(REST_MS_MAX);
    expectReads(cluster, kept, 200);
  });
}

/** Nor does it outvote two replicas that are restored from snapshots with those writes. */
export function runRestoredMajority(seed: number): string {
  return failureOf({}, () => {
    const cluster = formed(`restored majority/${seed}`, NODES);
    const kept = writeAll(cluster, "kept");
    const [lacking, ...restored] = cluster.ownersOf("b", kept[0]!);
    const images = restored.map((node) => cluster.machines[node]!.disk.image.copy());
    for (const node of restored) restart(cluster, node);
    // Every partition gets a floor.
    deleteAndCollect(cluster, writeAll(cluster, "deleted", 4 * KEY_COUNT));
    for (const node of restored) cluster.crash(node);
    dropAll(cluster, lacking!);
    for (const [at, node] of restored.entries()) cluster.machines[node]!.replaceDisk(images[at]!);
    for (const node of restored) cluster.restart(node);
    cluster.quiesce(REST_MS_MAX);
    expectReads(cluster, kept, 200);
  });
}

/** Most nodes fetch their partitions while the only other replica of some is a restored one. */
export function runFetchFromRestored(seed: number): string {
  return runRestore(seed, { n: 2, restored: [0], fetching: [1, 2, 3] });
}

function failureOf(plan: object, run: () => void): string {
  try {
    run();
    return "";
  } catch (thrown) {
    return `${JSON.stringify(plan)}: ${messageOf(thrown)}`;
  }
}

function writeAll(cluster: SimCluster, prefix: string, count = KEY_COUNT): string[] {
  const keys = Array.from({ length: count }, (_, i) => `${prefix}${i}`);
  for (const key of keys) expectStatus(cluster, "PUT", key, 204);
  return keys;
}

function deleteAndCollect(cluster: SimCluster, keys: readonly string[]): void {
  for (const key of keys) expectStatus(cluster, "DELETE", key, 204);
  cluster.world.run(COLLECTED_AFTER_DELAYS * cluster.config.gcDelayMs);
}

/** The other nodes then know a later process than the node's snapshot does. */
function restart(cluster: SimCluster, node: number): void {
  cluster.crash(node);
  cluster.world.run(2000);
  cluster.restart(node);
  cluster.quiesce();
}

/** Leaves the nodes down. The cluster keeps no hints, so each must fetch its partitions when it returns. */
function loseHints(cluster: SimCluster, nodes: readonly number[]): void {
  if (nodes.length === 0) return;
  for (const node of nodes) cluster.crash(node);
  cluster.world.run(3000);
  const init = { method: "PUT", body: "value", headers: { "X-Consistency": "ONE" } };
  for (let i = 0; i < KEY_COUNT; i++) cluster.request(CALM, `/v1/kv/b/missed${i}`, init);
}

/** Only the counts are set, each as soon as its node has started. */
function fillQuarantines(cluster: SimCluster): void {
  let waiting = cluster.present;
  for (let ms = 0; waiting.length > 0 && ms < REST_MS_MAX; ms++) {
    for (const node of waiting.filter((one) => cluster.isStarted(one)))
      cluster.clusterOf(node).tombstones.suspects.quarantine.held.count = SUSPECTS_COUNT_MAX;
    waiting = waiting.filter((node) => !cluster.isStarted(node));
    cluster.world.run(1);
  }
}

/** Leaves the node as if it had got its partitions only now. */
function breakContinuity(cluster: SimCluster, node: number): void {
  const { facts } = cluster.clusterOf(node).tombstones;
  facts.resetOwnedSince();
  cluster.world.runUntil(facts.saved());
}

/** Leaves the node as if it had missed every write. */
function dropAll(cluster: SimCluster, node: number): void {
  const { local } = cluster.clusterOf(node);
  const records: ScannedEntry[] = [];
  for (let partition = 0; partition < local.identity.q; partition++) {
    const range = { lower: new Uint8Array(), upper: undefined };
    using scan = new PartitionScan(local.store, [partition], range, false);
    for (; scan.isInPage; scan.next())
      records.push({ key: scan.key.slice(), record: scan.value.slice() });
  }
  if (records.length === 0) throw new Error("the node has no record to drop");
  cluster.machines[node]!.clock.after(0, () => void dropRecords(local, records));
  cluster.world.run(100);
}

function remove(cluster: SimCluster, nodes: readonly number[]): void {
  const operator = new SimOperator(cluster);
  for (const node of nodes)
    if (!cluster.world.runUntil(operator.remove(node, { force: true })))
      throw new Error("the removal is refused");
}

function expectReads(cluster: SimCluster, keys: readonly string[], wanted: number): void {
  for (const key of keys) expectStatus(cluster, "GET", key, wanted);
}

function expectStatus(
  cluster: SimCluster,
  method: string,
  key: string,
  wanted: number,
  via = CALM,
): void {
  const body = method === "PUT" ? "value" : null;
  const init = { method, body, headers: { "X-Consistency": "ALL" } };
  const { status } = cluster.request(via, `/v1/kv/b/${key}`, init);
  if (status !== wanted) throw new Error(`${method} ${key}: HTTP ${status}, want ${wanted}`);
}

export const NAMED_SCENES: Scenes = {
  "old values": (seed) => runOldValues(seed),
  "full quarantine": (seed) => runRestore(seed, { n: 3, restored: [0], areQuarantinesFull: true }),
  "syncing replica": (seed) => runMiss(seed, { n: 2, lacking: 0, fetching: [1] }),
  "restored replicas": (seed) => runFetchFromRestored(seed) || runRestoredMajority(seed),
};
