/**
 * Reads `coordinate` in the form of protocol version 16, which has no field of flags. 0.13.0 sends that through a relay
 * to a member whose version it does not know yet, and accepts the current reply. Delete this file when `VERSIONS.min`
 * reaches 18.
 *
 *   isLastResort, isFirstAttempt   a request code each
 *   isOverQuota, isOnlyForSmall    a content type each, which a Redis command has no other use for
 *   isForCache                     a replication factor that no other bucket has
 *   forwarder                      an empty bucket name, and the forwarder before the real name
 *   a strong write, savedHlc       the body of a `strong` request
 *   replacesCrdt                   nothing, because each put of that version replaces a CRDT
 */
import { ByteReader } from "../../base/encoding/byte-reader.ts";
import { readBoolean, readText } from "../../base/encoding/message-fields.ts";
import type { WriteDraft } from "../../quorum/operation.ts";
import { levelConsistency } from "../../quorum/parse-consistency.ts";
import { decodeForwarder } from "./peer-codec-coordinate.ts";
import { decodeWriteRequest } from "./peer-codec-write.ts";
import { type CoordinateMessage, NO_NODES } from "./peer-messages.ts";

const CODES = { plain: 4, lastResort: 25, firstAttempt: 27 } as const;
const STRONG = { format: 1, write: 4, restore: 7 } as const;
const OVER_QUOTA_TYPE = "application/x.hutch-over-quota";
const IF_SMALL_TYPE = "application/x.hutch-if-small";
const CACHES_ONLY_N = 255;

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
  return {
    kind: "coordinate",
    ...write,
    savedHlc,
    ...flags,
    routeId: 0,
    offeredHlc: 0,
    doubted: NO_NODES,
  };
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
  const isForCache = request.consistency.n === CACHES_ONLY_N;
  if (isForCache) request.consistency = levelConsistency("ONE", 1, false);
  const flags = {
    isForCache,
    isLastResort: code === CODES.lastResort,
    mayBeStored: false,
    routeId: 0,
    offeredHlc: 0,
    doubted: NO_NODES,
  };
  return { kind: "coordinate", bucket, key, request, forwarder, ...flags };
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
