/**
 * The last-writer-wins order: (hlc, actor bytes, counter). Dots are unique, so the order is total, is the same on all
 * nodes, and never depends on value bytes. It agrees with causality, because a write gets an HLC above all HLCs in its
 * state and its context.
 */
import { isManifest } from "./large-value.ts";
import type { Payload } from "./payload.ts";
import type { Dotted, Record } from "./record.ts";
import type { Entry, Siblings } from "./siblings.ts";

/** Positive where `a` is the later write. */
export function compareLww(a: Dotted, b: Dotted): number {
  if (a.payload.hlc !== b.payload.hlc) return a.payload.hlc - b.payload.hlc;
  if (a.actor !== b.actor) return a.actor < b.actor ? -1 : 1;
  return a.counter - b.counter;
}

/** All values of a state, the latest write first. */
export function newestFirst(record: Record): Dotted[] {
  const values: Dotted[] = [];
  for (const { actor, values: own } of record)
    for (const { counter, payload } of own) values.push({ actor, counter, payload });
  return values.sort((a, b) => compareLww(b, a));
}

/**
 * Reduces the state to its latest write. Every vector entry stays, so the other values are superseded and merging is
 * still a join. CRDT parts also stay: none of them is a write of the whole value, and switching a bucket to `lww` must
 * not destroy its sets.
 */
export function collapse(record: Record): Record {
  const plain = newestFirst(record).filter(({ payload }) => payload.piece === undefined);
  const [winner] = plain;
  if (winner === undefined) return record;
  const lasting = plain.reduce((best, { payload }) => longerLived(best, payload), winner.payload);
  const keep = (entry: Entry<Payload>): Entry<Payload> => ({
    ...entry,
    values: entry.values.flatMap((value) => {
      if (value.payload.piece !== undefined) return [value];
      const isWinner = entry.actor === winner.actor && value.counter === winner.counter;
      return isWinner ? [{ counter: value.counter, payload: lasting }] : [];
    }),
  });
  return record.map(keep);
}

/** A touch may have extended another version of the winner's write. The winner takes that expiry, as from a touch. */
function longerLived(winner: Payload, other: Payload): Payload {
  const isDuplicate = winner.writeId !== undefined && other.writeId === winner.writeId;
  const isExtended = winner.expiresAtMs !== 0 && other.expiresAtMs > winner.expiresAtMs;
  return isDuplicate && isExtended && !isManifest(other) ? { ...other, hlc: winner.hlc } : winner;
}

/** 0 for a state without values. */
export function maxHlc(record: Siblings<Payload>): number {
  let max = 0;
  for (const entry of record)
    for (const { payload } of entry.values) if (payload.hlc > max) max = payload.hlc;
  return max;
}
