/**
 * The lengths and strings of a Redis dump, read from its chunks, and its checksum.
 *
 *   length  00xxxxxx | 01xxxxxx u8 | 0x80 u32 | 0x81 u64, big-endian | 11xxxxxx a string of another form
 *
 * Strings are kept only as far as `allow` permits. Beyond that they are skipped and read as empty, so that the memory
 * for one key is bounded.
 */
import { createCRC64 } from "hash-wasm";
import { DecodeError } from "../../base/encoding/byte-reader.ts";
import { EMPTY_BYTES, joinBytes } from "../../base/bytes.ts";
import { byteText, bytesOfText } from "../byte-text.ts";
import { signed } from "./packed-lists.ts";

/**
 * The cost of a string besides its bytes, so that many short ones count too: its quotes and comma
 * in JSON.
 */
const STRING_OVERHEAD_BYTES = 3;
/** With the polynomial of Redis. Made while modules load, as in `scripts.ts`; each dump keeps a state of its own. */
const hasher = await createCRC64("95ac9329ac4bc9b5");
/** A sum begins with ones here and with zeros in Redis: ones in front of the file compensate for that. */
const SUM_OF_NOTHING = hasher.init().update(new Uint8Array(8).fill(0xff)).save();
/** The checksum of any file together with its own checksum. */
const SUM_OF_ALL = "ffffffffffffffff";

/** Bytes of the file, as many as are asked for. */
export class DumpInput {
  readonly #chunks: AsyncIterator<Uint8Array>;
  /** The checksum of the data before `#held`. */
  #sum = SUM_OF_NOTHING;
  #held: Uint8Array = new Uint8Array(0);
  #at = 0;
  #bytesLeft = 0;

  constructor(chunks: AsyncIterable<Uint8Array>) {
    this.#chunks = chunks[Symbol.asyncIterator]();
  }

  /** Strings from here on are kept up to `bytes` together. */
  allow(bytes: number): void {
    this.#bytesLeft = bytes;
  }

  /** The part of the allowance that is unused. */
  get bytesLeft(): number {
    return this.#bytesLeft;
  }

  /** True once a string was skipped since `allow`. */
  get hasSkipped(): boolean {
    return this.#bytesLeft < 0;
  }

