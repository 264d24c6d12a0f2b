/**
 * The stored encoding of the whole causal state of one key (drawn in FORMATS.md). The newest record of a key is the
 * merge of all earlier ones, and equal states have equal bytes.
 *
 *   version 2, one value      the commonest: one entry, one value, its dot the newest
 *     u8 2 | node id 8 | incarnation u32 | counter u64 | payload head | value up to the end
 *
 *   version 1, any state      entries grouped by node id, so that incarnations of one node share it
 *     u8 1 | groups varint, each:
 *       node id 8 | entries varint, each:
 *         incarnation varint | counterMax varint | values varint, each:
 *           counterMax - counter varint | payload head | value length varint | value
 *
 * Decoded values are views on the record.
 */
import { ByteReader, DecodeError, readU32 } from "../base/encoding/byte-reader.ts";
import { ByteWriter } from "../base/encoding/byte-writer.ts";
import { EMPTY_BYTES } from "../base/bytes.ts";
import {
  type Actor,
  NODE_ID_BYTES,
  groupByNode,
  incarnationOf,
  nodeOf,
  readIncarnation,
  readNode,
  writeNode,
  actorAt,
} from "./actor.ts";
import { countWithRuns, writeRun } from "./member-runs.ts";
import { decodeMemo, expectPart } from "./parts.ts";
import {
  type NewPayload,
  type Payload,
  HAS_DUPLICATES,
  HAS_EXPIRY,
  HAS_WRITE_ID,
  WRITE_ID_BYTES,
  TOMBSTONE_KIND,
  plainValue,
  readPayloadHead,
  writePayloadHead,
} from "./payload.ts";
import type { DottedValue, Entry, Siblings } from "./siblings.ts";

export type Record = Siblings<Payload>;

export const ANY_STATE = 1;
export const ONE_VALUE = 2;
/** The bytes before a plain value in a record of version 2: version, node id, incarnation, counter, flags. */
export const PLAIN_HEAD_BYTES = 1 + NODE_ID_BYTES + 4 + 8 + 1;
const INCARNATION_AT = 1 + NODE_ID_BYTES;
const COUNTER_AT = INCARNATION_AT + 4;
const FLAGS_AT = COUNTER_AT + 8;
/** The high word of a counter below 2^53. */
const COUNTER_HIGH_LIMIT = 0x200000;

/** One value of a key, and its dot. */
export interface Dotted {
  readonly actor: Actor;
  readonly counter: number;
  readonly payload: Payload;
}

/** The state that consists of one value, or the empty state. */
export function recordOf(single: Dotted | undefined): Record {
  if (single === undefined) return [];
  const { actor, counter, payload } = single;
  return [{ actor, counterMax: counter, values: [{ counter, payload }] }];
}

/** Returns the value of the most common state: one entry with one value, whose dot is the newest. */
export function singleOf(record: Record): Dotted | undefined {
  const only = record.length === 1 ? record[0]! : undefined;
  const value = only?.values.length === 1 ? only.values[0]! : undefined;
  if (only === undefined || value === undefined || value.counter !== only.counterMax)
    return undefined;
  if (value.payload.run !== undefined) return undefined;
  return { actor: only.actor, counter: value.counter, payload: value.payload };
}

/** The payload of a state that has exactly one, however many actors its version vector names. */
export function onlyPayloadOf(record: Record): Payload | undefined {
  let only: Payload | undefined;
  for (const { values } of record) {
    if (values.length === 0) continue;
    if (values.length > 1 || only !== undefined) return undefined;
    only = values[0]!.payload;
  }
  return only;
}

/**
 * True if both records have one value of the same actor, and the first has the greater counter. Their merge is then the
 * first record. Reads only their heads.
 */
export function supersedes(newer: Uint8Array, older: Uint8Array): boolean {
  if (newer[0] !== ONE_VALUE || Math.min(newer.length, older.length) < PLAIN_HEAD_BYTES)
    return false;
  for (let at = 0; at < COUNTER_AT; at++) if (newer[at] !== older[at]) return false;
  for (let at = FLAGS_AT - 1; at >= COUNTER_AT; at--)
    if (newer[at] !== older[at]) return newer[at]! > older[at]!;
  return false;
}

export function encodeRecord(writer: ByteWriter, record: Record): void {
  const only = record.length === 1 ? record[0]! : undefined;
  const value = only?.values.length === 1 ? only.values[0]! : undefined;
  if (
    only !== undefined &&
    value !== undefined &&
    value.counter === only.counterMax &&
    value.payload.run === undefined
  )
    encodeSingle(writer, only.actor, value.counter, value.payload);
  else encodeAny(writer, record);
}

