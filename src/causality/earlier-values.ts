/**
 * A blind put replaces what its coordinator holds. If that node has missed an earlier value, the value would stay as a
 * sibling, so the coordinator drops it afterwards. The put keeps its dot, and whoever has read it can still replace it.
 *
 * Invariant (earlier values only): a plain value is dropped only beside a put with a later timestamp. Two concurrent
 * puts therefore cannot drop each other. In doubt, the sibling stays.
 */
import { withListOfDropped } from "./duplicates.ts";
import { maxHlc, newestFirst } from "./lww.ts";
import type { Payload } from "./payload.ts";
import type { Dotted, Record } from "./record.ts";
import { entryOf, valueCount } from "./siblings.ts";

/** True if `held` has a plain value that the latest write of `sent` has not seen, and follows by its timestamp. */
export function holdsEarlierUnseen(held: Record, sent: Record): boolean {
  const sentHlc = maxHlc(sent);
  return held.some(({ actor, values }) => {
    const seenMax = entryOf(sent, actor)?.counterMax ?? 0;
    return values.some(({ counter, payload }) => counter > seenMax && isBefore(payload, sentHlc));
  });
}

/**
 * Drops the plain values up to `untilHlc` beside `put`, except for its own duplicates. Returns `record` itself if there
 * are none.
 *
 * @param settledHlc every write before it has reached all its replicas
 */
export function withoutEarlier(
  record: Record,
  put: Dotted,
  untilHlc: number,
  settledHlc: number,
): Record {
  const endHlc = Math.min(untilHlc + 1, put.payload.hlc);
  const later = newestFirst(record).filter(({ payload }) => !isBefore(payload, endHlc));
  // A dropped version takes its duplicates along, so a write stays as long as one of its versions is not earlier.
  const stays = (own: Payload): boolean =>
    !isBefore(own, endHlc) ||
    (own.writeId !== undefined && later.some(({ payload }) => payload.writeId === own.writeId));
  const kept = record.map((entry) => ({
    ...entry,
    values: entry.values.filter(({ payload }) => stays(payload)),
  }));
  if (valueCount(kept) === valueCount(record)) return record;
  const listing = withListOfDropped(put.payload, [record, kept], settledHlc);
  return kept.map((entry) => ({
    ...entry,
    values: entry.values.map((value) =>
      value.payload === put.payload ? { ...value, payload: listing } : value,
    ),
  }));
}

function isBefore({ piece, hlc }: Payload, endHlc: number): boolean {
  return piece === undefined && hlc < endHlc;
}
