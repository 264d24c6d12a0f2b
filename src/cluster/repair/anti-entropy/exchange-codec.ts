/**
 * The message bodies of the four anti-entropy topics (`peer-messages.ts`), defined as tables (`message-table.ts`). The
 * enclosing batch carries the checksum.
 *
 *   roots      -> a verdict for each tree, in that order
 *   hashes     -> low u32, high u32 of each hash; where no branch is named, of the 64 branches themselves
 *   compare    -> the records that either side lacks, as far as the scan got
 *   store      -> the outcome for the records, by their positions
 *
 * An empty `upper` means the end of the partition, and an empty `reached` the end of the requested range. Decoding
 * checks order, bounds and partition.
 */
import { ByteReader, DecodeError } from "../../../base/encoding/byte-reader.ts";
import { ByteWriter } from "../../../base/encoding/byte-writer.ts";
import { compareBytes } from "../../../base/bytes.ts";
import type { RootAnswer } from "../../../merkle/merkle-exchange.ts";
import type { ReplicaCount } from "../../local/buckets/replica-count.ts";
import { readCount } from "../../../base/encoding/message-fields.ts";
import {
  type Field,
  type Message,
  type ValueOf,
  answers,
  bytes,
  choice,
  flag,
  list,
  message,
  optional,
  struct,
  u16,
  varint,
} from "../../../base/encoding/message-table.ts";
import type { ScannedEntry } from "../../peers/peer-messages.ts";

/** Trees in one `roots` message. More take another message. */
export const ROOTS_MAX = 512;
/** Entry hashes in one `compare`. */
export const HASHES_MAX = 4096;
const BRANCHES_MAX = 64;
const LEAVES_MAX = 4096;
/** Records in one message; the bytes are bounded by the sender (`RECORD_BYTES_MAX`). */
export const RECORDS_MAX = 16_384;
/** A single record may exceed this. */
export const RECORD_BYTES_MAX = 1024 * 1024;

/** Ascending numbers below `end`, each as the varint difference to the one before; the first as it is. */
const gaps = (end: number): Field<readonly number[]> => ({
  bytesMin: 1,
  write: (writer, numbers) => {
    writer.varint(numbers.length);
    numbers.forEach((number, at) => writer.varint(number - (numbers[at - 1] ?? 0)));
  },
  read: (reader) => {
    const count = readCount(reader, end, 1);
    const numbers: number[] = [];
    let last = 0;
    for (let i = 0; i < count; i++) {
      const gap = reader.varint();
      last += gap;
      if ((i > 0 && gap === 0) || last >= end)
        throw new DecodeError(`Cannot read number ${last}: want ascending ones below ${end}`);
      numbers.push(last);
    }
    return numbers;
  },
});

/** A low and a high word each. */
const hashes: Field<Uint32Array> = {
  bytesMin: 1,
  write: (writer, words) => {
    writer.varint(words.length / 2);
    writeWords(writer, words);
  },
  read: (reader) => readHashes(reader, readCount(reader, HASHES_MAX, 8)),
};

/** `undefined` if the tree is not available now. It still takes eight bytes. */
const root: Field<Uint32Array | undefined> = {
  bytesMin: 9,
  write: (writer, words) => {
    writer.u8(words === undefined ? 0 : 1);
    writeWords(writer, words ?? new Uint32Array(2));
  },
  read: (reader) => {
    const isReady = flag.read(reader);
    const words = readHashes(reader, 1);
    return isReady ? words : undefined;
  },
};

/** Keys ascending, all of one partition. */
export const records = (partition: number): Field<readonly ScannedEntry[]> => ({
  bytesMin: 1,
  write: (writer, entries) => {
    writer.varint(entries.length);
    for (const { key, record } of entries) {
      writer.bytes(key);
      writer.bytes(record);
    }
  },
  read: (reader) => {
    const count = readCount(reader, RECORDS_MAX, 2);
    const entries: ScannedEntry[] = [];
    for (let i = 0; i < count; i++) {
      const key = reader.view();
      if (key[0] !== partition >>> 8 || key[1] !== (partition & 0xff))
        throw new DecodeError(`Cannot read record: its key is not of partition ${partition}`);
      if (i > 0 && compareBytes(entries[i - 1]!.key, key) >= 0)
        throw new DecodeError("Cannot read records: their keys are not in order");
      entries.push({ key, record: reader.view() });
    }
    return entries;
  },
});

const tree = { partition: u16, n: varint as Field<ReplicaCount> };
/** The tree of all keys of a partition whose buckets have replication factor `n`. */
export type TreeId = ValueOf<typeof TREE>;
export const TREE = struct(tree);

const ROOT = struct({
  ...tree,
  root,
  /** The highest HLC of any tombstone that was garbage-collected in the partition. */
  gcFloor: varint,
});
export type RootEntry = ValueOf<typeof ROOT>;
export const ROOTS: Message<readonly RootEntry[]> = message(list(ROOT, ROOTS_MAX));

/**
 * The responder's verdict on a root, from the caller's point of view: the responder is "there". `not-held`: it is not a
 * replica of the tree. Frozen: the indexes are part of the wire format.
 */