/** `encodeRecord` of a state with one entry and one value. */
export function encodeSingle(
  writer: ByteWriter,
  actor: Actor,
  counter: number,
  payload: Payload,
): void {
  writer.u8(ONE_VALUE);
  writeNode(writer, actor);
  writer.u32(incarnationOf(actor));
  writer.u64(counter);
  writePayloadHead(writer, payload, counter);
  writer.raw(payload.value);
}

/**
 * Writes the record head in front of a value that already lies at `PLAIN_HEAD_BYTES`, so that a large value is not
 * copied.
 */
export function completePlainValue(record: Uint8Array, actor: Actor, counter: number): void {
  const head = new ByteWriter(PLAIN_HEAD_BYTES);
  encodeSingle(head, actor, counter, plainValue(counter, EMPTY_BYTES));
  record.set(head.view());
}

function encodeAny(writer: ByteWriter, record: Record): void {
  const groups = groupByNode(record);
  writer.u8(ANY_STATE);
  writer.varint(groups.length);
  for (const group of groups) {
    writeNode(writer, group[0]!.actor);
    writer.varint(group.length);
    for (const entry of group) writeEntry(writer, entry);
  }
}

function writeEntry(writer: ByteWriter, entry: Entry<Payload>): void {
  writer.varint(incarnationOf(entry.actor));
  writer.varint(entry.counterMax);
  writer.varint(countWithRuns(entry.values));
  for (const { counter, payload } of entry.values) {
    if (payload.run !== undefined) writeRun(writer, payload.run, entry.counterMax);
    writer.varint(entry.counterMax - counter);
    writePayloadHead(writer, payload, counter);
    writer.bytes(payload.value);
  }
}

/** The state in `bytes`; throws `DecodeError` unless it is exactly one. */
export function decodeRecord(bytes: Uint8Array): Record {
  const single = decodeSingle(bytes);
  return single === undefined ? decodeAny(bytes) : recordOf(single);
}

/**
 * The fast path of a read. Returns the only value of a record of version 2, and `undefined` for another version. Throws
 * `DecodeError` for a malformed record of version 2.
 */
export function decodeSingle(bytes: Uint8Array): Dotted | undefined {
  if (bytes[0] !== ONE_VALUE) return undefined;
  if (bytes.length < PLAIN_HEAD_BYTES)
    throw new DecodeError(`Cannot read record: ${bytes.length} bytes`);
  const counter = readCounter(bytes);
  const actor = actorAt(bytes, 1, readU32(bytes, INCARNATION_AT));
  return { actor, counter, payload: readPlain(bytes, counter) ?? readTail(bytes, counter) };
}

/** A value whose head has nothing, or only a write id, needs no reader. */
function readPlain(bytes: Uint8Array, counter: number): Payload | undefined {
  const flags = bytes[FLAGS_AT]!;
  if (flags === 0) return plainValue(counter, bytes.subarray(PLAIN_HEAD_BYTES));
  const valueAt = PLAIN_HEAD_BYTES + WRITE_ID_BYTES;
  if (flags !== HAS_WRITE_ID || bytes.length < valueAt) return undefined;
  const word = readU32(bytes, PLAIN_HEAD_BYTES);
  if (word === 0 || (word & HAS_DUPLICATES) !== 0) return undefined;
  return plainValue(counter, bytes.subarray(valueAt), word >>> 1);
}

function readCounter(bytes: Uint8Array): number {
  const high = readU32(bytes, COUNTER_AT + 4);
  const counter = high * 4294967296 + readU32(bytes, COUNTER_AT);
  if (high >= COUNTER_HIGH_LIMIT || counter === 0)
    throw new DecodeError(`Cannot read record: counter ${counter} is not possible`);
  return counter;
}

function readTail(bytes: Uint8Array, counter: number): Payload {
  const reader = new ByteReader(bytes, FLAGS_AT);
  const head = readPayloadHead(reader, counter);
  return withValue(head, reader.raw(reader.remaining));
}

/** Validates a CRDT piece now, so that `fold.ts` never meets a malformed one. */
export function withValue(payload: NewPayload, value: Uint8Array): Payload {
  if (payload.piece === "part") expectPart(value);
  else if (payload.piece === "memo") decodeMemo(value);
  else if (payload.isTombstone && value.length > 0)
    throw new DecodeError("Cannot read record: a tombstone with a value");
  payload.value = value;
  return payload;
}

