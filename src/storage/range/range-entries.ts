/** Reads the parts of a key range (`range-parts.ts`) in a worker: the newest entry of each key, in key order. */
import { assert } from "../../base/assert.ts";
import { EMPTY_BYTES, compareBytes } from "../../base/bytes.ts";
import { BlockCursor, searchBlock } from "../../kernels/block-kernels.ts";
import type { JobFunction } from "../../ports/workers.ts";
import { BlobReader } from "../blobs/blob-reader.ts";
import { DELETE_ENTRY, EntryIterator, type EntryKind } from "../iterators/entry-iterator.ts";
import { MergingIterator } from "../iterators/merging-iterator.ts";
import { lostRangeOf } from "../levels/lost-ranges.ts";
import { BlockCache } from "../table/block-cache.ts";
import type { Compression } from "../table/compression.ts";
import { TableIterator } from "../table/table-iterator.ts";
import { Table } from "../table/table.ts";
import type { RangeParts } from "./range-parts.ts";

/** `task` belongs to the program, which alone knows what the values mean. */
export interface RangeJob<Task> {
  readonly parts: RangeParts;
  readonly task: Task;
}

/** A job for `Ranges.read`. A bad block stops it with a `CorruptionError` that names its table. */
export function readingRange<Task, Result>(
  compression: Compression,
  read: (entries: RangeEntries, task: Task) => Result,
): JobFunction<RangeJob<Task>, Result> {
  return async ({ disk }, { parts, task }) => {
    const tables: Table[] = [];
    const blobs = new BlobReader(disk, compression);
    try {
      const options = { mode: "scan", cache: new BlockCache(0), compression, blobs } as const;
      for (const table of parts.tables) tables.push(Table.open(disk, table, options));
      return read(new RangeEntries(parts, tables), task);
    } finally {
      for (const table of tables) table.close();
      blobs.close();
    }
  };
}

export class RangeEntries {
  /** Nothing is known from this key on. It may lie before the end of the range that was asked for. */
  readonly upper: Uint8Array;
  isValid = false;
  /** A view that is valid until the next move, as is `value`. It is `upper` after the last entry. */
  key: Uint8Array = EMPTY_BYTES;
  readonly #parts: RangeParts;
  readonly #entry: EntryIterator;

  constructor(parts: RangeParts, tables: readonly Table[]) {
    this.upper = parts.upper;
    this.#parts = parts;
    const runs = tables.map((table) => new TableIterator(table));
    this.#entry = new MergingIterator([new RecentEntries(parts.recent), ...runs]);
    this.seek(parts.lower);
  }

  /** False for a delete entry, and for an entry that a lost one may have replaced. */
  get isVisible(): boolean {
    const { kind, sequence } = this.#entry;
    return (
      kind !== DELETE_ENTRY && lostRangeOf(this.#parts.lostRanges, this.key, sequence) === undefined
    );
  }

  get value(): Uint8Array {
    const { valueBytes, valueStart, valueEnd } = this.#entry;
    return valueBytes.subarray(valueStart, valueEnd);
  }

  next(): void {
    this.#entry.next();
    this.#settle();
  }

  seek(key: Uint8Array): void {
    this.#entry.seek(key);
    this.#settle();
  }

  #settle(): void {
    const { isValid, keyBytes, keyStart, keyEnd } = this.#entry;
    const key = isValid ? keyBytes.subarray(keyStart, keyEnd) : this.upper;
    this.isValid = compareBytes(key, this.upper) < 0;
    this.key = this.isValid ? key : this.upper;
  }
}

/** The entries of one block, forwards only. */
class RecentEntries extends EntryIterator {
  readonly valueBytes: Uint8Array;
  readonly #cursor = new BlockCursor();

  constructor(block: Uint8Array) {
    super();
    this.valueBytes = block;
  }

  seek(key: Uint8Array): void {
    this.#stand(searchBlock(this.valueBytes, 0, this.valueBytes.length, key, this.#cursor));
  }

  next(): void {
    this.#stand(this.#cursor.next());
  }

  seekBefore(): void {
    this.previous();
  }

  previous(): void {
    assert(false, "a range is read forwards");
  }

  #stand(isValid: boolean): void {
    const cursor = this.#cursor;
    this.isValid = isValid;
    this.keyBytes = cursor.keyBytes;
    this.keyEnd = cursor.keyLength;
    this.kind = cursor.kind as EntryKind; // `partsOf` has written it
    this.sequence = cursor.sequence;
    this.valueStart = cursor.valueStart;
    this.valueEnd = cursor.valueEnd;
  }
}
