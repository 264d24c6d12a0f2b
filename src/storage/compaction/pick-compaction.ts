/**
 * Which tables to merge next: leveled compaction over a tiered level 0. The first rule that applies gives the step.
 *
 *   1. A level above an empty one sinks as a whole, by an edit of the manifest.
 *   2. The level with the highest *pressure* of at least 1:  1 + (bytes beyond target and inherited) / target;
 *      in level 0, tables / trigger
 *   3. The level with the highest *weight* of at least 1:    (bytes + deletions x mean entry below) / target,
 *      or its bytes in blobs / the target that it would have if all values lay in tables
 *
 * Targets come from `level-sizes.ts`. A level above 0 gives the tables that overlap least for their weight. Rule 3
 * has only the time that rule 2 leaves, so neither deletions nor inherited bytes can make level 0 wait.
 *
 * Read amplification is bounded by the level-0 stop plus one table a level.
 *
 * Tables that overlap nothing in the next level move there without being copied.
 */
import { sumsOf, totalOf } from "../levels/level-sums.ts";
import { LAST_LEVEL, LEVEL_COUNT, type Levels } from "../levels/levels.ts";
import { largestCompactionBytes } from "../space-guard.ts";
import { SUMMARY_VERSION } from "../table/footer.ts";
import { dataBytesOf, type TableMetadata } from "../table/table-metadata.ts";
import { cheapestRun, type Compaction, mergeInto, nextUsedLevel } from "./compaction.ts";
import { type CompactionOptions, LevelSizes } from "./level-sizes.ts";

/**
 * The least that each level has held since the store was opened. A store that was written with other level sizes may
 * exceed these targets by hundreds of gigabytes, and only growth beyond that is urgent.
 */
export class InheritedBytes {
  private readonly bytes: number[] = Array.from({ length: LEVEL_COUNT }, () => Infinity);

  /** The inherited part of a level that has `fileBytes` now. */
  of(level: number, fileBytes: number): number {
    return (this.bytes[level] = Math.min(this.bytes[level]!, fileBytes));
  }
}

/** Returns `undefined` if all levels are in shape. That check costs O(levels), not O(tables). */
export function pickCompaction(
  levels: Levels,
  options: CompactionOptions,
  inherited: InheritedBytes,
): Compaction | undefined {
  const sinking = pickSinking(levels);
  if (sinking !== undefined) return sinking;
  const sizes = new LevelSizes(levels, options);
  const level = highest(pressuresOf(levels, sizes, inherited)) ?? highest(weightsOf(levels, sizes));
  if (level === undefined) return undefined;
  if (level === 0) return mergeLevel0(levels, sizes);
  const deletionBytes = meanEntryBytesBelow(levels, level);
  const weightOf = (table: TableMetadata): number =>
    dataBytesOf(table) + table.deletionCount * deletionBytes;
  return pushDown(levels, level, sizes, weightOf);
}

/** Has a level a pressure of at least 1? Level 0 then waits, or is due itself. */
export function isBehind(
  levels: Levels,
  options: CompactionOptions,
  inherited: InheritedBytes,
): boolean {
  return highest(pressuresOf(levels, new LevelSizes(levels, options), inherited)) !== undefined;
}

/** All of level 0 into the base level, or into a level above it that still has tables. */
export function mergeLevel0(levels: Levels, { baseLevel }: LevelSizes): Compaction {
  return mergeInto(levels, 0, levels.tables[0]!, Math.min(baseLevel, nextUsedLevel(levels, 0)));
}

/**
 * Compacts the tables of `level` with the most `worth` for the work into the next level. They are only moved if they
 * overlap nothing there, unless a rewrite would drop deletes, compress them or upgrade their format.
 */
