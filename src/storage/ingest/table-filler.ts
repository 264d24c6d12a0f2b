/** Turns the bytes that were loaded into a pending table into its entries, in a worker and in the same memory. */
import { assert } from "../../base/assert.ts";
import { compareBytes, equalBytes } from "../../base/bytes.ts";
import type { JobFunction } from "../../ports/workers.ts";
import { KEY_BYTES_MAX } from "../options.ts";
import { type RangeEntries, type RangeJob, readingRange } from "../range/range-entries.ts";
import type { Bounds } from "../range/range-parts.ts";
import type { Compression } from "../table/compression.ts";
import { LEFT_OUT, type SharedEntries, SortedEntries, TAKEN } from "./sorted-entries.ts";

export interface FillTask<Task> {
  readonly shared: SharedEntries;
  readonly bounds: Bounds;
  /** Where each loaded piece ends. */
  readonly pieceEnds: readonly number[];
  readonly task: Task;
}

export interface Filled<Summary> {
  readonly count: number;
  readonly summary: Summary;
}

/** A job for `PendingTable.fill`. */
export function fillingTable<Task, Summary>(
  compression: Compression,
  fill: (filler: TableFiller, task: Task) => Summary,
): JobFunction<RangeJob<FillTask<Task>>, Filled<Summary>> {
  return readingRange(compression, (stored, job: FillTask<Task>) => {
    const filler = new TableFiller(stored, job);
    const summary = fill(filler, job.task);
    return { count: filler.count, summary };
  });
}

export class TableFiller {
  /** As they were loaded. Keys and values are passed as views of them, from the first to the last. */
  readonly pieces: readonly Uint8Array[];
  readonly #stored: RangeEntries;
  readonly #entries: SortedEntries;
  readonly #bounds: Bounds;

  constructor(stored: RangeEntries, { shared, bounds, pieceEnds }: FillTask<unknown>) {
    this.#stored = stored;
    this.#bounds = bounds;
    this.#entries = new SortedEntries(shared);
    this.pieces = pieceEnds.map((end, at) =>
      this.#entries.bytes.subarray(pieceEnds[at - 1] ?? 0, end),
    );
  }

  /** Also the index of the next entry. */
  get count(): number {
    return this.#entries.count;
  }

  /** The other methods require this. */
  isNext(key: Uint8Array): boolean {
    const { lower, upper } = this.#bounds;
    const isInOrder = this.count === 0 ? compareBytes(key, lower) >= 0 : this.#entries.isNext(key);
    return isInOrder && compareBytes(key, upper) < 0 && key.length <= KEY_BYTES_MAX;
  }

  /** True if the store is known to have no entry of the key, not even a delete entry. */
  isFree(key: Uint8Array): boolean {
    const stored = this.#stored;
    while (stored.isValid && compareBytes(stored.key, key) < 0) stored.next();
    return compareBytes(stored.key, key) > 0;
  }

  /** Requires `isFree`. */
  take(key: Uint8Array, value: Uint8Array): void {
    assert(this.isFree(key), "a table takes only keys without an entry");
    this.#entries.add(key, value, TAKEN);
  }

  /** The entry has to go into a batch instead, unless an SSTable has it already. */
  leaveOut(key: Uint8Array, value: Uint8Array): void {
    const stored = this.#stored;
    const hasValue = !this.isFree(key) && stored.isValid && stored.isVisible;
    if (hasValue && value.length > 0 && equalBytes(stored.value, value)) return;
    this.#entries.add(key, value, LEFT_OUT);
  }
}
