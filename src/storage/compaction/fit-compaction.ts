/**
 * Makes a compaction smaller until the disk has room for it. A step frees its inputs only after it has written all of
 * its outputs, and one table of scattered keys may overlap a whole level.
 *
 *   several source tables      one of them; in level 0 the oldest, so that the newer entries stay higher
 *   one table of level 0       it moves into the empty level above its target, where it can be split
 *   one table of another level it is split in place, so that each part overlaps half of the target's tables
 *
 * Invariant: repeated picks end in merges of two tables, so free space for two tables lets the store shrink.
 */
import { type Levels, levelBytes } from "../levels/levels.ts";
import { type Compaction, mergeInto } from "./compaction.ts";

/** The rest of the free space is left to the log and the flushes. */
const FREE_SHARE_MAX = 1 / 2;

/** Returns `step`, or a smaller step towards it. A rewrite in place is always small, see `LevelSizes.runBytes`. */
export function fitCompaction(levels: Levels, step: Compaction, freeBytes: number): Compaction {
  const { inputs, sourceLevel, targetLevel } = step;
  if (step.isMove === true || sourceLevel === targetLevel) return step;
  if (levelBytes(inputs) <= freeBytes * FREE_SHARE_MAX) return step;
  // No part is sure to fit, whereas the whole step may drop most of its entries.
  if (inputs.some(({ fileBytes }) => fileBytes > freeBytes)) return step;

  const table = sourceLevel === 0 ? levels.tables[0]!.at(-1)! : inputs[0]!;
  const merge = mergeInto(levels, sourceLevel, [table], targetLevel);
  if (merge.inputs.length < inputs.length) return fitCompaction(levels, merge, freeBytes);
  const overlap = inputs.slice(1);
  if (overlap.length <= 1) return step;

  const alone = { sourceLevel, inputs: [table], isBottommost: false };
  const splitKey = overlap[overlap.length >> 1]!.smallestKey;
  if (sourceLevel > 0) return { ...alone, targetLevel: sourceLevel, splitKey };
  if (targetLevel > 1) return { ...alone, targetLevel: targetLevel - 1, isMove: true };
  // No level lies between the two, so level 1 makes way.
  return fitCompaction(levels, mergeInto(levels, 1, overlap.slice(0, 1), 2), freeBytes);
}
