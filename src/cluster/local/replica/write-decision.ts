/**
 * Applies a write to a key's state, as one pure function.
 *
 *   before --(drop and mark as superseded the versions in the context)--> kept --(append the new dot)--> after
 *
 * The context is:
 *   lww bucket, command    all versions on the coordinator, and those that the client has seen
 *   a client context       exactly that, even if the coordinator lacks those versions: the signature proves that a node
 *                          of this cluster issued it. One that covers nothing counts as none beside a condition
 *   a delete without one   all versions on the coordinator
 *   a put without one      all versions on the coordinator, or none if the bucket says `blindPut: "sibling"`
 *
 * A write that replaces counters stores a memo of them (`causality/memos.ts`). CRDT updates are decided in
 * `change-decision.ts`.
 */
import type { Actor } from "../../../causality/actor.ts";
import {
  type CausalContext,
  counterOf,
  EMPTY_CONTEXT,
  covers,
  withDot,
  withVector,
} from "../../../causality/causal-context.ts";
import type { DecodedContext } from "../../../causality/context-token.ts";
import { distinctValues, isDead } from "../../../causality/distinct.ts";
import {
  type Attempt,
  knowsOfDuplicates,
  ONLY_ATTEMPT,
  withDuplicatesNoted,
  withoutDuplicates,
} from "../../../causality/duplicates.ts";
import { shownValues } from "../../../causality/fold.ts";
import { maxHlc } from "../../../causality/lww.ts";
import { type Settlement, memoOfReplaced } from "../../../causality/memos.ts";
import { type Memo, encodeMemo } from "../../../causality/parts.ts";
import { type Payload, tombstone } from "../../../causality/payload.ts";
import { siblingCount } from "../../../causality/pieces.ts";
import { type Record, onlyPayloadOf } from "../../../causality/record.ts";
import {
  append,
  clampContext,
  contextOf,
  entryOf,
  supersede,
} from "../../../causality/siblings.ts";
import type { BucketProperties, WriteRequest } from "../../../quorum/operation.ts";

export interface WriteSetting extends Settlement {
  readonly properties: BucketProperties;
  /** The decoded context of the request, or `undefined` for none. */
  readonly context: DecodedContext | undefined;
  readonly actor: Actor;
  /** The new dot's counter; above all that `before` knows of `actor`. */
  readonly counter: number;
  readonly nowMs: number;
  /** The value's timestamp if it is earlier than `counter`. It still follows those of the stored values. */
  readonly hlc?: number;
  readonly attempt?: Attempt;
}

export interface WriteDecision {
  readonly after: Record;
  /** The counter of the newest dot. */
  readonly counter: number;
  /** The client's new causal context: its old context plus this write, and nothing else. */
  readonly seen: CausalContext;
  readonly seenHlc: number;
  /** Concurrent values that this write dropped, under last write wins or because it was a blind write. */
  readonly conflictDropped: number;
  /** The write replaced a value that its writer did not claim to have read. */
  readonly isUnread: boolean;
}

export function decideWrite(
  before: Record,
  request: WriteRequest,
  setting: WriteSetting,
): WriteDecision {
  return isOnlyOwn(before, request, setting)
    ? replaceOwn(before, request, setting)
    : decideAny(before, request, setting);
}

/**
 * The common case: a write without a context, either to an absent key or over one plain value of a key that this
 * actor has written before. The result is the new value alone.
 */
function isOnlyOwn(
  before: Record,
  { kind, expiry }: WriteRequest,
  { properties, context, actor, attempt }: WriteSetting,
): boolean {
  if (context !== undefined) return false;
  if (attempt?.isRepeat === true || knowsOfDuplicates(before)) return false;
  if (before.length === 0) return true;
  const only = onlyPayloadOf(before);
  if (only === undefined || only.piece !== undefined || expiry.kind === "keep") return false;
  if (entryOf(before, actor) === undefined) return false;
  return kind === "delete" || properties.conflicts === "lww" || properties.blindPut === "supersede";
}

