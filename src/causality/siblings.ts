/**
 * The causal state of one key: a dotted version vector set in its compact form (Almeida, Baquero et al., "Scalable and
 * Accurate Causality Tracking for Eventually Consistent Stores", 2014).
 *
 *   state = for each actor: counterMax, the values it wrote that are still current, each with its counter
 *
 * A value is current if its dot is listed. A dot (a, c) with c <= counterMax of `a` that is not listed is known and
 * superseded. The vector alone thus shows which values a replica has dropped deliberately, and merging needs no
 * tombstone per value.
 *
 * - `merge` is a join: commutative, associative, idempotent. Replicas that saw the same updates are equal.
 *   Of concurrent replacements of a CRDT it keeps one (`initial-parts.ts`).
 * - `discard` drops what a context covers; `append` adds one new dot. A put is discard + append.
 * - Entries sorted by actor, values by counter, all distinct; every counter is in 1..counterMax. States are immutable.
 *
 * This module is generic in the payload, except for the choice between two payloads of one dot.
 */
import { assert } from "../base/assert.ts";
import { type Actor, findByActor } from "./actor.ts";
import { type CausalContext, type ContextEntry, counterOf, covers } from "./causal-context.ts";
import { withoutLosers } from "./initial-parts.ts";
import { type Payload, hasWriteId, withWriteIdOf } from "./payload.ts";

export interface DottedValue<P> {
  readonly counter: number;
  readonly payload: P;
}

export interface Entry<P> {
  readonly actor: Actor;
  readonly counterMax: number;
  readonly values: readonly DottedValue<P>[];
}

export type Siblings<P> = readonly Entry<P>[];

/** The join of the states of two replicas. */
export function merge<P>(a: Siblings<P>, b: Siblings<P>): Siblings<P> {
  const merged: Entry<P>[] = [];
  let i = 0;
  let j = 0;
  while (i < a.length && j < b.length) {
    const x = a[i]!;
    const y = b[j]!;
    if (x.actor === y.actor) {
      merged.push(mergeEntries(x, y));
      i++;
      j++;
    } else if (x.actor < y.actor) {
      merged.push(x);
      i++;
    } else {
      merged.push(y);
      j++;
    }
  }
  while (i < a.length) merged.push(a[i++]!);
  while (j < b.length) merged.push(b[j++]!);
  return withoutLosers(merged);
}

/** A value stays if both sides list it, or if the side that does not list it has never seen it. */
function mergeEntries<P>(x: Entry<P>, y: Entry<P>): Entry<P> {
  const values: DottedValue<P>[] = [];
  let i = 0;
  let j = 0;
  while (i < x.values.length || j < y.values.length) {
    const left = i < x.values.length ? x.values[i]!.counter : Infinity;
    const right = j < y.values.length ? y.values[j]!.counter : Infinity;
    if (left === right) {
      values.push(ofSameDot(x.values[i++]!, y.values[j++]!));
    } else if (left < right) {
      if (left > y.counterMax) values.push(x.values[i]!);
      i++;
    } else {
      if (right > x.counterMax) values.push(y.values[j]!);
      j++;
    }
  }
  return { actor: x.actor, counterMax: Math.max(x.counterMax, y.counterMax), values };
}

/**
 * One dot has two payloads only if its value was touched (`touch.ts`), has expired and was trimmed (`expired.ts`), or
 * has lost its write id in an export, or if it has taken over a list of duplicates (`earlier-values.ts`).
 */
function ofSameDot<P>(x: DottedValue<P>, y: DottedValue<P>): DottedValue<P> {
  const later = laterForm(x, y);
  const other = later === x ? y : x;
  if (!isIdentified(other.payload)) return later;
  // Only payloads have ids.
  if (
    isIdentified(later.payload) &&
    !hasLongerList(other.payload as Payload, later.payload as Payload)
  )
    return later;
  const payload = withWriteIdOf(other.payload as Payload, later.payload as Payload); // only these have ids
  return { counter: later.counter, payload: payload as P };
}

