/**
 * One step of compaction as plain data, and the ways to build one that keep the order of the levels: of two entries of
 * a key, the newer one lies higher.
 *
 * - Level 0 gives its oldest tables first. They overlap, and an older one that stayed would hide newer data below.
 * - Tables never pass a level that is not empty.
 * - All tables of the target level that overlap the source take part.
 */
import { assert } from "../../base/assert.ts";
import { bisect } from "../../base/collections/bisect.ts";
import { compareBytes } from "../../base/bytes.ts";
import { LAST_LEVEL, type Levels } from "../levels/levels.ts";
import type { Bounds } from "../range/range-parts.ts";
import type { TableMetadata } from "../table/table-metadata.ts";

/** Tables of one level that are chosen together. Each takes a descriptor in the worker. */
const RUN_TABLES_MAX = 16;

export interface Compaction {
  readonly sourceLevel: number;
  readonly targetLevel: number;
  /** Newest first, then those of the target level. */
  readonly inputs: readonly TableMetadata[];
  /** No level below the target has a key of the range, so deletes and entries that retention rejects can be dropped. */
  readonly isBottommost: boolean;
  /** The inputs change their level by an edit of the manifest. No file is read or written. */
  readonly isMove?: boolean;
  /** The inputs leave the store unread. */
  readonly isRemoval?: boolean;
  /** Its only purpose is to copy the values of `wastedBlobs`. */
  readonly isCopy?: boolean;
  /** See `MergeJob` for these two. */
  readonly dropped?: readonly Bounds[];
  readonly splitKey?: Uint8Array;
  /** If omitted, only the values of small blobs may move. */
  readonly wastedBlobs?: ReadonlySet<number>;
}

/** Merges `source` with the tables of `targetLevel` that it overlaps. */
export function mergeInto(
  levels: Levels,
  sourceLevel: number,
  source: readonly TableMetadata[],
  targetLevel: number,
): Compaction {
  assert(targetLevel <= nextUsedLevel(levels, sourceLevel), "no table passes a level in use");
  const inputs = [...source, ...overlapping(levels.tables[targetLevel]!, source)];
  const isBottommost = isNothingBelow(levels, targetLevel, inputs);
  return { sourceLevel, targetLevel, inputs, isBottommost };
}

/** Rewrites `inputs` in their own level, in which they are adjacent. */
export function rewriteInPlace(
  levels: Levels,
  level: number,
  inputs: readonly TableMetadata[],
): Compaction {
  const isBottommost = isNothingBelow(levels, level, inputs);
  return { sourceLevel: level, targetLevel: level, inputs, isBottommost };
}

/** The first level below `level` that has tables, or else the last level. */
export function nextUsedLevel({ tables }: Levels, level: number): number {
  let next = level + 1;
  while (next < LAST_LEVEL && tables[next]!.length === 0) next++;
  return next;
}

/** The tables from `start` on for which `belongs` holds: the first one, and further ones up to `bytesMax` in all. */
export function runFrom(
  tables: readonly TableMetadata[],
  start: number,
  bytesMax: number,
  belongs: (table: TableMetadata) => boolean = () => true,
): readonly TableMetadata[] {
  let end = start + 1;
  const endMax = Math.min(tables.length, start + RUN_TABLES_MAX);
  for (let bytes = tables[start]!.fileBytes; end < endMax; end++) {
    bytes += tables[end]!.fileBytes;
    if (bytes > bytesMax || !belongs(tables[end]!)) break;
  }
  return tables.slice(start, end);
}

/**
 * The neighbours in `source` that move the most `worth` for each byte written, when they are merged into `target`. A
 * run is one table, or several of at most `bytesMax` in all: the tables at both ends of its overlap are written whole,
 * and a longer run shares that cost.
 */
export function cheapestRun(
  source: readonly TableMetadata[],
  target: readonly TableMetadata[],
  bytesMax: number,
  worth: (table: TableMetadata) => number,
): readonly TableMetadata[] {
  assert(source.length > 0, "a level that is compacted has tables");
  const { before, through } = overlapsOf(source, target);
  const worths = source.map(worth);
  let [bestStart, bestEnd, bestGain] = [0, 1, 0];
  for (let start = 0; start < source.length; start++) {
    const endMax = Math.min(source.length, start + RUN_TABLES_MAX);
    for (let last = start, bytes = 0, moved = 0; last < endMax; last++) {
      bytes += source[last]!.fileBytes;
      moved += worths[last]!;
      if (bytes > bytesMax && last > start) break;
      const gain = moved / (bytes + through[last]! - before[start]!);
      if (gain > bestGain) [bestStart, bestEnd, bestGain] = [start, last + 1, gain];
    }
  }
  return source.slice(bestStart, bestEnd);
}

/** For each table of `source`: the bytes of `target` that lie before it, and those before it or overlapping it. */
function overlapsOf(
  source: readonly TableMetadata[],
  target: readonly TableMetadata[],
): { readonly before: number[]; readonly through: number[] } {
  const [before, through]: [number[], number[]] = [[], []];
  let [next, bytes] = [0, 0];
  for (const { smallestKey, largestKey } of source) {
    const shared = target[next - 1];
    const sharedBytes = shared && !endsBefore(shared, smallestKey) ? shared.fileBytes : 0;
    while (next < target.length && endsBefore(target[next]!, smallestKey))
      bytes += target[next++]!.fileBytes;
    before.push(bytes - sharedBytes);
    while (next < target.length && beginsBy(target[next]!, largestKey))
      bytes += target[next++]!.fileBytes;
    through.push(bytes);
  }
  return { before, through };
}

function isNothingBelow(
  { tables }: Levels,
  level: number,
  inputs: readonly TableMetadata[],
): boolean {
  return tables.slice(level + 1).every((below) => overlapping(below, inputs).length === 0);
}

/** The tables of a disjoint level that have keys in the range of `others`. */
function overlapping(
  level: readonly TableMetadata[],
  others: readonly TableMetadata[],
): readonly TableMetadata[] {
  let { smallestKey: smallest, largestKey: largest } = others[0]!;
  for (const { smallestKey, largestKey } of others) {
    if (compareBytes(smallestKey, smallest) < 0) smallest = smallestKey;
    if (compareBytes(largestKey, largest) > 0) largest = largestKey;
  }
  return level.slice(
    bisect(level.length, (at) => endsBefore(level[at]!, smallest)),
    bisect(level.length, (at) => beginsBy(level[at]!, largest)),
  );
}

function endsBefore({ largestKey }: TableMetadata, key: Uint8Array): boolean {
  return compareBytes(largestKey, key) < 0;
}

function beginsBy({ smallestKey }: TableMetadata, key: Uint8Array): boolean {
  return compareBytes(smallestKey, key) <= 0;
}
