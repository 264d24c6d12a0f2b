/**
 * Byte texts are strings in which each character stands for one byte. Commands and scripts use them
 * because a `Map` compares strings by value, but not arrays.
 *
 *   bytes   c3 a9            byte text   "\u00c3\u00a9"            JSON text   "é"
 *   bytes   ff 41            byte text   "\u00ffA"                 JSON text   "\udcffA"
 *
 * In JSON a byte string is its own text where it is UTF-8. Where it is not, each byte above 0x7f is
 * half a surrogate pair, which no text has alone.
 */
import type { ByteWriter } from "../base/encoding/byte-writer.ts";
import { utf8, utf8Text } from "../base/bytes.ts";

const ASCII = /^[\0-\x7f]*$/;
const ESCAPED = /^[\0-\x7f\udc80-\udcff]*$/;
const ESCAPE_BASE = 0xdc00;
/** Up to this length a loop is quicker than a call of native code, and a collection has many such strings. */
const SHORT_LENGTH_MAX = 24;
/** Finds most strings that are not UTF-8, which is far quicker than the decoder's exception. */
const NO_UTF8 = /[\xc0\xc1\xf5-\xff]|(?:^|[\0-\x7f])[\x80-\xbf]|[\xc2-\xf4](?![\x80-\xbf])/;

/**
 * Natively: a value has megabytes, and a loop over them would block the event loop. Any
 * `Uint8Array` will do.
 */
const { toString: textIn, write: writeIn } = Buffer.prototype;

export function byteText(bytes: Uint8Array, start = 0, end = bytes.length): string {
  return textIn.call(bytes as Buffer, "latin1", start, end);
}

export function bytesOfText(text: string): Uint8Array {
  const bytes = new Uint8Array(text.length);
  writeByteText(bytes, 0, text);
  return bytes;
}

/** `equalBytes` for long texts, which native code compares far more quickly. */
export function equalTexts(a: Uint8Array, b: Uint8Array): boolean {
  return Buffer.compare(a, b) === 0;
}

/** `bytes` must have enough space after `at`. */
export function writeByteText(bytes: Uint8Array, at: number, text: string): void {
  if (text.length > SHORT_LENGTH_MAX)
    writeIn.call(bytes as Buffer, text, at, text.length, "latin1");
  else for (let index = 0; index < text.length; index++) bytes[at + index] = text.charCodeAt(index);
}

export function appendByteText(writer: ByteWriter, text: string): void {
  writer.reserve(text.length);
  writeByteText(writer.buffer, writer.length, text);
  writer.length += text.length;
}

/** Converts typed text to its bytes. */
export function byteTextOf(typed: string): string {
  return ASCII.test(typed) ? typed : byteText(utf8(typed));
}

export function jsonTextOf(text: string): string {
  if (ASCII.test(text)) return text;
  const bytes = bytesOfText(text);
  return (NO_UTF8.test(text) ? undefined : utf8Text(bytes)) ?? escaped(bytes);
}

function escaped(bytes: Uint8Array): string {
  if (bytes.length <= SHORT_LENGTH_MAX) {
    let text = "";
    for (const byte of bytes) text += String.fromCharCode(byte > 0x7f ? ESCAPE_BASE + byte : byte);
    return text;
  }
  // As UTF-16 with the low byte first.
  const units = new Uint8Array(2 * bytes.length);
  for (let at = 0; at < bytes.length; at++) {
    units[2 * at] = bytes[at]!;
    if (bytes[at]! > 0x7f) units[2 * at + 1] = ESCAPE_BASE >> 8;
  }
  return textIn.call(units as Buffer, "utf16le");
}

export function byteTextOfJson(json: string): string {
  if (ASCII.test(json)) return json;
  // Writing a text as bytes keeps the low byte of each character, which undoes the escape.
  return byteText(ESCAPED.test(json) ? bytesOfText(json) : utf8(json));
}
