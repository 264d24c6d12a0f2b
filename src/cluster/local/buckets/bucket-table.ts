/**
 * The bucket entries of one node in memory, with a hash tree over them and with indexes.
 *
 *   root  ->  64 branches  ->  64 leaves each        the hash of a bucket's name selects its leaf
 *
 * Invariant: the hash of a tree node is the exclusive or of the `entryHash` of all entries below it, and an index holds
 * exactly the entries that satisfy its predicate. A change therefore costs the same in a table of any size. The shape
 * of the tree and the choice of the leaf are frozen: nodes compare them (`node/bucket-exchange.ts`).
 */
import { readU32 } from "../../../base/encoding/byte-reader.ts";
import { utf8 } from "../../../base/bytes.ts";
import { stateDigest } from "../../../kernels/kernels.ts";
import { type BucketEntry, entryHash } from "./bucket-entry.ts";

export const FANOUT = 64;
export const LEAF_COUNT = FANOUT * FANOUT;

export type BucketIndex = ReadonlyMap<string, BucketEntry>;
type Predicate = (entry: BucketEntry) => boolean;

export class BucketTable {
  hash = 0;
  readonly #entries = new Map<string, BucketEntry>();
  readonly #branchHashes = new Uint32Array(FANOUT);
  readonly #leafHashes = new Uint32Array(LEAF_COUNT);
  /** The entries of each leaf that has had any, with their hashes. */
  readonly #leaves = new Map<number, Map<BucketEntry, number>>();
  readonly #indexes = new Map<Predicate, Map<string, BucketEntry>>();

  get entries(): BucketIndex {
    return this.#entries;
  }

  /** A live view of the entries that satisfy `predicate`. The first call with a predicate reads the whole table. */
  where(predicate: Predicate): BucketIndex {
    return this.#indexes.getOrInsertComputed(
      predicate,
      () => new Map([...this.#entries].filter(([, entry]) => predicate(entry))),
    );
  }

  put(entry: BucketEntry): void {
    const { name } = entry;
    this.remove(name);
    const leaf = leafOf(name);
    const hash = entryHash(entry);
    this.#entries.set(name, entry);
    this.#leaves.getOrInsertComputed(leaf, () => new Map()).set(entry, hash);
    this.#toggle(leaf, hash);
    for (const [predicate, index] of this.#indexes) if (predicate(entry)) index.set(name, entry);
  }

  remove(name: string): void {
    const entry = this.#entries.get(name);
    if (entry === undefined) return;
    const leaf = leafOf(name);
    this.#toggle(leaf, entryHash(entry));
    this.#leaves.get(leaf)?.delete(entry);
    this.#entries.delete(name);
    for (const index of this.#indexes.values()) index.delete(name);
  }

  #toggle(leaf: number, hash: number): void {
    this.hash = (this.hash ^ hash) >>> 0;
    this.#branchHashes[Math.floor(leaf / FANOUT)]! ^= hash;
    this.#leafHashes[leaf]! ^= hash;
  }

  branchHashes(): readonly number[] {
    return [...this.#branchHashes];
  }

  leafHashes(branch: number): readonly number[] {
    return [...this.#leafHashes.subarray(branch * FANOUT, (branch + 1) * FANOUT)];
  }

  /** The entries of a leaf, each with its hash. */
  leaf(leaf: number): ReadonlyMap<BucketEntry, number> {
    return this.#leaves.get(leaf) ?? new Map();
  }
}

function leafOf(name: string): number {
  return readU32(stateDigest(utf8(name)), 0) % LEAF_COUNT;
}