/** The fast path of `decideAny`. */
function replaceOwn(before: Record, request: WriteRequest, setting: WriteSetting): WriteDecision {
  const { actor, counter, nowMs } = setting;
  const hlc = Math.max(setting.hlc ?? counter, maxHlc(before) + 1);
  const payload = payloadOf(before, EMPTY_CONTEXT, request, setting, hlc);
  const own = { actor, counterMax: counter, values: [{ counter, payload }] };
  const after = before.length <= 1 ? [own] : withOnly(own, before);
  return {
    after,
    counter,
    seen: contextOf(after),
    seenHlc: hlc,
    conflictDropped: 0,
    isUnread: isBlindPut(request, setting) && hasValue(before, nowMs),
  };
}

/** The version vector of `before`, with the entry `own` and no other value. */
function withOnly(own: Record[number], before: Record): Record {
  return before.map(({ actor, counterMax }) =>
    actor === own.actor ? own : { actor, counterMax, values: [] },
  );
}

/** The general case. */
export function decideAny(
  before: Record,
  request: WriteRequest,
  setting: WriteSetting,
): WriteDecision {
  const { actor, context, attempt = ONLY_ATTEMPT, settledHlc } = setting;
  const superseded = supersededBy(before, request, setting);
  const kept = supersede(before, superseded);
  const hlc = Math.max(setting.hlc ?? setting.counter, maxHlc(before) + 1, (context?.hlc ?? 0) + 1);
  const value = payloadOf(before, superseded, request, setting, hlc);
  const payload = withDuplicatesNoted(value, attempt, [before, kept], settledHlc);
  const memo = memoOfReplaced(before, kept, hlc, setting);
  const counter = setting.counter + (memo.length === 0 ? 0 : 1);
  const remembering =
    memo.length === 0 ? kept : append(kept, actor, setting.counter, memoPayload(memo, hlc));
  const after = withoutDuplicates(append(remembering, actor, counter, payload));
  const isBlind = isBlindPut(request, setting);
  return {
    after,
    counter,
    seen: seenAfter(clampContext(superseded, kept), before, after, actor, counter),
    seenHlc: hlc,
    conflictDropped: conflictsDropped(before, isBlind, setting),
    isUnread: isBlind && hasValue(before, setting.nowMs),
  };
}

function memoPayload(memo: Memo, hlc: number): Payload {
  return { ...tombstone(hlc), piece: "memo", value: encodeMemo(memo) };
}

function supersededBy(
  before: Record,
  request: WriteRequest,
  { properties, context: given }: WriteSetting,
): CausalContext {
  if (properties.conflicts === "lww" || request.condition.kind === "command")
    return contextOf(given === undefined ? before : supersede(before, given));
  const context = given && yieldsToCondition(given, request) ? undefined : given;
  if (context !== undefined) return context;
  if (request.kind === "delete" || properties.blindPut === "supersede") return contextOf(before);
  return EMPTY_CONTEXT;
}

/** The context of a miss names no version, so beside a condition that holds, it would only make a sibling. */
export function yieldsToCondition(
  { entries, dots }: CausalContext,
  { condition }: WriteRequest,
): boolean {
  return condition.kind !== "none" && entries.length === 0 && dots.length === 0;
}

type ExpirySetting = Pick<WriteSetting, "properties" | "nowMs"> &
  Partial<Pick<WriteSetting, "context" | "attempt">>;

/** The value that a write stores, with its expiry time. */
export function payloadOf(
  before: Record,
  superseded: CausalContext,
  request: WriteRequest,
  setting: ExpirySetting,
  hlc: number,
): Payload {
  const writeId = setting.attempt?.writeId || undefined;
  if (request.kind === "delete") return tombstone(hlc, writeId);
  return {
    isTombstone: false,
    hlc,
    expiresAtMs: expiresAt(before, superseded, request, setting),
    contentType: request.contentType,
    contentEncoding: request.contentEncoding,
    meta: request.meta,
    value: request.value,
    writeId,
  };
}

