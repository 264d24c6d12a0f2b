/**
 * The receiver's job: a worker checks the records of the pages of one table, and sums up what storing them means for
 * the node (`shipped-table.ts`).
 *
 * Invariant: it takes only a record that `Replica.join` would store unchanged, and without asking another node. All
 * others are left out for the ordinary merge.
 */
import { DecodeError, readSent } from "../../../base/encoding/byte-reader.ts";
import { HutchError, attempt } from "../../../base/errors.ts";
import type { Actor } from "../../../causality/actor.ts";
import { trimmableAtMs } from "../../../causality/expired.ts";
import { maxHlc } from "../../../causality/lww.ts";
import { siblingCount } from "../../../causality/pieces.ts";
import { newestDot } from "../../../causality/provenance.ts";
import { type Record, decodeRecord } from "../../../causality/record.ts";
import { deathOf, expiryOf } from "../../../causality/retention.ts";
import { entryOf } from "../../../causality/siblings.ts";
import { EntryHasher } from "../../../merkle/entry-hash.ts";
import { leafCountFor } from "../../../merkle/merkle-tree.ts";
import {
  PARTITION_BYTES,
  addressOfInternalKey,
  bucketNameOf,
  partitionBitsOf,
} from "../../../ring/partition.ts";
import type { TableFiller } from "../../../storage/store.ts";
import { type Provenance, needsVerdict } from "../../repair/tombstones/provenance-verdict.ts";
import { pageRecords } from "./ship-messages.ts";

export interface UnpackTask {
  readonly partition: number;
  readonly partitionCount: number;
  readonly clusterSecret: Uint8Array;
  /** One for each page. */
  readonly provenances: readonly Provenance[];
  /** The receiver's own. */
  readonly actor: Actor;
  /** The receiver's clock accepts every timestamp up to this one. */
  readonly hlcMax: number;
  readonly lwwBuckets: ReadonlySet<string>;
  readonly eventBuckets: ReadonlySet<string>;
  /** An expiry up to this time needs no event of its own. */
  readonly dueByMs: number;
}

/** About the records that the table has taken. Entries are named by their index. */
export interface TableSummary {
  /** Their contribution to the Merkle tree: a low and a high word for each leaf. */
  readonly leaves: Uint32Array;
  /** Of each bucket, the entry that lives longest. */
  readonly longestLived: number[];
  /** For the index by expiry: an entry and a time, in turns. */
  readonly reminders: number[];
  /** The earliest time at which a record has no live value left. */
  diedAtMs: number;
  newestHlc: number;
}

/** Throws `bad-request` for a malformed page. */
export function unpackPages(filler: TableFiller, task: UnpackTask): TableSummary {
  const table = new Unpacking(filler, task);
  for (const [at, page] of filler.pieces.entries())
    for (const { key, record } of readSent(() => pageRecords(task.partition).decode(page)))
      table.add(key, record, task.provenances[at]!); // one for each page
  return table.summary;
}

class Unpacking {
  readonly summary: TableSummary;
  readonly #filler: TableFiller;
  readonly #task: UnpackTask;
  readonly #hasher: EntryHasher;
  readonly #partitionBits: number;
  /** Of the last record that was taken. */
  #bucket = "";
  /** The latest death among the records of `#bucket`. */
  #lastDeathMs = 0;

  constructor(filler: TableFiller, task: UnpackTask) {
    const leafCount = leafCountFor(task.partitionCount);
    this.#filler = filler;
    this.#task = task;
    this.#hasher = new EntryHasher(task.clusterSecret, leafCount);
    this.#partitionBits = partitionBitsOf(task.partitionCount);
    const leaves = new Uint32Array(2 * leafCount);
    this.summary = {
      leaves,
      longestLived: [],
      reminders: [],
      diedAtMs: Infinity,
      newestHlc: 0,
    };
  }

  add(key: Uint8Array, encoded: Uint8Array, provenance: Provenance): void {
    const filler = this.#filler;
    if (!filler.isNext(key))
      throw new HutchError("bad-request", "Cannot take shipped records: a key is outside its page");
    const bucket = bucketNameOf(key);
    const record = attempt(DecodeError, () => decodeRecord(encoded));
    const isValid =
      record !== undefined &&
      bucket !== "" &&
      addressOfInternalKey(
        { prefix: key.subarray(PARTITION_BYTES, PARTITION_BYTES + bucket.length + 1) },
        key,
        this.#partitionBits,
      ) !== undefined;
    if (!isValid || !filler.isFree(key) || this.#needsMerge(bucket, record, provenance))
      return filler.leaveOut(key, encoded);
    this.#count(bucket, record, deathOf(encoded));
    this.#hash(key, encoded);
    this.#noteExpiry(bucket, encoded);
    filler.take(key, encoded);
  }

  #needsMerge(bucket: string, record: Record, provenance: Provenance): boolean {
    const { actor, hlcMax, lwwBuckets } = this.#task;
    return (
      needsVerdict(record, provenance) ||
      newestHlcOf(record) > hlcMax ||
      entryOf(record, actor) !== undefined ||
      (siblingCount(record) > 1 && lwwBuckets.has(bucket))
    );
  }

  #count(bucket: string, record: Record, deathMs: number): void {
    const { summary } = this;
    if (bucket !== this.#bucket || deathMs > this.#lastDeathMs) {
      if (bucket === this.#bucket) summary.longestLived.pop();
      summary.longestLived.push(this.#filler.count);
      this.#lastDeathMs = deathMs;
    }
    this.#bucket = bucket;
    summary.diedAtMs = Math.min(summary.diedAtMs, deathMs);
    summary.newestHlc = Math.max(summary.newestHlc, newestHlcOf(record));
  }

  #hash(key: Uint8Array, encoded: Uint8Array): void {
    const hasher = this.#hasher;
    const leaf = hasher.leafOf(key);
    hasher.hash(key, encoded);
    this.summary.leaves[2 * leaf]! ^= hasher.low;
    this.summary.leaves[2 * leaf + 1]! ^= hasher.high;
  }

  #noteExpiry(bucket: string, encoded: Uint8Array): void {
    const { summary } = this;
    const trimMs = trimmableAtMs(encoded);
    if (trimMs < Infinity) summary.reminders.push(this.#filler.count, trimMs);
    const eventMs = this.#task.eventBuckets.has(bucket) ? expiryOf(encoded) : Infinity;
    if (eventMs > this.#task.dueByMs && eventMs < Infinity && eventMs !== trimMs)
      summary.reminders.push(this.#filler.count, eventMs);
  }
}

function newestHlcOf(record: Record): number {
  return Math.max(newestDot(record), maxHlc(record));
}
