/**
 * One value or tombstone of a key, as a record stores it.
 *
 *   flags u8          bits 0-1 kind (0 value, 1 tombstone, 2 part and 3 memo of a CRDT: `parts.ts`)
 *                     bit 2 hlc present · bit 3 expiry present · bit 4 content type present
 *                     bit 5 content encoding present · bit 6 metadata present · bit 7 write id present
 *   hlc varint        only if it differs from the dot's counter, which is rare
 *   expiry varint     Unix ms, at least 1
 *   type              u8 code of the table below, or 255 and a string
 *   encoding          string
 *   metadata          count varint, then name and value strings
 *   write id u32      the id times 2, plus 1 if the next field is present (`duplicates.ts`)
 *   duplicates        varint: the count times 2, plus 1 for a repeat | each replaced write: id u32, hlc varint
 *   value             read by the caller, which knows its length
 *
 * Strings are a varint length and UTF-8. A payload has exactly one encoding.
 */
import { type ByteReader, DecodeError } from "../base/encoding/byte-reader.ts";
import type { ByteWriter } from "../base/encoding/byte-writer.ts";
import { EMPTY_BYTES, utf8 } from "../base/bytes.ts";
import { readCount, readText, writeText } from "../base/encoding/message-fields.ts";

export type PayloadMetadata = readonly (readonly [name: string, value: string])[];

export const NO_METADATA: PayloadMetadata = [];

/** Consecutive members of a set, as an entry with this `counterMax` encodes them (`member-runs.ts`). */
export interface MemberRun {
  readonly bytes: Uint8Array;
  readonly counterMax: number;
  readonly count: number;
  /** The total length of their parts. */
  readonly valueBytes: number;
}

/** A write that may have several versions, of which the one with the timestamp `hlc` has been replaced. */
export interface ReplacedWrite {
  readonly id: number;
  readonly hlc: number;
}

export const REPLACED_WRITES_MAX = 16;

export interface Duplicates {
  /** Another coordinator may have stored this write too. */
  readonly isRepeat: boolean;
  /** Oldest first. */
  readonly replaced: readonly ReplacedWrite[];
}

export interface Payload {
  /** True if the payload has no visible value, which includes memos. */
  readonly isTombstone: boolean;
  /** Set only for a piece of a CRDT, whose encoding is in `value`. */
  readonly piece?: "part" | "memo";
  /** The members before this one that were not decoded. Only `decodeAbridged` sets it. */
  readonly run?: MemberRun;
  /** Marks a value that was folded from CRDT parts for a client. It is never stored. */
  readonly isMerged?: true;
  /** The approximate size of a folded value that is computed only at its first use. */
  readonly deferredBytes?: number;
  readonly hlc: number;
  /** Unix milliseconds; 0 for never. */
  readonly expiresAtMs: number;
  /** "" for none given. */
  readonly contentType: string;
  readonly contentEncoding: string;
  readonly meta: PayloadMetadata;
  /** Empty for a tombstone that is not a memo. */
  readonly value: Uint8Array;
  /** The same in all versions of one write, if it has one. No client or export sees it. */
  readonly writeId?: number | undefined;
  /** Absent unless it says something. */
  readonly duplicates?: Duplicates;
}

/** Frozen: positions are written to disk; append only, at most 254. */
const CONTENT_TYPES = [
  "application/json",
  "text/plain",
  "text/plain;charset=UTF-8",
  "text/plain; charset=utf-8",
  "application/octet-stream",
  "application/json; charset=utf-8",
  "text/html",
  "text/html; charset=utf-8",
  "application/x-ndjson",
  "application/xml",
  "text/css",
  "text/csv",
  "text/javascript",
  "image/png",
  "image/jpeg",
  "image/svg+xml",
  "image/webp",
  "application/pdf",
  "application/cbor",
  "application/msgpack",
  "application/protobuf",
] as const;
const CODE_OF_CONTENT_TYPE = new Map<string, number>(
  CONTENT_TYPES.map((type, code) => [type, code]),
);
export const SPELLED_OUT = 255;

