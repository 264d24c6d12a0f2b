/**
 * The bodies of replies between nodes. Records and keys that come out of `decodeReply` are views on the message, which
 * belongs to the receiver.
 *
 *   record        flags u8: bit 0 serving, bits 1-2 absent, same, present | record, only where present
 *   claimed       entry | if it has presumed claimants: 65,537 varint, count varint, node 8 ... |
 *                 count varint | node 8 ...
 *   stored        flags u8: bit 0 durable, bit 1 holds an unseen value
 *   coordinated   flags u8: bit 0 replay, bit 1 result, bit 2 value omitted, bit 3 unsent bytes | context text |
 *                 record | nowMs, dropped varints | acks: n ok primary hinted durable varints | session text |
 *                 result, and unsent bytes varint, where the flags say so
 *   scan          flags u8: bit 0 more, bit 1 incomplete, bit 2 skipped, bit 3 sought | those two varints |
 *                 count varint | key, record ...
 *   failed        retry u8 | code text | message text | data text (JSON)
 *
 * A field without a width is a byte string with a varint length. The other replies are tables in `peer-messages.ts`.
 */
import { assert } from "../../base/assert.ts";
import { type ByteReader, DecodeError } from "../../base/encoding/byte-reader.ts";
import type { ByteWriter } from "../../base/encoding/byte-writer.ts";
import { EMPTY_BYTES } from "../../base/bytes.ts";
import { readNode } from "../../causality/actor.ts";
import type { NodeId } from "../../gossip/member.ts";
import type { AckCounts } from "../../quorum/operation.ts";
import { kinds } from "../../base/encoding/message-table.ts";
import {
  choiceAt,
  readCount,
  readFlags,
  readText,
  writeNodeId,
  writeText,
  writeWhole,
} from "../../base/encoding/message-fields.ts";
import { decodeFailed, encodeFailed } from "./peer-failure.ts";
import {
  type ClaimedReply,
  type CoordinatedReply,
  type PeerReply,
  RARE_REPLIES,
  type RecordReply,
  type ScannedEntry,
  type ScanReply,
} from "./peer-messages.ts";

/** Frozen: the codes are on the wire. The high bit marks a reply. */
export const REPLY_CODES = {
  record: 129,
  stored: 130,
  coordinated: 131,
  "hints-held": 132,
  scan: 133,
  exchange: 134,
  status: 135,
  knock: 136,
  failed: 137,
  repair: 138,
  changes: 139,
  strong: 140,
  load: 141,
  link: 142,
  pass: 143,
  cursor: 144,
  script: 145,
  inventory: 146,
  floors: 147,
  table: 148,
  fence: 149,
  channels: 150,
  strain: 152,
  ship: 153,
  sizes: 154,
  clock: 157,
  horizon: 156,
  losses: 158,
  point: 165,
  outage: 159,
  missed: 160,
  page: 162,
  partitions: 166,
  relay: 167,
  notice: 168,
  lease: 169,
  attempts: 170,
  space: 171,
  joins: 172,
  claimed: 173,
} as const satisfies Record<PeerReply["kind"], number>;

/** The maximum number of entries in one page of a scan. */
export const SCAN_ENTRIES_MAX = 65_536;

/** More than a cluster has members. */
const CLAIMANTS_MAX = 65_536;
/** In the place of the number of claimants: the presumed ones come first. */
const HAS_PRESUMED = CLAIMANTS_MAX + 1;
const NODE_ID_BYTES = 8;

const STATES: readonly RecordReply["state"][] = ["absent", "same", "present"];
const IS_SERVING = 1;
const STATE_SHIFT = 1;
const RECORD_FLAGS = 0b111;
const IS_PRESENT = 2; // the place of "present" in STATES

const IS_REPLAY = 1;
const HAS_RESULT = 1 << 1;
const IS_VALUE_OMITTED = 1 << 2;
const HAS_UNSENT = 1 << 3;
const COORDINATED_FLAGS = 0b1111;

