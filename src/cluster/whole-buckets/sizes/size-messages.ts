/** The messages with which a node asks another for the sizes of its replicas. */
import { DecodeError } from "../../../base/encoding/byte-reader.ts";
import {
  type Field,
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
/** `partitions`: the number of partitions whose replicas hold these keys; 0 if shares are added. */
const amounts = { bucket, keys: varint, bytes: varint, partitions: varint };
const share = struct(amounts);
export type Share = ValueOf<typeof share>;
/** `ageMs`: the time since the count began. */
const datedShare = struct({ ...amounts, ageMs: whole });
export type DatedShare = ValueOf<typeof datedShare>;

/**
 * Reports that the count of the question's name at `index` has failed. The share has no bucket, so a node before 0.9.0
 * ignores it.
 */
export function failedShare(index: number): DatedShare {
  return { bucket: "", keys: index, bytes: 0, partitions: 0, ageMs: 0 };
}

/** The names of the question whose counts have failed. */
export function failedNames(names: readonly string[], shares: readonly Share[]): Set<string> {
  return new Set(shares.flatMap(({ bucket, keys }) => (bucket === "" ? (names[keys] ?? []) : [])));
}

/** A last byte of 1, or no byte, as in the messages of protocol versions before 13. */
const trailingFlag: Field<boolean> = {
  bytesMin: 0,
  write: (writer, isSet) => {
    if (isSet) writer.u8(1);
  },
  read: (reader) => {
    if (reader.remaining === 0) return false;
    if (reader.u8() === 1) return true;
    throw new DecodeError("Cannot read the request for sizes: its last byte is not 1");
  },
};

/** `wantsAges` asks for a `DATED_SIZES_ANSWER`, and needs the capability `datedSizes`. */
const question = struct({ names: list(bucket, SIZED_BUCKETS_MAX), wantsAges: trailingFlag });
export const SIZES_QUESTION: Message<ValueOf<typeof question>> = message(question);
/** A bucket that the node has not counted yet is left out. */
export const SIZES_ANSWER: Message<readonly Share[]> = message(list(share, SIZED_BUCKETS_MAX));
export const DATED_SIZES_ANSWER: Message<readonly DatedShare[]> = message(
  list(datedShare, SIZED_BUCKETS_MAX),
);
