/** The data of the rows. A value follows from the index of its key, so each response can be checked. */
import { Prng } from "../../src/base/prng.ts";

type CollectionKind = "set" | "hash" | "zset" | "list";

export interface DataSet {
  /** A version without grouped buckets gets `-grouped` for `:grouped`. In etcd, the bucket is a prefix of the keys. */
  readonly bucket: string;
  readonly keyCount: number;
  /** Keys sort as their indexes do. */
  readonly keyOf: (index: number) => string;
  readonly valueBytes: number;
  /** By default, a value is a piece of one long JSON text. */
  readonly valueAt?: (index: number) => string;
  /** All keys but the last so many are deleted again. */
  readonly survivorCount?: number;
  /** The bucket has been made strong, so it takes no consistency level. */
  readonly isStrong?: boolean;
  /** Each key is a collection instead of a value. */
  readonly collection?: { readonly kind: CollectionKind; readonly memberCount: number };
}

const SCALED_KEYS_MIN = 10_001;
const TEXT_OFFSETS = 1_000_000;

export const padded = (index: number): string => String(index).padStart(7, "0");
export const memberOf = (index: number): string => `member-${padded(index)}`;

export function plain(bucket: string, keyCount: number, valueBytes: number): DataSet {
  return { bucket, keyCount, valueBytes, keyOf: (index) => `k${padded(index)}` };
}

export function groups(bucket: string, keyCount: number, groupSize: number): DataSet {
  const keyOf = (index: number): string =>
    `u${padded(Math.floor(index / groupSize))}/${padded(index)}`;
  return { bucket, keyCount, valueBytes: 300, keyOf };
}

export const groupOf = (data: DataSet, index: number): string =>
  `${data.keyOf(index).split("/")[0]}/`;

export function collections(kind: CollectionKind, memberCount: number): DataSet {
  const bucket = `${kind}-${memberCount}`;
  const keyOf = (index: number): string => `${bucket}-${index}`;
  return { bucket, keyCount: 16, valueBytes: 0, keyOf, collection: { kind, memberCount } };
}

export function scaled(data: DataSet, scale: number): DataSet {
  if (data.keyCount < SCALED_KEYS_MIN) return data;
  return { ...data, keyCount: 1000 * Math.ceil((data.keyCount * scale) / 1000) };
}

const prng = new Prng("bench/shapes");
/** About 2 MB of JSON, with names that repeat, numbers and random identifiers. */
const TEXT = JSON.stringify(
  Array.from({ length: 20_000 }, () => ({
    id: prng.bytes(8).toHex(),
    product: prng.pick(["tea", "honey", "milk", "bread", "apples"]),
    state: prng.pick(["ordered", "paid", "shipped"]),
    cents: prng.u32() % 10_000,
    orderedAt: prng.u32(),
  })),
);

export function valueOf({ valueBytes, valueAt }: DataSet, index: number): string {
  if (valueAt !== undefined) return valueAt(index);
  const offset = (index * 104_729) % TEXT_OFFSETS;
  return TEXT.slice(offset, offset + valueBytes);
}

export const randomBelow = (count: number): number => prng.u32() % count;
export const anyKey = (data: DataSet): string => data.keyOf(randomBelow(data.keyCount));
