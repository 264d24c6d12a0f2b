/**
 * Memos make counters observed-remove: they record the totals that a removal has seen.
 *
 * A removal deletes the parts of a counter. A node that increments concurrently continues from its old total, so its
 * new part would bring back the removed amount. The removal therefore leaves a memo with the total and the dot that it
 * saw for each actor. The value of a part is its total minus the amount at the newest dot that a memo, or the part's
 * own `settledTo`, records for it. A memo whose dot precedes the part's `since` does not apply. Totals are cumulative,
 * so the newest record includes all earlier ones.
 */
import { type Actor, dotText } from "./actor.ts";
import { isInitial } from "./initial-parts.ts";
import {
  type CountPart,
  type Memo,
  type SettledCount,
  type SettledField,
  inByteOrder,
} from "./parts.ts";
import { type PlacedMemo, type PlacedPart, hasPieces, piecesOf } from "./pieces.ts";
import type { Dotted, Record } from "./record.ts";

export class SettledTotals {
  readonly #newest = new Map<string, SettledCount>();

  constructor(memos: readonly PlacedMemo[]) {
    for (const { memo } of memos)
      for (const { field, counts } of memo)
        for (const count of counts) keepNewest(this.#newest, count.actor + field, count);
  }

  /** The removed amount of the part of `actor`, in the form in which the part itself stores it. */
  of(actor: Actor, part: CountPart): Pick<CountPart, "settledTo" | "settled"> {
    const { field, since, settledTo, settled } = part;
    const seen = this.#newest.size === 0 ? undefined : this.#newest.get(actor + field);
    return seen === undefined || seen.counter < since || seen.counter <= settledTo
      ? { settledTo, settled }
      : { settledTo: seen.counter, settled: seen.amount };
  }
}

function keepNewest(counts: Map<string, SettledCount>, name: string, count: SettledCount): void {
  if (count.counter > (counts.get(name)?.counter ?? 0)) counts.set(name, count);
}

/** Joins `memos` with the totals of the parts `lost`, which are removed at the time `hlc`. */
export function joinMemos(
  memos: readonly PlacedMemo[],
  lost: readonly PlacedPart[],
  hlc: number,
): Memo {
  const fields = new Map<string, { at: number; readonly counts: Map<string, SettledCount> }>();
  const take = (field: string, at: number, count: SettledCount): void => {
    const joined = fields.get(field) ?? { at, counts: new Map<string, SettledCount>() };
    fields.set(field, joined);
    joined.at = Math.max(joined.at, at);
    keepNewest(joined.counts, count.actor, count);
  };
  for (const { memo } of memos)
    for (const { field, at, counts } of memo) for (const count of counts) take(field, at, count);
  // No node continues the total of an initial part.
  for (const { actor, counter, part } of lost)
    if (part.type === "count" && !isInitial({ actor }))
      take(part.field, hlc, { actor, counter, amount: part.total });
  return inByteOrder(fields.keys()).map((field) => {
    const { at, counts } = fields.get(field)!;
    return { field, at, counts: [...counts.values()].sort((a, b) => (a.actor < b.actor ? -1 : 1)) };
  });
}

/** What a writer knows of the spread of removals. */
export interface Settlement {
  /** All replicas know the removals before this HLC; 0 if that is never certain. */
  readonly settledHlc: number;
  /** The writer, if its record has all its own parts. It knows every removal in that record, however recent. */
  readonly holder?: Actor | undefined;
}

/**
 * Drops the entries that are no longer needed. An entry is obsolete if its actor knows of the removal, and its part
 * either is not in `left` or has stored the amount itself. An actor thus leaves entries for at most the parts that it
 * had at its last write.
 */
export function forgetSettled(
  memo: Memo,
  left: readonly PlacedPart[],
  { settledHlc, holder }: Settlement,
): Memo {
  if (memo.length === 0) return memo;
  const parts = new Map(left.map(({ actor, part }) => [actor + part.field, part]));
  const isNeeded = (field: string, { actor, counter }: SettledCount): boolean => {
    const part = parts.get(actor + field);
    return part?.type === "count" && part.since <= counter && part.settledTo < counter;
  };
  return memo.flatMap((settled): SettledField[] => {
    const mayBeUnknown = ({ actor }: SettledCount): boolean =>
      settled.at >= settledHlc && actor !== holder;
    const counts = settled.counts.filter(
      (count) => mayBeUnknown(count) || isNeeded(settled.field, count),
    );
    return counts.length === 0 ? [] : [{ ...settled, counts }];
  });
}

const dotOf = ({ actor, counter }: Dotted): string => dotText(actor, counter);

/** The memo for the counter parts that a PUT or a DELETE has replaced. */
export function memoOfReplaced(
  before: Record,
  kept: Record,
  hlc: number,
  settlement: Settlement,
): Memo {
  if (!hasPieces(before)) return [];
  const { parts, memos } = piecesOf(before);
  const left = piecesOf(kept);
  const dots = new Set([...left.memos, ...left.parts].map(dotOf));
  const isGone = (piece: Dotted): boolean => !dots.has(dotOf(piece));
  const joined = joinMemos(memos.filter(isGone), parts.filter(isGone), hlc);
  return forgetSettled(joined, left.parts, settlement);
}
