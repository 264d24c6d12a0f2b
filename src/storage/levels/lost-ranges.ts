/**
 * Lost ranges: the keys whose state is unknown, each with the sequence number up to which entries may be missing.
 *
 *   [start, end) @ sequenceMax      entries with keys in there and sequences up to that may have been lost
 *
 * A list of them is kept disjoint and in key order, with the highest sequence where several overlap, so that binary
 * search finds one. At most `LOST_RANGES_MAX`: beyond that the two neighbours whose keys are nearest become one, which
 * marks a few readable keys as lost but never misses a lost one.
 */
import { bisect } from "../../base/collections/bisect.ts";
import { compareBytes, concatBytes, EMPTY_BYTES } from "../../base/bytes.ts";
import { BEHIND_ALL_KEYS } from "../iterators/entry-iterator.ts";
import type { TableMetadata } from "../table/table-metadata.ts";

export interface LostRange {
  readonly start: Uint8Array;
  /** Exclusive. */
  readonly end: Uint8Array;
  readonly sequenceMax: number;
}

/** Frozen: replaying a manifest must give the state that its writer had. */
export const LOST_RANGES_MAX = 1024;

/** Every key there can be. */
export function everyKey(sequenceMax: number): LostRange {
  return { start: EMPTY_BYTES, end: BEHIND_ALL_KEYS, sequenceMax };
}

/** The range of a table from `start` up to `end`, or to its last key. */
export function rangeFrom(
  start: Uint8Array,
  end: Uint8Array | undefined,
  { largestKey, largestSequence }: TableMetadata,
): LostRange {
  return { start, end: end ?? keyBehind(largestKey), sequenceMax: largestSequence };
}

/** The smallest key above `key`. */
export function keyBehind(key: Uint8Array): Uint8Array {
  return concatBytes(key, new Uint8Array(1));
}

/** The union of `known`, an earlier result of this function, and `more`, which may be unordered and overlap. */
export function addLostRanges(
  known: readonly LostRange[],
  more: readonly LostRange[],
): readonly LostRange[] {
  if (more.length === 0) return known;
  return bounded(disjoint([...known, ...more]));
}

/** `known` without the healed ranges. Each heals the keys in [start, end) up to its sequence number. */
export function removeHealed(
  known: readonly LostRange[],
  healed: readonly LostRange[],
): readonly LostRange[] {
  let left = known;
  for (const range of healed) left = left.flatMap((lost) => without(lost, range));
  return left;
}

/** The range that makes the state of `key` at `sequence` (-1: nothing found) unknown, if any. */
export function lostRangeOf(
  ranges: readonly LostRange[],
  key: Uint8Array,
  sequence: number,
): LostRange | undefined {
  const range = ranges[bisect(ranges.length, (at) => compareBytes(ranges[at]!.end, key) <= 0)];
  const isInside = range !== undefined && compareBytes(range.start, key) <= 0;
  return isInside && sequence <= range.sequenceMax ? range : undefined;
}

/** The part of `range` in [start, end), or `undefined` if that is empty. An `undefined` end is unbounded. */
export function clipRange(
  range: LostRange,
  start: Uint8Array,
  end: Uint8Array | undefined,
): LostRange | undefined {
  const from = compareBytes(range.start, start) < 0 ? start : range.start;
  const to = end !== undefined && compareBytes(end, range.end) < 0 ? end : range.end;
  return compareBytes(from, to) < 0 ? { ...range, start: from, end: to } : undefined;
}

function without(lost: LostRange, healed: LostRange): LostRange[] {
  const inside = clipRange(lost, healed.start, healed.end);
  if (inside === undefined || lost.sequenceMax > healed.sequenceMax) return [lost];
  const before = { ...lost, end: inside.start };
  const behind = { ...lost, start: inside.end };
  return [before, behind].filter(({ start, end }) => compareBytes(start, end) < 0);
}

/**
 * The same ranges in key order, with neighbours joined. A sweep over all starts and ends; `open` are the ranges that it
 * is in.
 */
export function disjoint(ranges: readonly LostRange[]): LostRange[] {
  const byStart = ranges.toSorted((a, b) => compareBytes(a.start, b.start));
  const edges = ranges.flatMap(({ start, end }) => [start, end]).sort(compareBytes);
  const swept: LostRange[] = [];
  let open: LostRange[] = [];
  let next = 0;
  for (let i = 0; i + 1 < edges.length; i++) {
    const [start, end] = [edges[i]!, edges[i + 1]!];
    if (compareBytes(start, end) === 0) continue;
    while (next < byStart.length && compareBytes(byStart[next]!.start, start) <= 0)
      open.push(byStart[next++]!);
    open = open.filter((range) => compareBytes(range.end, start) > 0);
    if (open.length === 0) continue;
    const sequenceMax = open.reduce((most, range) => Math.max(most, range.sequenceMax), 0);
    append(swept, { start, end, sequenceMax });
  }
  return swept;
}

function append(swept: LostRange[], range: LostRange): void {
  const last = swept.at(-1);
  const isOne =
    last?.sequenceMax === range.sequenceMax && compareBytes(last.end, range.start) === 0;
  if (isOne) swept[swept.length - 1] = { ...last, end: range.end };
  else swept.push(range);
}

/** Keys with a longer common prefix count as nearer. */
function bounded(ranges: readonly LostRange[]): readonly LostRange[] {
  const excess = ranges.length - LOST_RANGES_MAX;
  if (excess <= 0) return ranges;
  const nearness = ranges.slice(1).map(({ start }, i) => sharedLength(ranges[i]!.end, start));
  const order = nearness.map((_, i) => i).sort((a, b) => nearness[b]! - nearness[a]! || a - b);
  const isJoined = new Set(order.slice(0, excess));
  const joined: LostRange[] = [];
  ranges.forEach((range, i) => {
    const last = joined.at(-1);
    if (last === undefined || !isJoined.has(i - 1)) joined.push(range);
    else {
      const sequenceMax = Math.max(last.sequenceMax, range.sequenceMax);
      joined[joined.length - 1] = { start: last.start, end: range.end, sequenceMax };
    }
  });
  return joined;
}

function sharedLength(a: Uint8Array, b: Uint8Array): number {
  let length = 0;
  while (length < a.length && length < b.length && a[length] === b[length]) length++;
  return length;
}