/** An absolute instant. */
function expiresAt(
  before: Record,
  superseded: CausalContext,
  { expiry }: WriteRequest,
  { properties, nowMs, context }: ExpirySetting,
): number {
  switch (expiry.kind) {
    case "after":
      return nowMs + expiry.ttlMs;
    case "at":
      return expiry.wallMs;
    case "keep":
      return (
        keptExpiry(before, superseded, nowMs) ??
        (context === undefined ? undefined : latestExpiry(before, nowMs)) ??
        defaultExpiry(properties, nowMs)
      );
    case "default":
      return defaultExpiry(properties, nowMs);
  }
}

function defaultExpiry(properties: BucketProperties, nowMs: number): number {
  return properties.ttl === 0 ? 0 : nowMs + properties.ttl * 1000;
}

/** The expiry of the newest live value that is being replaced; `undefined` when none is. */
function keptExpiry(before: Record, superseded: CausalContext, nowMs: number): number | undefined {
  const replaced = shownValues(before).find(
    ({ actor, counter, payload }) => covers(superseded, actor, counter) && !isDead(payload, nowMs),
  );
  return replaced?.payload.expiresAtMs;
}

/**
 * The expiry of the live value that lasts longest; `undefined` when none is live. It stands in for that of a value
 * which the writer has read, and which a concurrent write has replaced since.
 */
function latestExpiry(before: Record, nowMs: number): number | undefined {
  const expiries = shownValues(before)
    .filter(({ payload }) => !isDead(payload, nowMs))
    .map(({ payload }) => payload.expiresAtMs);
  if (expiries.length === 0) return undefined;
  return expiries.includes(0) ? 0 : Math.max(...expiries);
}

/** The maximum number of single dots in a context. Beyond it, the version vector also covers the gaps between them. */
const SINGLE_DOTS_MAX = 32;

/**
 * This node assigned every dot of `actor`. If the writer had seen all of them, the version vector advances. Otherwise
 * the new dot is listed separately: a version in the gap may have been replaced by a write that the writer does not
 * know, and the writer's next write, across a network partition, must not hide that version there.
 */
function seenAfter(
  seen: CausalContext,
  before: Record,
  after: Record,
  actor: Actor,
  counter: number,
): CausalContext {
  const knownMax = entryOf(before, actor)?.counterMax ?? 0;
  if (counterOf(seen, actor) >= knownMax) return withVector(seen, actor, counter);
  const isAlone = entryOf(after, actor)!.values.length === 1;
  const isFull = seen.dots.length >= SINGLE_DOTS_MAX;
  return isAlone && isFull ? withVector(seen, actor, counter) : withDot(seen, actor, counter);
}

/** A PUT that replaces values in a siblings bucket, with no context or condition to show that the writer saw them. */
function isBlindPut({ kind, condition }: WriteRequest, { properties, context }: WriteSetting) {
  if (kind !== "put" || context !== undefined || condition.kind !== "none") return false;
  return properties.conflicts === "siblings" && properties.blindPut === "supersede";
}

function hasValue(record: Record, nowMs: number): boolean {
  for (const { values } of record)
    for (const { payload } of values) if (!isDead(payload, nowMs)) return true;
  return false;
}

/**
 * Counts the values that the writer had not seen or, without a context, all but the newest. In a siblings bucket only a
 * blind PUT drops any.
 */
function conflictsDropped(
  before: Record,
  isBlind: boolean,
  { properties, context, nowMs }: WriteSetting,
): number {
  if (properties.conflicts !== "lww" && !isBlind) return 0;
  if (context === undefined && siblingCount(before) < 2) return 0;
  const values = distinctValues(shownValues(before), nowMs);
  if (context === undefined) return Math.max(0, values.length - 1);
  return values.filter(({ actor, counter }) => !covers(context, actor, counter)).length;
}
