/**
 * What a merged value looks like: its pieces (`parts.ts`) folded into one JSON text.
 *
 *   parts of the key itself        5                    or ["honey","tea"]
 *   parts of fields                {"beta":true,"tags":["new"],"tea":2}
 *
 * - Equal states give equal bytes: fields and members stand in the order of their UTF-8 bytes.
 * - Where two sides have given a key or a field different kinds at the same moment, the kind of the latest part is
 *   shown.
 * - The key ends with what of it lives longest. Pieces do not expire one by one.
 */
import { utf8 } from "../base/bytes.ts";
import { compareLww, newestFirst } from "./lww.ts";
import { SettledTotals } from "./memos.ts";
import { WHOLE_KEY, inByteOrder } from "./parts.ts";
import { NO_METADATA, tombstone } from "./payload.ts";
import { type PlacedMemo, type PlacedPart, hasPieces, piecesOf } from "./pieces.ts";
import type { Dotted, Record } from "./record.ts";

const JSON_TYPE = "application/json";

/**
 * The values of a state as people see them, the latest write first: all parts together are one. A deletion beside them
 * has taken what it had seen, and is no value of its own; a memo is one only where there is nothing else.
 */
export function shownValues(record: Record): readonly Dotted[] {
  if (!hasPieces(record)) return newestFirst(record);
  const { plain, parts, memos } = piecesOf(record);
  const newest = newestOf(parts);
  if (newest === undefined) return plain.length > 0 ? sorted(plain) : [deletionOf(memos)];
  const { actor, counter, payload } = newest;
  const merged: Dotted = {
    actor,
    counter,
    payload: {
      isTombstone: false,
      isMerged: true,
      hlc: payload.hlc,
      expiresAtMs: expiryOf(parts, memos),
      contentType: JSON_TYPE,
      contentEncoding: "",
      meta: NO_METADATA,
      value: utf8(fold(parts, memos)),
    },
  };
  return plain.every((dotted) => dotted.payload.isTombstone)
    ? [merged]
    : sorted([merged, ...plain]);
}

function sorted(values: readonly Dotted[]): readonly Dotted[] {
  return [...values].sort((a, b) => compareLww(b, a));
}

function deletionOf(memos: readonly PlacedMemo[]): Dotted {
  const { actor, counter, payload } = newestOf(memos)!;
  return { actor, counter, payload: tombstone(payload.hlc) };
}

/** Unix ms at which all of it ends; 0 for never. A memo speaks for a removed part that would have lived longest. */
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

/** The parts of the kinds that are shown. */
export function shownParts(parts: readonly PlacedPart[]): readonly PlacedPart[] {
  const newest = newestOf(parts);
  if (newest === undefined) return parts;
  const isWhole = newest.part.field === WHOLE_KEY;
  const newestOfField = new Map<string, PlacedPart>();
  for (const placed of parts) {
    const { field } = placed.part;
    if ((field === WHOLE_KEY) !== isWhole) continue;
    const before = newestOfField.get(field);
    if (before === undefined || compareLww(placed, before) > 0) newestOfField.set(field, placed);
  }
  return parts.filter(({ part }) => newestOfField.get(part.field)?.part.type === part.type);
}

/** The JSON text of at least one part. */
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

/** All of one kind. */
function foldField(parts: readonly PlacedPart[], settled: SettledTotals): string {
  const { part } = parts[0]!;
  if (part.type === "count") return String(countOf(parts, settled));
  if (part.type === "latest") return textOf(newestOf(parts)!);
  return `[${inByteOrder(new Set(parts.map(textOf))).join(",")}]`;
}

function textOf({ part }: PlacedPart): string {
  return part.type === "count" ? String(part.total) : part.json;
}

export function countOf(parts: readonly PlacedPart[], settled: SettledTotals): number {
  let sum = 0;
  for (const { actor, part } of parts)
    if (part.type === "count") sum += part.total - settled.of(actor, part).settled;
  // Only sides that counted apart from each other can come to more than a number holds.
  return Math.max(Number.MIN_SAFE_INTEGER, Math.min(sum, Number.MAX_SAFE_INTEGER));
}
