/**
 * Reads the contents of simulated nodes directly: every record, every hint, and every Merkle tree next to one computed
 * from a full scan. This is for checkers, which see more than any client can.
 */
import { EMPTY_BYTES, utf8Text } from "../base/bytes.ts";
import { attempt, CorruptionError } from "../base/errors.ts";
import { decodeHint, HINTS } from "../cluster/local/hints/hint-format.ts";
import { NODE_ID_BYTES } from "../causality/actor.ts";
import { HINT_KEY_MARK, deathOf } from "../causality/retention.ts";
import { decodeRecord } from "../causality/record.ts";
import { MerkleTree } from "../merkle/merkle-tree.ts";
import { preferenceList } from "../ring/preference-list.ts";
import { bucketNameOf, internalKeyOf, PARTITION_BYTES, partitionIn } from "../ring/partition.ts";
import type { Holdings } from "../checkers/acknowledged.ts";
import {
  type HeldRecord,
  type NodeContents,
  checkCopies,
  checkPreferenceLists,
  checkTrees,
} from "../checkers/copies.ts";
import { NOTHING_SEEN, type Seen, type Violation } from "../checkers/history.ts";
import { partitionsHeld } from "../cluster/repair/anti-entropy/held-trees.ts";
import type { SimCluster } from "./cluster.ts";

/** A sweep comes round within this time. */
const COLLECTION_MS = 2000;

/** The node must be up. */
export function contentsOf(cluster: SimCluster, index: number): NodeContents {
  const { view, antiEntropy, local } = cluster.clusterOf(index);
  const records = new Map<string, HeldRecord>();
  const fresh = new Map<string, MerkleTree>();
  for (const [key, value] of recordsAt(cluster, index)) {
    const partition = partitionIn(key);
    // A node that joins serves no bucket after a restart, until a peer has answered.
    const n = view.wantedN(local.buckets.get(bucketNameOf(key)));
    const place = placeOf(key);
    records.set(place, { place, partition, n, bytes: value.toHex() });
    const tree = `${partition}/${n}`;
    if (!fresh.has(tree)) fresh.set(tree, new MerkleTree(antiEntropy.trees.leafCount));
    const [low, high] = antiEntropy.trees.entryHash(key, value);
    fresh.get(tree)!.toggle(antiEntropy.trees.leafOf(key), low, high);
  }
  const trees = treesOf(cluster, index, fresh);
  const held = partitionsHeld(local);
  const treesNotReady = held.filter((partition) => !antiEntropy.trees.isReady(partition));
  return { name: cluster.names[index]!, id: view.self, records, trees, treesNotReady };
}

function treesOf(cluster: SimCluster, index: number, fresh: ReadonlyMap<string, MerkleTree>) {
  const { trees } = cluster.clusterOf(index).antiEntropy;
  const names = new Set([
    ...fresh.keys(),
    ...trees.trees().map(({ partition, n }) => `${partition}/${n}`),
  ]);
  const both = new Map<string, { root: string; read: string }>();
  for (const name of names) {
    const [partition = 0, n = 0] = name.split("/").map(Number);
    if (!trees.isReady(partition)) continue;
    const read = fresh.get(name) ?? new MerkleTree(trees.leafCount);
    both.set(name, { root: textOf(trees.tree(partition, n).root()), read: textOf(read.root()) });
  }
  return both;
}

const textOf = (root: Uint32Array): string => [...root].map((word) => word.toString(16)).join(":");

/** Whether one tree of a running node has the root of its records. */
export function isTreeRight(
  cluster: SimCluster,
  index: number,
  partition: number,
  n: number,
): boolean {
  const {
    antiEntropy: { trees },
    local,
  } = cluster.clusterOf(index);
  const read = new MerkleTree(trees.leafCount);
  for (const [key, value] of recordsAt(cluster, index, undefined, partition))
    if (local.cluster.copies.copiesOf(bucketNameOf(key)) === n)
      read.toggle(trees.leafOf(key), ...trees.entryHash(key, value));
  return textOf(read.root()) === textOf(trees.tree(partition, n).root());
}

export function placeOf(internalKey: Uint8Array): string {
  const bucket = bucketNameOf(internalKey);
  const key = internalKey.subarray(PARTITION_BYTES + bucket.length + 1);
  return `${bucket}/${utf8Text(key) ?? key.toHex()}`;
}

/** All replicas and trees that are wrong, once all nodes are up and the cluster is quiescent. */
export function differencesIn(cluster: SimCluster): Violation[] {
  const nodes = cluster.present.map((i) => contentsOf(cluster, i));
  const owners = ownersIn(cluster);
  const { q } = cluster.clusterOf(cluster.present[0]!).view.layout;
  const copies = new Set(nodes.flatMap(({ records }) => [...records.values()].map(({ n }) => n)));
  return [
    ...checkCopies(nodes, owners),
    ...checkTrees(nodes, owners),
    ...checkPreferenceLists(nodes, q, [...copies], owners),
  ];
}

/** The ids of each partition's replicas in the one active layout. */
export function ownersIn(cluster: SimCluster): (partition: number, n: number) => readonly string[] {
  const { layout } = cluster.clusterOf(cluster.present[0]!).view;
  return (partition, n) => preferenceList(layout, partition).slice(0, n);
}

/** Does any node hold a state that, by its own clock plus a margin, should have been garbage-collected? */
export function hasAnythingDead(cluster: SimCluster, gcDelayMs: number): boolean {
  return cluster.present.some((index) => {
    const diedBeforeMs = cluster.machines[index]!.clock.wallMs() - gcDelayMs - COLLECTION_MS;
    return recordsAt(cluster, index).some(([, record]) => deathOf(record) < diedBeforeMs);
  });
}

