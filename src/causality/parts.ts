/**
 * The parts of a CRDT value, which PATCH writes: a PN-counter, an add-wins observed-remove set, and a map of these and
 * of last-writer-wins registers. Each part has its own dot, so `merge` treats it like any value. `fold.ts` turns the
 * parts into JSON, and `change-parts.ts` changes them.
 *
 *   part    type u8 | field (bytes, "" for the key itself) | body
 *     1 count       since varint | total whole | settled up to varint | settled whole
 *     2 member      JSON text up to the end                              of a set
 *     3 latest      JSON text up to the end                              of a field that has one value
 *     4 list        nothing                                              the mark of a list
 *   memo    fields varint, in byte order, each: field (bytes) | at varint | counts varint, by actor, each:
 *             node id 8 | incarnation varint | counter varint | amount whole
 *   whole   1 where it is negative u8 | magnitude varint
 *
 * - A count part is the running total of one incarnation of one node since the dot `since`. No other actor changes it.
 *   The visible counter is the sum of these parts.
 * - A list is a mark, followed by its members under consecutive dots. It reads in that order and with its repeats,
 *   until an `add` or a `remove` takes the mark, or another actor has a member in the field. From then on it is a set.
 *   No part is rewritten for that, so concurrent updates merge as in any set.
 * - A memo records the totals that a removal has seen. If a node has missed the removal and continues from its old
 *   total, the recorded amount is subtracted.
 */
import { ByteReader, DecodeError } from "../base/encoding/byte-reader.ts";
import { ByteWriter } from "../base/encoding/byte-writer.ts";
import { compareBytes, isAscii, utf8, utf8Text } from "../base/bytes.ts";
import { type Actor, readActor, writeActor } from "./actor.ts";

/** The field name of parts that belong to the key itself. */
export const WHOLE_KEY = "";

export interface CountPart {
  readonly type: "count";
  readonly field: string;
  readonly since: number;
  readonly total: number;
  /** The newest dot of this part that a removal has seen; 0 for none. */
  readonly settledTo: number;
  /** The total at that dot. */
  readonly settled: number;
}

export interface TextPart {
  readonly type: "member" | "latest";
  readonly field: string;
  readonly json: string;
}

export type Part = CountPart | TextPart;

/** In memory, the mark of a list is a member with this text, which is no JSON. It is thus removed like any member. */
export const LIST_MARK = "";

export function isListMark(part: Part): boolean {
  return part.type === "member" && part.json === LIST_MARK;
}

/** The total of one counter part, as a removal has seen it. */
export interface SettledCount {
  readonly actor: Actor;
  readonly counter: number;
  readonly amount: number;
}

/** The totals that removals have seen in one field. */
export interface SettledField {
  readonly field: string;
  /** The HLC of the latest removal. */
  readonly at: number;
  readonly counts: readonly SettledCount[];
}

export type Memo = readonly SettledField[];

/** Frozen: codes are written to disk. */
const TYPES = ["", "count", "member", "latest", "list"] as const;
export const MEMBER_CODE: number = TYPES.indexOf("member");

export function encodePart(part: Part): Uint8Array {
  const writer = new ByteWriter(64);
  writer.u8(TYPES.indexOf(isListMark(part) ? "list" : part.type));
  writer.bytes(utf8(part.field));
  if (part.type === "count") {
    writer.varint(part.since);
    writeWhole(writer, part.total);
    writer.varint(part.settledTo);
    writeWhole(writer, part.settled);
  } else writer.raw(utf8(part.json));
  return writer.finish();
}

/**
 * Throws `DecodeError` unless `bytes` is exactly one part. A set may have thousands of parts, so strings are decoded
 * only if necessary.
 */
export function expectPart(bytes: Uint8Array): void {
  // Indexed access, because destructuring would double the cost of this function.
  const type = TYPES[bytes[0] ?? 0];
  const fieldBytes = bytes[1] ?? 0;
  const isText = type === "member" || (type === "latest" && fieldBytes > 0);
  if (!isText || bytes.length <= 2 + fieldBytes || !isAscii(bytes)) decodePart(bytes);
}

