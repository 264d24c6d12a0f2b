/**
 * The cursors of `SCAN` over HTTP. They hold the last key itself, so they outlast their node. Many
 * clients convert a cursor to a double, which keeps only its leading digits. Those are therefore a
 * number in the node's table (`scan-cursors.ts`).
 *
 *   number, 15 digits | 5 | key | the digits so far modulo a prime, 9 digits
 *   key     the integer whose bytes are 1 and those of the key
 *
 * Invariant: a cursor resumes behind the key for which it was made, or is refused.
 *
 * - Rounding to a double and printing it changes the 16th digit by less than 3, so the 5 keeps any
 *   carry from the number. A double ends at 308 digits, which hold a key of 116 bytes.
 * - The key counts only if the last digits confirm it. A rounded cursor may be printed in full.
 * - A `key` below 2^53, which has up to six bytes, is the whole cursor. It fits a double, and the
 *   integers of a shell.
 */
import { equalBytes } from "../base/bytes.ts";
import { bytesOfText } from "./byte-text.ts";
import type { Listed } from "./names-ahead.ts";
import { CommandError } from "./reply.ts";
import {
  INVALID_CURSOR,
  NUMBER_DIGITS,
  type PageRequest,
  type Position,
  type ScanCursors,
  type ScanPage,
} from "./scan-cursors.ts";

/** A key has at most 1,024 bytes, and each three digits at most. */
const INTEGER = /^[1-9]\d{0,3100}$/;
const NUMBERED = /^[1-9]\.?\d{14,3100}(?:e\+?\d{1,3})?$/i;
/** JSON has `null` for a number beyond the largest double. */
const OVERFLOWED = /^(?:null|inf|infinity)$/i;
const CHECK_DIGITS = 9;
const CHECK_PRIME = 999_999_937n;

export class KeyCursors implements ScanCursors {
  readonly #numbers: ScanCursors;

  constructor(numbers: ScanCursors) {
    this.#numbers = numbers;
  }

  /** A short cursor is the same for all scans, so it cannot lead to the names that one of them has read ahead. */
  readsAheadAt(cursor: string): boolean {
    return !Number.isSafeInteger(Number(cursor)) && this.#numbers.readsAheadAt(cursor);
  }

  async resume(cursor: string, request: PageRequest): Promise<Position | undefined> {
    if (cursor === "0") return this.#numbers.resume(cursor, request);
    if (OVERFLOWED.test(cursor)) throw refusal("it is too long for a number");
    const isShort = INTEGER.test(cursor) && Number.isSafeInteger(Number(cursor));
    const shortKey = isShort ? keyOfInteger(cursor) : undefined;
    if (!NUMBERED.test(cursor)) return shortKey && { after: shortKey, page: undefined };
    const exactKey = checkedKeyOf(cursor);
    const number = cursor.replace(".", "").slice(0, NUMBER_DIGITS);
    const found = await this.#numbers.resume(number, request, exactKey !== undefined);
    if (found !== undefined && (exactKey === undefined || equalBytes(found.after, exactKey)))
      return { after: found.after, page: found.page && withKey(found.page) };
    // The short form comes last, because a cursor of the Redis port may have it by chance.
    const after = exactKey ?? shortKey;
    if (after !== undefined) return { after, page: undefined };
    throw refusal("it has lost digits, and its node is down or has forgotten the scan");
  }

  firstPageOf(listed: Listed, request: PageRequest): ScanPage {
    return withKey(this.#numbers.firstPageOf(listed, request));
  }
}

function withKey(page: ScanPage): ScanPage {
  if (page.cursor === "0") return page;
  const key = BigInt(`0x1${bytesOfText(page.names.at(-1)!.key).toHex()}`); // only the last page is empty
  if (key <= Number.MAX_SAFE_INTEGER) return { names: page.names, cursor: String(key) };
  return { names: page.names, cursor: withCheck(`${page.cursor}5${key}`) };
}

function withCheck(digits: string): string {
  return digits + String(BigInt(digits) % CHECK_PRIME).padStart(CHECK_DIGITS, "0");
}

function checkedKeyOf(cursor: string): Uint8Array | undefined {
  const digits = cursor.slice(0, -CHECK_DIGITS);
  if (!INTEGER.test(cursor) || withCheck(digits) !== cursor) return undefined;
  return keyOfInteger(digits.slice(NUMBER_DIGITS + 1));
}

/** The leading 1 keeps the zeros with which a key may begin. */
function keyOfInteger(integer: string): Uint8Array | undefined {
  const hex = BigInt(integer).toString(16);
  const isKey = hex.startsWith("1") && hex.length % 2 === 1 && hex.length > 1;
  return isKey ? Uint8Array.fromHex(hex.slice(1)) : undefined;
}

function refusal(cause: string): CommandError {
  return new CommandError(`${INVALID_CURSOR}: ${cause}; start again, and keep cursors as strings`);
}
