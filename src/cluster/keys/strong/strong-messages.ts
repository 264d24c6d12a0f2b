/**
 * The requests between the replicas of strong keys (`leader.ts`).
 *
 *   promise   accept no other leader up to this term, and send your version of the key
 *   compare   promise, and say whether you have this Merkle root of the partition; from cluster version 19
 *   accept    store this version, unless you have promised a later term
 *   look      send your version, and whether you have promised a later term
 *   settle    commit the state of the key, and send it
 *   archive   store these retries, which are about to leave the record of the key
 *   terms     adopt these promises, and send yours
 *
 * The requests of every read and write, and their replies, have hand-written codecs. The others are tables.
 *
 *   accept   u8 1 | u8 2 | internal key bytes | record bytes
 *   look     u8 1 | u8 3 | internal key bytes | known version bytes
 *   reply    yes u8 | term varint | node 8 | vouches u8 | same u8 | has a record u8 | record bytes, if it has one
 */
import { pooledBytes } from "../../../base/collections/byte-pool.ts";
import type { ByteReader } from "../../../base/encoding/byte-reader.ts";
import { ByteWriter } from "../../../base/encoding/byte-writer.ts";
import { hex, utf8 } from "../../../base/bytes.ts";
import { readBoolean, writeNodeId } from "../../../base/encoding/message-fields.ts";
import { readNode } from "../../../causality/actor.ts";
import type { Dotted } from "../../../causality/record.ts";
import {
  KEY_DIGEST_BYTES,
  LONG_ANSWERS_BYTES_MAX,
  RETRIES_MAX,
  type Retry,
} from "../../../causality/timeline.ts";
import {
  type Field,
  type Message,
  type ValueOf,
  bytes,
  flag,
  list,
  message,
  raw,
  struct,
  text,
  u32,
  variants,
  varint,
} from "../../../base/encoding/message-table.ts";
import { GIVEN_PROMISE, NO_PROMISE, type Promised } from "../../local/replica/terms.ts";

/** The maximum number of promises in one message. */
export const TERMS_MAX = 4096;
/** Frozen, like the codes in the table of the other requests. 4 and 7 were forwarded writes. */
const CODES = { accept: 2, look: 3 } as const;
/** The usual size of a message without its keys, values and records. A longer message outgrows its buffer. */
const HEAD_BYTES = 32;
/** See `MerkleIndex.exactRootOf`. */
export const ROOT_BYTES = 12;

const digest = raw(KEY_DIGEST_BYTES);
export const RETRY: Field<Retry> = struct({
  key: {
    bytesMin: KEY_DIGEST_BYTES,
    write: (writer, key: string) => digest.write(writer, Uint8Array.fromHex(key)),
    read: (reader) => hex(digest.read(reader)),
  },
  body: u32,
  edition: varint,
  answer: text(LONG_ANSWERS_BYTES_MAX),
});

const RARE_QUESTION = variants(
  {
    promise: [1, struct({ term: varint, internalKey: bytes })],
    settle: [5, struct({ isPassedOn: flag, internalKey: bytes })],
    terms: [6, struct({ given: list(GIVEN_PROMISE, TERMS_MAX) })],
    archive: [8, struct({ internalKey: bytes, retries: list(RETRY, RETRIES_MAX) })],
    compare: [9, struct({ term: varint, internalKey: bytes, root: raw(ROOT_BYTES) })],
  },
  "question about a strong key",
);

export type StrongQuestion =
  | { readonly kind: "accept"; readonly internalKey: Uint8Array; readonly record: Uint8Array }
  | { readonly kind: "look"; readonly internalKey: Uint8Array; readonly knownVersion: Uint8Array }
  | ValueOf<typeof RARE_QUESTION>;

/** Names a version in `look`. Its counter suffices, because only one leader assigns the counters of a term. */
export const versionNameOf = ({ counter }: Dotted): Uint8Array => utf8(counter.toString(36));

