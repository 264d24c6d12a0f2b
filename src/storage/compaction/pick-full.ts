/**
 * A compaction of everything, in steps of ordinary size: each level is emptied into the next one in use, from the top,
 * and then the tables of the last level that no step has written are rewritten.
 *
 * It ends while writes go on, because only tables with entries from before its start count, and every step either
 * takes such entries one level down or replaces a table from before its start.
 */
import { LAST_LEVEL, type Levels } from "../levels/levels.ts";
import type { TableMetadata } from "../table/table-metadata.ts";
import {
  type Compaction,
  mergeInto,
  nextUsedLevel,
  rewriteInPlace,
  runFrom,
} from "./compaction.ts";
import { type CompactionOptions, LevelSizes } from "./level-sizes.ts";

/** The state of the store when the compaction was requested. */
export interface FullCompactionStart {
  readonly flushedSequence: number;
  readonly nextFileId: number;
}

/** `undefined` when all entries from before `start` are in the last level, in tables that were written since. */
export function pickFullStep(
  levels: Levels,
  options: CompactionOptions,
  start: FullCompactionStart,
): Compaction | undefined {
  const sizes = new LevelSizes(levels, options);
  const hasOldEntries = (table: TableMetadata): boolean =>
    table.smallestSequence <= start.flushedSequence;
  const isOld = (table: TableMetadata): boolean => table.id < start.nextFileId;
  for (const [level, tables] of levels.tables.entries()) {
    const isDue = (table: TableMetadata): boolean =>
      isOld(table) || (level < LAST_LEVEL && hasOldEntries(table));
    const first = tables.findIndex(isDue);
    if (first < 0) continue;
    if (level === LAST_LEVEL)
      return rewriteInPlace(levels, level, runFrom(tables, first, sizes.runBytes(level), isDue));
    const target = nextUsedLevel(levels, level);
    const source = level === 0 ? tables : runFrom(tables, first, sizes.runBytes(target));
    return mergeInto(levels, level, source, target);
  }
  return undefined;
}
