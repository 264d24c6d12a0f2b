/**
 * A key range of one view as plain data, from which a worker reads it (`range-entries.ts`): the tables that overlap it,
 * and a copy of the memtables' entries. Both are bounded, so the parts may end before the range does.
 *
 * Invariant: the parts have every entry of the view from `lower` to their own `upper`. That includes the delete entries
 * of the memtables, without which the values that they hide in the tables would return.
 */
import { EMPTY_BYTES, compareBytes } from "../../base/bytes.ts";
import { BlockBuilder } from "../../kernels/block-kernels.ts";
import { MergingIterator } from "../iterators/merging-iterator.ts";
import type { LostRange } from "../levels/lost-ranges.ts";
import { MemtableIterator } from "../memory/memtable-iterator.ts";
import { within } from "../range-sample.ts";
import type { StoreView } from "../store-view.ts";
import type { TableMetadata } from "../table/table-metadata.ts";

/** Each table takes a descriptor in the worker. */
const LEVEL_TABLES_MAX = 3;
/** The event loop copies this much from the memtables, and one entry more. */
const RECENT_BYTES_MAX = 1024 * 1024;

/** The keys in `[lower, upper)`. */
export interface Bounds {
  readonly lower: Uint8Array;
  readonly upper: Uint8Array;
}

export interface RangeParts extends Bounds {
  readonly tables: readonly TableMetadata[];
  /** The newest entry of each key in the memtables, as one block. */
  readonly recent: Uint8Array;
  readonly lostRanges: readonly LostRange[];
}

export function overlaps(
  { smallestKey, largestKey }: TableMetadata,
  { lower, upper }: Bounds,
): boolean {
  return compareBytes(smallestKey, upper) < 0 && compareBytes(largestKey, lower) >= 0;
}

/**
 * Throws `CorruptionError` for a memtable's damaged blob.
 *
 * @param withValues if false, the entries of the memtables get empty values
 */
export function partsOf(view: StoreView, bounds: Bounds, withValues: boolean): RangeParts {
  const lower = bounds.lower.slice();
  let { upper } = bounds;
  const tables = [...view.levels[0]!];
  for (const level of view.levels.slice(1)) {
    const overlapping = within(level, lower, upper);
    upper = overlapping[LEVEL_TABLES_MAX]?.metadata.smallestKey ?? upper;
    tables.push(...overlapping.slice(0, LEVEL_TABLES_MAX));
  }
  const parts = { lower, ...copyRecent(view, { lower, upper }, withValues) };
  const needed = tables.map(({ metadata }) => metadata).filter((table) => overlaps(table, parts));
  return { ...parts, tables: needed, lostRanges: view.lostRanges };
}

function copyRecent(
  { active, frozen }: StoreView,
  { lower, upper }: Bounds,
  withValues: boolean,
): Pick<RangeParts, "recent" | "upper"> {
  const block = new BlockBuilder();
  const entry = new MergingIterator(
    [active, ...frozen].map((table) => new MemtableIterator(table, Infinity)),
  );
  for (entry.seek(lower); entry.isValid; entry.next()) {
    const { kind, sequence, valueStart, valueEnd } = entry;
    const key = entry.keyBytes.subarray(entry.keyStart, entry.keyEnd);
    if (compareBytes(key, upper) >= 0) break;
    if (block.sizeBytes >= RECENT_BYTES_MAX) return { recent: block.finish(), upper: key.slice() };
    const value = withValues ? entry.valueBytes.subarray(valueStart, valueEnd) : EMPTY_BYTES;
    block.add(key, 0, key.length, kind, sequence, value, 0, value.length);
  }
  return { recent: block.finish(), upper: upper.slice() };
}
