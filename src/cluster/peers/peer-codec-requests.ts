/**
 * The bodies of requests between nodes. Keys, records and values that come out of `decodeRequest` are views on the
 * message, which belongs to the receiver.
 *
 *   read         key | digest (16 bytes or none)
 *   claim        key of the idempotency entry 19
 *   merge        flags u8: bits 0-1 purpose, bit 2 conditional, bit 3 side, bit 4 ticket | key | record | side key,
 *                side value | ticket varint
 *   hint         flags u8: bit 3 side | target 8 | its incarnation varint | key | record | side key, side value
 *   coordinate   `peer-codec-coordinate.ts`
 *
 * A field without a width is a byte string with a varint length. The other requests are tables in `peer-messages.ts`.
 */
import { assert } from "../../base/assert.ts";
import type { ByteReader } from "../../base/encoding/byte-reader.ts";
import type { ByteWriter } from "../../base/encoding/byte-writer.ts";
import { readNode } from "../../causality/actor.ts";
import { kinds } from "../../base/encoding/message-table.ts";
import {
  choiceAt,
  readFixedOrEmpty,
  readFlags,
  writeNodeId,
} from "../../base/encoding/message-fields.ts";
import {
  COORDINATE_CODE,
  DIGEST_BYTES,
  decodeCoordinate,
  encodeCoordinate,
} from "./peer-codec-coordinate.ts";
import {
  type HintMessage,
  type MergeMessage,
  type PeerRequest,
  RARE_REQUESTS,
  type ReadMessage,
  type SideEntry,
} from "./peer-messages.ts";

/**
 * Frozen: the codes are on the wire, and the gaps are not used again. 127 wraps another request, and codes from 128 on
 * are replies.
 */
export const REQUEST_CODES = {
  read: 1,
  merge: 2,
  hint: 3,
  "hints-held": 5,
  exchange: 7,
  status: 8,
  knock: 9,
  repair: 10,
  changes: 11,
  strong: 12,
  load: 13,
  link: 14,
  pass: 15,
  cursor: 16,
  script: 17,
  inventory: 18,
  floors: 19,
  table: 20,
  fence: 21,
  channels: 22,
  strain: 24,
  ship: 26,
  sizes: 28,
  clock: 31,
  horizon: 30,
  losses: 32,
  point: 40,
  outage: 34,
  missed: 35,
  page: 37,
  range: 41,
  partitions: 42,
  relay: 43,
  notice: 44,
  lease: 45,
  attempts: 46,
  space: 47,
  joins: 48,
  claim: 49,
  coordinate: COORDINATE_CODE,
} as const satisfies Record<PeerRequest["kind"], number>;

/** A partition, a mark and a digest (`idempotency.ts`). */
const ENTRY_KEY_BYTES = 3 + DIGEST_BYTES;

const PURPOSES: readonly MergeMessage["purpose"][] = ["write", "repair", "handoff", "link"];

const PURPOSE_MASK = 0b11;
const IS_CONDITIONAL = 1 << 2;
const HAS_SIDE = 1 << 3;
const HAS_TICKET = 1 << 4;
const MERGE_FLAGS = PURPOSE_MASK | IS_CONDITIONAL | HAS_SIDE | HAS_TICKET;

const RARE = kinds(REQUEST_CODES, RARE_REQUESTS);

export function encodeRequest(writer: ByteWriter, request: PeerRequest): void {
  switch (request.kind) {
    case "read":
      writer.bytes(request.internalKey);
      return writer.bytes(request.knownDigest);
    case "claim":
      assert(request.entryKey.length === ENTRY_KEY_BYTES, "a claim names an idempotency entry");
      return writer.raw(request.entryKey);
    case "merge":
      return encodeMerge(writer, request);
    case "hint":
      return encodeHint(writer, request);
    case "coordinate":
      return encodeCoordinate(writer, request);
    case "strong":
      return writer.bytes(request.body);
    default:
      return RARE.write(writer, request);
  }
}

function encodeMerge(writer: ByteWriter, message: MergeMessage): void {
  const { side, ticket } = message;
  writer.u8(
    PURPOSES.indexOf(message.purpose) |
      (message.isConditional ? IS_CONDITIONAL : 0) |
      (side === undefined ? 0 : HAS_SIDE) |
      (ticket === undefined ? 0 : HAS_TICKET),
  );
  writer.bytes(message.internalKey);
  writer.bytes(message.record);
  if (side !== undefined) encodeSide(writer, side);
  if (ticket !== undefined) writer.varint(ticket);
}

function encodeSide(writer: ByteWriter, side: SideEntry): void {
  writer.bytes(side.key);
  writer.bytes(side.value);
}

function encodeHint(writer: ByteWriter, message: HintMessage): void {
  const { side } = message;
  writer.u8(side === undefined ? 0 : HAS_SIDE);
  writeNodeId(writer, message.target);
  writer.varint(message.targetIncarnation);
  writer.bytes(message.internalKey);
  writer.bytes(message.record);
  if (side !== undefined) encodeSide(writer, side);
}

/** `undefined` for a kind that this version does not know. */
export function decodeRequest(code: number, reader: ByteReader): PeerRequest | undefined {
  switch (code) {
    case REQUEST_CODES.read:
      return decodeRead(reader);
    case REQUEST_CODES.claim:
      return { kind: "claim", entryKey: reader.raw(ENTRY_KEY_BYTES) };
    case REQUEST_CODES.merge:
      return decodeMerge(reader);
    case REQUEST_CODES.hint:
      return decodeHint(reader);
    case REQUEST_CODES.coordinate:
      return decodeCoordinate(reader);
    case REQUEST_CODES.strong:
      return { kind: "strong", body: reader.view() };
    default:
      return RARE.read(code, reader);
  }
}

function decodeRead(reader: ByteReader): ReadMessage {
  return {
    kind: "read",
    internalKey: reader.view(),
    knownDigest: readFixedOrEmpty(reader, DIGEST_BYTES),
  };
}

function decodeMerge(reader: ByteReader): MergeMessage {
  const flags = readFlags(reader, MERGE_FLAGS);
  const merge: MergeMessage = {
    kind: "merge",
    purpose: choiceAt(PURPOSES, flags & PURPOSE_MASK, "purpose"),
    isConditional: (flags & IS_CONDITIONAL) !== 0,
    internalKey: reader.view(),
    record: reader.view(),
    side: (flags & HAS_SIDE) === 0 ? undefined : decodeSide(reader),
  };
  return (flags & HAS_TICKET) === 0 ? merge : { ...merge, ticket: reader.varint() };
}

function decodeSide(reader: ByteReader): SideEntry {
  return { key: reader.view(), value: reader.view() };
}

function decodeHint(reader: ByteReader): HintMessage {
  const flags = readFlags(reader, HAS_SIDE);
  return {
    kind: "hint",
    target: readNode(reader),
    targetIncarnation: reader.varint(),
    internalKey: reader.view(),
    record: reader.view(),
    side: flags === 0 ? undefined : decodeSide(reader),
  };
}
