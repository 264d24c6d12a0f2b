/**
 * Translates `coordinate` to and from protocol version 16, which has no field of flags. Delete this file and its calls
 * when `VERSIONS.min` reaches 17.
 *
 *   isLastResort, isFirstAttempt   a request code each
 *   isOverQuota, isOnlyForSmall    a content type each, which a Redis command has no other use for
 *   isForCache                     a replication factor that no other bucket has
 *   forwarder                      an empty bucket name, and the forwarder before the real name
 *   a strong write, savedHlc       the body of a `strong` request, without a trace; its reply is such a body too
 *   replacesCrdt                   nothing, because each put of that version replaces a CRDT
 *
 * A request is queued in the current form, because the version of its link may not be known yet. It is translated when
 * its batch leaves.
 *
 * Invariant: only an advisory flag is ever dropped. A write with any other flag that has no form here is not sent.
 */
import { EMPTY_BYTES } from "../../base/bytes.ts";
import type { Waiter } from "../../base/concurrency/waiter.ts";
import { ByteReader } from "../../base/encoding/byte-reader.ts";
import { ByteWriter } from "../../base/encoding/byte-writer.ts";
import { readBoolean, readText, writeText } from "../../base/encoding/message-fields.ts";
import { HutchError } from "../../base/errors.ts";
import type { WriteDraft, WriteRequest } from "../../quorum/operation.ts";
import { levelConsistency } from "../../quorum/parse-consistency.ts";
import { has } from "./capabilities.ts";
import { isStrongWrite } from "./forwarded-writes.ts";
import {
  COORDINATE_CODE,
  FLAGS,
  decodeCoordinate,
  decodeForwarder,
  encodeForwarder,
  flagsOf,
} from "./peer-codec-coordinate.ts";
import { REPLY_CODES, decodeReply, encodeReply } from "./peer-codec-replies.ts";
import { decodeWriteRequest, encodeWriteRequest } from "./peer-codec-write.ts";
import type { CoordinateMessage, PeerReply, Sender } from "./peer-messages.ts";

const EXPRESSED_IF_STRONG =
  FLAGS.savedHlc | FLAGS.isLastResort | FLAGS.isOverQuota | FLAGS.replacesCrdt;
const EXPRESSED =
  FLAGS.forwarder | FLAGS.isForCache | FLAGS.isLastResort | FLAGS.isOverQuota | FLAGS.replacesCrdt;
/** The write is decided correctly without these. The first two are lost only beside their neighbour in the table. */
const ADVISORY = FLAGS.isFirstAttempt | FLAGS.isOnlyForSmall | FLAGS.mayBeStored | FLAGS.routeId;

const CODES = { plain: 4, lastResort: 25, firstAttempt: 27 } as const;
const STRONG = { code: 12, format: 1, write: 4, restore: 7 } as const;
const OVER_QUOTA_TYPE = "application/x.hutch-over-quota";
const IF_SMALL_TYPE = "application/x.hutch-if-small";
const CACHES_ONLY = {
  ...{ n: 255, r: 1, w: 255, pr: 0, pw: 0, dw: 0 },
  isSloppy: false,
  level: "",
} as const;

/**
 * Returns the code and the body of the request.
 *
 * @throws HutchError `not-implemented`
 */
export function writeAs16(message: CoordinateMessage): Uint8Array {
  const isStrong = isStrongWrite(message.request);
  if ((flagsOf(message) & ~((isStrong ? EXPRESSED_IF_STRONG : EXPRESSED) | ADVISORY)) !== 0)
    throw new HutchError(
      "not-implemented",
      "Cannot write in this way yet: a replica of the key runs an older version; upgrade it first",
    );
  const writer = new ByteWriter();
  if (isStrong) {
    writer.u8(STRONG.code);
    writer.bytes(strongBodyOf(message));
    return writer.view();
  }
  const request = { ...message.request };
  if (message.isLastResort) writer.u8(CODES.lastResort);
  else writer.u8(request.isFirstAttempt ? CODES.firstAttempt : CODES.plain);
  if (message.forwarder !== undefined) {
    writeText(writer, "");
    encodeForwarder(writer, message.forwarder);
  }
  if (message.isForCache) request.consistency = CACHES_ONLY;
  writeText(writer, message.bucket);
  writer.bytes(message.key);
  encodeRequestAs16(writer, request);
  return writer.view();
}

function strongBodyOf({
  bucket,
  key,
  request,
  isLastResort,
  savedHlc,
}: CoordinateMessage): Uint8Array {
  const writer = new ByteWriter();
  writer.u8(STRONG.format);
  writer.u8(savedHlc === undefined ? STRONG.write : STRONG.restore);
  writer.u8(isLastResort ? 1 : 0);
  writeText(writer, bucket);
  writer.bytes(key);
  encodeRequestAs16(writer, request);
  if (savedHlc !== undefined) writer.varint(savedHlc);
  return writer.view();
}

