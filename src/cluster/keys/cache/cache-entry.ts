/**
 * A cache entry is identified by its first block, which starts with the fields for the index and the eviction order.
 *
 *   next block | chain | older | newer | hash | key bytes | record bytes | end | count | key ... | record ...
 *
 * All fields are words, and key and record are padded to whole words.
 */
import { HLC_EPOCH_MS } from "../../../causality/hlc.ts";

/** The next entry in the same slot of the index. */
export const CHAIN = 1;
/** The neighbours in an eviction order. A heap stores the entry's position in `OLDER`. */
export const OLDER = 2;
export const NEWER = 3;
export const HASH = 4;
export const KEY_BYTES = 5;
export const RECORD_BYTES = 6;
/** The expiry in seconds since 2024, rounded up; 0 for never. */
export const END = 7;
/** The access count, for `lfu`. */
export const COUNT = 8;
export const HEAD_WORDS = 9;

const END_MAX = 0x7fffffff;

/** Converts an expiry in Unix ms to the unit of `END`; 0 for never. */
export function endOf(expiresAtMs: number): number {
  if (expiresAtMs === 0) return 0;
  return Math.max(1, Math.min(END_MAX, Math.ceil((expiresAtMs - HLC_EPOCH_MS) / 1000)));
}

/** An entry whose `END` is not above this has expired. */
export function secondsOf(nowMs: number): number {
  return Math.floor((nowMs - HLC_EPOCH_MS) / 1000);
}
