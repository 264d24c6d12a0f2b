/**
 * The requests between the replicas of strong keys (`leader.ts`).
 *
 *   promise   accept no other leader up to this term, and send your version of the key
 *   accept    store this version, unless you have promised a later term
 *   look      send your version, and whether you have promised a later term
 *   write     decide this client's write, or forward it to the leader
 *   restore   the same for a value from a backup, which keeps its timestamp
 *   settle    commit the state of the key, and send it
 *   archive   store these retries, which are about to leave the record of the key
 *   terms     adopt these promises, and send yours
 */
import { hex } from "../../base/bytes.ts";
import {
  KEY_DIGEST_BYTES,
  LONG_ANSWERS_BYTES_MAX,
  RETRIES_MAX,
  type Retry,
} from "../../causality/timeline.ts";
import type { WriteRequest } from "../../quorum/operation.ts";
import type { CoordinatedReply } from "../peers/peer-messages.ts";
import {
  type Field,
  type Message,
  type ValueOf,
  bytes,
  flag,
  list,
  message,
  optional,
  raw,
  struct,
  text,
  u32,
  variants,
  varint,
} from "../../base/message-table.ts";
import { REPLY_CODES, decodeReply, encodeReply } from "../peers/peer-codec-replies.ts";
import { GIVEN_PROMISE, NO_PROMISE, PROMISED } from "../replica/terms.ts";
import { decodeWriteRequest, encodeWriteRequest } from "../peers/peer-codec-write.ts";

const BUCKET_BYTES_MAX = 63;
/** The maximum number of promises in one message. */
export const TERMS_MAX = 4096;

const write: Field<WriteRequest> = {
  bytesMin: 1,
  write: encodeWriteRequest,
  read: decodeWriteRequest,
};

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

const FORWARDED = { isPassedOn: flag, bucket: text(BUCKET_BYTES_MAX), key: bytes, request: write };

const QUESTION = variants(
  {
    promise: [1, struct({ term: varint, internalKey: bytes })],
    accept: [2, struct({ internalKey: bytes, record: bytes })],
    look: [3, struct({ internalKey: bytes, knownDigest: bytes })],
    /** `isPassedOn` marks a request from a replica that has promised the receiver. It is not forwarded again. */
    write: [4, struct(FORWARDED)],
    settle: [5, struct({ isPassedOn: flag, internalKey: bytes })],
    terms: [6, struct({ given: list(GIVEN_PROMISE, TERMS_MAX) })],
    restore: [7, struct({ ...FORWARDED, savedHlc: varint })],
    archive: [8, struct({ internalKey: bytes, retries: list(RETRY, RETRIES_MAX) })],
  },
  "question about a strong key",
);
export type StrongQuestion = ValueOf<typeof QUESTION>;
export const STRONG_QUESTION: Message<StrongQuestion> = message(QUESTION, 1);

const COPY = struct({
  isYes: flag,
  promised: PROMISED,
  /** The replica has promised no term later than that of its version. */
  vouches: flag,
  /** The version equals that of the requester. */
  isSame: flag,
  /** Absent if the replica has no version, or an equal one. */
  record: optional(bytes),
});
/** The response to `promise`, `accept`, `look`, `settle` and `archive`. */
export type ReplicaReply = ValueOf<typeof COPY>;
/** A positive response without a version. */
export const YES: ReplicaReply = {
  isYes: true,
  promised: NO_PROMISE,
  vouches: true,
  isSame: true,
  record: undefined,
};
export const REPLICA_REPLY: Message<ReplicaReply> = message(COPY);

const KEPT = struct({
  /** The replica may have lost some promises. */
  isSilent: flag,
  promises: list(GIVEN_PROMISE, TERMS_MAX),
});
/** The response to `terms`, with a promise for each requested group. */
export type KeptTerms = ValueOf<typeof KEPT>;
export const KEPT_TERMS: Message<KeptTerms> = message(KEPT);

/** The response to `write`. */
const coordinated: Field<CoordinatedReply> = {
  bytesMin: 1,
  write: encodeReply,
  read: (reader) => decodeReply(REPLY_CODES.coordinated, reader) as CoordinatedReply, // by its code
};
export const COORDINATED: Message<CoordinatedReply> = message(coordinated);
