/**
 * Makes the replacement of a write apply to its duplicates (docs/internals/decisions/writes.md#duplicates).
 *
 * A coordinator can store a write and fall silent, and the next one then stores it again under another dot. A later
 * write replaces only the version that it sees, so the first one would return as a sibling.
 *
 *   1. A write that may be repeated has a *write id*, which each of its versions carries.
 *   2. A coordinator that cannot rule out an earlier attempt marks its version as a *repeat*.
 *   3. The write that replaces a repeat lists its id. Later writes inherit the list, until the horizon has passed it.
 *   4. A node that finds a value beside a list with its id supersedes that value.
 *
 * Step 4 is an ordinary update of the state, after a merge. `merge` and the version vector know nothing of ids.
 *
 * Invariant (duplicates only): a value is dropped only if another version of the same write has been replaced, and a
 * state never loses its last value. In doubt, the sibling stays.
 */
import { assert } from "../base/assert.ts";
import type { Actor } from "./actor.ts";
import { HLC_STEPS_PER_MS } from "./hlc.ts";
import { maxHlc } from "./lww.ts";
import { type Payload, REPLACED_WRITES_MAX, type ReplacedWrite, tombstone } from "./payload.ts";
import type { Record } from "./record.ts";
import { append, entryOf, valueCount } from "./siblings.ts";

/**
 * The versions of one write are at most this far apart. An id follows from the `Idempotency-Key`, which a client may
 * use again after ten minutes, so half of that time is left for the error of clocks.
 */
export const DUPLICATE_WITHIN_MS = 300_000;

const NO_WRITES: readonly ReplacedWrite[] = [];

/** What a coordinator knows of the other attempts of its write. */
export interface Attempt {
  /** 0 if the write cannot be repeated, or if some node could not read an id. */
  readonly writeId: number;
  /** Another coordinator may have stored the write. */
  readonly isRepeat: boolean;
}

export const ONLY_ATTEMPT: Attempt = { writeId: 0, isRepeat: false };

/** A write id has 31 bits, and is never 0. */
export function writeIdOf(word: number): number {
  return word >>> 1 || 1;
}

/**
 * Completes the payload of a write that turns `before` into `kept`, and then adds its own value.
 *
 * @param settledHlc every write before it has reached all its replicas
 */
export function withDuplicatesNoted(
  payload: Payload,
  { writeId, isRepeat }: Attempt,
  [before, kept]: readonly [Record, Record],
  settledHlc: number,
): Payload {
  if (!isRepeat && !knowsOfDuplicates(before)) return payload;
  // A late first attempt may replace its own repeat.
  const hasTwin = writeId !== 0 && (isRepeat || repeatsIn(before).some(({ id }) => id === writeId));
  const replaced = replacedWrites(before, kept, writeId, settledHlc);
  if (!hasTwin && replaced.length === 0) return payload;
  return { ...payload, duplicates: { isRepeat: hasTwin, replaced } };
}

/** A CRDT's parts have no list, so a tombstone beside them carries it. Readers do not see that tombstone. */
export function withListKept(
  before: Record,
  after: Record,
  actor: Actor,
  settledHlc: number,
): Record {
  if (!knowsOfDuplicates(before)) return after;
  const replaced = replacedWrites(before, after, 0, settledHlc);
  if (replaced.length === 0) return after;
  const carrier = { ...tombstone(maxHlc(after)), duplicates: { isRepeat: false, replaced } };
  return append(after, actor, entryOf(after, actor)!.counterMax + 1, carrier); // a change has a dot
}

/** Extends the list of a stored value, beside which the other values of `before` that `kept` lacks are dropped. */
export function withListOfDropped(
  payload: Payload,
  [before, kept]: readonly [Record, Record],
  settledHlc: number,
): Payload {
  const dropped = replacedWrites(before, kept, payload.writeId ?? 0, settledHlc);
  if (dropped.length === 0) return payload;
  const isRepeat = payload.duplicates?.isRepeat === true;
  return {
    ...payload,
    duplicates: { isRepeat, replaced: listed([...listOf(payload), ...dropped]) },
  };
}