/** A total order of the lists, so that all replicas choose the same one. */
function hasLongerList({ duplicates: a }: Payload, { duplicates: b }: Payload): boolean {
  if (a === undefined) return false;
  const [x, y] = [a.replaced, b?.replaced ?? []];
  if (x.length !== y.length) return x.length > y.length;
  const at = x.findLastIndex(({ id, hlc }, i) => id !== y[i]!.id || hlc !== y[i]!.hlc);
  return at !== -1 && (x[at]!.hlc - y[at]!.hlc || x[at]!.id - y[at]!.id) > 0;
}

function isIdentified(generic: unknown): boolean {
  return generic !== undefined && hasWriteId(generic as Payload);
}

/** The later expiry wins, even against a tombstone, whose replica has then missed a touch. */
function laterForm<P>(x: DottedValue<P>, y: DottedValue<P>): DottedValue<P> {
  const [xMs, yMs] = [expiryOf(x.payload), expiryOf(y.payload)];
  if (xMs !== yMs && xMs !== 0 && yMs !== 0) return yMs > xMs ? y : x;
  return rankOf(y.payload) > rankOf(x.payload) ? y : x;
}

function expiryOf(generic: unknown): number {
  return (generic as Payload | undefined)?.expiresAtMs ?? 0;
}

/** The tombstone wins. One from a backup may lack the expiry or the mark, and loses against one that has them. */
function rankOf(generic: unknown): number {
  const payload = generic as Payload | undefined;
  if (payload?.isTombstone !== true) return 0;
  return (payload.expiresAtMs === 0 ? 1 : 3) + Math.min(1, payload.meta.length);
}

/** Removes the values that `context` covers. The vector does not change. */
export function discard<P>(state: Siblings<P>, context: CausalContext): Siblings<P> {
  return state.map((entry) => {
    const values = entry.values.filter((value) => !covers(context, entry.actor, value.counter));
    return values.length === entry.values.length ? entry : { ...entry, values };
  });
}

/**
 * Supersedes everything in the vector of `context`, including versions that have not arrived yet and are dropped when
 * they do. The context must be signed by this cluster, because a client that could claim counters could hide future
 * writes.
 */
export function supersede<P>(state: Siblings<P>, context: CausalContext): Siblings<P> {
  const vector = context.entries.map(({ actor, counter }) => ({
    actor,
    counterMax: counter,
    values: [],
  }));
  return merge(discard(state, context), vector);
}

/** Adds one new value. `counter` must be above the state's counter for `actor`. */
export function append<P>(
  state: Siblings<P>,
  actor: Actor,
  counter: number,
  payload: P,
): Siblings<P> {
  const index = state.findIndex((entry) => entry.actor >= actor);
  const at = index === -1 ? state.length : index;
  const before = state[at]?.actor === actor ? state[at] : undefined;
  assert(counter > (before?.counterMax ?? 0), "a new dot is above all dots of its actor");
  const values = [...(before?.values ?? []), { counter, payload }];
  const appended = [...state];
  appended.splice(at, before === undefined ? 0 : 1, { actor, counterMax: counter, values });
  return appended;
}

/** The vector that covers everything in `state`. */
export function contextOf<P>(state: Siblings<P>): CausalContext {
  const entries: ContextEntry[] = [];
  for (const entry of state) entries.push({ actor: entry.actor, counter: entry.counterMax });
  return { entries, dots: [] };
}

/** Restricts `context` to the versions that `state` covers: counters are lowered, and unknown actors are omitted. */
export function clampContext<P>(context: CausalContext, state: Siblings<P>): CausalContext {
  const entries: ContextEntry[] = [];
  const dots: ContextEntry[] = [];
  for (const { actor, counterMax } of state) {
    const counter = Math.min(counterOf(context, actor), counterMax);
    if (counter > 0) entries.push({ actor, counter });
    for (const dot of context.dots)
      if (dot.actor === actor && dot.counter <= counterMax && dot.counter > counter) dots.push(dot);
  }
  return { entries, dots };
}

/** True if the vector of `a` covers the vector of `b`. */
export function knowsAll<P>(a: Siblings<P>, b: Siblings<P>): boolean {
  return b.every(({ actor, counterMax }) => (entryOf(a, actor)?.counterMax ?? 0) >= counterMax);
}

export function entryOf<P>(state: Siblings<P>, actor: Actor): Entry<P> | undefined {
  return findByActor(state, actor);
}

export function valueCount<P>(state: Siblings<P>): number {
  let count = 0;
  for (const entry of state) count += entry.values.length;
  return count;
}
