/**
 * Overwrites of a few large values fill memtables quickly, and leave tiny tables. Their keys are scattered, so every
 * merge into the base level would rewrite all of it. They are joined into one table of level 0 instead.
 *
 * Invariant: level 0 is ordered by the largest sequences of its tables, so a joined table has no sequence above an
 * entry that is still in a memtable. Only an ingested table can have one.
 *
 * A joined table has at most a tenth of the size of the merge that it avoids, or `table-bytes`.
 */
import { sumsOf } from "../levels/level-sums.ts";
import { type Levels, levelBytes } from "../levels/levels.ts";
import type { Compaction } from "./compaction.ts";

/** A merge may rewrite this many times the bytes of level 0. */
const AMPLIFICATION_MAX = 10;

interface Flushed {
  readonly levels: Levels;
  readonly flushedSequence: number;
}

/** Returns `step`, or a join of at most `bytesMax` that replaces it. */
export function joinIfTiny(
  step: Compaction,
  { levels, flushedSequence }: Flushed,
  bytesMax: number,
): Compaction {
  const inputs = levels.tables[0]!;
  if (step.sourceLevel > 0 || inputs.length < 2) return step;
  if (inputs.some(({ largestSequence }) => largestSequence > flushedSequence)) return step;
  const { dataBytes } = sumsOf(inputs);
  if (dataBytes > Math.min(bytesMax, levelBytes(step.inputs) / AMPLIFICATION_MAX)) return step;
  // The table may stay for long, and must not keep blobs that are mostly garbage.
  const wastedBlobs = new Set(inputs.flatMap(({ blobs }) => blobs.map(({ id }) => id)));
  return { sourceLevel: 0, targetLevel: 0, inputs, isBottommost: false, wastedBlobs };
}