export function pushDown(
  levels: Levels,
  level: number,
  sizes: LevelSizes,
  worth: (table: TableMetadata) => number,
): Compaction {
  const { tables } = levels;
  const bytesMax = sizes.runBytes(level + 1);
  const source = cheapestRun(tables[level]!, tables[level + 1]!, bytesMax, worth);
  const merge = mergeInto(levels, level, source, level + 1);
  const mayMove = ({ deletionCount, version }: TableMetadata): boolean =>
    version >= SUMMARY_VERSION && (deletionCount === 0 || !merge.isBottommost);
  const isAlike = sizes.isUncompressed(level) === sizes.isUncompressed(level + 1);
  return {
    ...merge,
    isMove: isAlike && merge.inputs.length === source.length && source.every(mayMove),
  };
}

/**
 * One table that refers to a blob of `wasted`; it stays in its level. The step copies the values of one such blob, or
 * at most `largestCompactionBytes`, because level 0 waits for it.
 */
export function pickWasteful(
  { tables }: Levels,
  wasted: ReadonlySet<number>,
  options: CompactionOptions,
  firstLevel: number,
): Compaction | undefined {
  if (wasted.size === 0) return undefined;
  for (let level = firstLevel; level < LEVEL_COUNT; level++) {
    const table = tables[level]!.find(({ blobs }) => blobs.some(({ id }) => wasted.has(id)));
    if (table === undefined) continue;
    let leftBytes = largestCompactionBytes(options);
    const copied = table.blobs
      .filter(({ id }) => wasted.has(id))
      .filter(({ bytes }, at) => (leftBytes -= bytes) >= 0 || at === 0);
    const wastedBlobs = new Set(copied.map(({ id }) => id));
    const step = { sourceLevel: level, targetLevel: level, isBottommost: false };
    return { ...step, inputs: [table], wastedBlobs, isCopy: true };
  }
  return undefined;
}

/** The deepest level with an empty one below it, down to the next level in use. */
function pickSinking({ tables }: Levels): Compaction | undefined {
  const targetLevel = tables.findLastIndex((level) => level.length === 0);
  const sourceLevel = tables.findLastIndex((level, at) => at < targetLevel && level.length > 0);
  if (sourceLevel < 1) return undefined;
  const inputs = tables[sourceLevel]!;
  return { sourceLevel, targetLevel, inputs, isBottommost: false, isMove: true };
}

function pressuresOf({ tables }: Levels, sizes: LevelSizes, inherited: InheritedBytes): number[] {
  const pressures = [tables[0]!.length / sizes.options.level0Trigger];
  for (let level = 1; level < LAST_LEVEL; level++) {
    const { fileBytes } = sumsOf(tables[level]!);
    const targetBytes = allowedBytes(sizes, level);
    const newBytes = fileBytes - Math.max(targetBytes, inherited.of(level, fileBytes));
    pressures.push(newBytes > 0 ? 1 + newBytes / targetBytes : 0);
  }
  return pressures;
}

function weightsOf(levels: Levels, sizes: LevelSizes): number[] {
  const weights = [0];
  const tableShare =
    totalOf(levels.tables, "fileBytes") / Math.max(1, totalOf(levels.tables, "dataBytes"));
  for (let level = 1; level < LAST_LEVEL; level++) {
    const { fileBytes, dataBytes, deletionCount } = sumsOf(levels.tables[level]!);
    const entryBytes = fileBytes + deletionCount * meanEntryBytesBelow(levels, level);
    const weight =
      Math.max(entryBytes, (dataBytes - fileBytes) * tableShare) / allowedBytes(sizes, level);
    weights.push(level < sizes.baseLevel && fileBytes > 0 ? Math.max(1, weight) : weight);
  }
  return weights;
}

/** A level above the base level is left over from a larger store: it is emptied when there is time. */
function allowedBytes(sizes: LevelSizes, level: number): number {
  return level < sizes.baseLevel ? sizes.options.levelBaseBytes : sizes.targetBytes(level);
}

function meanEntryBytesBelow({ tables }: Levels, level: number): number {
  const below = tables.slice(level + 1);
  return totalOf(below, "fileBytes") / Math.max(1, totalOf(below, "putCount"));
}

/** The level with the highest score, if that is at least 1. */
function highest(scores: readonly number[]): number | undefined {
  const best = Math.max(...scores);
  return best >= 1 ? scores.indexOf(best) : undefined;
}
