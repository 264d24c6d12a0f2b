/**
 * Makes a compaction smaller. One table of scattered keys may overlap a whole level, and its merge is then too large in
 * two ways: level 0 waits for the end of a step, and a step frees its inputs only after it has written all outputs.
 *
 *   several source tables      one of them; in level 0 the oldest, so that the newer entries stay higher
 *   one table of level 0       it moves into the empty level above its target, where it can be split
 *   one table of another level it is split in place, so that each part overlaps half of the target's tables
 *
 * Invariant: repeated picks end in merges of two tables, so free space for two tables lets the store shrink.
 *
 * A rewrite in place and the source of a merge are always small, see `LevelSizes.runBytes`.
 *
 * The bound on the size of a step also holds for reclaiming and `hutch maintain compact`. A merge of level 0 may
 * rewrite eight times `level-base-bytes` in any case.
 *
 * A step is split until it needs at most half of the free space. That is pointless once node snapshots keep the old
 * files and take half of the room, so the merge then waits until all of it fits.
 */
import { type Levels, levelBytes } from "../levels/levels.ts";
import { type Compaction, mergeInto } from "./compaction.ts";
import { type CompactionOptions, LevelSizes } from "./level-sizes.ts";

/** The rest of the free space is left to the log and the flushes. */
const FREE_SHARE_MAX = 1 / 2;

/** Returns `step`, or a smaller step towards it, whose size does not depend on that of its target level. */
export function boundCompaction(
  levels: Levels,
  step: Compaction,
  options: CompactionOptions,
): Compaction {
  if (!isMergeDown(step)) return step;
  const { inputs, sourceLevel, targetLevel } = step;
  const source = new Set(levels.tables[sourceLevel]);
  const overlapBytes = levelBytes(inputs.filter((table) => !source.has(table)));
  const bytesMax = new LevelSizes(levels, options).overlapBytesMax(sourceLevel, targetLevel);
  if (overlapBytes <= bytesMax) return step;
  const smaller = smallerStep(levels, step);
  return smaller === undefined ? step : boundCompaction(levels, smaller, options);
}

/** Returns `step`, or a smaller step towards it for which the disk has room. */
export function fitCompaction(levels: Levels, step: Compaction, freeBytes: number): Compaction {
  if (!isMergeDown(step)) return step;
  const { inputs } = step;
  if (levelBytes(inputs) <= freeBytes * FREE_SHARE_MAX) return step;
  // No part is sure to fit, whereas the whole step may drop most of its entries.
  if (inputs.some(({ fileBytes }) => fileBytes > freeBytes)) return step;
  const smaller = smallerStep(levels, step);
  return smaller === undefined ? step : fitCompaction(levels, smaller, freeBytes);
}

function isMergeDown({ isMove, sourceLevel, targetLevel }: Compaction): boolean {
  return isMove !== true && sourceLevel !== targetLevel;
}

/** `undefined` for a merge of at most two tables. */
function smallerStep(levels: Levels, step: Compaction): Compaction | undefined {
  const { inputs, sourceLevel, targetLevel } = step;
  const table = sourceLevel === 0 ? levels.tables[0]!.at(-1)! : inputs[0]!;
  const merge = mergeInto(levels, sourceLevel, [table], targetLevel);
  if (merge.inputs.length < inputs.length) return merge;
  const overlap = inputs.slice(1);
  if (overlap.length <= 1) return undefined;

  const alone = { sourceLevel, inputs: [table], isBottommost: false };
  const splitKey = overlap[overlap.length >> 1]!.smallestKey;
  if (sourceLevel > 0) return { ...alone, targetLevel: sourceLevel, splitKey };
  if (targetLevel > 1) return { ...alone, targetLevel: targetLevel - 1, isMove: true };
  // No level lies between the two, so level 1 makes way.
  return mergeInto(levels, 1, overlap.slice(0, 1), 2);
}
