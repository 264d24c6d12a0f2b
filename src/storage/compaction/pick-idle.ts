/**
 * Compactions that no level needs, and that run when nothing else is due.
 *
 *   reclaiming   Deletions hide a tenth of the store or more: they are pushed down until they meet their values. A
 *                deletion is taken to hide one entry of mean size.
 *   tidying      Tables of an earlier format are rewritten. Neighbours that are far smaller than the tables of
 *                their level are joined, as each table takes a descriptor and a map.
 */
import { sumsOf, totalOf } from "../levels/level-sums.ts";
import { LAST_LEVEL, type Levels } from "../levels/levels.ts";
import type { TableMetadata } from "../table/table-metadata.ts";
import { type Compaction, rewriteInPlace, runFrom } from "./compaction.ts";
import { type CompactionOptions, LevelSizes } from "./level-sizes.ts";
import { mergeLevel0, pushDown } from "./pick-compaction.ts";

/** Reclaiming may rewrite the whole store, so this bounds its cost at about ten bytes for each byte freed. */
const HIDDEN_SHARE_MIN = 0.1;
/** Less than this part of `tableBytes` is not worth a compaction: 1 MiB by default. */
const HIDDEN_TABLE_SHARE_MIN = 1 / 32;
/** So many neighbours have to fit into one table before they are joined. */
const JOINED_TABLES_MIN = 4;

/** The writes that are not in tables yet. */
export interface Unflushed {
  readonly keyCount: number;
  readonly deletionCount: number;
  readonly logBytes: number;
}

/** Would a flush free enough disk space: of the log, or of tables once the deletions have been pushed down? */
export function isWorthFlushing(
  levels: Levels,
  options: CompactionOptions,
  { keyCount, deletionCount, logBytes }: Unflushed,
): boolean {
  if (deletionCount === 0) return false;
  const deadLogBytes = logBytes * Math.min(1, deletionCount / keyCount);
  const hiddenBytes = deadLogBytes + hiddenBy(levels, deletionCount);
  return isWorthFreeing(hiddenBytes, logBytes + totalOf(levels.tables, "dataBytes"), options);
}

export function pickReclaiming(levels: Levels, options: CompactionOptions): Compaction | undefined {
  const { tables } = levels;
  const hiddenBytes = hiddenBy(levels, totalOf(tables, "deletionCount"));
  if (!isWorthFreeing(hiddenBytes, totalOf(tables, "dataBytes"), options)) return undefined;
  return pickDeletions(levels, options);
}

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
  const isOutdated = ({ version }: TableMetadata): boolean => version < options.tableVersion;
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

function hiddenBy({ tables }: Levels, deletionCount: number): number {
  const dataBytes = totalOf(tables, "dataBytes");
  return dataBytes * Math.min(1, deletionCount / Math.max(1, totalOf(tables, "putCount")));
}

export function isWorthFreeing(
  bytes: number,
  ofBytes: number,
  options: CompactionOptions,
): boolean {
  return bytes >= Math.max(ofBytes * HIDDEN_SHARE_MIN, options.tableBytes * HIDDEN_TABLE_SHARE_MIN);
}