  /** @returns whether a string of this length is kept */
  #keeps(length: number): boolean {
    this.#bytesLeft -= length + STRING_OVERHEAD_BYTES;
    return !this.hasSkipped;
  }

  /** Holds one chunk at a time, however large `count` is. */
  async skip(count: number): Promise<Uint8Array> {
    let left = count;
    while (left > this.#held.length - this.#at) {
      left -= this.#held.length - this.#at;
      this.#at = this.#held.length;
      await this.#fill(1);
    }
    this.#at += left;
    return EMPTY_BYTES;
  }

  /** Returns a view that the next call may invalidate. */
  async raw(count: number): Promise<Uint8Array> {
    if (this.#held.length - this.#at < count) await this.#fill(count);
    const bytes = this.#held.subarray(this.#at, this.#at + count);
    this.#at += count;
    return bytes;
  }

  async #fill(count: number): Promise<void> {
    this.#sum = hasher.load(this.#sum).update(this.#held.subarray(0, this.#at)).save();
    const pieces = [this.#held.subarray(this.#at)];
    let length = pieces[0]!.length;
    while (length < count) {
      const next = await this.#chunks.next();
      if (next.done === true) throw damaged("its end is missing");
      pieces.push(next.value);
      length += next.value.length;
    }
    this.#held = joinBytes(pieces);
    this.#at = 0;
  }

  async byte(): Promise<number> {
    return (await this.raw(1))[0]!;
  }

  async little(count: number): Promise<number> {
    return (await this.raw(count)).reduceRight((value, byte) => value * 256 + byte, 0);
  }

  async #big(count: number): Promise<number> {
    return (await this.raw(count)).reduce((value, byte) => value * 256 + byte, 0);
  }

  async length(): Promise<number> {
    const first = await this.byte();
    const length = await this.#lengthOf(first);
    if (length === undefined) throw damaged("a text stands where a length should");
    return length;
  }

  async skipLengths(count: number): Promise<void> {
    for (let left = count; left > 0; left--) await this.length();
  }

  /** Reads a length, and calls `read` so many times. */
  async each(read: () => Promise<unknown>): Promise<void> {
    for (let left = await this.length(); left > 0; left--) await read();
  }

  /** `undefined` where the byte begins a string of another form. */
  async #lengthOf(first: number): Promise<number | undefined> {
    if (first < 0x40) return first;
    if (first < 0x80) return (first & 0x3f) * 256 + (await this.byte());
    if (first >= 0xc0) return undefined;
    return this.#big(first === 0x80 ? 4 : 8);
  }

  async string(): Promise<Uint8Array> {
    const first = await this.byte();
    const length = await this.#lengthOf(first);
    if (length !== undefined)
      return this.#keeps(length) ? (await this.raw(length)).slice() : this.skip(length);
    const form = first & 0x3f;
    if (form === 3) return this.#unpacked(await this.length(), await this.length());
    if (form > 3) throw damaged(`a string of form ${form}`);
    const width = 1 << form;
    const digits = signed(await this.raw(width), 0, width);
    return this.#keeps(digits.length) ? bytesOfText(digits) : EMPTY_BYTES;
  }

  async text(): Promise<string> {
    return byteText(await this.string());
  }

  async texts(count: number): Promise<string[]> {
    const texts: string[] = [];
    for (let left = count; left > 0; left--) {
      const text = await this.text();
      if (!this.hasSkipped) texts.push(text);
    }
    return texts;
  }

  async double(): Promise<number> {
    const bytes = (await this.raw(8)).slice();
    return new DataView(bytes.buffer).getFloat64(0, true);
  }

  /** Before version 8: its length and digits, or a single byte for a value without digits. */
  async writtenDouble(): Promise<number> {
    const length = await this.byte();
    if (length === 255) return -Infinity;
    if (length === 254) return Infinity;
    return length === 253 ? NaN : Number(byteText(await this.raw(length)));
  }

  /** LZF: each piece is a literal or a back reference. */
  async #unpacked(packedLength: number, length: number): Promise<Uint8Array> {
    if (!this.#keeps(Math.max(length, packedLength))) return this.skip(packedLength);
    const packed = await this.raw(packedLength);
    const bytes = new Uint8Array(length);
    let at = 0;
    let to = 0;
    while (at < packed.length) {
      const control = packed[at++]!;
      if (control < 32) {
        bytes.set(packed.subarray(at, at + control + 1).subarray(0, length - to), to);
        at += control + 1;
        to += control + 1;
        continue;
      }
      const count = (control >> 5 === 7 ? 7 + packed[at++]! : control >> 5) + 2;
      let from = to - (((control & 0x1f) << 8) | packed[at++]!) - 1;
      if (from < 0 || to + count > length) throw damaged("a packed text points out of itself");
      for (let i = 0; i < count; i++) bytes[to++] = bytes[from++]!;
    }
    if (to !== length) throw damaged("a packed text is not as long as it says");
    return bytes;
  }

  /** All bytes that have not been read. Nothing can be read after them. */
  async *rest(): AsyncGenerator<Uint8Array> {
    yield this.#held.subarray(this.#at);
    yield* { [Symbol.asyncIterator]: () => this.#chunks };
  }

  /** A checksum of 0 is none: Redis was told to save the time. */
  async expectChecksum(): Promise<void> {
    const theirs = await this.raw(8);
    const ours = hasher.load(this.#sum).update(this.#held.subarray(0, this.#at)).digest();
    if (theirs.some((byte) => byte !== 0) && ours !== SUM_OF_ALL)
      throw damaged("its checksum is wrong");
  }
}

export function damaged(why: string): DecodeError {
  return new DecodeError(`Cannot read the dump: ${why}; is the file whole?`);
}