export type RootReply = RootAnswer | "not-held";
const ROOT_REPLIES: readonly RootReply[] = [
  "equal",
  "differs",
  "empty-here",
  "empty-there",
  "unknown",
  "not-held",
];
const VERDICT = struct({ reply: choice(ROOT_REPLIES, "response about a root"), gcFloor: varint });
export type RootVerdict = ValueOf<typeof VERDICT>;
/** @param count the number of trees in the request */
export const rootVerdicts = (count: number): Message<readonly RootVerdict[]> =>
  message(answers(VERDICT, count));

const HASHES_FIELDS = struct({ ...tree, branches: gaps(BRANCHES_MAX) });
export const HASHES: Message<ValueOf<typeof HASHES_FIELDS>> = message(HASHES_FIELDS);

export function encodeHashes(parts: readonly Uint32Array[]): Uint8Array {
  const writer = new ByteWriter(parts.reduce((sum, { byteLength }) => sum + byteLength, 16));
  for (const words of parts) writeWords(writer, words);
  return writer.finish();
}

/** `parts` arrays of `hashesEach` hashes. */
export function decodeHashes(body: Uint8Array, parts: number, hashesEach: number): Uint32Array[] {
  const reader = new ByteReader(body);
  const decoded = Array.from({ length: parts }, () => readHashes(reader, hashesEach));
  reader.expectEnd();
  return decoded;
}

function writeWords(writer: ByteWriter, words: Uint32Array): void {
  for (let i = 0; i < words.length; i++) writer.u32(words[i]!);
}

function readHashes(reader: ByteReader, count: number): Uint32Array {
  if (count * 8 > reader.remaining) throw new DecodeError(`Cannot read ${count} hashes: too short`);
  const words = new Uint32Array(2 * count);
  for (let i = 0; i < words.length; i++) words[i] = reader.u32();
  return words;
}

const COMPARE_FIELDS = struct({
  ...tree,
  /** Also return the records that the caller lacks. */
  wantsRecords: flag,
  /** The leaves to compare, or `undefined` for all. */
  leaves: optional(gaps(LEAVES_MAX)),
  /** Inclusive. */
  lower: bytes,
  /** Exclusive. */
  upper: bytes,
  /** The hashes of the sender's entries in the range, in key order. */
  hashes,
});
export type CompareMessage = ValueOf<typeof COMPARE_FIELDS>;
export const COMPARE: Message<CompareMessage> = message(COMPARE_FIELDS);

const compareReplyFields = ({ partition, hashes: { length }, lower }: CompareMessage) =>
  struct({
    /** Part of the range is lost on the responder. */
    isIncomplete: flag,
    /** The start of the next page, or empty if the whole range was scanned. */
    reached: behind(lower),
    /** The HLC since which the responder has held the partition continuously. */
    ownedSince: varint,
    /** Positions of hashes for which there is no equal entry here. */
    lacking: gaps(length / 2),
    /** The records that the caller lacks, up to `reached`. */
    records: records(partition),
  });
export type CompareReply = ValueOf<ReturnType<typeof compareReplyFields>>;
/** @param asked the request */
export const compareReply = (asked: CompareMessage): Message<CompareReply> =>
  message(compareReplyFields(asked));

/** Requires progress past `lower`, so that the caller's loop terminates. */
const behind = (lower: Uint8Array): Field<Uint8Array> => ({
  ...bytes,
  read: (reader) => {
    const reached = reader.view();
    if (reached.length === 0 || compareBytes(reached, lower) > 0) return reached;
    throw new DecodeError("Cannot read comparison: it got nowhere");
  },
});

export interface StoreMessage {
  readonly partition: number;
  /** The HLC since which the sender has held the partition continuously. */
  readonly ownedSince: number;
  readonly records: readonly ScannedEntry[];
}
export const STORE: Message<StoreMessage> = message({
  bytesMin: 4,
  write: (writer, store) => {
    writer.u16(store.partition);
    writer.varint(store.ownedSince);
    records(store.partition).write(writer, store.records);
  },
  read: (reader) => {
    const partition = reader.u16();
    return { partition, ownedSince: reader.varint(), records: records(partition).read(reader) };
  },
});

const storeReplyFields = (recordCount: number) =>
  struct({
    /** Not stored, as far as the receiver knows. */
    unsettled: gaps(recordCount),
    /** The unsettled records that no replica vouches for, and that may have been deleted. */
    suspects: gaps(recordCount),
  });
export type StoreReply = ValueOf<ReturnType<typeof storeReplyFields>>;
export const storeReply = (recordCount: number): Message<StoreReply> =>
  message(storeReplyFields(recordCount));

/** The records of one message, bounded in count and bytes. A single record may exceed the byte limit. */
export class RecordPage {
  readonly records: ScannedEntry[] = [];
  private bytes = 0;
  private readonly recordsMax: number;

  constructor(recordsMax = RECORDS_MAX) {
    this.recordsMax = recordsMax;
  }

  hasRoomFor(key: Uint8Array, record: Uint8Array): boolean {
    if (this.records.length === 0) return true;
    const bytes = this.bytes + key.length + record.length;
    return this.records.length < this.recordsMax && bytes <= RECORD_BYTES_MAX;
  }

  add(key: Uint8Array, record: Uint8Array): void {
    this.records.push({ key, record });
    this.bytes += key.length + record.length;
  }
}
