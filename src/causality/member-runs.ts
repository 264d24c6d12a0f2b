/**
 * Runs of set members that stay encoded, so that an update of a large set creates no object for each member.
 *
 * A run is attached to the member that follows it, its representative. That member has the same actor and field, and
 * is at least as new and as long-lived. So the newest part, the visible types and the expiry follow from the
 * representatives alone, and a change that names none of these members keeps or drops them together.
 */
import { ByteReader, DecodeError } from "../base/encoding/byte-reader.ts";
import type { ByteWriter } from "../base/encoding/byte-writer.ts";
import { utf8Text } from "../base/bytes.ts";
import {
  HAS_EXPIRY,
  HAS_HLC,
  type MemberRun,
  PART_KIND,
  type Payload,
  readPayloadHead,
} from "./payload.ts";

/** Steps through the encoded values of one entry. Throws `DecodeError`. */
export class ValueCursor {
  counter = 0;
  /** True for a part without content type and metadata. Only then are `hlc` and `expiresAtMs` set. */
  isBarePart = false;
  hlc = 0;
  /** Infinity for never. */
  expiresAtMs = 0;
  payloadStart = 0;
  valueStart = 0;
  end = 0;
  readonly #reader: ByteReader;
  readonly #counterMax: number;
  #remaining: number;

  constructor(reader: ByteReader, counterMax: number, count: number) {
    this.#reader = reader;
    this.#counterMax = counterMax;
    this.#remaining = count;
  }

  static of({ bytes, counterMax, count }: MemberRun): ValueCursor {
    return new ValueCursor(new ByteReader(bytes), counterMax, count);
  }

  next(): boolean {
    if (this.#remaining === 0) return false;
    this.#remaining--;
    const reader = this.#reader;
    const counter = this.#counterMax - reader.varint();
    if (counter <= this.counter) throw new DecodeError("Cannot read record: counters out of order");
    this.counter = counter;
    this.payloadStart = reader.offset;
    this.isBarePart = this.#readBareHead();
    if (!this.isBarePart) {
      reader.offset = this.payloadStart;
      readPayloadHead(reader, counter);
    }
    const length = reader.varint();
    if (length > reader.remaining) throw new DecodeError("Cannot read record: a value is cut off");
    this.valueStart = reader.offset;
    this.end = reader.offset += length;
    return true;
  }

  /** Passes the next value without parsing it, if it has the counter and the bytes of the value at `other`. */
  skipIfSame(other: ValueCursor): boolean {
    if (this.#remaining === 0) return false;
    const reader = this.#reader;
    const start = reader.offset;
    const length = other.end - other.payloadStart;
    const isEqual =
      this.#counterMax - reader.varint() === other.counter &&
      isSame(other.#reader.bytes, other.payloadStart, reader.bytes, reader.offset, length);
    reader.offset = isEqual ? reader.offset + length : start;
    if (isEqual) this.#remaining--;
    return isEqual;
  }

  #readBareHead(): boolean {
    const reader = this.#reader;
    const flags = reader.u8();
    if ((flags & ~(HAS_HLC | HAS_EXPIRY)) !== PART_KIND) return false;
    const hasHlc = (flags & HAS_HLC) !== 0;
    this.hlc = hasHlc ? reader.varint() : this.counter;
    this.expiresAtMs = (flags & HAS_EXPIRY) === 0 ? Infinity : reader.varint();
    return this.hlc !== 0 && this.expiresAtMs !== 0 && hasHlc === (this.hlc !== this.counter);
  }
}

export function isSame(
  a: Uint8Array,
  aStart: number,
  b: Uint8Array,
  bStart: number,
  length: number,
): boolean {
  for (let i = 0; i < length; i++) if (a[aStart + i] !== b[bStart + i]) return false;
  return true;
}

/** The number of values, including those in runs. */
export function countWithRuns(values: readonly { readonly payload: Payload }[]): number {
  let count = values.length;
  for (const { payload } of values) count += payload.run?.count ?? 0;
  return count;
}

/** Counters are stored as distances from `counterMax`, so they are rewritten if that has changed. */
export function writeRun(writer: ByteWriter, run: MemberRun, counterMax: number): void {
  const { bytes } = run;
  if (counterMax === run.counterMax) return writer.raw(bytes);
  // Each distance has at most eight bytes, so the buffer is not replaced below.
  writer.reserve(bytes.length + 8 * run.count);
  const { buffer } = writer;
  for (const cursor = ValueCursor.of(run); cursor.next();) {
    const { counter, payloadStart, end } = cursor;
    writer.varint(counterMax - counter);
    let to = writer.length;
    for (let at = payloadStart; at < end; at++) buffer[to++] = bytes[at]!;
    writer.length = to;
  }
}

/** Appends the JSON text of each member to `texts`. */
export function addMembers(texts: string[], run: MemberRun): void {
  const { bytes } = run;
  // One string for the whole run costs far less than a decoder call for each member. A zero marks other text.
  const masked = new Uint8Array(bytes.length);
  for (let at = 0; at < bytes.length; at++) if (bytes[at]! < 0x80) masked[at] = bytes[at]!;
  const ascii = utf8Text(masked)!;
  for (const cursor = ValueCursor.of(run); cursor.next();) {
    const start = cursor.valueStart + 2 + bytes[cursor.valueStart + 1]!;
    const text = ascii.slice(start, cursor.end);
    texts.push(text.includes("\0") ? utf8Text(bytes.subarray(start, cursor.end))! : text);
  }
}