/** The list for a write that turns `before` into `kept`, oldest first. */
function replacedWrites(
  before: Record,
  kept: Record,
  ownId: number,
  settledHlc: number,
): readonly ReplacedWrite[] {
  const gone = goneFrom(before, kept);
  const isGone = ({ id }: ReplacedWrite): boolean => gone.some(({ writeId }) => writeId === id);
  const fresh = repeatsIn(before).filter((repeat) => repeat.id !== ownId && isGone(repeat));
  return listed([...gone.flatMap(listOf), ...fresh].filter(({ hlc }) => hlc >= settledHlc));
}

function listed(writes: ReplacedWrite[]): readonly ReplacedWrite[] {
  const newestOfEach = new Map(writes.sort(byTime).map((write) => [write.id, write]));
  return bounded([...newestOfEach.values()].sort(byTime));
}

function byTime(a: ReplacedWrite, b: ReplacedWrite): number {
  return a.hlc - b.hlc || a.id - b.id;
}

/**
 * Of a run of repeats during one outage, only the first can have reached the silent node. A full list therefore loses
 * the write that follows its predecessor most closely.
 */
function bounded(writes: ReplacedWrite[]): readonly ReplacedWrite[] {
  while (writes.length > REPLACED_WRITES_MAX) {
    const gaps = writes.slice(1).map(({ hlc }, at) => hlc - writes[at]!.hlc);
    writes.splice(gaps.indexOf(Math.min(...gaps)) + 1, 1);
  }
  return writes;
}

/** True if a value is a repeat, or has a list. Nearly no state has such a value. */
export function knowsOfDuplicates(record: Record): boolean {
  for (const { values } of record)
    for (const { payload } of values) if (payload.duplicates !== undefined) return true;
  return false;
}

function payloadsOf(record: Record): Payload[] {
  return record.flatMap(({ values }) => values.map(({ payload }) => payload));
}

function repeatsIn(record: Record): ReplacedWrite[] {
  return payloadsOf(record)
    .filter(({ duplicates }) => duplicates?.isRepeat === true)
    .map(({ writeId, hlc }) => ({ id: writeId!, hlc })); // a repeat has an id
}

function goneFrom(before: Record, kept: Record): Payload[] {
  return before.flatMap(({ actor, values }) => {
    const left = new Set(entryOf(kept, actor)?.values.map(({ counter }) => counter));
    return values.filter(({ counter }) => !left.has(counter)).map(({ payload }) => payload);
  });
}

function listOf({ duplicates }: Payload): readonly ReplacedWrite[] {
  return duplicates?.replaced ?? NO_WRITES;
}

/** Supersedes the duplicates of replaced writes. Returns `record` itself if it has none. */
export function withoutDuplicates(record: Record): Record {
  if (!knowsOfDuplicates(record)) return record;
  const replaced = payloadsOf(record).flatMap(listOf);
  const isStale = (payload: Payload): boolean =>
    replaced.some((write) => isDuplicateOf(payload, write));
  if (!payloadsOf(record).some(isStale)) return record;
  const left = record.map((entry) => ({
    ...entry,
    values: entry.values.filter(({ payload }) => !isStale(payload)),
  }));
  assert(valueCount(left) > 0, "the value with the newest list stays");
  return left;
}

/**
 * Two writes that were both repeated can each have replaced a version of the other. A value therefore yields only to a
 * list that is newer than its own, so that replicas cannot drop each other's last values.
 */
function isDuplicateOf(payload: Payload, { id, hlc }: ReplacedWrite): boolean {
  if (payload.writeId !== id || (listOf(payload).at(-1)?.hlc ?? 0) >= hlc) return false;
  return Math.abs(payload.hlc - hlc) <= DUPLICATE_WITHIN_MS * HLC_STEPS_PER_MS;
}
