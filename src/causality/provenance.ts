/**
 * Finds the entries of a state that could resurrect a key whose tombstone was garbage-collected.
 *
 * Collecting a tombstone raises the floor of its partition to the newest dot in its record. A state that the tombstone
 * superseded has no newer dot of any actor, so it lies entirely at or below the floor. An entry is *suspect* if
 *
 *   it has a value that is neither deleted nor expired     (a tombstone resurrects nothing),
 *   the local state does not cover that value              (a covered value is already decided), and
 *   its newest dot is at or below the floor                (an actor that wrote later had seen the tombstone, or was
 *                                                          not covered by it).
 *
 * A state may be split between entries: a state without an entry has simply not seen that actor.
 */
import { isDead } from "./distinct.ts";
import type { Payload } from "./payload.ts";
import type { Record } from "./record.ts";
import { type Entry, entryOf } from "./siblings.ts";

/** The greatest counter of any dot that the state covers. */
export function newestDot(record: Record): number {
  let newest = 0;
  for (const { counterMax } of record) newest = Math.max(newest, counterMax);
  return newest;
}

/** The counters of the live values in `entry` that `before` does not cover. */
export function newLiveCounters(before: Record, entry: Entry<Payload>, nowMs: number): number[] {
  const covered = entryOf(before, entry.actor)?.counterMax ?? 0;
  const counters: number[] = [];
  for (const { counter, payload } of entry.values)
    if (counter > covered && !isDead(payload, nowMs)) counters.push(counter);
  return counters;
}

export function isSuspectEntry(
  before: Record,
  entry: Entry<Payload>,
  floor: number,
  nowMs: number,
): boolean {
  return entry.counterMax <= floor && newLiveCounters(before, entry, nowMs).length > 0;
}