/** A payload whose value has not been read yet. */
export type NewPayload = { -readonly [Name in keyof Payload]: Payload[Name] };

const KIND_MASK = 0b11;
export const TOMBSTONE_KIND = 1;
export const PART_KIND = 2;
const MEMO_KIND = 3;
export const HAS_HLC = 1 << 2;
export const HAS_EXPIRY = 1 << 3;
export const HAS_CONTENT_TYPE = 1 << 4;
const HAS_CONTENT_ENCODING = 1 << 5;
const HAS_METADATA = 1 << 6;
export const HAS_WRITE_ID = 1 << 7;
export const WRITE_ID_BYTES = 4;
/** In the first byte of the write id. */
export const HAS_DUPLICATES = 1;

/** The maximum number of metadata pairs in a payload. The REST API's limit of 4 KiB in total applies first. */
const METADATA_PAIRS_MAX = 4096;

/** A value without expiry, content type or metadata. */
export function plainValue(hlc: number, value: Uint8Array, writeId?: number): Payload {
  return {
    isTombstone: false,
    hlc,
    expiresAtMs: 0,
    contentType: "",
    contentEncoding: "",
    meta: NO_METADATA,
    value,
    writeId,
  };
}

export function tombstone(hlc: number, writeId?: number): Payload {
  return {
    isTombstone: true,
    hlc,
    expiresAtMs: 0,
    contentType: "",
    contentEncoding: "",
    meta: NO_METADATA,
    value: EMPTY_BYTES,
    writeId,
  };
}

/** Writes everything except the value. */
export function writePayloadHead(writer: ByteWriter, payload: Payload, counter: number): void {
  writer.u8(flagsOf(payload, counter));
  if (payload.hlc !== counter) writer.varint(payload.hlc);
  if (payload.expiresAtMs !== 0) writer.varint(payload.expiresAtMs);
  if (payload.contentType !== "") writeContentType(writer, payload.contentType);
  if (payload.contentEncoding !== "") writer.bytes(utf8(payload.contentEncoding));
  if (payload.meta.length > 0) writeMetadata(writer, payload.meta);
  if (hasWriteId(payload)) writeWriteId(writer, payload);
}

/** True if the payload has the field that 0.12.0 cannot read. */
export function hasWriteId({ writeId, duplicates }: Payload): boolean {
  return writeId !== undefined || duplicates !== undefined;
}

/** `payload` with the write id and the duplicates of `source`. */
export function withWriteIdOf(source: Payload, payload: Payload): Payload {
  const { writeId, duplicates } = source;
  return { ...payload, writeId, ...(duplicates && { duplicates }) };
}

function writeWriteId(writer: ByteWriter, { writeId = 0, duplicates }: Payload): void {
  writer.u32(2 * writeId + (duplicates === undefined ? 0 : HAS_DUPLICATES));
  if (duplicates === undefined) return;
  writer.varint(2 * duplicates.replaced.length + Number(duplicates.isRepeat));
  for (const { id, hlc } of duplicates.replaced) {
    writer.u32(id);
    writer.varint(hlc);
  }
}

function flagsOf(payload: Payload, counter: number): number {
  return (
    kindOf(payload) |
    (payload.hlc === counter ? 0 : HAS_HLC) |
    (payload.expiresAtMs === 0 ? 0 : HAS_EXPIRY) |
    (payload.contentType === "" ? 0 : HAS_CONTENT_TYPE) |
    (payload.contentEncoding === "" ? 0 : HAS_CONTENT_ENCODING) |
    (payload.meta.length === 0 ? 0 : HAS_METADATA) |
    (hasWriteId(payload) ? HAS_WRITE_ID : 0)
  );
}

function kindOf({ piece, isTombstone }: Payload): number {
  if (piece !== undefined) return piece === "part" ? PART_KIND : MEMO_KIND;
  return isTombstone ? TOMBSTONE_KIND : 0;
}

function writeContentType(writer: ByteWriter, type: string): void {
  const code = CODE_OF_CONTENT_TYPE.get(type);
  writer.u8(code ?? SPELLED_OUT);
  if (code === undefined) writer.bytes(utf8(type));
}