const IS_DURABLE = 1 << 0;
const HOLDS_UNSEEN = 1 << 1;
const HAS_MORE = 1;
const IS_INCOMPLETE = 1 << 1;
const HAS_SKIPPED = 1 << 2;
const HAS_SOUGHT = 1 << 3;

const RARE = kinds(REPLY_CODES, RARE_REPLIES);

export function encodeReply(writer: ByteWriter, reply: PeerReply): void {
  switch (reply.kind) {
    case "record":
      return encodeRecord(writer, reply);
    case "claimed":
      return encodeClaimed(writer, reply);
    case "stored":
      return writer.u8((reply.isDurable ? IS_DURABLE : 0) | (reply.holdsUnseen ? HOLDS_UNSEEN : 0));
    case "coordinated":
      return encodeCoordinated(writer, reply);
    case "strong":
      return writer.bytes(reply.body);
    case "scan":
      return encodeScanReply(writer, reply);
    case "failed":
      return encodeFailed(writer, reply);
    default:
      return RARE.write(writer, reply);
  }
}

function encodeRecord(writer: ByteWriter, reply: RecordReply): void {
  const state = STATES.indexOf(reply.state);
  writer.u8((reply.isServing ? IS_SERVING : 0) | (state << STATE_SHIFT));
  if (state === IS_PRESENT) writer.bytes(reply.record);
}

function encodeClaimed(writer: ByteWriter, { entry, claimants, presumed }: ClaimedReply): void {
  writer.bytes(entry);
  if (presumed !== undefined) {
    writer.varint(HAS_PRESUMED);
    writeClaimants(writer, presumed);
  }
  writeClaimants(writer, claimants);
}

function writeClaimants(writer: ByteWriter, claimants: readonly NodeId[]): void {
  writer.varint(claimants.length);
  for (const node of claimants) writeNodeId(writer, node);
}

function encodeCoordinated(writer: ByteWriter, reply: CoordinatedReply): void {
  const { acks, unsentBytes } = reply;
  const hasResult = reply.result.length > 0;
  writer.u8(
    (reply.isReplay ? IS_REPLAY : 0) |
      (hasResult ? HAS_RESULT : 0) |
      (reply.isValueOmitted ? IS_VALUE_OMITTED : 0) |
      (unsentBytes === undefined ? 0 : HAS_UNSENT),
  );
  writeText(writer, reply.context);
  writer.bytes(reply.record);
  writeWhole(writer, reply.nowMs);
  writer.varint(reply.conflictDropped);
  writer.varint(acks.n);
  writer.varint(acks.ok);
  writer.varint(acks.primary);
  writer.varint(acks.hinted);
  writer.varint(acks.durable);
  writeText(writer, reply.session);
  if (hasResult) writer.bytes(reply.result);
  if (unsentBytes !== undefined) writer.varint(unsentBytes);
}

function encodeScanReply(writer: ByteWriter, reply: ScanReply): void {
  const { entries, skippedCount, soughtCount } = reply;
  assert(entries.length <= SCAN_ENTRIES_MAX, "a page of a scan has at most 65,536 entries");
  writer.u8(
    (reply.hasMore ? HAS_MORE : 0) |
      (reply.isIncomplete ? IS_INCOMPLETE : 0) |
      (skippedCount === undefined ? 0 : HAS_SKIPPED) |
      (soughtCount === undefined ? 0 : HAS_SOUGHT),
  );
  if (skippedCount !== undefined) writer.varint(skippedCount);
  if (soughtCount !== undefined) writer.varint(soughtCount);
  writer.varint(entries.length);
  for (const { key, record } of entries) {
    writer.bytes(key);
    writer.bytes(record);
  }
}

