/** Sorted sets: their order, and the ranges that commands ask for. */
import { rangeOf } from "../commands/command.ts";
import { CommandError, scoreOf } from "../reply.ts";
import { integerOf } from "../words.ts";

export type Scored = readonly [member: string, score: number];
export type Scores = ReadonlyMap<string, number>;

/** The sort order of sets that never change; `undefined` until it is first needed. */
const KEPT_ORDERS = new WeakMap<Scores, readonly Scored[] | undefined>();

/** The set will not change any more, so it is sorted at most once. */
export function keepOrderOf(scores: Scores): void {
  KEPT_ORDERS.set(scores, undefined);
}

/** By score, and by their bytes where that is the same. */
export function inOrder(scores: Scores): readonly Scored[] {
  const ordered = KEPT_ORDERS.get(scores) ?? sorted(scores);
  if (KEPT_ORDERS.has(scores)) KEPT_ORDERS.set(scores, ordered);
  return ordered;
}

export function hasKeptOrder(scores: Scores): boolean {
  return KEPT_ORDERS.get(scores) !== undefined;
}

/** A copy with some other scores, which will not change any more. An order that is known is not sorted again. */
export function withScores(scores: Map<string, number>, changed: Scores): Map<string, number> {
  const next = new Map(scores);
  const ordered = KEPT_ORDERS.get(scores)?.slice();
  for (const [member, score] of changed) {
    const old = scores.get(member);
    next.set(member, score);
    if (old !== undefined) ordered?.splice(rankOf(ordered, [member, old]), 1);
    ordered?.splice(rankOf(ordered, [member, score]), 0, [member, score]);
  }
  KEPT_ORDERS.set(next, ordered);
  return next;
}

const isBefore = (a: Scored, b: Scored): boolean => (a[1] === b[1] ? a[0] < b[0] : a[1] < b[1]);

function sorted(items: Iterable<Scored>): Scored[] {
  return [...items].sort((a, b) => (isBefore(a, b) ? -1 : 1));
}

/** The index of an item of `ordered`, by binary search. */
export function rankOf(ordered: readonly Scored[], item: Scored): number {
  return countLeading(ordered, (other) => isBefore(other, item));
}

/** @param holds is true for some first items, and false for the rest */
function countLeading(ordered: readonly Scored[], holds: Bound): number {
  let [low, high] = [0, ordered.length];
  while (low < high) {
    const middle = (low + high) >> 1;
    if (holds(ordered[middle]!)) low = middle + 1;
    else high = middle;
  }
  return low;
}

export interface Limit {
  readonly offset: number;
  /** Negative for all. */
  readonly count: number;
}

export const ALL: Limit = { offset: 0, count: -1 };

export type RangeKind = "rank" | "score" | "lex";

export interface Range {
  readonly kind: RangeKind;
  readonly isReversed?: boolean;
  readonly limit?: Limit;
}

/**
 * Returns the members between two bounds. In reverse the greatest come first, and `start` is the
 * upper end, unless it is a rank. Only a range of names visits members that it does not return.
 */
export function between(
  scores: Scores,
  { kind, isReversed = false, limit: { offset, count } = ALL }: Range,
  start: string,
  stop: string,
): Scored[] {
  const [least, most] = isReversed ? [stop, start] : [start, stop];
  const isNarrowed = kind === "score" && !KEPT_ORDERS.has(scores);
  let items = isNarrowed ? sortedWithin(scores, scoreRange(least, most)) : inOrder(scores);
  let [from, to] = [0, 0];
  if (kind === "rank") {
    [from, to] = rangeOf(Number(integerOf(start)), Number(integerOf(stop)), items.length) ?? [0, 0];
    if (isReversed) [from, to] = [items.length - to, items.length - from];
  } else if (kind === "score") {
    const isAbove = scoreBound(least, -1);
    const isBelow = scoreBound(most, 1);
    from = countLeading(items, ([, score]) => !isAbove(score));
    to = countLeading(items, ([, score]) => isBelow(score));
  } else {
    // Only the members of one score are in the order of their bytes.
    const [isAbove, isBelow] = [lexBound(least, -1), lexBound(most, 1)];
    items = items.filter((item) => isAbove(item) && isBelow(item));
    to = items.length;
  }
  const length = Math.min(to - from - offset, count < 0 ? Infinity : count);
  if (offset < 0 || length <= 0) return [];
  if (isReversed) return items.slice(to - offset - length, to - offset).reverse();
  return items.slice(from + offset, from + offset + length);
}

type Bound = (item: Scored) => boolean;
export type ScoreTest = (score: number) => boolean;

function scoreRange(least: string, most: string): ScoreTest {
  const [isAbove, isBelow] = [scoreBound(least, -1), scoreBound(most, 1)];
  return (score) => isAbove(score) && isBelow(score);
}

/** For a set whose order is not kept, so that only the members in the range are sorted. */
function sortedWithin(scores: Scores, isWithin: ScoreTest): Scored[] {
  const found: Scored[] = [];
  scores.forEach((score, member) => isWithin(score) && found.push([member, score]));
  return sorted(found);
}

/** The score at which a range ends, whether it is included or not. */
export function endOf(bound: string): number | undefined {
  return scoreOf(bound.startsWith("(") ? bound.slice(1) : bound);
}

/** `5`, `(5` to exclude 5, `-inf`, `+inf`. @param side -1 for the lower end, 1 for the upper one */
function scoreBound(text: string, side: -1 | 1): ScoreTest {
  const isOpen = text.startsWith("(");
  const end = endOf(text);
  if (end === undefined) throw new CommandError("ERR min or max is not a float");
  return (score) => (score === end ? !isOpen : score < end === side > 0);
}

/** `[text`, `(text` to exclude it, `-` and `+` for the open ends. */
function lexBound(text: string, side: -1 | 1): Bound {
  if (text === "-" || text === "+") return () => (text === "+") === side > 0;
  const isOpen = text.startsWith("(");
  if (!isOpen && !text.startsWith("["))
    throw new CommandError("ERR min or max not valid string range item");
  const end = text.slice(1);
  return ([member]) => (member === end ? !isOpen : member < end === side > 0);
}
