/**
 * Reads the record of a large set without decoding most of its members (`member-runs.ts`).
 *
 * An abridged record can be encoded, shown to a client, and given to `changeParts` with the change that it was decoded
 * for. It must not be given to `merge` or `discard`, which judge each dot.
 */
import { ByteReader, DecodeError } from "../base/encoding/byte-reader.ts";
import { attempt } from "../base/errors.ts";
import { readNode } from "./actor.ts";
import type { Change } from "./change.ts";
import { ValueCursor, isSame } from "./member-runs.ts";
import { MEMBER_CODE, encodePart, expectPart } from "./parts.ts";
import { type Payload, readPayloadHead } from "./payload.ts";
import {
  ANY_STATE,
  type Record,
  decodeAny,
  decodeRecord,
  firstPayloadHead,
  withValue,
} from "./record.ts";
import type { DottedValue } from "./siblings.ts";

/** A shorter record has too few members to gain anything. */
export const ABRIDGED_BYTES_MIN = 256;

/** Accepts exactly the bytes that `decodeRecord` accepts. The members that `change` names are in no run. */
export function decodeAbridged(bytes: Uint8Array, change?: Change): Record {
  const isLong = bytes[0] === ANY_STATE && bytes.length >= ABRIDGED_BYTES_MIN;
  if (!isLong || firstPayloadHead(bytes)?.piece === undefined) return decodeRecord(bytes);
  const named = new Set<number>();
  for (const step of change ?? []) {
    // With a causal context, the deletion of a field may remove only some members of a run.
    if (step.word === "delete") return decodeRecord(bytes);
    if (step.word === "increment" || step.word === "replace") continue;
    const part = encodePart({ type: "member", field: step.field, json: step.json });
    named.add(hashOf(part, 0, part.length));
  }
  return decodeAny(bytes, (reader, counterMax) => readRuns(reader, counterMax, named));
}

export function isAbridged(record: Record): boolean {
  for (const { values } of record)
    for (const { payload } of values) if (payload.run !== undefined) return true;
  return false;
}

/** @param named hashes of parts; a collision only decodes one more member */
function readRuns(
  reader: ByteReader,
  counterMax: number,
  named: ReadonlySet<number>,
): DottedValue<Payload>[] {
  const { bytes } = reader;
  const values: DottedValue<Payload>[] = [];
  const cursor = new ValueCursor(reader, counterMax, reader.varint());
  let runStart = reader.offset;
  let runEnd = runStart;
  let count = 0;
  let valueBytes = 0;
  let hasNext = cursor.next();
  let isNextUnnamed = hasNext && isUnnamedMember(bytes, cursor, named);
  while (hasNext) {
    const { counter, hlc, expiresAtMs, payloadStart, valueStart, end } = cursor;
    const isUnnamed = isNextUnnamed;
    hasNext = cursor.next();
    isNextUnnamed = hasNext && isUnnamedMember(bytes, cursor, named);
    const isRepresented =
      isUnnamed &&
      isNextUnnamed &&
      cursor.hlc >= hlc &&
      cursor.expiresAtMs >= expiresAtMs &&
      isSame(bytes, valueStart, bytes, cursor.valueStart, 2 + bytes[valueStart + 1]!);
    if (isRepresented) {
      count++;
      valueBytes += end - valueStart;
    } else {
      const head = readPayloadHead(new ByteReader(bytes, payloadStart), counter);
      if (count > 0)
        head.run = { bytes: bytes.subarray(runStart, runEnd), counterMax, count, valueBytes };
      values.push({ counter, payload: withValue(head, bytes.subarray(valueStart, end)) });
      runStart = end;
      count = valueBytes = 0;
    }
    runEnd = end;
  }
  return values;
}

/** Also validates it. A member whose field has 128 bytes or more joins no run. */
function isUnnamedMember(
  bytes: Uint8Array,
  cursor: ValueCursor,
  named: ReadonlySet<number>,
): boolean {
  const { isBarePart, valueStart, end } = cursor;
  if (!isBarePart || bytes[valueStart] !== MEMBER_CODE) return false;
  const fieldBytes = bytes[valueStart + 1] ?? 0;
  if (fieldBytes >= 0x80 || end - valueStart <= 2 + fieldBytes) return false;
  let bits = 0;
  for (let at = valueStart; at < end; at++) bits |= bytes[at]!;
  if (bits >= 0x80) expectPart(bytes.subarray(valueStart, end));
  return named.size === 0 || !named.has(hashOf(bytes, valueStart, end));
}

function hashOf(bytes: Uint8Array, start: number, end: number): number {
  let hash = 0;
  for (let at = start; at < end; at++) hash = (Math.imul(hash, 31) + bytes[at]!) | 0;
  return hash;
}

/** True only if the merge of two records is `newer`, byte for byte. Records with different actors give false. */
export function absorbs(newer: Uint8Array, older: Uint8Array): boolean {
  if (newer[0] !== ANY_STATE || older[0] !== ANY_STATE) return false;
  const compare = (): boolean => absorbsGroups(new ByteReader(newer, 1), new ByteReader(older, 1));
  return attempt(DecodeError, compare) ?? false;
}

function absorbsGroups(newer: ByteReader, older: ByteReader): boolean {
  let groups = newer.varint();
  if (groups !== older.varint()) return false;
  for (; groups > 0; groups--) {
    if (readNode(newer) !== readNode(older)) return false;
    let entries = newer.varint();
    if (entries !== older.varint()) return false;
    for (; entries > 0; entries--) if (!absorbsEntry(newer, older)) return false;
  }
  return true;
}

/** The version vector alone proves nothing, because a touch or a trim adds no dot. */
function absorbsEntry(newer: ByteReader, older: ByteReader): boolean {
  const isSameIncarnation = newer.varint() === older.varint();
  const newerMax = newer.varint();
  const olderMax = older.varint();
  if (!isSameIncarnation || newerMax < olderMax) return false;
  const sent = new ValueCursor(newer, newerMax, newer.varint());
  const held = new ValueCursor(older, olderMax, older.varint());
  while (sent.next()) {
    if (sent.counter > olderMax) continue;
    while (!held.skipIfSame(sent)) if (!held.next()) return false;
  }
  while (held.next());
  return true;
}
