/**
 * How large each level and its tables should be. The sizes are derived from the last level up, so that it always holds
 * about four fifths of the data (docs/internals/decisions/storage.md#compaction).
 *
 *   target(last) = the bytes of the largest level          target(i) = target(i + 1) / growth
 *
 * The *base level* is the deepest one whose target is at most `levelBaseBytes`. Level 0 is merged into it, and the
 * levels between the two stay empty.
 */
import { sumsOf } from "../levels/level-sums.ts";
import { LAST_LEVEL, type Levels } from "../levels/levels.ts";
import type { StoreOptions } from "../options.ts";

/** From one level to the next. It is larger only in a store for which there are too few levels. */
const GROWTH_MIN = 5;
/** A level has this many tables before they grow. */
const TABLES_PER_LEVEL = 512;
/** Tables grow up to this size, unless `tableBytes` is larger. */
const GROWN_TABLE_BYTES_MAX = 256 * 1024 * 1024;
/** A compaction takes from its source level as much as this many tables of its target level hold, ... */
const RUN_TABLES = 4;
/** ... but no more than this part of the last level. With its overlap that is about 3 %, within the disk reserve. */
const RUN_SHARE_MAX = 1 / 200;
/** A compaction rewrites at most this many tables of its target level. An ordinary one rewrites up to about 22. */
const OVERLAP_TABLES_MAX = 32;
/** Level 0 may also rewrite this many times `levelBaseBytes`, because the base level exceeds its target under load. */
const OVERLAP_BASES_MAX = 8;

/** The last level is at least so many times `levelBaseBytes`, the usual size of level 0, before any is uncompressed. */
const UNCOMPRESSED_SPAN_MIN = GROWTH_MIN ** 2;

export type CompactionOptions = Pick<
  StoreOptions,
  "level0Trigger" | "levelBaseBytes" | "tableBytes"
>;

export class LevelSizes {
  readonly baseLevel: number;
  readonly options: CompactionOptions;
  private readonly lastBytes: number;
  private readonly growth: number;

  constructor({ tables }: Levels, options: CompactionOptions) {
    this.options = options;
    this.lastBytes = Math.max(...tables.slice(1).map((level) => sumsOf(level).fileBytes));
    const span = this.lastBytes / options.levelBaseBytes;
    this.growth = Math.max(GROWTH_MIN, span ** (1 / (LAST_LEVEL - 1)));
    let level = LAST_LEVEL;
    while (level > 1 && this.targetBytes(level) > options.levelBaseBytes) level--;
    this.baseLevel = level;
  }

  targetBytes(level: number): number {
    return this.lastBytes / this.growth ** (LAST_LEVEL - level);
  }

  /** In a large store, the levels above the last two hold a twentieth of the bytes, and take most of the writes. */
  isUncompressed(level: number): boolean {
    const isLarge = this.lastBytes >= UNCOMPRESSED_SPAN_MIN * this.options.levelBaseBytes;
    return isLarge && level < LAST_LEVEL - 1;
  }

  /** The size at which a compaction into `level` starts its next table. */
  tableBytes(level: number): number {
    const grown = Math.floor(this.targetBytes(level) / TABLES_PER_LEVEL);
    return Math.max(this.options.tableBytes, Math.min(grown, GROWN_TABLE_BYTES_MAX));
  }

  /** The most that one compaction into `level` takes from the level above, unless a single table is larger. */
  runBytes(level: number): number {
    const tableBytes = this.tableBytes(level);
    return Math.max(tableBytes, Math.min(RUN_TABLES * tableBytes, this.lastBytes * RUN_SHARE_MAX));
  }

  /** The most that one compaction takes from `targetLevel`, unless a single table is larger. */
  overlapBytesMax(sourceLevel: number, targetLevel: number): number {
    const baseBytes = sourceLevel === 0 ? OVERLAP_BASES_MAX * this.options.levelBaseBytes : 0;
    return Math.max(baseBytes, OVERLAP_TABLES_MAX * this.tableBytes(targetLevel));
  }
}
