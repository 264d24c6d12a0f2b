/**
 * A sample of a key range, chosen from the run directories of the SSTables. These are in memory, so nothing is read.
 *
 * The first keys of all runs, of all tables, cut the range into *segments*. A segment overlaps at most one run of each
 * level, so a scan of it is short. Invariant: the segments are disjoint and cover the range, and the weight of a chosen
 * segment is the inverse of its chance. A weighted sum over the sample thus estimates the sum over the range.
 */
import { compareBytes, equalBytes } from "../base/bytes.ts";
import type { StoreView } from "./store-view.ts";
import type { BlockIndex } from "./table/block-index.ts";
import type { Table } from "./table/table.ts";

/** The keys in `[lower, upper)`, which stand for `weight` times as many. */
export interface Segment {
  readonly lower: Uint8Array;
  readonly upper: Uint8Array;
  readonly weight: number;
}

/** The runs `[first, end)` of one table, which begin inside the range. */
interface Cuts {
  readonly runs: BlockIndex;
  readonly first: number;
  readonly end: number;
}

/** Returns the whole range if it has at most `count` cuts, and otherwise its first segment and `count` others. */
export function sampleRange(
  levels: StoreView["levels"],
  lower: Uint8Array,
  upper: Uint8Array,
  count: number,
): readonly Segment[] {
  const tables = levels.flatMap((level, at) => (at === 0 ? level : within(level, lower, upper)));
  const all = tables.map(({ index: { directory } }): Cuts => {
    const { runs } = directory;
    return { runs, first: runs.find(lower) + 1, end: runs.findBefore(upper) + 1 };
  });
  const total = all.reduce((sum, { first, end }) => sum + end - first, 0);
  if (total <= count) return [{ lower, upper, weight: 1 }];
  const step = total / count;
  const segments: Segment[] = [{ lower, upper: cutAfter(all, lower, upper), weight: 1 }];
  for (let index = 0; index < count; index++) {
    const cut = cutAt(all, Math.floor((index + 0.5) * step));
    // A key that begins runs of several tables has as many chances.
    const chances = all.filter((cuts) => hasCut(cuts, cut)).length;
    segments.push({ lower: cut, upper: cutAfter(all, cut, upper), weight: step / chances });
  }
  return segments;
}

/** The tables of a sorted level that overlap the range. */
export function within(
  level: readonly Table[],
  lower: Uint8Array,
  upper: Uint8Array,
): readonly Table[] {
  let first = 0;
  for (let high = level.length; first < high;) {
    const middle = (first + high) >>> 1;
    if (compareBytes(level[middle]!.metadata.largestKey, lower) < 0) first = middle + 1;
    else high = middle;
  }
  let end = first;
  while (end < level.length && compareBytes(level[end]!.metadata.smallestKey, upper) < 0) end++;
  return level.slice(first, end);
}

function cutAt(all: readonly Cuts[], position: number): Uint8Array {
  let rest = position;
  let table = 0;
  for (; rest >= all[table]!.end - all[table]!.first; table++)
    rest -= all[table]!.end - all[table]!.first;
  const { runs, first } = all[table]!;
  return runs.separator(first + rest);
}

function hasCut({ runs, first }: Cuts, key: Uint8Array): boolean {
  const run = runs.find(key);
  return run >= first && equalBytes(runs.separator(run), key);
}

function cutAfter(all: readonly Cuts[], key: Uint8Array, upper: Uint8Array): Uint8Array {
  let nearest = upper;
  for (const { runs, end } of all) {
    const next = runs.find(key) + 1;
    const cut = next < end ? runs.separator(next) : upper;
    if (compareBytes(cut, nearest) < 0) nearest = cut;
  }
  return nearest;
}
