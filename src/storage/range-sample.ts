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
import { bisect } from "../base/collections/bisect.ts";
import { type Memtable, groupOf } from "./memory/memtable.ts";

const MEMTABLE_RUN_KEYS = 256;

/** The keys in `[lower, upper)`, which stand for `weight` times as many. */
export interface Segment {
  readonly lower: Uint8Array;
  readonly upper: Uint8Array;
  readonly weight: number;
}

/** The runs `[first, end)` of one table, which begin inside the range. */
interface Cuts {
  readonly runs: Pick<BlockIndex, "find" | "findBefore" | "separator">;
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
  const all = cutsIn(tableRuns(levels, lower, upper), lower, upper);
  const total = countOf(all);
  if (total <= count) return [{ lower, upper, weight: 1 }];
  const step = total / count;
  const segments: Segment[] = [{ lower, upper: cutAfter(all, lower, upper), weight: 1 }];
  for (let index = 0; index < count; index++)
    segments.push(segmentAt(all, (index + 0.5) * step, upper, step));
  return segments;
}

/**
 * One sample of ranges that differ in size, each within one partition: `count` of their first segments, and `count` of
 * all others. Memtables are cut too, because one range may fill them. Ranges with few cuts are returned whole.
 */
export function sampleRanges(
  view: StoreView,
  ranges: readonly Omit<Segment, "weight">[],
  count: number,
): readonly Segment[] {
  const cuts = ranges.map(({ lower, upper }) => {
    const inMemory = [view.active, ...view.frozen].map((memtable) => memtableRuns(memtable, lower));
    return cutsIn([...inMemory, ...tableRuns(view.levels, lower, upper)], lower, upper);
  });
  const step = cuts.reduce((sum, all) => sum + countOf(all), 0) / count;
  if (step <= 1) return ranges.map((range) => ({ ...range, weight: 1 }));
  const segments: Segment[] = [];
  const weight = Math.max(1, ranges.length / count);
  for (let at = weight / 2; at < ranges.length; at += weight) {
    const { lower, upper } = ranges[Math.floor(at)]!;
    segments.push({ lower, upper: cutAfter(cuts[Math.floor(at)]!, lower, upper), weight });
  }
  let position = step / 2;
  for (const [at, all] of cuts.entries()) {
    const own = countOf(all);
    for (; position < own; position += step)
      segments.push(segmentAt(all, position, ranges[at]!.upper, step));
    position -= own;
  }
  return segments;
}

function tableRuns(
  levels: StoreView["levels"],
  lower: Uint8Array,
  upper: Uint8Array,
): Cuts["runs"][] {
  const tables = levels.flatMap((level, at) => (at === 0 ? level : within(level, lower, upper)));
  return tables.map(({ index }) => index.directory.runs);
}

/** The keys of a partition in a memtable, as if they lay in runs. */
function memtableRuns(memtable: Memtable, inPartition: Uint8Array): Cuts["runs"] {
  const group = groupOf(inPartition);
  const count = Math.max(0, Math.ceil(memtable.groupCounts[group]! / MEMTABLE_RUN_KEYS) - 1);
  const separator = (run: number): Uint8Array =>
    memtable.keyAt(memtable.sortedGroup(group)[(run + 1) * MEMTABLE_RUN_KEYS]!);
  return {
    separator,
    find: (key) => bisect(count, (run) => compareBytes(separator(run), key) <= 0) - 1,
    findBefore: (key) => bisect(count, (run) => compareBytes(separator(run), key) < 0) - 1,
  };
}

function cutsIn(
  all: readonly Cuts["runs"][],
  lower: Uint8Array,
  upper: Uint8Array,
): readonly Cuts[] {
  return all.map((runs) => ({
    runs,
    first: runs.find(lower) + 1,
    end: runs.findBefore(upper) + 1,
  }));
}

function countOf(all: readonly Cuts[]): number {
  return all.reduce((sum, { first, end }) => sum + end - first, 0);
}

function segmentAt(
  all: readonly Cuts[],
  position: number,
  upper: Uint8Array,
  step: number,
): Segment {
  const cut = cutAt(all, Math.floor(position));
  // A key that begins runs of several tables has as many chances.
  const chances = all.filter((cuts) => hasCut(cuts, cut)).length;
  return { lower: cut, upper: cutAfter(all, cut, upper), weight: step / chances };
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
