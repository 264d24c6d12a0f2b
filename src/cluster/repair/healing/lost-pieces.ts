/**
 * Splits a store's lost ranges into pieces that are healed one by one: the node's own entries, and each partition's
 * bucket data.
 *
 *   own      partition | marks below any bucket name      settings, facts, hints, idempotency records
 *   data     partition | bucket | 0x00 | key              fetched from the other replicas
 *   sole     the same, with replication factor 1          stays lost, because there is no other replica
 */
import { type LostRange, clipRange, removeHealed } from "../../../storage/store.ts";
import type { KeyRange } from "../../local/keyspace/key-scan.ts";
import { partitionsOf } from "../../local/keyspace/lost-partitions.ts";

export interface LostPiece {
  readonly kind: "own" | "data" | "sole";
  readonly partition: number;
  readonly range: LostRange;
}

/** The lowest byte after the partition that can start a bucket name. The marks of the node's own entries are lower. */
const BUCKETS_FROM = 0x04;

/** In key order. @param soleOf the key ranges of a partition, in order, that have no other replica */
export function piecesOf(
  lost: readonly LostRange[],
  q: number,
  soleOf: (partition: number) => readonly KeyRange[],
): readonly LostPiece[] {
  return lost.flatMap((range) =>
    partitionsOf(range, q).flatMap((partition) => piecesIn(range, partition, q, soleOf)),
  );
}

function piecesIn(
  range: LostRange,
  partition: number,
  q: number,
  soleOf: (partition: number) => readonly KeyRange[],
): LostPiece[] {
  const data = keyAt(partition, BUCKETS_FROM);
  // No key lies before the first partition or after the last, so a lost range there is assigned to them.
  const start = partition === 0 ? new Uint8Array(0) : keyAt(partition);
  const end = partition === q - 1 ? undefined : keyAt(partition + 1);
  const own = clipRange(range, start, data);
  const rest = clipRange(range, data, end);
  if (rest === undefined) return own === undefined ? [] : [{ kind: "own", partition, range: own }];
  const sole = soleOf(partition).flatMap(({ lower, upper }) => clipRange(rest, lower, upper) ?? []);
  return [
    ...(own === undefined ? [] : [{ kind: "own", partition, range: own } as const]),
    ...removeHealed([rest], sole).map(
      (piece) => ({ kind: "data", partition, range: piece }) as const,
    ),
    ...sole.map((piece) => ({ kind: "sole", partition, range: piece }) as const),
  ];
}

function keyAt(partition: number, ...more: number[]): Uint8Array {
  return new Uint8Array([partition >>> 8, partition, ...more]);
}