/** Also throws `DecodeError` for an unknown kind, because a peer sends only the kinds that were requested. */
export function decodeReply(code: number, reader: ByteReader): PeerReply {
  switch (code) {
    case REPLY_CODES.record:
      return decodeRecord(reader);
    case REPLY_CODES.claimed:
      return decodeClaimed(reader);
    case REPLY_CODES.stored:
      return decodeStored(reader);
    case REPLY_CODES.coordinated:
      return decodeCoordinated(reader);
    case REPLY_CODES.strong:
      return { kind: "strong", body: reader.view() };
    case REPLY_CODES.scan:
      return decodeScanReply(reader);
    case REPLY_CODES.failed:
      return decodeFailed(reader);
  }
  const reply = RARE.read(code, reader);
  if (reply !== undefined) return reply;
  throw new DecodeError(`Cannot read reply: kind ${code} is unknown`);
}

function decodeRecord(reader: ByteReader): RecordReply {
  const flags = readFlags(reader, RECORD_FLAGS);
  const state = choiceAt(STATES, flags >>> STATE_SHIFT, "record state");
  const record = state === "present" ? reader.view() : EMPTY_BYTES;
  return { kind: "record", isServing: (flags & IS_SERVING) !== 0, state, record };
}

function decodeStored(reader: ByteReader): PeerReply {
  const flags = readFlags(reader, IS_DURABLE | HOLDS_UNSEEN);
  const reply = { kind: "stored", isDurable: (flags & IS_DURABLE) !== 0 } as const;
  return (flags & HOLDS_UNSEEN) === 0 ? reply : { ...reply, holdsUnseen: true };
}

function decodeClaimed(reader: ByteReader): ClaimedReply {
  const entry = reader.view();
  const start = reader.offset;
  if (reader.varint() === HAS_PRESUMED)
    return {
      kind: "claimed",
      entry,
      presumed: readClaimants(reader),
      claimants: readClaimants(reader),
    };
  reader.offset = start;
  return { kind: "claimed", entry, claimants: readClaimants(reader) };
}

function readClaimants(reader: ByteReader): NodeId[] {
  const count = readCount(reader, CLAIMANTS_MAX, NODE_ID_BYTES);
  const claimants: NodeId[] = [];
  for (let i = 0; i < count; i++) claimants.push(readNode(reader));
  return claimants;
}

function decodeCoordinated(reader: ByteReader): CoordinatedReply {
  const flags = readFlags(reader, COORDINATED_FLAGS);
  return {
    kind: "coordinated",
    isReplay: (flags & IS_REPLAY) !== 0,
    isValueOmitted: (flags & IS_VALUE_OMITTED) !== 0,
    context: readText(reader),
    record: reader.view(),
    nowMs: reader.varint(),
    conflictDropped: reader.varint(),
    acks: decodeAcks(reader),
    session: readText(reader),
    result: (flags & HAS_RESULT) === 0 ? EMPTY_BYTES : reader.view(),
    unsentBytes: (flags & HAS_UNSENT) === 0 ? undefined : reader.varint(),
  };
}

function decodeAcks(reader: ByteReader): AckCounts {
  return {
    n: reader.varint(),
    ok: reader.varint(),
    primary: reader.varint(),
    hinted: reader.varint(),
    durable: reader.varint(),
  };
}

function decodeScanReply(reader: ByteReader): ScanReply {
  const flags = readFlags(reader, HAS_MORE | IS_INCOMPLETE | HAS_SKIPPED | HAS_SOUGHT);
  const skipped = (flags & HAS_SKIPPED) !== 0 && { skippedCount: reader.varint() };
  const sought = (flags & HAS_SOUGHT) !== 0 && { soughtCount: reader.varint() };
  const count = readCount(reader, SCAN_ENTRIES_MAX, 2);
  const entries: ScannedEntry[] = [];
  for (let i = 0; i < count; i++) entries.push({ key: reader.view(), record: reader.view() });
  return {
    kind: "scan",
    entries,
    hasMore: (flags & HAS_MORE) !== 0,
    isIncomplete: (flags & IS_INCOMPLETE) !== 0,
    ...skipped,
    ...sought,
  };
}
