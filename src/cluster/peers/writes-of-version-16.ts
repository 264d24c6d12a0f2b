/**
 * Translates `coordinate` to and from protocol version 16, which has no field of flags. Delete this file and its calls
 * when `VERSIONS.min` reaches 17.
 *
 *   isLastResort, isFirstAttempt   a request code each
 *   isOverQuota, isOnlyForSmall    a content type each, which a Redis command has no other use for
 *   isForCache                     a replication factor that no other bucket has
 *   forwarder                      an empty bucket name, and the forwarder before the real name
 *
 * A request is queued in the current form, because the version of its link may not be known yet. It is translated when
 * its batch leaves.
 *
 * Invariant: only an advisory flag is ever dropped. A write with any other flag that has no form here is not sent.
 */
import { ByteReader } from "../../base/encoding/byte-reader.ts";
import { ByteWriter } from "../../base/encoding/byte-writer.ts";
import { readText, writeText } from "../../base/encoding/message-fields.ts";
import { HutchError } from "../../base/errors.ts";
import type { WriteDraft, WriteRequest } from "../../quorum/operation.ts";
import { levelConsistency } from "../../quorum/parse-consistency.ts";
import {
  COORDINATE_CODE,
  FLAGS,
  decodeCoordinate,
  decodeForwarder,
  encodeForwarder,
  flagsOf,
} from "./peer-codec-coordinate.ts";
import { decodeWriteRequest, encodeWriteRequest } from "./peer-codec-write.ts";
import type { CoordinateMessage } from "./peer-messages.ts";

const EXPRESSED = FLAGS.forwarder | FLAGS.isForCache | FLAGS.isLastResort | FLAGS.isOverQuota;
/** The write is decided correctly without these. The first two are lost only beside their neighbour in the table. */
const ADVISORY = FLAGS.isFirstAttempt | FLAGS.isOnlyForSmall | FLAGS.mayBeStored;

const CODES = { plain: 4, lastResort: 25, firstAttempt: 27 } as const;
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
  if ((flagsOf(message) & ~(EXPRESSED | ADVISORY)) !== 0)
    throw new HutchError(
      "not-implemented",
      "Cannot write in this way yet: a replica of the key runs an older version; upgrade it first",
    );
  const writer = new ByteWriter();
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
  const flags = { isForCache, isLastResort: code === CODES.lastResort, mayBeStored: false };
  return { kind: "coordinate", bucket, key, request, forwarder, ...flags };
}

export function encodeRequestAs16(writer: ByteWriter, request: WriteRequest): void {
  let { contentType } = request;
  if (request.isOverQuota) contentType = OVER_QUOTA_TYPE;
  else if (request.isOnlyForSmall) contentType = IF_SMALL_TYPE;
  encodeWriteRequest(writer, { ...request, contentType });
}

export function decodeRequestOf16(reader: ByteReader): WriteDraft {
  const request = decodeWriteRequest(reader);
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
      const trace = frame.subarray(reader.offset);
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
