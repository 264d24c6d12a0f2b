/**
 * Merkle trees on disk. They are system entries in the node's store.
 *
 *   saved    system key `merkle/tree/<partition, 4 hex digits>`
 *     +-----+---------+----------------------+---------+
 *     | 2 1 | basis 4 | built at, Unix ms 8  | trees v |   then for each tree, one for each replication factor:
 *     +-----+---------+----------------------+---------+
 *     +----------+----------+   then for each leaf that is not 0, in order:   +-------+-------+--------+
 *     | copies v | leaves v |                                                 | gap v | low 4 | high 4 |
 *     +----------+----------+                                                 +-------+-------+--------+
 *
 *   behind   system key `merkle/behind/<partition, 4 hex digits>`             value   u8 1
 *
 * v is a varint, and a gap is the number of zero leaves since the previous one. `basis` is a fingerprint of everything
 * that determines the hashes and their leaves: secret, leaf count and replication factors. An entry with another basis
 * or version, or that does not decode, is ignored.
 *
 * A saved tree contains exactly the changes up to the sequence of its entry; the later ones are in the journal
 * (`merkle-journal.ts`). The mark `behind` says that the two do not add up to the partition, which has to be read
 * again: after damage, for example. A save removes the mark in its own batch.
 *
 * Version 1 had the same bytes and no journal. Each version marks and rebuilds the trees of the other.
 */
import { ByteReader, DecodeError } from "../../../base/encoding/byte-reader.ts";
import { ByteWriter } from "../../../base/encoding/byte-writer.ts";
import { compareBytes, prefixSuccessor } from "../../../base/bytes.ts";
import { attempt, CorruptionError } from "../../../base/errors.ts";
import { MerkleForest } from "../../../merkle/merkle-forest.ts";
import type { MerkleTree } from "../../../merkle/merkle-tree.ts";
import { type LostRange, type Snapshot, type Store, WriteBatch } from "../../../storage/store.ts";
import { partitionName, partitionNamed } from "../../local/keyspace/own-table.ts";
import { type LeafChange, MERKLE, type MerkleJournal } from "./merkle-journal.ts";

const VERSION = 2;
const TREES = MERKLE.under("tree/");
const MARKS = MERKLE.under("behind/");
/**
 * Per partition, one for each replication factor in use. A tree in memory takes a thousand times the bytes of its
 * shortest encoding.
 */
const TREES_MAX = 256;
const MARK = Uint8Array.of(1);

export interface SavedForest {
  readonly forest: MerkleForest;
  readonly builtAtMs: number;
}

/** A saved forest with the journal replayed onto it. */
export interface LoadedForest extends SavedForest {
  /** The sequence number of the entry that it was saved in. */
  readonly sequence: number;
  /** The journal had changes for it. */
  isChanged: boolean;
}

export interface LoadedForests {
  /** The forests that match the store, by partition. */
  readonly forests: ReadonlyMap<number, LoadedForest>;
  /** Partitions whose saved trees are marked as stale. */
  readonly behind: ReadonlySet<number>;
  /** Partitions whose saved trees must not be used, but are not marked. */
  readonly unusable: ReadonlySet<number>;
  /** Marks or changes may have been lost, so no saved tree was loaded. */
  readonly isDamaged: boolean;
}

export function treeKey(partition: number): Uint8Array {
  return TREES.key(partitionName(partition));
}

export function markKey(partition: number): Uint8Array {
  return MARKS.key(partitionName(partition));
}

export function saveIn(
  batch: WriteBatch,
  partition: number,
  basis: number,
  saved: SavedForest,
): void {
  batch.put(treeKey(partition), encodeForest(basis, saved));
  batch.delete(markKey(partition));
}

export function markIn(batch: WriteBatch, partition: number): void {
  batch.put(markKey(partition), MARK);
}

export function forgetIn(batch: WriteBatch, partition: number): void {
  batch.delete(treeKey(partition));
  batch.delete(markKey(partition));
}

/** Is the mark durable, so that its batch cannot be rolled back? */
export function isMarkDurable(store: Store, partition: number): boolean {
  const stored = attempt(CorruptionError, () => store.get(markKey(partition)));
  return stored !== undefined && store.whenDurable(stored.sequence) === undefined;
}