export function writeMetadata(writer: ByteWriter, meta: PayloadMetadata): void {
  writer.varint(meta.length);
  for (const [name, value] of meta) {
    writeText(writer, name);
    writeText(writer, value);
  }
}

/** A payload without its value; throws `DecodeError` for anything that `writePayloadHead` does not write. */
export function readPayloadHead(reader: ByteReader, counter: number): NewPayload {
  const flags = reader.u8();
  const kind = flags & KIND_MASK;
  const hlc = (flags & HAS_HLC) === 0 ? counter : readHlc(reader, counter);
  const expiresAtMs = (flags & HAS_EXPIRY) === 0 ? 0 : readExpiry(reader);
  const contentType = (flags & HAS_CONTENT_TYPE) === 0 ? "" : readContentType(reader);
  const contentEncoding = (flags & HAS_CONTENT_ENCODING) === 0 ? "" : readNonEmpty(reader);
  const meta = (flags & HAS_METADATA) === 0 ? NO_METADATA : readMetadata(reader);
  if ((flags & HAS_METADATA) !== 0 && meta.length === 0) throw damaged("metadata count", 0);
  const isTombstone = kind === TOMBSTONE_KIND || kind === MEMO_KIND;
  const value = EMPTY_BYTES;
  const head: NewPayload = {
    isTombstone,
    hlc,
    expiresAtMs,
    contentType,
    contentEncoding,
    meta,
    value,
    writeId: undefined,
  };
  if (kind >= PART_KIND) head.piece = kind === PART_KIND ? "part" : "memo";
  if ((flags & HAS_WRITE_ID) !== 0) readWriteId(reader, head);
  return head;
}

function readWriteId(reader: ByteReader, head: NewPayload): void {
  const word = reader.u32();
  if (word === 0 || head.piece !== undefined) throw damaged("write id", word);
  if (word > HAS_DUPLICATES) head.writeId = word >>> 1;
  if ((word & HAS_DUPLICATES) === 0) return;
  const size = reader.varint();
  const isRepeat = size % 2 === 1;
  const count = Math.floor(size / 2);
  if (size === 0 || count > REPLACED_WRITES_MAX || (isRepeat && head.writeId === undefined))
    throw damaged("duplicates", size);
  const replaced = Array.from({ length: count }, () => ({
    id: reader.u32(),
    hlc: reader.varint(),
  }));
  if (replaced.some(({ hlc }, at) => hlc < (replaced[at - 1]?.hlc ?? 1)))
    throw damaged("order of duplicates", size);
  head.duplicates = { isRepeat, replaced };
}

function readHlc(reader: ByteReader, counter: number): number {
  const hlc = reader.varint();
  if (hlc === counter || hlc === 0) throw damaged("hlc", hlc);
  return hlc;
}

function readExpiry(reader: ByteReader): number {
  const expiresAtMs = reader.varint();
  if (expiresAtMs === 0) throw damaged("expiry", expiresAtMs);
  return expiresAtMs;
}

function readContentType(reader: ByteReader): string {
  const code = reader.u8();
  if (code !== SPELLED_OUT) {
    const known = CONTENT_TYPES[code];
    if (known === undefined) throw damaged("content type", code);
    return known;
  }
  const spelled = readNonEmpty(reader);
  if (CODE_OF_CONTENT_TYPE.has(spelled)) throw damaged("content type", code);
  return spelled;
}

export function readMetadata(reader: ByteReader): PayloadMetadata {
  const count = readCount(reader, METADATA_PAIRS_MAX, 2);
  if (count === 0) return NO_METADATA;
  const meta: [string, string][] = [];
  for (let i = 0; i < count; i++) meta.push([readText(reader), readText(reader)]);
  return meta;
}

function readNonEmpty(reader: ByteReader): string {
  const text = readText(reader);
  if (text === "") throw damaged("string length", 0);
  return text;
}

function damaged(field: string, found: number): DecodeError {
  return new DecodeError(`Cannot read payload: ${field} ${found} is not possible`);
}
