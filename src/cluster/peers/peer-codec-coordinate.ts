/**
 * The body of `coordinate`, the request that carries a client's write to the node that decides it.
 *
 *   flags varint   `FLAGS`
 *   forwarder      node 8 | layout version varint | digest | ticket varint, if it has one
 *   savedHlc       varint, if it has one
 *   route id       u32, if it has one
 *   offeredHlc     varint, if it has one
 *   doubted        count varint | node 8 ..., if it has any
 *   bucket text | key bytes | write (`peer-codec-write.ts`)
 *
 * A new flag takes the next bit, and a line each in `flagsOf` and `decodeCoordinate`. The previous release cannot read
 * it, so it is set only from the cluster version that adds it (`cluster-version.ts`).
 */
import { type ByteReader, DecodeError } from "../../base/encoding/byte-reader.ts";
import type { ByteWriter } from "../../base/encoding/byte-writer.ts";
import {
  RepeatedText,
  readCount,
  readFixedOrEmpty,
  writeNodeId,
  writeText,
} from "../../base/encoding/message-fields.ts";
import { NODE_ID_BYTES, readNode } from "../../causality/actor.ts";
import type { NodeId } from "../../gossip/member.ts";
import { decodeWriteRequest, encodeWriteRequest } from "./peer-codec-write.ts";
import { type CoordinateMessage, DOUBTED_MAX, type Forwarder, NO_NODES } from "./peer-messages.ts";

export const COORDINATE_CODE = 50;
/** Of a `stateDigest`. */
export const DIGEST_BYTES = 16;

/** Frozen: the bits are on the wire; append only. Each is a field of the message or of its request. */
export const FLAGS = {
  forwarder: 1 << 0,
  isFirstAttempt: 1 << 1,
  isOnlyForSmall: 1 << 2,
  isForCache: 1 << 3,
  isLastResort: 1 << 4,
  mayBeStored: 1 << 5,
  isOverQuota: 1 << 6,
  savedHlc: 1 << 7,
  replacesCrdt: 1 << 8,
  routeId: 1 << 9,
  offeredHlc: 1 << 10,
  doubted: 1 << 11,
} as const;
const FLAGS_MAX = 2 ** Object.keys(FLAGS).length - 1;

const BUCKET = new RepeatedText();

function flagsOf(message: CoordinateMessage): number {
  const { request } = message;
  return (
    (message.forwarder === undefined ? 0 : FLAGS.forwarder) |
    (message.savedHlc === undefined ? 0 : FLAGS.savedHlc) |
    (message.isForCache ? FLAGS.isForCache : 0) |
    (message.isLastResort ? FLAGS.isLastResort : 0) |
    (message.mayBeStored ? FLAGS.mayBeStored : 0) |
    (message.routeId === 0 ? 0 : FLAGS.routeId) |
    (message.offeredHlc === 0 ? 0 : FLAGS.offeredHlc) |
    (message.doubted.length === 0 ? 0 : FLAGS.doubted) |
    (request.isFirstAttempt ? FLAGS.isFirstAttempt : 0) |
    (request.isOnlyForSmall ? FLAGS.isOnlyForSmall : 0) |
    (request.isOverQuota ? FLAGS.isOverQuota : 0) |
    (request.replacesCrdt ? FLAGS.replacesCrdt : 0)
  );
}

export function encodeCoordinate(writer: ByteWriter, message: CoordinateMessage): void {
  writer.varint(flagsOf(message));
  if (message.forwarder !== undefined) encodeForwarder(writer, message.forwarder);
  if (message.savedHlc !== undefined) writer.varint(message.savedHlc);
  if (message.routeId !== 0) writer.u32(message.routeId);
  if (message.offeredHlc !== 0) writer.varint(message.offeredHlc);
  if (message.doubted.length > 0) encodeDoubted(writer, message.doubted);
  writeText(writer, message.bucket);
  writer.bytes(message.key);
  encodeWriteRequest(writer, message.request);
}

function encodeForwarder(writer: ByteWriter, forwarder: Forwarder): void {
  writeNodeId(writer, forwarder.node);
  writer.varint(forwarder.layoutVersion);
  writer.bytes(forwarder.digest);
  writer.varint(forwarder.ticket);
}

export function decodeCoordinate(reader: ByteReader): CoordinateMessage {
  const flags = reader.varint();
  if (flags > FLAGS_MAX) throw new DecodeError(`Cannot read write: ${flags} has unknown flags`);
  const forwarder = (flags & FLAGS.forwarder) === 0 ? undefined : decodeForwarder(reader);
  const savedHlc = (flags & FLAGS.savedHlc) === 0 ? undefined : reader.varint();
  const routeId = (flags & FLAGS.routeId) === 0 ? 0 : decodeRouteId(reader);
  const offeredHlc = (flags & FLAGS.offeredHlc) === 0 ? 0 : decodeOfferedHlc(reader);
  const doubted = (flags & FLAGS.doubted) === 0 ? NO_NODES : decodeDoubted(reader);
  const bucket = BUCKET.read(reader);
  const key = reader.view();
  const request = decodeWriteRequest(reader);
  request.isFirstAttempt = (flags & FLAGS.isFirstAttempt) !== 0;
  request.isOnlyForSmall = (flags & FLAGS.isOnlyForSmall) !== 0;
  request.replacesCrdt = (flags & FLAGS.replacesCrdt) !== 0;
  if ((flags & FLAGS.isOverQuota) !== 0) request.isOverQuota = true;
  return {
    kind: "coordinate",
    bucket,
    key,
    request,
    forwarder,
    savedHlc,
    isForCache: (flags & FLAGS.isForCache) !== 0,
    isLastResort: (flags & FLAGS.isLastResort) !== 0,
    mayBeStored: (flags & FLAGS.mayBeStored) !== 0,
    routeId,
    offeredHlc,
    doubted,
  };
}

function decodeOfferedHlc(reader: ByteReader): number {
  const hlc = reader.varint();
  if (hlc === 0) throw new DecodeError("Cannot read write: it was offered at the time 0");
  return hlc;
}

function encodeDoubted(writer: ByteWriter, doubted: readonly NodeId[]): void {
  writer.varint(doubted.length);
  for (const node of doubted) writeNodeId(writer, node);
}

function decodeDoubted(reader: ByteReader): readonly NodeId[] {
  const length = readCount(reader, DOUBTED_MAX, NODE_ID_BYTES);
  if (length === 0) throw new DecodeError("Cannot read write: its list of doubted nodes is empty");
  return Array.from({ length }, () => readNode(reader));
}

function decodeRouteId(reader: ByteReader): number {
  const routeId = reader.u32();
  if (routeId === 0) throw new DecodeError("Cannot read write: its route has the id 0");
  return routeId;
}

export function decodeForwarder(reader: ByteReader): Forwarder {
  return {
    node: readNode(reader),
    layoutVersion: reader.varint(),
    digest: readFixedOrEmpty(reader, DIGEST_BYTES),
    ticket: reader.varint(),
  };
}
