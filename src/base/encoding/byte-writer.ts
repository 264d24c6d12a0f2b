/**
 * A growable buffer with the encodings that every format of `hutch` uses: little-endian fixed widths,
 * LEB128 varints up to 2^53 - 1, and length-prefixed byte strings.
 *
 *   u8 u16 u32 f64-integers(u64)   little-endian
 *   varint                         7 bits a byte, least significant first, high bit = more follows
 *   bytes                          varint length + bytes
 *
 * Invariant: `buffer.length >= length`; bytes from `length` on are scratch.
 */
import { assert } from "../assert.ts";

const TWO_28 = 2 ** 28;
const TWO_32 = 2 ** 32;

export class ByteWriter {
  buffer: Uint8Array;
  length: number;

  /** @param room a capacity, or the buffer to use until it is outgrown */
  constructor(room: number | Uint8Array = 256) {
    this.buffer = typeof room === "number" ? new Uint8Array(room) : room;
    this.length = 0;
  }

  /** Clears the content and keeps the buffer. */
  reset(): void {
    this.length = 0;
  }

  /** Reserves `more` bytes after `length`. Call it before writing to `buffer` directly. */
  reserve(more: number): void {
    if (this.length + more > this.buffer.length) this.grow(this.length + more);
  }

  private grow(wanted: number): void {
    let capacity = this.buffer.length < 64 ? 64 : this.buffer.length;
    while (capacity < wanted) capacity *= 2;
    const grown = new Uint8Array(capacity);
    grown.set(this.buffer.subarray(0, this.length));
    this.buffer = grown;
  }

  u8(value: number): void {
    this.reserve(1);
    this.buffer[this.length++] = value;
  }

  u16(value: number): void {
    this.reserve(2);
    this.buffer[this.length++] = value;
    this.buffer[this.length++] = value >>> 8;
  }

  u32(value: number): void {
    this.reserve(4);
    this.setU32(this.length, value);
    this.length += 4;
  }

  /** An exact non-negative integer below 2^53 in eight bytes. */
  u64(value: number): void {
    assert(value >= 0 && Number.isSafeInteger(value), "a u64 is an integer in 0..2^53-1");
    this.u32(value | 0);
    this.u32((value / TWO_32) | 0);
  }

  /** Overwrites four bytes at `offset`, which must lie inside what was reserved. */
  setU32(offset: number, value: number): void {
    const buffer = this.buffer;
    const word = value | 0;
    buffer[offset] = word;
    buffer[offset + 1] = word >> 8;
    buffer[offset + 2] = word >> 16;
    buffer[offset + 3] = word >> 24;
  }

  varint(value: number): void {
    this.reserve(8);
    const buffer = this.buffer;
    let at = this.length;
    let rest = value | 0;
    if (value >= TWO_28) {
      // Four bytes take the low 28 bits, and the rest fits into 32-bit arithmetic.
      for (let shift = 0; shift < 28; shift += 7) buffer[at++] = (rest >> shift) | 0x80;
      rest = (value / TWO_28) | 0;
    }
    for (; rest >= 0x80; rest >>= 7) buffer[at++] = rest | 0x80;
    buffer[at] = rest;
    this.length = at + 1;
  }

  /** `bytes` as they are, without a length. */
  raw(bytes: Uint8Array): void {
    this.reserve(bytes.length);
    this.buffer.set(bytes, this.length);
    this.length += bytes.length;
  }

  /** A varint length and the bytes. */
  bytes(bytes: Uint8Array): void {
    this.varint(bytes.length);
    this.raw(bytes);
  }

  /** A view of what was written; valid until the next write or `reset`. */
  view(): Uint8Array {
    return this.buffer.subarray(0, this.length);
  }

  /** A copy of what was written. */
  finish(): Uint8Array {
    return this.buffer.slice(0, this.length);
  }
}
