/**
 * The versions of linearizable keys, which are the keys of strong buckets.
 *
 * All keys with the same partition and replication factor share one actor, the *timeline*. Only its leader assigns
 * counters. A leader has a *term*, which a majority of the replicas has promised to it:
 *
 *   counter = term x 2^21 + number within the term        a later write has a greater counter, and wins every merge
 *
 * The *edition* of a value is the counter of its first write. A leader may write the same value again to commit it.
 * That changes the counter but never the edition, from which the ETag, the context and the fencing token derive.
 *
 * The additional state of a record is its *mark*, one metadata pair that no client can set:
 *
 *   ":" -> base64url of  u8 1 | edition varint, 0 for the counter itself | retries, each:
 *                        digest of the Idempotency-Key 8 | digest of the body u32 | edition varint | response, a string
 */
import { DecodeError } from "../base/encoding/byte-reader.ts";
import { ByteReader } from "../base/encoding/byte-reader.ts";
import { ByteWriter } from "../base/encoding/byte-writer.ts";
import { base64url, fromBase64url, hex, utf8, utf8Text } from "../base/bytes.ts";
import { stateDigest } from "../kernels/kernels.ts";
import { NODE_ID_BYTES } from "./actor.ts";
import { type Payload, type PayloadMetadata, NO_METADATA } from "./payload.ts";
import type { Dotted } from "./record.ts";

/** The number of counters in one term. As HLC ticks, they span slightly more than a second. */
export const TERM_STEPS = 2 ** 21;
/** An exclusive upper bound of the replication factor. */
const COPIES_END = 32;
const MARK_NAME = ":";
const FORMAT = 1;
export const KEY_DIGEST_BYTES = 8;
/** A record keeps at least this many of its latest writes that had an `Idempotency-Key`. */
export const RETRIES_MIN = 8;
/** A record keeps older entries until they are archived. At this limit, the next such write waits for the archive. */
export const RETRIES_MAX = 48;
/** A response of up to this size is always kept. Any counter value fits, so a unique number is never lost. */
const SHORT_ANSWER_BYTES_MAX = 64;
/** The total size of the longer responses that are kept, newest first. Each write of the key stores them again. */
export const LONG_ANSWERS_BYTES_MAX = 1024;
/** The response to a PATCH that removed the last member. It is not valid JSON. */
export const NOTHING_LEFT = "-";

export const termOf = (counter: number): number => Math.floor(counter / TERM_STEPS);

/** Names a timeline within its cluster; also the incarnation of its actor. */
export const groupOf = (partition: number, copies: number): number =>
  partition * COPIES_END + copies;

/** The cluster-wide pseudo node id for `what`, which is `timeline` or the `chunks` of large values. */
export function clusterWideNode(what: string, clusterId: Uint8Array): string {
  const writer = new ByteWriter(32);
  writer.bytes(utf8(what));
  writer.raw(clusterId);
  return hex(stateDigest(writer.view()).subarray(0, NODE_ID_BYTES));
}

/** A write that had an `Idempotency-Key`, as the record of its key remembers it. */
export interface Retry {
  /** Hex. */
  readonly key: string;
  readonly body: number;
  readonly edition: number;
  /**
   * The result of a PATCH as JSON, or `NOTHING_LEFT`; "" for other writes, and for a result that is too large to keep.
   */
  readonly answer: string;
}

export interface Mark {
  readonly edition: number;
  /** The oldest first. */
  readonly retries: readonly Retry[];
}

const NO_RETRIES: readonly Retry[] = [];

export function digestOfKey(idempotencyKey: string): string {
  return hex(stateDigest(utf8(idempotencyKey)).subarray(0, KEY_DIGEST_BYTES));
}

/** The retries that a key keeps after `newest` is added, oldest first. */
export function withRetry(retries: readonly Retry[], newest: Retry): readonly Retry[] {
  let leftBytes = LONG_ANSWERS_BYTES_MAX;
  const kept = [...retries, newest].toReversed();
  const fitting = kept.map((retry) => {
    const bytes = utf8(retry.answer).length;
    if (bytes <= SHORT_ANSWER_BYTES_MAX) return retry;
    leftBytes -= bytes;
    return leftBytes >= 0 ? retry : { ...retry, answer: "" };
  });
  return fitting.reverse();
}

/** Throws `DecodeError` for a malformed mark. */
export function markOf({ counter, payload }: Dotted): Mark {
  const [name, text] = payload.meta[0] ?? ["", ""];
  return name === MARK_NAME ? decodeMark(text, counter) : { edition: counter, retries: NO_RETRIES };
}

function decodeMark(text: string, counter: number): Mark {
  const bytes = fromBase64url(text);
  if (bytes?.[0] !== FORMAT) throw new DecodeError("Cannot read the mark of a strong key");
  const reader = new ByteReader(bytes, 1);
  const edition = reader.varint() || counter;
  const retries: Retry[] = [];
  while (reader.remaining > 0)
    retries.push({
      key: hex(reader.raw(KEY_DIGEST_BYTES)),
      body: reader.u32(),
      edition: reader.varint(),
      answer: utf8Text(reader.view()) ?? "",
    });
  return { edition, retries };
}

/** Adds the mark to an unmarked `payload`, for the record with `counter`. */
export function marked(payload: Payload, counter: number, { edition, retries }: Mark): Payload {
  if (edition === counter && retries.length === 0) return payload;
  const writer = new ByteWriter(64);
  writer.u8(FORMAT);
  writer.varint(edition === counter ? 0 : edition);
  for (const retry of retries) {
    writer.raw(Uint8Array.fromHex(retry.key));
    writer.u32(retry.body);
    writer.varint(retry.edition);
    writer.bytes(utf8(retry.answer));
  }
  return { ...payload, meta: [[MARK_NAME, base64url(writer.view())], ...payload.meta] };
}

export function isMarked({ meta }: Payload): boolean {
  return meta.length > 0 && meta[0]![0] === MARK_NAME;
}

/** The payload with only the metadata that the client has set. */
export function unmarked(payload: Payload): Payload {
  if (!isMarked(payload)) return payload;
  const meta: PayloadMetadata = payload.meta.length === 1 ? NO_METADATA : payload.meta.slice(1);
  return { ...payload, meta };
}

/** The value as clients see it: with its edition as the counter, and without the mark. */
export function shownEdition(single: Dotted): Dotted {
  const { edition } = markOf(single);
  return { actor: single.actor, counter: edition, payload: unmarked(single.payload) };
}
