/** The messages with which a node asks another for the sizes of its replicas. */
import {
  type Message,
  type ValueOf,
  list,
  message,
  struct,
  text,
  varint,
} from "../../../base/encoding/message-table.ts";
import { NAME_BYTES_MAX } from "../../local/buckets/bucket-entry.ts";

/** The maximum number of buckets in a message, in a queue and in a cache of sizes. */
export const SIZED_BUCKETS_MAX = 32_768;

const bucket = text(NAME_BYTES_MAX);
/** `partitions`: the number of partitions whose replicas hold these keys; 0 if shares are added. */
const share = struct({ bucket, keys: varint, bytes: varint, partitions: varint });
export type Share = ValueOf<typeof share>;

export const SIZES_QUESTION: Message<readonly string[]> = message(list(bucket, SIZED_BUCKETS_MAX));
/** A bucket that the node has not counted is left out. */
export const SIZES_ANSWER: Message<readonly Share[]> = message(list(share, SIZED_BUCKETS_MAX));
