/** The partitions that the lost ranges of a store touch. */
import type { LostRange } from "../../../storage/store.ts";

/** All partitions that may have lost data, in ascending order. */
export function partitionsLost(lost: readonly LostRange[], q: number): readonly number[] {
  return [...new Set(lost.flatMap((range) => partitionsOf(range, q)))].sort((a, b) => a - b);
}

export function partitionsOf({ start, end }: LostRange, q: number): readonly number[] {
  const first = Math.min(partitionAt(start), q - 1);
  // A range that ends exactly at the start of a partition does not touch that partition.
  const behind = end.length <= 2 ? partitionAt(end) : partitionAt(end) + 1;
  const last = Math.max(first, Math.min(behind, q) - 1);
  return Array.from({ length: last - first + 1 }, (_, i) => first + i);
}

/** The partition of a key, which may be truncated. */
function partitionAt(key: Uint8Array): number {
  return (key[0] ?? 0) * 256 + (key[1] ?? 0);
}
