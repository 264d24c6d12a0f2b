/**
 * Builds the long strings of commands and scripts so that the memory guard can follow.
 *
 * The guard sees only allocated memory. A `join` allocates at once what its parts have paid for one by one, and `+` and
 * `repeat` return a rope, whose bytes are allocated when it is first read. The functions here ask for the memory of the
 * whole string, and then allocate it. The caller pays for the work.
 */
import type { Meter } from "./meter.ts";

/** The work of reading a string this short also pays for its bytes. */
const SHORT_LENGTH_MAX = 64;
/** A repetition is joined from blocks of at least this length. */
const BLOCK_LENGTH = 64 * 1024;
/** One part that was parsed from JSON can make the runtime store the whole string as UTF-16. */
const CHARACTER_BYTES = 2;
/** A `join` first lists its parts. */
const PART_BYTES = 32;

/** @throws Abandoned */
export function joinedText(parts: readonly string[], meter: Meter, separator = ""): string {
  let length = separator.length * Math.max(0, parts.length - 1);
  for (const part of parts) length += part.length;
  meter.expectMemoryFor(CHARACTER_BYTES * length + PART_BYTES * parts.length);
  return parts.join(separator);
}

/** Returns a rope while the meter allows it, which keeps a loop of appends linear. @throws Abandoned */
export function appendedText(left: string, right: string, meter: Meter): string {
  const length = left.length + right.length;
  if (length <= SHORT_LENGTH_MAX || meter.mayDefer(length)) return left + right;
  return joinedText([left, right], meter);
}

/** @throws Abandoned */
export function repeatedText(text: string, count: number, meter: Meter): string {
  if (text === "") return "";
  if (count < 2 || meter.mayDefer(text.length * count)) return text.repeat(count);
  // There are at least two blocks, because a `join` may return a single part as it is.
  const perBlock = Math.min(Math.floor(count / 2), Math.ceil(BLOCK_LENGTH / text.length));
  const block = text.repeat(perBlock);
  const blocks = Array.from({ length: Math.floor(count / perBlock) }, () => block);
  return joinedText([...blocks, text.repeat(count % perBlock)], meter);
}
