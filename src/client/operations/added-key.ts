/**
 * The keys of `add`, in Crockford's base 32 like those of `POST /v1/kv/{bucket}`. Those of one client ascend, even
 * within a millisecond and if its clock goes back.
 *
 *   Unix ms 10 | count 2 | random 14
 */
import type { Platform } from "../platform/platform.ts";
import { webPlatform } from "../platform/web-platform.ts";

const DIGITS = "0123456789abcdefghjkmnpqrstvwxyz";
const TICKS_PER_MS = 32 ** 2;
const RANDOM_DIGITS = 14;

const lastTicks = new WeakMap<Platform, number>();

export function addedKey(platform: Platform): string {
  const now = Math.floor((platform.wallMs ?? webPlatform.wallMs)()) * TICKS_PER_MS;
  const tick = Math.max(now, (lastTicks.get(platform) ?? 0) + 1);
  lastTicks.set(platform, tick);
  const random = (platform.randomBytes ?? webPlatform.randomBytes)(RANDOM_DIGITS);
  return digitsOf(tick, 12) + Array.from(random, (byte) => DIGITS[byte % 32]).join("");
}

/** The idempotency key of an `add` contains its key, so that a repeated call writes the same one. */
export function idempotencyKeyOfAdd(key: string): string {
  return `hutch-add-${key}`;
}

/** Returns `undefined` for an idempotency key of the application. */
export function addedKeyIn(idempotencyKey: string): string | undefined {
  return /^hutch-add-([\da-z]{26})$/.exec(idempotencyKey)?.[1];
}

function digitsOf(number: number, length: number): string {
  return number
    .toString(32)
    .padStart(length, "0")
    .replace(/./g, (digit) => DIGITS[parseInt(digit, 32)]!);
}