/** Does the range overlap the partition? */
export function touchesPartition({ start, end }: LostRange, partition: number): boolean {
  const lower = new Uint8Array([partition >>> 8, partition]);
  const upper = prefixSuccessor(lower);
  return (upper === undefined || compareBytes(start, upper) < 0) && compareBytes(end, lower) > 0;
}

/** The saved trees and the journal; at most a few tens of megabytes are read. */
export function loadForests(
  store: Store,
  journal: MerkleJournal,
  leafCount: number,
  basis: number,
): LoadedForests {
  using snapshot = store.snapshot();
  try {
    if (!snapshot.lostRanges.some((range) => MERKLE.meets(range))) {
      const loaded = readForests(snapshot, leafCount, basis);
      journal.replay(snapshot.iterator(), (change) => replayOnto(loaded.forests, change));
      return loaded;
    }
  } catch (thrown) {
    if (!(thrown instanceof CorruptionError || thrown instanceof DecodeError)) throw thrown;
    store.reportDamage(thrown);
  }
  return { forests: new Map(), behind: new Set(), unusable: new Set(), isDamaged: true };
}

function readForests(snapshot: Snapshot, leafCount: number, basis: number): LoadedForests {
  const forests = new Map<number, LoadedForest>();
  const behind = new Set<number>();
  const unusable = new Set<number>();
  const iterator = snapshot.iterator();
  MARKS.visit(iterator, (rest) => void behind.add(partitionNamed(rest)));
  TREES.visit(iterator, (rest, value) => {
    const partition = partitionNamed(rest);
    if (behind.has(partition)) return;
    const isLost = snapshot.lostRanges.some((range) => touchesPartition(range, partition));
    const saved = isLost ? undefined : decodeForest(value, leafCount, basis);
    if (saved === undefined) unusable.add(partition);
    else forests.set(partition, { ...saved, sequence: iterator.sequence, isChanged: false });
  });
  return { forests, behind, unusable, isDamaged: false };
}

function replayOnto(forests: LoadedForests["forests"], change: LeafChange): void {
  const { sequence, partition, copies, leaf, low, high } = change;
  const loaded = forests.get(partition);
  if (loaded === undefined || sequence <= loaded.sequence) return;
  if (leaf >= loaded.forest.leafCount) throw new DecodeError(`Cannot replay change: leaf ${leaf}`);
  loaded.forest.toggle(copies, leaf, low, high);
  loaded.isChanged = true;
}

export function encodeForest(basis: number, { forest, builtAtMs }: SavedForest): Uint8Array {
  const writer = new ByteWriter(1024);
  writer.u8(VERSION);
  writer.u32(basis);
  writer.u64(builtAtMs);
  writer.varint(forest.trees.size);
  for (const [copies, tree] of forest.trees) {
    writer.varint(copies);
    writeTree(writer, tree);
  }
  return writer.finish();
}

function writeTree(writer: ByteWriter, tree: MerkleTree): void {
  let count = 0;
  tree.forEachLeaf(() => count++);
  writer.varint(count);
  let next = 0;
  tree.forEachLeaf((leaf, low, high) => {
    writer.varint(leaf - next);
    writer.u32(low);
    writer.u32(high);
    next = leaf + 1;
  });
}

/** Returns `undefined` for another version or basis, and for bytes that do not decode. */
export function decodeForest(
  bytes: Uint8Array,
  leafCount: number,
  basis: number,
): SavedForest | undefined {
  try {
    const reader = new ByteReader(bytes);
    if (reader.u8() !== VERSION || reader.u32() !== basis) return undefined;
    const builtAtMs = reader.u64();
    const forest = new MerkleForest(leafCount);
    const count = reader.varint();
    if (count > TREES_MAX) throw new DecodeError(`Cannot read ${count} trees`);
    for (let i = 0; i < count; i++) readTree(reader, forest);
    reader.expectEnd();
    return { forest, builtAtMs };
  } catch (thrown) {
    if (thrown instanceof DecodeError) return undefined;
    throw thrown;
  }
}

function readTree(reader: ByteReader, forest: MerkleForest): void {
  const copies = reader.varint();
  const count = reader.varint();
  let leaf = 0;
  for (let i = 0; i < count; i++) {
    leaf += reader.varint();
    if (leaf >= forest.leafCount) throw new DecodeError(`Cannot read tree: leaf ${leaf}`);
    forest.toggle(copies, leaf++, reader.u32(), reader.u32());
  }
}