/** Throws `DecodeError` unless `bytes` is exactly one part. */
export function decodePart(bytes: Uint8Array): Part {
  const reader = new ByteReader(bytes);
  const type = TYPES[reader.u8()] ?? "";
  const field = readText(reader, reader.varint());
  if (type === "" || (type === "latest" && field === WHOLE_KEY)) throw damaged("its type");
  if (type === "list") {
    reader.expectEnd();
    return { type: "member", field, json: LIST_MARK };
  }
  if (type !== "count") {
    const json = readText(reader, reader.remaining);
    if (json === "") throw damaged("a text");
    return { type, field, json };
  }
  const since = reader.varint();
  const total = readWhole(reader);
  const settledTo = reader.varint();
  const settled = readWhole(reader);
  reader.expectEnd();
  if (since === 0 || (settledTo === 0 ? settled !== 0 : settledTo < since))
    throw damaged("a count");
  return { type, field, since, total, settledTo, settled };
}

export function encodeMemo(memo: Memo): Uint8Array {
  const writer = new ByteWriter(64);
  writer.varint(memo.length);
  for (const { field, at, counts } of memo) {
    writer.bytes(utf8(field));
    writer.varint(at);
    writer.varint(counts.length);
    for (const { actor, counter, amount } of counts) {
      writeActor(writer, actor);
      writer.varint(counter);
      writeWhole(writer, amount);
    }
  }
  return writer.finish();
}

/** Throws `DecodeError` unless `bytes` is exactly one memo. */
export function decodeMemo(bytes: Uint8Array): Memo {
  const reader = new ByteReader(bytes);
  const memo: SettledField[] = [];
  const count = reader.varint();
  let before: Uint8Array | undefined;
  for (let i = 0; i < count; i++) {
    const name = reader.view();
    if (before !== undefined && compareBytes(before, name) >= 0) throw damaged("order of fields");
    before = name;
    memo.push({ field: textOf(name), at: reader.varint(), counts: readCounts(reader) });
  }
  reader.expectEnd();
  return memo;
}

function readCounts(reader: ByteReader): SettledCount[] {
  const counts: SettledCount[] = [];
  const count = reader.varint();
  if (count === 0) throw damaged("a field without counts");
  for (let i = 0; i < count; i++) {
    const actor = readActor(reader);
    const counter = reader.varint();
    if (counter === 0 || (counts.at(-1)?.actor ?? "") >= actor) throw damaged("order of counts");
    counts.push({ actor, counter, amount: readWhole(reader) });
  }
  return counts;
}

function writeWhole(writer: ByteWriter, value: number): void {
  writer.u8(value < 0 ? 1 : 0);
  writer.varint(Math.abs(value));
}

function readWhole(reader: ByteReader): number {
  const sign = reader.u8();
  const magnitude = reader.varint();
  if (sign > 1 || (sign === 1 && magnitude === 0)) throw damaged("a sign");
  return sign === 1 ? -magnitude : magnitude;
}

/** An array of character codes for each length of a short text. */
const CODES = Array.from({ length: 48 }, (_, length) => new Array<number>(length).fill(0));

/** A map has thousands of short texts, and a view and a decoder call for each would cost more than all the rest. */
function readText(reader: ByteReader, length: number): string {
  const { bytes, offset } = reader;
  const codes = length <= reader.remaining ? CODES[length] : undefined;
  if (codes === undefined) return textOf(reader.raw(length));
  let bits = 0;
  for (let at = 0; at < length; at++) bits |= codes[at] = bytes[offset + at]!;
  if (bits >= 0x80) return textOf(reader.raw(length));
  reader.offset += length;
  return String.fromCharCode.apply(undefined, codes);
}

function textOf(bytes: Uint8Array): string {
  const text = utf8Text(bytes);
  if (text === undefined) throw damaged("text that is not UTF-8");
  return text;
}

function damaged(what: string): DecodeError {
  return new DecodeError(`Cannot read a piece of a merged value: ${what} is not possible`);
}

/** Matches UTF-16 surrogates, which sort differently from the UTF-8 bytes of their characters. */
const BEYOND_U_FFFF = /[\ud800-\udfff]/;

/** Sorts strings by their UTF-8 bytes. */
export function inByteOrder(texts: Iterable<string>): readonly string[] {
  const sorted = [...texts].sort();
  if (!BEYOND_U_FFFF.test(sorted.join(""))) return sorted;
  return sorted
    .map((text) => ({ text, bytes: utf8(text) }))
    .sort((a, b) => compareBytes(a.bytes, b.bytes))
    .map(({ text }) => text);
}
