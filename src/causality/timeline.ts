/**
 * Versions of keys that have one order: those of strong buckets.
 *
 * All keys of a partition whose bucket has as many copies share a *timeline*, an actor of its own. Only its leader
 * gives out counters, and a leader has a *term*, which a majority of the owners has promised it:
 *
 *   counter = term x 2^21 + number within the term        a later one is greater, so merging keeps the later copy
 *
 * The *edition* of a value is the counter with which it was written first. A leader may write the same value once more
 * to make sure of it; that changes the counter, never the edition, of which ETag, context and fencing token are made.
 *
 * What a record needs besides its value lies in one pair of metadata that no client can name:
 *
 *   ":" -> base64url of  u8 1 | edition varint, 0 for the counter itself | retries, each:
 *                        digest of the Idempotency-Key 8 | digest of the body u32 | edition varint | answer, a string
 */
import { DecodeError } from "../base/byte-reader.ts";
import { ByteReader } from "../base/byte-reader.ts";
import { ByteWriter } from "../base/byte-writer.ts";
import { base64url, fromBase64url, hex, utf8, utf8Text } from "../base/bytes.ts";
import { stateDigest } from "../kernels/kernels.ts";
import { NODE_ID_BYTES } from "./actor.ts";
import { type Payload, type PayloadMetadata, NO_METADATA } from "./payload.ts";
import type { Dotted } from "./record.ts";

/** Counters of one term; as ticks of the hybrid clock, a second and a little. */
export const TERM_STEPS = 2 ** 21;
/** Copies of a partition are numbered below this. */
const COPIES_END = 32;
const MARK_NAME = ":";
const FORMAT = 1;
export const KEY_DIGEST_BYTES = 8;
/** A record keeps at least so many of its last writes that had an `Idempotency-Key`. */
export const RETRIES_MIN = 8;
/** It keeps older ones until they are archived. At this number a further such write waits for that. */
export const RETRIES_MAX = 48;
/** A number that nobody else gets fits in: so much of each answer is always remembered. */
const SHORT_ANSWER_BYTES_MAX = 64;
/** Of all longer answers together, the newest first: each write of the key stores them once more. */
export const LONG_ANSWERS_BYTES_MAX = 1024;
/** The answer to a change that took the last away; no JSON. */
export const NOTHING_LEFT = "-";

export const termOf = (counter: number): number => Math.floor(counter / TERM_STEPS);

/** Names a timeline within its cluster; also the incarnation of its actor. */
export const groupOf = (partition: number, copies: number): number =>
  partition * COPIES_END + copies;

/** The node id that `what` has in place of a node's: `timeline`, or `chunks` of large values. */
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
  /** What a change came to, as JSON, or `NOTHING_LEFT`; "" for other writes, and where there is no room for it. */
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

/** What a key remembers after one more of them, the oldest first. */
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

/** Throws `DecodeError` for a pair that is none of ours. */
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

/** `payload`, which has no mark, as the record with `counter` is to hold it. */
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

/** What clients have set. */
export function unmarked(payload: Payload): Payload {
  if (!isMarked(payload)) return payload;
  const meta: PayloadMetadata = payload.meta.length === 1 ? NO_METADATA : payload.meta.slice(1);
  return { ...payload, meta };
}

/** As clients see it: by its edition, and without the mark. */
export function shownEdition(single: Dotted): Dotted {
  const { edition } = markOf(single);
  return { actor: single.actor, counter: edition, payload: unmarked(single.payload) };
}
