/**
 * Applies the step `replace` of a PATCH: a whole JSON value becomes a CRDT, in place of all values that the key has.
 *
 *   5                    a counter
 *   ["tea","milk"]       a set
 *   {"tea":2,"a":"b"}    a map: an integer is a counter, a list in the order of a set is a set, the rest are registers
 *
 * A list in another order is a register, so that no order is lost, unless it replaces a set.
 *
 * The parts are initial ones (`initial-parts.ts`). A memo follows them under the writer's own actor, as the dot of the
 * write. Two concurrent replacements merge field by field, like any two changes.
 */
import { type ChangeSetting, expectFewParts } from "./change-parts.ts";
import { isDead } from "./distinct.ts";
import { shownParts, shownValues } from "./fold.ts";
import { initialActorOf } from "./initial-parts.ts";
import { memoOfReplaced } from "./memos.ts";
import { type Part, WHOLE_KEY, encodeMemo, encodePart, inByteOrder } from "./parts.ts";
import { type Payload, plainValue, tombstone } from "./payload.ts";
import { piecesOf } from "./pieces.ts";
import type { Record } from "./record.ts";
import { type DottedValue, append, merge } from "./siblings.ts";

/** @param json as `readChange` has validated it. Throws `value-too-large` beyond `PARTS_MAX`. */
export function replaceParts(before: Record, json: string, setting: ChangeSetting): Record {
  const { actor, counter, hlc } = setting;
  const parts = partsOf(JSON.parse(json), setsIn(before));
  expectFewParts(parts.length);
  const expiresAtMs = setting.neverExpires === true ? 0 : expiryAfter(before, setting);
  const values = parts.map((part, i): DottedValue<Payload> => {
    const value = encodePart(part.type === "count" ? { ...part, since: counter + i } : part);
    const payload = { ...plainValue(hlc, value), piece: "part", expiresAtMs } as const;
    return { counter: counter + i, payload };
  });
  const own = counter + values.length;
  const emptied = before.map((entry) => ({ ...entry, values: [] }));
  const initial = { actor: initialActorOf(actor), counterMax: own - 1, values };
  const memo = encodeMemo(memoOfReplaced(before, emptied, hlc, setting));
  const filled = values.length === 0 ? emptied : merge(emptied, [initial]);
  return append(filled, actor, own, { ...tombstone(hlc), piece: "memo", value: memo });
}

/** As for any change: a live key keeps its expiry, unless the change names a later one. */
function expiryAfter(before: Record, setting: ChangeSetting): number {
  const { nowMs, extendedToMs, newKeyExpiresAtMs } = setting;
  const expiries = shownValues(before)
    .filter(({ payload }) => !isDead(payload, nowMs))
    .map(({ payload }) => payload.expiresAtMs);
  if (expiries.length === 0) return extendedToMs || newKeyExpiresAtMs;
  return expiries.includes(0) ? 0 : Math.max(...expiries, extendedToMs);
}

/** The names of the fields that are sets. */
function setsIn(record: Record): ReadonlySet<string> {
  const members = shownParts(piecesOf(record).parts).filter(({ part }) => part.type === "member");
  return new Set(members.map(({ part }) => part.field));
}

function partsOf(whole: unknown, sets: ReadonlySet<string>): readonly Part[] {
  if (typeof whole === "number") return [counterOf(WHOLE_KEY, whole)];
  if (Array.isArray(whole)) return membersOf(WHOLE_KEY, whole);
  return Object.entries(Object(whole)).flatMap(([field, value]): readonly Part[] => {
    if (typeof value === "number" && Number.isInteger(value)) return [counterOf(field, value)];
    if (hasMembers(value) && (sets.has(field) || isInOrder(value))) return membersOf(field, value);
    return [{ type: "latest", field, json: JSON.stringify(value) }];
  });
}

function counterOf(field: string, total: number): Part {
  return { type: "count", field, since: 0, total, settledTo: 0, settled: 0 };
}

function membersOf(field: string, list: readonly unknown[]): readonly Part[] {
  return textsOf(list).map((json) => ({ type: "member", field, json }));
}

/** The distinct members, in the order in which a set shows them. */
function textsOf(list: readonly unknown[]): readonly string[] {
  return inByteOrder(new Set(list.map((member) => JSON.stringify(member))));
}

/** An empty set has no part, so its field would vanish. */
function hasMembers(value: unknown): value is readonly unknown[] {
  if (!Array.isArray(value) || value.length === 0) return false;
  return value.every((member) => typeof member !== "object" || member === null);
}

function isInOrder(list: readonly unknown[]): boolean {
  return `[${textsOf(list).join(",")}]` === JSON.stringify(list);
}