/** Does any node still have lost ranges? */
export function hasLosses(cluster: SimCluster): boolean {
  return cluster.present.some((i) => cluster.node(i).inside.store.stats().lostRanges > 0);
}

/** By node, the entries of its tables that are destroyed, although a cache may still show them (`entryName`). */
export type Destroyed = ReadonlyMap<number, ReadonlySet<string>>;

export const entryName = (key: Uint8Array, sequence: number): string =>
  `${key.toHex()}@${sequence}`;

/**
 * The versions of each key on all other nodes, in records and in hints for any node.
 *
 * @param handedOver what the lost node has; a former replica's copy of that does not survive it
 */
export function knownWithout(
  cluster: SimCluster,
  lost: number,
  destroyed: Destroyed = new Map(),
  handedOver?: ReadonlyMap<string, Seen>,
): ReadonlyMap<string, Seen> {
  const others = cluster.present.filter((index) => index !== lost && cluster.isStarted(index));
  return knownAt(cluster, others, destroyed, handedOver);
}

/** Once reads have moved to the newest layout, a former replica drops its record whatever happens to the new ones. */
function isBeingDropped(cluster: SimCluster, index: number, key: Uint8Array): boolean {
  const { view, buckets, id } = cluster.clusterOf(index).local;
  if (view.readLayout !== view.layout || view.state.absences.has(id)) return false;
  return !view.ownersOf(buckets.locate(key)).includes(id);
}

/** The versions of each key on each running node. */
export function holdingsOf(cluster: SimCluster): Holdings {
  const known = new Map<string, ReadonlyMap<string, Seen>>();
  for (const index of cluster.present) {
    const held = heldAt(cluster, index);
    if (held !== undefined) known.set(cluster.names[index]!, held);
  }
  return { atMs: cluster.nowMs, known, downCount: cluster.present.length - known.size };
}

/** The versions of each key on one node. They are unknown while it is down, or its disk is corrupt. */
export function heldAt(cluster: SimCluster, index: number): ReadonlyMap<string, Seen> | undefined {
  if (!cluster.isStarted(index)) return undefined;
  return attempt(CorruptionError, () => knownAt(cluster, [index]));
}

function covers(seen: Seen | undefined, record: Uint8Array): boolean {
  if (seen === undefined) return false;
  return decodeRecord(record).every(
    ({ actor, counterMax }) => counterMax <= (seen.vector.get(actor) ?? 0),
  );
}

function knownAt(
  cluster: SimCluster,
  indexes: readonly number[],
  destroyed?: Destroyed,
  handedOver?: ReadonlyMap<string, Seen>,
): ReadonlyMap<string, Seen> {
  const known = new Map<string, Seen & { readonly vector: Map<string, number> }>();
  const note = (key: Uint8Array, record: Uint8Array): void => {
    const place = placeOf(key);
    if (!known.has(place)) known.set(place, { ...NOTHING_SEEN, vector: new Map() });
    const { vector } = known.get(place)!;
    for (const { actor, counterMax } of decodeRecord(record))
      vector.set(actor, Math.max(vector.get(actor) ?? 0, counterMax));
  };
  for (const index of indexes) {
    const gone = destroyed?.get(index);
    const read = (): void => {
      for (const [key, record] of recordsAt(cluster, index, gone))
        if (!(covers(handedOver?.get(placeOf(key)), record) && isBeingDropped(cluster, index, key)))
          note(key, record);
      forEachHint(cluster, index, note, gone);
    };
    // The node's own reads end at the damage too.
    if (gone === undefined) read();
    else attempt(CorruptionError, read);
  }
  return known;
}

/** Copies of all records that a node has, or of those in one partition. */
export function* recordsAt(
  cluster: SimCluster,
  index: number,
  gone?: ReadonlySet<string>,
  partition?: number,
): Generator<readonly [key: Uint8Array, record: Uint8Array]> {
  using _inspection = cluster.machines[index]!.disk.inspect();
  using snapshot = cluster.node(index).inside.store.snapshot();
  const iterator = snapshot.iterator();
  for (
    iterator.seek(internalKeyOf(partition ?? 0, EMPTY_BYTES, EMPTY_BYTES));
    iterator.isValid;
    iterator.next()
  ) {
    const { keyBytes, keyStart, keyEnd, valueBytes, valueStart, valueEnd } = iterator;
    if (partition !== undefined && partitionIn(keyBytes, keyStart) !== partition) return;
    // A node's own entries have a lower mark than any bucket.
    if (keyBytes[keyStart + PARTITION_BYTES]! <= HINT_KEY_MARK) continue;
    const key = keyBytes.slice(keyStart, keyEnd);
    if (!gone?.has(entryName(key, iterator.sequence)))
      yield [key, valueBytes.slice(valueStart, valueEnd)];
  }
}

function forEachHint(
  cluster: SimCluster,
  index: number,
  visit: (key: Uint8Array, record: Uint8Array) => void,
  gone?: ReadonlySet<string>,
): void {
  using _inspection = cluster.machines[index]!.disk.inspect();
  using snapshot = cluster.node(index).inside.store.snapshot();
  const iterator = snapshot.iterator();
  HINTS.visit(iterator, (rest, value) => {
    if (gone?.has(entryName(HINTS.key(rest), iterator.sequence))) return;
    visit(rest.slice(NODE_ID_BYTES), decodeHint(value.slice()).record);
  });
}
