/**
 * Compactions that no level needs, and that run when nothing else is due.
 *
 *   deletions    On a full disk, they are pushed down until they meet their values.
 *   tidying      Tables of version 1 are rewritten. Neighbours that are far smaller than the tables of
 *                their level are joined, as each table takes a descriptor and a map.
 *
 * Tidying runs at no more than `scrub-bytes-per-second`. Levels that were too large at the start also wait until
 * nothing else is due.
 */
import { sumsOf } from "../levels/level-sums.ts";
import { LAST_LEVEL, type Levels } from "../levels/levels.ts";
import { SUMMARY_VERSION } from "../table/footer.ts";
import type { TableMetadata } from "../table/table-metadata.ts";
import { type Compaction, rewriteInPlace, runFrom } from "./compaction.ts";
import { type CompactionOptions, LevelSizes } from "./level-sizes.ts";
import { mergeLevel0, pushDown } from "./pick-compaction.ts";

/** So many neighbours have to fit into one table before they are joined. */
const JOINED_TABLES_MIN = 4;

/** One step down for the deletions of the level that has most, however few they are. */
export function pickDeletions(levels: Levels, options: CompactionOptions): Compaction | undefined {
  const { tables } = levels;
  const counts = tables.map((level) => sumsOf(level).deletionCount);
  const level = counts.indexOf(Math.max(...counts));
  if (counts[level] === 0) return undefined;
  const sizes = new LevelSizes(levels, options);
  if (level === 0) return mergeLevel0(levels, sizes);
  if (level < LAST_LEVEL)
    return pushDown(levels, level, sizes, ({ deletionCount }) => deletionCount);
  const most = tables[level]!.reduce((a, b) => (b.deletionCount > a.deletionCount ? b : a));
  return rewriteInPlace(levels, level, [most]);
}

export function pickTidying(levels: Levels, options: CompactionOptions): Compaction | undefined {
  return pickOutdated(levels, options) ?? pickSmall(levels, options);
}

/** From the last level up, because ordinary compaction is most likely to reach the upper levels first. */
function pickOutdated(levels: Levels, options: CompactionOptions): Compaction | undefined {
  const isOutdated = ({ version }: TableMetadata): boolean => version < SUMMARY_VERSION;
  const level = levels.tables.findLastIndex((tables) => tables.some(isOutdated));
  if (level < 0) return undefined;
  const sizes = new LevelSizes(levels, options);
  if (level === 0) return mergeLevel0(levels, sizes);
  const tables = levels.tables[level]!;
  const run = runFrom(tables, tables.findIndex(isOutdated), sizes.tableBytes(level), isOutdated);
  return rewriteInPlace(levels, level, run);
}

/** Small neighbours in the last level, such as ingested tables and those from when the store was smaller. */
function pickSmall(levels: Levels, options: CompactionOptions): Compaction | undefined {
  const tableBytes = new LevelSizes(levels, options).tableBytes(LAST_LEVEL);
  const last = levels.tables[LAST_LEVEL]!;
  for (let start = 0; start < last.length; start++) {
    const run = runFrom(last, start, tableBytes);
    if (run.length >= JOINED_TABLES_MIN) return rewriteInPlace(levels, LAST_LEVEL, run);
  }
  return undefined;
}
