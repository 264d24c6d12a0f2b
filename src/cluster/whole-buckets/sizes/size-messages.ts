/** The messages with which a node asks another for the sizes of its replicas. */
import {
  type Message,
  type ValueOf,
  list,
  message,
  struct,
  text,
  varint,
  whole,
} from "../../../base/encoding/message-table.ts";
import { NAME_BYTES_MAX } from "../../local/buckets/bucket-entry.ts";

/** The maximum number of buckets in a message, in a queue and in a cache of sizes. */
export const SIZED_BUCKETS_MAX = 32_768;

const bucket = text(NAME_BYTES_MAX);
const share = struct({
  bucket,
  keys: varint,
  bytes: varint,
  /** The number of partitions whose replicas hold these keys; 0 if shares are added. */
  partitions: varint,
  /** The time since the count began. */
  ageMs: whole,
});
export type Share = ValueOf<typeof share>;
export type Amounts = Omit<Share, "ageMs">;

/** Reports that the count of the question's name at `index` has failed. */
export function failedShare(index: number): Share {
  return { bucket: "", keys: index, bytes: 0, partitions: 0, ageMs: 0 };
}

/** The names of the question whose counts have failed. */
export function failedNames(names: readonly string[], shares: readonly Share[]): Set<string> {
  return new Set(shares.flatMap(({ bucket, keys }) => (bucket === "" ? (names[keys] ?? []) : [])));
}

const question = struct({ names: list(bucket, SIZED_BUCKETS_MAX) });
export const SIZES_QUESTION: Message<ValueOf<typeof question>> = message(question);
/** A bucket that the node has not counted yet is left out. */
export const SIZES_ANSWER: Message<readonly Share[]> = message(list(share, SIZED_BUCKETS_MAX));
