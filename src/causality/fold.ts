/**
 * Computes the visible value of a CRDT by folding its parts (`parts.ts`) into one JSON text.
 *
 *   parts of the key itself        5                    or ["honey","tea"]
 *   parts of fields                {"beta":true,"tags":["new"],"tea":2}
 *
 * - Equal states give equal bytes: fields and the members of sets are sorted by their UTF-8 bytes.
 * - If concurrent writes have given a key or a field different types, the type of the latest part is visible.
 * - The key expires with its longest-lived part. Parts do not expire individually.
 */
import { EMPTY_BYTES, utf8 } from "../base/bytes.ts";
import { isInitial } from "./initial-parts.ts";
import { compareLww, newestFirst } from "./lww.ts";
import { addMembers } from "./member-runs.ts";
import { SettledTotals } from "./memos.ts";
import { WHOLE_KEY, inByteOrder, isListMark } from "./parts.ts";
import { NO_METADATA, tombstone } from "./payload.ts";
import { type PlacedMemo, type PlacedPart, hasPieces, piecesOf } from "./pieces.ts";
import type { Dotted, Record } from "./record.ts";

const JSON_TYPE = "application/json";

/**
 * The values of a state as clients see them, latest write first. All CRDT parts together form one value. A tombstone
 * beside them has removed the parts that it saw, and is not listed. A memo appears as a tombstone only if the state has
 * nothing else.
 */
export function shownValues(record: Record): readonly Dotted[] {
  if (!hasPieces(record)) return newestFirst(record);
  const { plain, parts, memos } = piecesOf(record);
  const newest = newestOf(parts);
  if (newest === undefined) return plain.length > 0 ? sorted(plain) : [deletionOf(memos)];
  const { actor, counter, payload } = newest;
  const deferredBytes = parts.reduce(
    (sum, placed) => sum + (placed.payload.run?.valueBytes ?? 0),
    0,
  );
  const isDeferred = deferredBytes > 0;
  const merged: Dotted = {
    actor,
    counter,
    payload: {
      isTombstone: false,
      isMerged: true,
      deferredBytes,
      hlc: payload.hlc,
      expiresAtMs: expiryOf(parts, memos),
      contentType: JSON_TYPE,
      contentEncoding: "",
      meta: NO_METADATA,
      value: isDeferred ? EMPTY_BYTES : utf8(fold(parts, memos)),
    },
  };
  if (isDeferred) deferValue(merged.payload, () => utf8(fold(parts, memos)));
  return plain.every((dotted) => dotted.payload.isTombstone)
    ? [merged]
    : sorted([merged, ...plain]);
}

/** Computes `holder.value` at its first use, because the response to an update of a large set often omits it. */
export function deferValue(
  holder: { readonly value: Uint8Array },
  compute: () => Uint8Array,
): void {
  let value: Uint8Array | undefined;
  Object.defineProperty(holder, "value", { get: () => (value ??= compute()) });
}

function sorted(values: readonly Dotted[]): readonly Dotted[] {
  return [...values].sort((a, b) => compareLww(b, a));
}

function deletionOf(memos: readonly PlacedMemo[]): Dotted {
  const { actor, counter, payload } = newestOf(memos)!;
  return { actor, counter, payload: tombstone(payload.hlc) };
}

/**
 * The expiry of the whole value in Unix ms; 0 for never. A memo carries the expiry of a removed part that would have
 * lived longest.
 */
export function expiryOf(parts: readonly PlacedPart[], memos: readonly PlacedMemo[]): number {
  let last = 0;
  for (const { payload } of parts) {
    if (payload.expiresAtMs === 0) return 0;
    last = Math.max(last, payload.expiresAtMs);
  }
  for (const { payload } of memos) last = Math.max(last, payload.expiresAtMs);
  return last;
}

export function newestOf<One extends Dotted>(dotted: readonly One[]): One | undefined {
  let newest: One | undefined;
  for (const one of dotted) if (newest === undefined || compareLww(one, newest) > 0) newest = one;
  return newest;
}

/** The parts whose type is the visible one. */
export function shownParts(parts: readonly PlacedPart[]): readonly PlacedPart[] {
  const newest = newestOf(parts);
  if (newest === undefined) return parts;
  const isWhole = newest.part.field === WHOLE_KEY;
  const isOfShownShape = ({ part }: PlacedPart): boolean => (part.field === WHOLE_KEY) === isWhole;
  const isLikeNewest = (placed: PlacedPart): boolean =>
    placed.part.type === newest.part.type && isOfShownShape(placed);
  if (parts.every(isLikeNewest)) return parts;
  const newestOfField = new Map<string, PlacedPart>();
  for (const placed of parts.filter(isOfShownShape)) {
    const { field } = placed.part;
    const before = newestOfField.get(field);
    if (before === undefined || compareLww(placed, before) > 0) newestOfField.set(field, placed);
  }
  return parts.filter(({ part }) => newestOfField.get(part.field)?.part.type === part.type);
}

/** Returns the JSON text of the value. `parts` must not be empty. */
export function fold(parts: readonly PlacedPart[], memos: readonly PlacedMemo[]): string {
  const fields = new Map<string, PlacedPart[]>();
  for (const placed of shownParts(parts)) {
    const own = fields.get(placed.part.field);
    if (own === undefined) fields.set(placed.part.field, [placed]);
    else own.push(placed);
  }
  const settled = new SettledTotals(memos);
  const whole = fields.get(WHOLE_KEY);
  if (whole !== undefined) return foldField(whole, settled);
  const members = inByteOrder(fields.keys()).map(
    (field) => `${JSON.stringify(field)}:${foldField(fields.get(field)!, settled)}`,
  );
  return `{${members.join(",")}}`;
}

/** All `parts` have the same type. */
function foldField(parts: readonly PlacedPart[], settled: SettledTotals): string {
  const { part } = parts[0]!;
  if (part.type === "count") return String(countOf(parts, settled));
  if (part.type === "latest") return textOf(newestOf(parts)!);
  const members = membersIn(parts);
  return `[${(isList(parts) ? members : inByteOrder(new Set(members))).join(",")}]`;
}

/** True if the parts of a field are a list as `replace` wrote it, and no set yet. */
export function isList(parts: readonly PlacedPart[]): boolean {
  const mark = parts.find(({ part }) => isListMark(part));
  return mark !== undefined && parts.every(({ actor }) => actor === mark.actor);
}

/** The JSON texts in the order of `parts`, with their repeats. */
export function membersIn(parts: readonly PlacedPart[]): readonly string[] {
  const members: string[] = [];
  for (const placed of parts) {
    if (placed.payload.run !== undefined) addMembers(members, placed.payload.run);
    if (!isListMark(placed.part)) members.push(textOf(placed));
  }
  return members;
}

function textOf({ part }: PlacedPart): string {
  return part.type === "count" ? String(part.total) : part.json;
}

export function countOf(parts: readonly PlacedPart[], settled: SettledTotals): number {
  let sum = 0;
  const initial = parts.some(isInitial) ? newestOf(parts.filter(isInitial)) : undefined;
  for (const placed of parts) {
    const { actor, part } = placed;
    if (part.type !== "count" || (isInitial(placed) && placed !== initial)) continue;
    sum += part.total - settled.of(actor, part).settled;
  }
  // The sum can leave the safe range only through concurrent increments, so it is clamped.
  return Math.max(Number.MIN_SAFE_INTEGER, Math.min(sum, Number.MAX_SAFE_INTEGER));
}
