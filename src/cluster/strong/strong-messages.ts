/**
 * What the owners of strong keys ask of each other (`leader.ts`).
 *
 *   promise   hear no leader but me up to this term, and show me your copy of the key
 *   accept    store this version, unless you have promised a later term
 *   look      your copy, and whether you vouch for it
 *   write     decide this client's write: you lead the key, or know who does
 *   restore   the same for a value from a backup, which keeps its time
 *   settle    make sure of what the key holds, and tell me
 *   archive   keep these retries, which are about to leave the record of the key
 *   terms     what have you promised? Take over what I have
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
/** Promises in one message. */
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
    /** `isPassedOn` by an owner that had promised the receiver: it goes no further. */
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
  /** Has promised no term that is later than the copy's. */
  vouches: flag,
  /** Equal to what the asker has. */
  isSame: flag,
  /** Left out where there is no copy, or an equal one. */
  record: optional(bytes),
});
/** Of `promise`, `accept`, `look`, `settle` and `archive`. */
export type ReplicaReply = ValueOf<typeof COPY>;
/** With nothing to show. */
export const YES: ReplicaReply = {
  isYes: true,
  promised: NO_PROMISE,
  vouches: true,
  isSame: true,
  record: undefined,
};
export const REPLICA_REPLY: Message<ReplicaReply> = message(COPY);

const KEPT = struct({
  /** It may have forgotten some. */
  isSilent: flag,
  promises: list(GIVEN_PROMISE, TERMS_MAX),
});
/** Of `terms`: for each group that was named. */
export type KeptTerms = ValueOf<typeof KEPT>;
export const KEPT_TERMS: Message<KeptTerms> = message(KEPT);

/** Of `write`. */
const coordinated: Field<CoordinatedReply> = {
  bytesMin: 1,
  write: encodeReply,
  read: (reader) => decodeReply(REPLY_CODES.coordinated, reader) as CoordinatedReply, // by its code
};
export const COORDINATED: Message<CoordinatedReply> = message(coordinated);
