/**
 * The three forms in which Redis packs short collections into one string.
 *
 *   intset     width u32 | count u32 | integers                        all little-endian
 *   listpack   bytes u32 | count u16 | item, length of it backwards ... | 0xff
 *   ziplist    bytes u32 | tail u32 | count u16 | length before, item ... | 0xff
 */
import { DecodeError } from "../../base/encoding/byte-reader.ts";
import { byteText } from "../byte-text.ts";

const END = 0xff;

export function intsetItems(bytes: Uint8Array): string[] {
  const width = little(bytes, 0, 4);
  const count = little(bytes, 4, 4);
  if (![2, 4, 8].includes(width) || 8 + width * count !== bytes.length) throw damaged("set");
  return Array.from({ length: count }, (_, i) => signed(bytes, 8 + i * width, width));
}

export function listpackItems(bytes: Uint8Array): string[] {
  const items: string[] = [];
  let at = 6;
  while (bytes[at] !== END) {
    const [item, end] = listpackItem(bytes, at);
    items.push(item);
    // The length also follows the item, for backward traversal, at 7 bits a byte.
    let length = end - at;
    for (at = end + 1; length > 127; length >>= 7) at++;
    // Redis may take one byte more for a length of all ones, such as 16,383; the first byte is 0 then.
    if (bytes[end] === 0) at++;
    if (at >= bytes.length) throw damaged("listpack");
  }
  return items;
}

function listpackItem(bytes: Uint8Array, at: number): readonly [string, number] {
  const first = bytes[at]!;
  if (first < 0x80) return [String(first), at + 1];
  if (first < 0xc0) return textAt(bytes, at + 1, first & 0x3f);
  if (first < 0xe0) {
    const value = ((first & 0x1f) << 8) | bytes[at + 1]!;
    return [String(value >= 4096 ? value - 8192 : value), at + 2];
  }
  if (first < 0xf0) return textAt(bytes, at + 2, ((first & 0x0f) << 8) | bytes[at + 1]!);
  if (first === 0xf0) return textAt(bytes, at + 5, little(bytes, at + 1, 4));
  const width = { 0xf1: 2, 0xf2: 3, 0xf3: 4, 0xf4: 8 }[first];
  if (width === undefined) throw damaged("listpack");
  return [signed(bytes, at + 1, width), at + 1 + width];
}

export function ziplistItems(bytes: Uint8Array): string[] {
  const items: string[] = [];
  let at = 10;
  while (bytes[at] !== END) {
    at += bytes[at] === 0xfe ? 5 : 1;
    const [item, end] = ziplistItem(bytes, at);
    items.push(item);
    at = end;
    if (at >= bytes.length) throw damaged("ziplist");
  }
  return items;
}

function ziplistItem(bytes: Uint8Array, at: number): readonly [string, number] {
  const first = bytes[at]!;
  if (first < 0x40) return textAt(bytes, at + 1, first);
  if (first < 0x80) return textAt(bytes, at + 2, ((first & 0x3f) << 8) | bytes[at + 1]!);
  if (first < 0xc0) {
    const length = bytes.subarray(at + 1, at + 5).reduce((sum, byte) => sum * 256 + byte, 0);
    return textAt(bytes, at + 5, length);
  }
  if (first > 0xf0 && first < 0xfe) return [String((first & 0x0f) - 1), at + 1];
  const width = { 0xc0: 2, 0xd0: 4, 0xe0: 8, 0xf0: 3, 0xfe: 1 }[first];
  if (width === undefined) throw damaged("ziplist");
  return [signed(bytes, at + 1, width), at + 1 + width];
}

function textAt(bytes: Uint8Array, start: number, length: number): readonly [string, number] {
  if (start + length >= bytes.length) throw damaged("text");
  return [byteText(bytes.subarray(start, start + length)), start + length];
}

function little(bytes: Uint8Array, at: number, width: number): number {
  return bytes.subarray(at, at + width).reduceRight((sum, byte) => sum * 256 + byte, 0);
}

export function signed(bytes: Uint8Array, at: number, width: number): string {
  let value = 0n;
  for (let i = width - 1; i >= 0; i--) value = (value << 8n) | BigInt(bytes[at + i] ?? 0);
  return String(BigInt.asIntN(8 * width, value));
}

function damaged(what: string): DecodeError {
  return new DecodeError(`Cannot read the dump: a packed ${what} is damaged`);
}
