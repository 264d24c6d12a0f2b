/**
 * Byte strings: order, equality, text forms. Order is unsigned and bytewise, shorter first on a tie;
 * it is the only order of keys anywhere in `hutch` (no locale, no UTF-16).
 */

const utf8Encoder = new TextEncoder();
const utf8DecoderStrict = new TextDecoder("utf-8", { fatal: true, ignoreBOM: true });

export const EMPTY_BYTES = new Uint8Array(0);

/** The UTF-8 bytes of `text`. */
export function utf8(text: string): Uint8Array {
  return utf8Encoder.encode(text);
}

/** The text of `bytes`, or `undefined` where they are not well-formed UTF-8. */
export function utf8Text(bytes: Uint8Array): string | undefined {
  try {
    return utf8DecoderStrict.decode(bytes);
  } catch {
    return undefined;
  }
}

/** True if all bytes are below 128. */
export function isAscii(bytes: Uint8Array): boolean {
  let bits = 0;
  for (let i = 0; i < bytes.length; i++) bits |= bytes[i]!;
  return bits < 0x80;
}

/** Negative, zero or positive as `a` sorts before, equal to or after `b`. */
export function compareBytes(a: Uint8Array, b: Uint8Array): number {
  return compareRanges(a, 0, a.length, b, 0, b.length);
}

/** `compareBytes` over `a[aStart, aEnd)` and `b[bStart, bEnd)` without making views. */
export function compareRanges(
  a: Uint8Array,
  aStart: number,
  aEnd: number,
  b: Uint8Array,
  bStart: number,
  bEnd: number,
): number {
  const aLength = aEnd - aStart;
  const bLength = bEnd - bStart;
  const shared = aLength < bLength ? aLength : bLength;
  for (let i = 0; i < shared; i++) {
    const difference = a[aStart + i]! - b[bStart + i]!;
    if (difference !== 0) return difference;
  }
  return aLength - bLength;
}

export function equalBytes(a: Uint8Array, b: Uint8Array): boolean {
  if (a.length !== b.length) return false;
  for (let i = 0; i < a.length; i++) if (a[i] !== b[i]) return false;
  return true;
}

export function startsWith(bytes: Uint8Array, prefix: Uint8Array): boolean {
  if (bytes.length < prefix.length) return false;
  for (let i = 0; i < prefix.length; i++) if (bytes[i] !== prefix[i]) return false;
  return true;
}

export function concatBytes(...parts: readonly Uint8Array[]): Uint8Array {
  return joinBytes(parts);
}

/** Concatenates an array of parts, which may be longer than the argument limit of a call. */
export function joinBytes(parts: readonly Uint8Array[]): Uint8Array {
  let length = 0;
  for (const part of parts) length += part.length;
  const joined = new Uint8Array(length);
  let offset = 0;
  for (const part of parts) {
    joined.set(part, offset);
    offset += part.length;
  }
  return joined;
}

/** The smallest byte string greater than every string that starts with `prefix`; `undefined` for none (all 0xff). */
export function prefixSuccessor(prefix: Uint8Array): Uint8Array | undefined {
  let length = prefix.length;
  while (length > 0 && prefix[length - 1] === 0xff) length--;
  if (length === 0) return undefined;
  const successor = prefix.slice(0, length);
  successor[length - 1]!++;
  return successor;
}

export function hex(bytes: Uint8Array): string {
  return bytes.toHex();
}

const BASE64URL = { alphabet: "base64url", omitPadding: true } as const;

export function base64url(bytes: Uint8Array): string {
  return bytes.toBase64(BASE64URL);
}

/** The bytes of a base64url text with or without padding, or `undefined` where it is not one. */
export function fromBase64url(text: string): Uint8Array | undefined {
  return decodeBase64(text, "base64url");
}

/** Like `fromBase64url`, for base64 with `+` and `/`. */
export function fromBase64(text: string): Uint8Array | undefined {
  return decodeBase64(text, "base64");
}

function decodeBase64(text: string, alphabet: "base64" | "base64url"): Uint8Array | undefined {
  try {
    return Uint8Array.fromBase64(text, { alphabet });
  } catch {
    return undefined;
  }
}
