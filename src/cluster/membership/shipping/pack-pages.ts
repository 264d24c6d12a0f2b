/** The sender's job: a worker turns the next records of a tree into encoded pages. */
import { DecodeError } from "../../../base/encoding/byte-reader.ts";
import { ByteWriter } from "../../../base/encoding/byte-writer.ts";
import { EMPTY_BYTES, prefixSuccessor } from "../../../base/bytes.ts";
import { attempt } from "../../../base/errors.ts";
import { decodeRecord } from "../../../causality/record.ts";
import { leafOf } from "../../../merkle/entry-hash.ts";
import { bucketNameOf, bucketPrefix, internalKeyOf } from "../../../ring/partition.ts";
import type { RangeEntries } from "../../../storage/store.ts";
import { bucketOfChunks } from "../../local/buckets/chunk-bucket.ts";
import type { CopiesByBucket } from "../../local/view/bucket-copies.ts";
import { RECORDS_MAX, type TreeId } from "../../repair/anti-entropy/exchange-codec.ts";
import { type Provenance, needsVerdict } from "../../repair/tombstones/provenance-verdict.ts";

/** As `ownedSince`, it precedes every write. */
const SINCE_EVER = 1;
/** The room for a varint before a page's records. */
const COUNT_BYTES_MAX = 8;
/** The lengths of one key and one record. */
const LENGTHS_BYTES_MAX = 8;
/** Skipping a bucket costs about as much as reading this. */
const SEEK_BYTES = 16 * 1024;

export interface PackTask extends Provenance {
  /** Takes the pages. */
  readonly memory: SharedArrayBuffer;
  readonly tree: TreeId;
  readonly usualCopies: number;
  readonly unusualCopies: CopiesByBucket;
  /** Only a page with a single record is larger. */
  readonly pageBytes: number;
  /** The job ends when it has passed this much, including entries that it does not send. */
  readonly bytesMax: number;
  /** For each Merkle leaf, 1 if the replicas confirm its records (`leaf-verdicts.ts`). */
  readonly confirmed: Uint8Array | undefined;
}

export interface PackedPage {
  /** See `ShipRequest`. */
  readonly ownedSince: number;
  readonly upper: Uint8Array;
  /** Where its records lie. */
  readonly start: number;
  readonly end: number;
}

export interface Packed {
  /** Has the pages instead of `memory`, if a large record has not fitted there. */
  readonly grown: Uint8Array | undefined;
  /** At least one, which may have no record. */
  readonly pages: readonly PackedPage[];
}

export function packPages(entries: RangeEntries, task: PackTask): Packed {
  const { tree, usualCopies, unusualCopies } = task;
  const pages: PackedPage[] = [];
  const writer = new ByteWriter(new Uint8Array(task.memory));
  const page = new PageWriter(writer, task);
  for (let bytes = 0; entries.isValid && bytes < task.bytesMax;) {
    const { key } = entries;
    const name = bucketNameOf(key);
    if (
      name !== "" &&
      (unusualCopies.get(bucketOfChunks(name) ?? name) ?? usualCopies) !== tree.n
    ) {
      entries.seek(
        prefixSuccessor(internalKeyOf(tree.partition, bucketPrefix(name), EMPTY_BYTES))!,
      ); // ends with 0x00
      bytes += SEEK_BYTES;
      continue;
    }
    const record = entries.isVisible ? entries.value : undefined;
    if (record === undefined || page.add(key, record)) {
      bytes += LENGTHS_BYTES_MAX + key.length + (record?.length ?? 0);
      entries.next();
    } else pages.push(page.finish(key));
  }
  pages.push(page.finish(entries.key));
  return { pages, grown: writer.buffer.buffer === task.memory ? undefined : writer.finish() };
}

/** The `ownedSince` that the page of this record must have; `undefined` if either of the two will do. */
function ownedSinceFor(key: Uint8Array, encoded: Uint8Array, task: PackTask): number | undefined {
  const { confirmed, ownedSince, nowMs } = task;
  if (confirmed === undefined) return undefined;
  const record = attempt(DecodeError, () => decodeRecord(encoded)) ?? [];
  if (confirmed[leafOf(key, confirmed.length)] === 1)
    return needsVerdict(record, task) ? SINCE_EVER : undefined;
  // The receiver may know a higher floor.
  return needsVerdict(record, { gcFloor: Infinity, ownedSince, nowMs }) ? ownedSince : undefined;
}

/** Writes the encoding of `pageRecords` without keeping the records. */
class PageWriter {
  readonly #task: PackTask;
  readonly #writer: ByteWriter;
  #count = 0;
  #ownedSince: number | undefined;
  /** Where the first record of the page lies. */
  #start = 0;

  constructor(writer: ByteWriter, task: PackTask) {
    this.#task = task;
    this.#writer = writer;
    this.#begin();
  }

  #begin(): void {
    this.#writer.reserve(COUNT_BYTES_MAX);
    this.#start = this.#writer.length += COUNT_BYTES_MAX;
    this.#count = 0;
    this.#ownedSince = undefined;
  }

  /** Returns false if the record belongs to the next page. */
  add(key: Uint8Array, record: Uint8Array): boolean {
    const writer = this.#writer;
    const bytes = writer.length - this.#start + LENGTHS_BYTES_MAX + key.length + record.length;
    if (this.#count === RECORDS_MAX || (this.#count > 0 && bytes > this.#task.pageBytes))
      return false;
    const needed = ownedSinceFor(key, record, this.#task);
    this.#ownedSince ??= needed;
    if (needed !== undefined && needed !== this.#ownedSince) return false;
    writer.bytes(key);
    writer.bytes(record);
    this.#count++;
    return true;
  }

  /** Also begins the next page. */
  finish(upper: Uint8Array): PackedPage {
    const count = new ByteWriter(COUNT_BYTES_MAX);
    count.varint(this.#count);
    const start = this.#start - count.length;
    this.#writer.buffer.set(count.view(), start);
    const ownedSince = this.#ownedSince ?? this.#task.ownedSince;
    const page = { ownedSince, upper: upper.slice(), start, end: this.#writer.length };
    this.#begin();
    return page;
  }
}