/** Decodes a record of version 1. `read` reads the values of each entry. */
export function decodeAny(bytes: Uint8Array, read: typeof readValues = readValues): Record {
  const reader = new ByteReader(bytes);
  const version = reader.u8();
  if (version !== ANY_STATE) throw new DecodeError(`Cannot read record: version ${version}`);
  const entries: Entry<Payload>[] = [];
  const groups = reader.varint();
  for (let group = 0; group < groups; group++) readGroup(reader, entries, read);
  reader.expectEnd();
  expectCanonical(entries);
  return entries;
}

function readGroup(reader: ByteReader, entries: Entry<Payload>[], read: typeof readValues): void {
  const nodeStart = reader.offset;
  const node = readNode(reader);
  const count = reader.varint();
  if (count === 0) throw new DecodeError("Cannot read record: a node without entries");
  if (entries.length > 0 && nodeOf(entries.at(-1)!.actor) >= node)
    throw new DecodeError("Cannot read record: nodes out of order");
  for (let i = 0; i < count; i++) {
    const actor = actorAt(reader.bytes, nodeStart, readIncarnation(reader));
    const counterMax = reader.varint();
    if (counterMax === 0) throw new DecodeError("Cannot read record: an entry without a counter");
    entries.push({ actor, counterMax, values: read(reader, counterMax) });
  }
}

function readValues(reader: ByteReader, counterMax: number): DottedValue<Payload>[] {
  const count = reader.varint();
  const values: DottedValue<Payload>[] = [];
  for (let i = 0; i < count; i++) {
    const counter = counterMax - reader.varint();
    if (counter <= (values.at(-1)?.counter ?? 0))
      throw new DecodeError("Cannot read record: counters out of order");
    const head = readPayloadHead(reader, counter);
    values.push({ counter, payload: withValue(head, reader.view()) });
  }
  return values;
}

/** Checks that the entries are sorted, and that version 2 could not have encoded the state. */
function expectCanonical(entries: Record): void {
  for (let i = 1; i < entries.length; i++)
    if (entries[i - 1]!.actor >= entries[i]!.actor)
      throw new DecodeError("Cannot read record: entries out of order");
  if (singleOf(entries) !== undefined)
    throw new DecodeError("Cannot read record: one value in the form for many");
  if (entries.length === 0) throw new DecodeError("Cannot read record: no entries");
}

/** True for a record of version 2 whose value never expires. Reads only the flags. */
export function isPlainValue(bytes: Uint8Array): boolean {
  return bytes[0] === ONE_VALUE && (bytes[FLAGS_AT]! & ~HAS_WRITE_ID) === 0;
}

/** True for a record of version 1 whose first value is live and never expires. Reads no further. */
export function beginsForever(bytes: Uint8Array): boolean {
  const first = bytes[0] === ANY_STATE ? firstPayloadHead(bytes) : undefined;
  return first !== undefined && !first.isTombstone && first.expiresAtMs === 0;
}

/** True for a record of version 2 without an expiry. Reads only the flags. */
export function isSingleWithoutExpiry(bytes: Uint8Array): boolean {
  return bytes[0] === ONE_VALUE && (bytes[FLAGS_AT]! & HAS_EXPIRY) === 0;
}

/** The first payload of a record, possibly without its value. Reads no further. */
export function firstPayloadHead(bytes: Uint8Array): Payload | undefined {
  if (bytes[0] !== ANY_STATE) return decodeSingle(bytes)?.payload;
  const reader = new ByteReader(bytes, 1);
  for (let groups = reader.varint(); groups > 0; groups--) {
    readNode(reader);
    for (let entries = reader.varint(); entries > 0; entries--) {
      readIncarnation(reader);
      const counterMax = reader.varint();
      if (reader.varint() === 0) continue;
      return readPayloadHead(reader, counterMax - reader.varint());
    }
  }
  return undefined;
}

/** True for a record of version 2 that holds a tombstone. Reads only the flags. */
export function isSingleTombstone(bytes: Uint8Array): boolean {
  return bytes[0] === ONE_VALUE && (bytes[FLAGS_AT]! & 0b11) === TOMBSTONE_KIND;
}

/** A copy that owns all its bytes. */
export function copyPayload(payload: Payload): Payload {
  return { ...payload, value: payload.value.slice() };
}
