/**
 * Applies the step `replace` of a PATCH: a whole JSON value becomes a CRDT, in place of all values that the key has.
 *
 *   5                    a counter
 *   ["tea","milk"]       the members of a list, which its first `add` or `remove` turns into a set (`parts.ts`)
 *   {"tea":2,"a":"b"}    a map: an integer is a counter, a list of scalars is such a list, the rest are registers
 *
 * Invariant (as sent): the parts fold to the value that was sent, whatever the key held. Only the order of the fields
 * may differ.
 *
 * The parts are initial ones, so of concurrent replacements one wins as a whole (`initial-parts.ts`). A memo follows
 * them under the writer's own actor, as the dot of the write.
 */
import { type Actor, joinActor, nodeOf } from "./actor.ts";
import { type ChangeSetting, PARTS_MAX, expectFewParts } from "./change-parts.ts";
import { isDead } from "./distinct.ts";
import { shownValues } from "./fold.ts";
import { initialActorOf, winnerOf } from "./initial-parts.ts";
import { memoOfReplaced } from "./memos.ts";
import {
  LIST_MARK,
  type Part,
  WHOLE_KEY,
  encodeMemo,
  encodePart,
  inByteOrder,
  isListMark,
} from "./parts.ts";
import { type Payload, plainValue, tombstone } from "./payload.ts";
import type { Record } from "./record.ts";
import { type DottedValue, append, merge } from "./siblings.ts";

export interface ReplaceSetting extends ChangeSetting {
  /** The bucket's limit for the parts of a value. */
  readonly bytesMax: number;
  /** The request removes the expiry. */
  readonly neverExpires: boolean;
  /** The hybrid time with which it competes, if that is earlier than `counter`. */
  readonly rank?: number;
}

/** @param json as `readChange` has validated it. Throws `value-too-large` beyond `PARTS_MAX`. */
export function replaceParts(before: Record, json: string, setting: ReplaceSetting): Record {
  const { actor, counter, hlc, bytesMax } = setting;
  const parts = exactParts(JSON.parse(json), bytesMax);
  expectFewParts(countOfParts(parts));
  const expiresAtMs = expiryAfter(before, setting);
  const first = firstDot(before, setting);
  const values = parts.map((part, i): DottedValue<Payload> => {
    const since = first.counter + i;
    const value = encodePart(part.type === "count" ? { ...part, since } : part);
    const payload = { ...plainValue(hlc, value), piece: "part", expiresAtMs } as const;
    return { counter: since, payload };
  });
  const emptied = before.map((entry) => ({ ...entry, values: [] }));
  // An empty value takes a dot too, with which it competes.
  const dots = Math.max(1, values.length);
  const initial = { actor: first.actor, counterMax: first.counter + dots - 1, values };
  const memo = encodeMemo(memoOfReplaced(before, emptied, hlc, setting));
  const payload = { ...tombstone(hlc), piece: "memo", value: memo } as const;
  return append(merge(emptied, [initial]), actor, counter + dots, payload);
}

/**
 * A replacement wins against all that it has seen, even one from a clock that is far ahead. The writer's clock does not
 * follow that one, so only a record that has all the writer's dots keeps such counters unique. A fallback node gives
 * them an incarnation of their own instead, which stays in the version vector.
 */
function firstDot(
  before: Record,
  { actor, counter, holder, rank = counter }: ReplaceSetting,
): { readonly actor: Actor; readonly counter: number } {
  const first = Math.max(rank, (winnerOf(before)?.counterMax ?? 0) + 1);
  if (first <= counter || holder === actor)
    return { actor: initialActorOf(actor, "whole"), counter: first };
  const once = joinActor(nodeOf(actor), counter % 2 ** 31);
  return { actor: initialActorOf(once, "whole"), counter: first };
}

/** The expiry of the request applies, as for a PUT. Without one, a live key keeps its own. */
function expiryAfter(before: Record, setting: ReplaceSetting): number {
  const { nowMs, extendedToMs, newKeyExpiresAtMs, neverExpires } = setting;
  if (neverExpires) return 0;
  if (extendedToMs !== 0) return extendedToMs;
  const expiries = shownValues(before)
    .filter(({ payload }) => !isDead(payload, nowMs))
    .map(({ payload }) => payload.expiresAtMs);
  if (expiries.length === 0) return newKeyExpiresAtMs;
  return expiries.includes(0) ? 0 : Math.max(...expiries);
}

/** Returns the parts of a list of scalars, or `undefined` to make it a register. */
type ListParts = (field: string, texts: readonly string[]) => readonly Part[] | undefined;

/** Each member repeats the name of its field. If that exceeds a limit, the lists that are no sets become registers. */
function exactParts(whole: unknown, bytesMax: number): readonly Part[] {
  if (Array.isArray(whole)) return whole.length === 0 ? [] : listOf(WHOLE_KEY, textsOf(whole));
  const parts = partsOf(whole, listOf);
  if (countOfParts(parts) <= PARTS_MAX && bytesOfParts(parts) <= bytesMax) return parts;
  return partsOf(whole, (field, texts) => (isSet(texts) ? membersOf(field, texts) : undefined));
}

/** @param whole a number or an object */
function partsOf(whole: unknown, listParts: ListParts): readonly Part[] {
  if (typeof whole === "number") return [counterOf(WHOLE_KEY, whole)];
  return Object.entries(Object(whole)).flatMap(([field, value]): readonly Part[] => {
    if (typeof value === "number" && Number.isInteger(value)) return [counterOf(field, value)];
    const list = isListOfScalars(value) ? listParts(field, textsOf(value)) : undefined;
    return list ?? [{ type: "latest", field, json: JSON.stringify(value) }];
  });
}

function counterOf(field: string, total: number): Part {
  return { type: "count", field, since: 0, total, settledTo: 0, settled: 0 };
}

function listOf(field: string, texts: readonly string[]): readonly Part[] {
  return membersOf(field, isSet(texts) ? texts : [LIST_MARK, ...texts]);
}

function membersOf(field: string, texts: readonly string[]): readonly Part[] {
  return texts.map((json) => ({ type: "member", field, json }));
}

function isListOfScalars(value: unknown): value is readonly unknown[] {
  return Array.isArray(value) && value.every((one) => typeof one !== "object" || one === null);
}

function textsOf(list: readonly unknown[]): readonly string[] {
  return list.map((member) => JSON.stringify(member));
}

function asSet(texts: readonly string[]): readonly string[] {
  return inByteOrder(new Set(texts));
}

/** True if a set of these members reads as the list. An empty set has no part, so its field would vanish. */
function isSet(texts: readonly string[]): boolean {
  const sorted = asSet(texts);
  return texts.length > 0 && texts.every((text, i) => text === sorted[i]);
}

/** The mark of a list counts only if it is all of that list. */
function countOfParts(parts: readonly Part[]): number {
  return parts.filter((part, i) => !isListMark(part) || parts[i + 1]?.field !== part.field).length;
}

/** An upper bound, because the dots of the counters are not known yet. */
function bytesOfParts(parts: readonly Part[]): number {
  const since = Number.MAX_SAFE_INTEGER;
  const encoded = parts.map((part) =>
    encodePart(part.type === "count" ? { ...part, since } : part),
  );
  return encoded.reduce((sum, { length }) => sum + length, 0);
}