export const STRONG_QUESTION: Message<StrongQuestion> = pooledMessage(
  { bytesMin: 1, write: writeQuestion, read: readQuestion },
  bytesOfQuestion,
  1,
);

function writeQuestion(writer: ByteWriter, question: StrongQuestion): void {
  switch (question.kind) {
    case "accept":
      writer.u8(CODES.accept);
      writer.bytes(question.internalKey);
      return writer.bytes(question.record);
    case "look":
      writer.u8(CODES.look);
      writer.bytes(question.internalKey);
      return writer.bytes(question.knownVersion);
    default:
      return RARE_QUESTION.write(writer, question);
  }
}

function readQuestion(reader: ByteReader): StrongQuestion {
  switch (reader.u8()) {
    case CODES.accept:
      return { kind: "accept", internalKey: reader.view(), record: reader.view() };
    case CODES.look:
      return { kind: "look", internalKey: reader.view(), knownVersion: reader.view() };
    default:
      reader.offset--; // the table reads the code itself
      return RARE_QUESTION.read(reader);
  }
}

function bytesOfQuestion(question: StrongQuestion): number {
  if (question.kind === "terms") return HEAD_BYTES;
  const recordBytes = question.kind === "accept" ? question.record.length : 0;
  return HEAD_BYTES + question.internalKey.length + recordBytes;
}

/** The response to `promise`, `compare`, `accept`, `look`, `settle` and `archive`. */
export interface ReplicaReply {
  readonly isYes: boolean;
  readonly promised: Promised;
  /** The replica has promised no term later than that of its version. */
  readonly vouches: boolean;
  /** The version equals that of the requester. In the response to `compare`, the root does. */
  readonly isSame: boolean;
  /** Absent if the replica has no version, or if a `look` has named it. */
  readonly record: Uint8Array | undefined;
}

/** A response that may be sent once `durable` has settled. */
export interface DurableReply {
  readonly word: ReplicaReply;
  readonly durable: Promise<void> | undefined;
}

/** A positive response without a version. */
export const YES: ReplicaReply = {
  isYes: true,
  promised: NO_PROMISE,
  vouches: true,
  isSame: true,
  record: undefined,
};
export const REPLICA_REPLY: Message<ReplicaReply> = pooledMessage(
  { bytesMin: 1, write: writeReply, read: readReply },
  ({ record }) => HEAD_BYTES + (record?.length ?? 0),
);

function writeReply(writer: ByteWriter, reply: ReplicaReply): void {
  const { promised, record } = reply;
  writer.u8(reply.isYes ? 1 : 0);
  writer.varint(promised.term);
  writeNodeId(writer, promised.node);
  writer.u8(reply.vouches ? 1 : 0);
  writer.u8(reply.isSame ? 1 : 0);
  writer.u8(record === undefined ? 0 : 1);
  if (record !== undefined) writer.bytes(record);
}

function readReply(reader: ByteReader): ReplicaReply {
  return {
    isYes: readBoolean(reader),
    promised: { term: reader.varint(), node: readNode(reader) },
    vouches: readBoolean(reader),
    isSame: readBoolean(reader),
    record: readBoolean(reader) ? reader.view() : undefined,
  };
}

const KEPT = struct({
  /** The replica may have lost some promises. */
  isSilent: flag,
  promises: list(GIVEN_PROMISE, TERMS_MAX),
});
/** The response to `terms`, with a promise for each requested group. */
export type KeptTerms = ValueOf<typeof KEPT>;
export const KEPT_TERMS: Message<KeptTerms> = message(KEPT);

/** A `message` whose encoding is short-lived, because a link copies it into a frame. */
function pooledMessage<Value>(
  content: Field<Value>,
  bytesOf: (value: Value) => number,
  version?: number,
): Message<Value> {
  return {
    ...message(content, version),
    encode(value) {
      const writer = new ByteWriter(pooledBytes(bytesOf(value)));
      if (version !== undefined) writer.u8(version);
      content.write(writer, value);
      return writer.view();
    },
  };
}
