/** The totals of a level. They are computed once for each level that an edit makes, as levels never change. */
import { dataBytesOf, type TableMetadata } from "../table/table-metadata.ts";

export interface LevelSums {
  readonly fileBytes: number;
  /** With the values in blobs. */
  readonly dataBytes: number;
  readonly putCount: number;
  readonly deletionCount: number;
}

const known = new WeakMap<readonly TableMetadata[], LevelSums>();

export function sumsOf(level: readonly TableMetadata[]): LevelSums {
  const kept = known.get(level);
  if (kept !== undefined) return kept;
  const sums = { fileBytes: 0, dataBytes: 0, putCount: 0, deletionCount: 0 };
  for (const table of level) {
    sums.fileBytes += table.fileBytes;
    sums.dataBytes += dataBytesOf(table);
    sums.putCount += table.entryCount - table.deletionCount;
    sums.deletionCount += table.deletionCount;
  }
  known.set(level, sums);
  return sums;
}

/** One of the sums, over all of `levels`. */
export function totalOf(
  levels: readonly (readonly TableMetadata[])[],
  field: keyof LevelSums,
): number {
  return levels.reduce((total, level) => total + sumsOf(level)[field], 0);
}