/** Returns `undefined` for the body of another `strong` request. */
export function decodeStrongWriteOf16(body: Uint8Array): CoordinateMessage | undefined {
  const code = body[1];
  if (body[0] !== STRONG.format || (code !== STRONG.write && code !== STRONG.restore))
    return undefined;
  const reader = new ByteReader(body.subarray(2));
  const flags = { isLastResort: readBoolean(reader), isForCache: false, mayBeStored: false };
  const write = {
    bucket: readText(reader),
    key: reader.view(),
    request: decodeRequestOf16(reader),
  };
  const savedHlc = code === STRONG.restore ? reader.varint() : undefined;
  reader.expectEnd();
  return { kind: "coordinate", ...write, savedHlc, ...flags, routeId: 0 };
}

/** True if the sender expects `strongReplyAs16`, with the whole record. */
export function isStrongWriteOf16({ request }: CoordinateMessage, { version }: Sender): boolean {
  return !has(version, "writeFlags") && isStrongWrite(request);
}

export function strongReplyAs16(waiter: Waiter<PeerReply>): Waiter<PeerReply> {
  return {
    resolve(reply) {
      const writer = new ByteWriter();
      encodeReply(writer, reply);
      waiter.resolve({ kind: "strong", body: writer.view() });
    },
    reject: (thrown) => waiter.reject(thrown),
  };
}

/** Translates the reply to a write. */
export function decodeReplyOf16(reply: PeerReply): PeerReply {
  if (reply.kind !== "strong") return reply;
  const reader = new ByteReader(reply.body);
  const coordinated = decodeReply(REPLY_CODES.coordinated, reader);
  reader.expectEnd();
  return coordinated;
}

/** Returns `undefined` for the code of another request. */
export function decodeWriteOf16(code: number, reader: ByteReader): CoordinateMessage | undefined {
  if (code !== CODES.plain && code !== CODES.lastResort && code !== CODES.firstAttempt)
    return undefined;
  const first = readText(reader);
  const forwarder = first === "" ? decodeForwarder(reader) : undefined;
  const bucket = first === "" ? readText(reader) : first;
  const key = reader.view();
  const request = decodeRequestOf16(reader);
  request.isFirstAttempt = code === CODES.firstAttempt;
  const isForCache = request.consistency.n === CACHES_ONLY.n;
  if (isForCache) request.consistency = levelConsistency("ONE", 1, false);
  const flags = {
    isForCache,
    isLastResort: code === CODES.lastResort,
    mayBeStored: false,
    routeId: 0,
  };
  return { kind: "coordinate", bucket, key, request, forwarder, ...flags };
}

function encodeRequestAs16(writer: ByteWriter, request: WriteRequest): void {
  let { contentType } = request;
  if (request.isOverQuota) contentType = OVER_QUOTA_TYPE;
  else if (request.isOnlyForSmall) contentType = IF_SMALL_TYPE;
  encodeWriteRequest(writer, { ...request, contentType });
}

function decodeRequestOf16(reader: ByteReader): WriteDraft {
  const request = decodeWriteRequest(reader);
  request.replacesCrdt = true;
  if (request.condition.kind !== "command") return request;
  request.isOnlyForSmall = request.contentType === IF_SMALL_TYPE;
  if (request.contentType === OVER_QUOTA_TYPE) request.isOverQuota = true;
  request.contentType = "";
  return request;
}

/**
 * Rewrites the request frames of a batch (`peer-protocol.ts`), which begin at `start`.
 *
 * @param refuse is told of each write that is left out
 */
export function translateFramesTo16(
  batch: ByteWriter,
  start: number,
  refuse: (id: number, error: HutchError) => void,
): void {
  const frames = new ByteReader(batch.view().slice(start));
  batch.length = start;
  while (frames.remaining > 0) {
    const code = frames.u8();
    const frame = frames.raw(frames.u32());
    if (code !== COORDINATE_CODE) {
      writeFrame(batch, code, [frame]);
      continue;
    }
    const reader = new ByteReader(frame);
    reader.u32();
    const id = reader.varint();
    const budgetAndId = frame.subarray(0, reader.offset);
    try {
      const write = writeAs16(decodeCoordinate(reader));
      const trace = write[0] === STRONG.code ? EMPTY_BYTES : frame.subarray(reader.offset);
      writeFrame(batch, write[0]!, [budgetAndId, write.subarray(1), trace]);
    } catch (thrown) {
      if (!(thrown instanceof HutchError)) throw thrown;
      refuse(id, thrown);
    }
  }
}

function writeFrame(batch: ByteWriter, code: number, parts: readonly Uint8Array[]): void {
  batch.u8(code);
  batch.u32(parts.reduce((bytes, part) => bytes + part.length, 0));
  for (const part of parts) batch.raw(part);
}
