/**
 * One node's replica of its keys. Every other operation ends in one of these three:
 *
 *   read    returns the stored record
 *   mint    assigns a dot to a client's write, exactly once
 *   merge   joins another node's state with the local one, and assigns no dot
 *
 * `mint` and `merge` read, decide and apply without an `await` in between. On one event loop that is the key lock: no
 * other task can see or change the key between `store.get` and `store.apply`. Call `store.admit` first.
 *
 * The counter of a dot is a tick of the node-wide HLC, so this process never uses it twice. The clock's ceiling, which
 * is stored in the batch of the write that passes it, keeps counters increasing across restarts.
 *
 * A PUT without a causal context overwrites by default, as users of `curl` expect and caches require, and counts in
 * `replacedUnread`. It gets `X-Conflict-Dropped` only if it replaces several values, because the store had promised to
 * keep those siblings. A node cannot tell clients apart, so a header for every replaced value would be on nearly every
 * PUT.
 */
import { ByteWriter } from "../../../base/encoding/byte-writer.ts";
import { EMPTY_BYTES, equalBytes } from "../../../base/bytes.ts";
import { attempt, CorruptionError, HutchError } from "../../../base/errors.ts";
import {
  ABRIDGED_BYTES_MIN,
  absorbs,
  decodeAbridged,
  isAbridged,
} from "../../../causality/abridged-record.ts";
import { decodeChange } from "../../../causality/change.ts";
import { boundContext } from "../../../causality/bound-context.ts";
import { counterOf } from "../../../causality/causal-context.ts";
import type { DecodedContext } from "../../../causality/context-token.ts";
import { type Attempt, ONLY_ATTEMPT, withoutDuplicates } from "../../../causality/duplicates.ts";
import { holdsEarlierUnseen } from "../../../causality/earlier-values.ts";
import { type HybridClock, type Observation, hlcOfWallMs } from "../../../causality/hlc.ts";
import { collapse } from "../../../causality/lww.ts";
import { siblingCount } from "../../../causality/pieces.ts";
import {
  type Record,
  decodeRecord,
  encodeRecord,
  supersedes,
  onlyPayloadOf,
} from "../../../causality/record.ts";
import { entryOf, knowsAll, merge, valueCount } from "../../../causality/siblings.ts";
import type { Clock } from "../../../ports/clock.ts";
import type { Logger } from "../../../ports/logger.ts";
import type { MemoryPressure } from "../../../ports/memory.ts";
import { RepeatedWarnings } from "../../../ports/minute-log.ts";
import type { WriteRequest } from "../../../quorum/operation.ts";
import type { StoreRead, Store } from "../../../storage/store.ts";
import type { KeyPlace } from "../buckets/bucket-properties.ts";
import { preconditionFailed } from "../../../quorum/failed-condition.ts";
import { holds } from "./conditions.ts";
import {
  IDEMPOTENCY_WINDOW_MS,
  type RememberedWrite,
  encodeRemembered,
  idempotencyKeyOf,
} from "./idempotency.ts";
import { encodeState } from "./join-states.ts";
import type { KeyAnswer, KeyAnswers } from "./key-state.ts";
import type { MergeGate, MergeOptions } from "./merge-gate.ts";
import type { SideEntry } from "../../peers/peer-messages.ts";
import type { ReplicaName } from "./replica-name.ts";
import { type UpdateSetting, decideChange, refusalOverCrdt } from "./change-decision.ts";
import { TurnWork } from "../../../redis/limits/turn-work.ts";
import { datedByRead, runCommand } from "./command-write.ts";
import { LargeCollections, collectionBytes } from "./large-collections.ts";
import { collectForMerge, expectMemoryFor } from "./record-room.ts";
import type { WritePlan, RecordWriter } from "./record-writer.ts";
import {
  changeNotHere,
  fromTheFuture,
  newestTick,
  notAsExpected,
  ownedRecord,
  recallStored,
  refuseOversized,
  isSuspectState,
  notHealedYet,
} from "./replica-rules.ts";
import { decodeStored } from "../keyspace/replica-store.ts";
import { type StoredSide, hasRival, wasAccepted, withReceipt } from "./rival-writes.ts";
import { type SecondOffer, decideToKeep, firstVersionIn } from "./second-offer.ts";
import type { SharedBatch } from "./shared-batch.ts";
import { type WriteDecision, type WriteSetting, decideWrite } from "./write-decision.ts";

/** A scratch buffer above this size is released after use. */
const SCRATCH_BYTES_MAX = 1024 * 1024;
/** The number of siblings of one key at which a warning is logged. */
const SIBLINGS_WARN = 10;

/** A `WritePlan` with the choice of a batch. */
export interface MintPlan extends WritePlan {
  /** How long ago the quorum read before the write began. */
  readonly readAgeMs?: number;
  readonly attempt?: Attempt;
  readonly secondOffer?: SecondOffer | undefined;
  /** The write has a condition, which the other replicas check too (`rival-writes.ts`). */
  readonly isConditional?: boolean;
  /** The batch that the write shares with others. The plan then adds nothing to it. */
  readonly shared?: SharedBatch | undefined;
}

/** The result of a merge. */
export interface JoinedState {
  readonly stored: StoreRead | undefined;
  /** `undefined` if the stored state already covers the incoming one. It may be `MergeOptions.encoded`. */
  readonly after: Uint8Array | undefined;
}

const ALONE: WritePlan = { actor: undefined, before: undefined };
const NO_STATE: Record = [];
const PLAIN_MERGE: MergeOptions = {};

/** The outcome of `mint`. It may be retained, because nothing in it points into storage. */
export type MintOutcome =
  | {
      /** `unchanged`: a command has only read. */
      readonly kind: "minted" | "replayed" | "unchanged";
      readonly answer: KeyAnswer;
      /** The causal context of the versions that the writer has seen. */
      readonly context: string;
      readonly record: Record;
      /** The stored form of a new record; empty otherwise. */
      readonly encoded: Uint8Array;
      /** The record of the request's `Idempotency-Key`, for the other replicas. */
      readonly side: SideEntry | undefined;
      /** Resolves when the write, or the state on which the result is based, is durable. */
      readonly durable: Promise<void> | undefined;
      /** The result of a command; empty for other writes. */
      readonly result: Uint8Array;
    }
  | {
      readonly kind: "refused";
      readonly error: HutchError;
      /** Resolves when the state on which the refusal is based is durable. */
      readonly durable: Promise<void> | undefined;
    };

export interface ReplicaLimits {
  /** How far ahead of the local clock a remote state may be. */
  readonly driftMaxMs: number;
  /** All replicas know of a removal before `settledMs`. */
  readonly horizon: { settledMs(nowMs: number): number };
  readonly memory: MemoryPressure | undefined;
}

export class Replica {
  readonly clock: HybridClock;
  /** Plain counts for the metrics. */
  readonly counters = {
    minted: 0,
    merged: 0,
    replayed: 0,
    refused: 0,
    conflictsDropped: 0,
    /** PUTs that replaced a value which their writer did not claim to have read. */
    replacedUnread: 0,
  };
  readonly collections = new LargeCollections();
  /** For callers that change many records at once. */
  readonly writer: RecordWriter;
  /** The actor under which this replica assigns dots. */
  readonly name: ReplicaName;
  /** Knows where an absent key may be a garbage-collected tombstone. */
  gate: MergeGate | undefined = undefined;
  /** Is the key in a range that was lost to corruption and is not healed yet? Its local record is then ignored. */
  isLost: ((internalKey: Uint8Array) => boolean) | undefined = undefined;
  private readonly store: Store;
  private readonly answers: KeyAnswers;
  private readonly limits: ReplicaLimits;
  private readonly logger: Logger;
  private readonly warnings: RepeatedWarnings;
  private readonly turnWork: TurnWork;
  private scratch = new ByteWriter(4096);

  constructor(
    writer: RecordWriter,
    name: ReplicaName,
    answers: KeyAnswers,
    limits: ReplicaLimits,
    ports: { readonly logger: Logger; readonly clock: Clock },
  ) {
    this.writer = writer;
    this.store = writer.store;
    this.clock = writer.clock;
    this.name = name;
    writer.onOwnDotLost = () => name.taint();
    this.answers = answers;
    this.limits = limits;
    this.logger = ports.logger;
    this.warnings = new RepeatedWarnings(ports);
    this.turnWork = TurnWork.of(ports.clock);
  }

  read({ internalKey }: KeyPlace): StoreRead | undefined {
    if (this.isLost?.(internalKey) === true) throw notHealedYet();
    return this.store.get(internalKey);
  }

  /**
   * Throws `bad-context`, `context-mismatch`, `data-corrupt`, `disk-full` and other errors that prevent the attempt.
   */
  mint(place: KeyPlace, request: WriteRequest, nowMs: number, plan: MintPlan = ALONE): MintOutcome {
    const { tokens } = this.answers;
    const context =
      request.context === "" ? undefined : tokens.decode(place.fingerprint, request.context);
    const retryKey =
      request.idempotencyKey === ""
        ? undefined
        : idempotencyKeyOf(place.internalKey, request.idempotencyKey);
    const replayed = retryKey && this.replay(place, request, retryKey, nowMs, plan);
    if (replayed !== undefined) return replayed;

    this.name.settle();
    const stored = plan.before === undefined ? this.read(place) : undefined;
    const before = plan.before ?? (stored === undefined ? [] : writtenOn(request, stored));
    const { properties } = place.bucket;
    const { condition } = request;
    if (condition.kind === "command")
      return this.mintCommand(place, request, nowMs, plan, before, stored);
    if (condition.kind !== "none") {
      const current = this.answers.record(place, before, nowMs);
      if (!holds(condition, current)) return this.refuse(preconditionFailed(current), stored);
    }
    const setting = this.settingOf(before, place, context, nowMs, plan);
    const { secondOffer } = plan;
    const own = secondOffer && firstVersionIn(before, secondOffer, plan.attempt?.writeId ?? 0);
    if (own instanceof HutchError) return this.refuse(own, stored);
    if (own !== undefined) {
      const keeping = decideToKeep(before, own, secondOffer!, setting);
      const ofOwn = { ...setting, actor: own.actor };
      return this.carryOut(place, request, keeping, ofOwn, retryKey, plan, stored);
    }
    const decide = request.kind === "patch" ? decideChange : decideWrite;
    const decision = refusalOverCrdt(before, request, setting) ?? decide(before, request, setting);
    const kept = decision instanceof HutchError ? before : decision.after;
    if (request.kind === "patch") this.collections.noteMerged(place, kept, nowMs);
    else if (kept !== before) this.collections.note(place, 0, nowMs);
    if (decision instanceof HutchError) return this.refuse(decision, stored);
    const count = siblingCount(decision.after);
    if (count > properties.siblingsMax && count > siblingCount(before))
      return this.refuse(this.tooManySiblings(place, before, nowMs), stored);
    expectMemoryFor(this.limits.memory, before, decision.after, request.value.length);
    if (count === SIBLINGS_WARN)
      this.warnings.warn("many_siblings", { bucket: place.bucket.name, siblings: count });
    return this.carryOut(place, request, decision, setting, retryKey, plan, stored);
  }

  /** The command reads the same state that its write is applied to, because there is no `await` in between. */
  private mintCommand(
    place: KeyPlace,
    request: WriteRequest,
    nowMs: number,
    plan: MintPlan,
    before: Record,
    stored: StoreRead | undefined,
  ): MintOutcome {
    const answer = this.answers.record(place, before, nowMs);
    const seed = `${nowMs}/${this.clock.last}`;
    this.collections.note(place, collectionBytes(answer.newestLive), nowMs);
    const { change, result } = runCommand(
      request,
      answer,
      place.bucket.properties,
      nowMs,
      seed,
      this.turnWork,
    );
    if (change === undefined) {
      const durable = stored && this.store.whenDurable(stored.sequence);
      const { context } = answer;
      const side = undefined;
      return {
        kind: "unchanged",
        answer,
        context,
        record: [],
        encoded: EMPTY_BYTES,
        side,
        result,
        durable,
      };
    }
    this.collections.note(place, collectionBytes(change), nowMs);
    if (change.kind !== "delete") this.store.expectRoomFor("put");
    const setting = this.settingOf(before, place, undefined, nowMs, ALONE);
    const dated = datedByRead(setting, plan.readAgeMs);
    const decision = decideWrite(before, change, dated);
    expectMemoryFor(this.limits.memory, before, decision.after, change.value.length);
    const write = this.carryOut(place, change, decision, setting, undefined, plan, stored);
    return write.kind === "minted" ? { ...write, result } : write;
  }

  private settingOf(
    before: Record,
    { bucket }: KeyPlace,
    context: DecodedContext | undefined,
    nowMs: number,
    plan: MintPlan,
  ): UpdateSetting {
    const { actor = this.name.actor, attempt = ONLY_ATTEMPT } = plan;
    const held = entryOf(before, actor)?.counterMax ?? 0;
    const claimed = context === undefined ? 0 : counterOf(context, actor);
    const counter = this.clock.tick(nowMs, Math.max(held, claimed));
    const { properties } = bucket;
    // The horizon says nothing about the writes of a linked cluster.
    const isLinked = properties.links.length > 0;
    const settledHlc = isLinked ? 0 : hlcOfWallMs(this.limits.horizon.settledMs(nowMs));
    // A fallback node forgets its parts when it has handed them off.
    const holder = actor === this.name.actor ? actor : undefined;
    const setting = {
      readAgeMs: plan.readAgeMs ?? 0,
      properties,
      context,
      actor,
      counter,
      nowMs,
      settledHlc,
      holder,
      attempt,
    };
    const offer = plan.secondOffer;
    return offer === undefined ? setting : { ...setting, hlc: offer.offeredHlc + 1 };
  }

  private carryOut(
    place: KeyPlace,
    request: WriteRequest,
    { after, seen, seenHlc, conflictDropped, isUnread, counter }: WriteDecision,
    { actor, nowMs, counter: offeredCounter }: WriteSetting,
    retryKey: Uint8Array | undefined,
    plan: MintPlan,
    stored: StoreRead | undefined,
  ): MintOutcome {
    // A write may have taken several dots.
    this.clock.last = Math.max(this.clock.last, counter);
    const isUnused = request.isContextUnused === true && retryKey === undefined;
    const { tokens } = this.answers;
    const context = isUnused
      ? ""
      : tokens.encode(place.fingerprint, boundContext(seen, after), seenHlc);
    // The response waits for the sync, so it must not point into storage. The new value belongs to the request.
    const isOwned = request.kind === "patch" && stored !== undefined;
    const record = isOwned ? after : ownedRecord(after, request.value);
    const answer = this.answers.record(place, record, nowMs, conflictDropped);
    let side: StoredSide | undefined;
    if (retryKey !== undefined) {
      const expiresAtMs = nowMs + IDEMPOTENCY_WINDOW_MS;
      const first = { expiresAtMs, actor, counter, conflictDropped, context, record };
      side = { key: retryKey, value: encodeRemembered(request, first) };
      if (plan.isConditional === true) side = withReceipt(side, this.writer.views.view.self);
    }
    const encoded = this.encode(after);
    refuseOversized(encoded.length, side?.value.length ?? 0, siblingCount(after));
    const durable =
      plan.shared?.add(place, stored?.value, encoded, side, true) ??
      this.writer.write(place, stored?.value, encoded, side, plan);
    const counts = plan.shared?.countsFor(this.counters) ?? this.counters;
    if (counter >= offeredCounter) counts.minted++;
    counts.conflictsDropped += conflictDropped;
    if (isUnread) counts.replacedUnread++;
    return { kind: "minted", answer, context, record, encoded, side, durable, result: EMPTY_BYTES };
  }

  private replay(
    place: KeyPlace,
    request: WriteRequest,
    key: Uint8Array,
    nowMs: number,
    plan: MintPlan,
  ): MintOutcome | undefined {
    const stored = this.store.get(key);
    if (stored === undefined) return undefined;
    const first = recallStored(stored.value, request, nowMs);
    if (first === undefined) return undefined;
    if (first instanceof HutchError) return this.refuse(first, stored);
    const side = { key, value: stored.value.slice() };
    if (request.kind === "patch") return this.replayChange(place, first, side, nowMs, plan);
    const record = ownedRecord(first.record, request.value);
    const mintedAtMs = first.expiresAtMs - IDEMPOTENCY_WINDOW_MS;
    const answer = this.answers.record(place, record, mintedAtMs, first.conflictDropped);
    this.counters.replayed++;
    const durable = this.store.whenDurable(stored.sequence);
    const { context } = first;
    return {
      kind: "replayed",
      answer,
      context,
      record,
      encoded: EMPTY_BYTES,
      side,
      durable,
      result: EMPTY_BYTES,
    };
  }

  /** The response is the current value, which must already include the update. */
  private replayChange(
    place: KeyPlace,
    { actor, counter }: RememberedWrite,
    side: SideEntry,
    nowMs: number,
    { before }: WritePlan,
  ): MintOutcome {
    const stored = before === undefined ? this.read(place) : undefined;
    const state = before ?? (stored === undefined ? [] : decodeStored(stored.value));
    if ((entryOf(state, actor)?.counterMax ?? 0) < counter)
      return this.refuse(changeNotHere(), stored);
    this.counters.replayed++;
    const record = ownedRecord(state, EMPTY_BYTES);
    const answer = this.answers.record(place, record, nowMs);
    const durable = stored && this.store.whenDurable(stored.sequence);
    const { context } = answer;
    return {
      kind: "replayed",
      answer,
      context,
      record,
      encoded: EMPTY_BYTES,
      side,
      durable,
      result: EMPTY_BYTES,
    };
  }

  private refuse(error: HutchError, stored: StoreRead | undefined): MintOutcome {
    this.counters.refused++;
    const durable = stored && this.store.whenDurable(stored.sequence);
    return { kind: "refused", error, durable };
  }

  private tooManySiblings(place: KeyPlace, before: Record, nowMs: number): HutchError {
    const { context } = this.answers.record(place, before, nowMs);
    const siblings = siblingCount(before);
    return new HutchError(
      "too-many-siblings",
      `Cannot add a sibling: the key has ${siblings}; write with the context of a read`,
      { data: { siblings, siblingsMax: place.bucket.properties.siblingsMax, context } },
    );
  }

  /**
   * Joins `incoming` with what is stored. Limits on siblings do not apply: replicas must be able to converge. Throws
   * `clock-skew` for timestamps that are too far ahead. Settles when the result is durable; joining the same state
   * again writes nothing.
   */
  merge(
    place: KeyPlace,
    incoming: Record,
    options: MergeOptions = PLAIN_MERGE,
    shared?: SharedBatch,
  ): Promise<void> | undefined {
    try {
      return this.mergeUnverified(place, incoming, options, shared);
    } catch (thrown) {
      return this.consider(thrown, place, incoming, options);
    }
  }

  /**
   * `merge` for callers that continue with the state. Resolves as soon as the state is applied locally, which for a
   * suspect state is after the other replicas have been asked. Later local writes follow it in the write-ahead log, so
   * they cannot be durable before it.
   */
  async mergeAhead(
    place: KeyPlace,
    incoming: Record,
    options: MergeOptions,
  ): Promise<{ readonly durable: Promise<void> | undefined }> {
    try {
      return { durable: this.mergeUnverified(place, incoming, options) };
    } catch (thrown) {
      await this.consider(thrown, place, incoming, options);
      return { durable: undefined };
    }
  }

  /** Throws `suspect-state` if the other replicas have to verify the state. */
  private mergeUnverified(
    place: KeyPlace,
    incoming: Record,
    options: MergeOptions,
    shared?: SharedBatch,
  ): Promise<void> | undefined {
    const { stored, after } = this.join(place, incoming, options);
    if (after === undefined) return this.store.whenDurable(stored!.sequence); // an equal record is stored
    let { side } = options;
    if (side !== undefined && options.isConditional === true)
      side = withReceipt(side, this.writer.views.view.self);
    return (
      shared?.add(place, stored?.value, after, side, false) ??
      this.writer.write(place, stored?.value, after, side)
    );
  }

  private consider(
    thrown: unknown,
    place: KeyPlace,
    incoming: Record,
    options: MergeOptions,
  ): Promise<void> {
    if (this.gate === undefined || !isSuspectState(thrown)) throw thrown;
    return this.gate.consider(place, unabridged(incoming, options), options);
  }

  /**
   * Computes the record that `merge` would store, for callers that put many records in one batch (`merge-many.ts`) with
   * no `await` in between. Throws as `merge` does, and `suspect-state` if `merge` would ask the other replicas.
   */
  join(place: KeyPlace, incoming: Record, options: MergeOptions): JoinedState {
    this.witness(incoming, options.isFromPeer === true);
    const stored = this.storedFor(place, options);
    const { encoded, side } = options;
    collectForMerge(this.limits.memory, (stored?.value.length ?? 0) + (encoded?.length ?? 0));
    // In the common case the incoming bytes replace the stored ones. No stored state makes a harmless state suspect.
    const isNewer =
      stored !== undefined && encoded !== undefined && supersedes(encoded, stored.value);
    if (options.isConditional === true && stored !== undefined && !isNewer)
      this.expectNoRival(stored, incoming, side);
    if (!isNewer || this.gate?.isSuspect(place.partition, NO_STATE, incoming) === true)
      return (
        this.joinAbridged(place, stored, incoming, options) ??
        this.joinDecoded(place, stored, unabridged(incoming, options), options)
      );
    this.counters.merged++;
    refuseOversized(encoded.length, side?.value.length ?? 0, 1);
    return { stored, after: encoded };
  }

  private expectNoRival(stored: StoreRead, incoming: Record, side: SideEntry | undefined): void {
    if (!hasRival(decodeStored(stored.value, decodeAbridged), incoming, side)) return;
    if (side === undefined || !wasAccepted(this.store, side, this.writer.views.view.self))
      throw notAsExpected();
  }

  /** Takes the bytes of an updated set as they are, if the stored state adds nothing to them. */
  private joinAbridged(
    place: KeyPlace,
    stored: StoreRead | undefined,
    incoming: Record,
    { encoded, side, isVerified }: MergeOptions,
  ): JoinedState | undefined {
    if (stored === undefined || encoded === undefined || !isAbridged(incoming)) return undefined;
    if (place.bucket.properties.conflicts === "lww" || !absorbs(encoded, stored.value))
      return undefined;
    if (isVerified !== true && this.gate?.isSuspect(place.partition, NO_STATE, incoming) === true)
      this.checkNotSuspect(place, decodeStored(stored.value, decodeAbridged), incoming);
    if (side === undefined && equalBytes(encoded, stored.value))
      return { stored, after: undefined };
    this.counters.merged++;
    refuseOversized(encoded.length, side?.value.length ?? 0, siblingCount(incoming));
    return { stored, after: encoded };
  }

  private joinDecoded(
    place: KeyPlace,
    stored: StoreRead | undefined,
    incoming: Record,
    options: MergeOptions,
  ): JoinedState {
    const before = stored === undefined ? [] : decodeStored(stored.value);
    if (options.isVerified !== true) this.checkNotSuspect(place, before, incoming);
    // The read before a command mostly brings the stored record back.
    const sent =
      options.side === undefined && valueCount(before) === 1 ? options.encoded : undefined;
    if (sent !== undefined && equalBytes(sent, stored!.value)) return { stored, after: undefined };
    const merged = merge(before, incoming);
    const joined = withoutDuplicates(merged);
    const after = place.bucket.properties.conflicts === "lww" ? collapse(joined) : joined;
    if (options.observer !== undefined && valueCount(after) > 1)
      options.observer.holdsUnseen = holdsEarlierUnseen(after, incoming);
    const isIncoming = stored === undefined ? after === merged : isSameValue(after, incoming);
    const bytes = (isIncoming ? options.encoded : undefined) ?? this.encode(after);
    if (stored !== undefined && options.side === undefined && equalBytes(bytes, stored.value))
      return { stored, after: undefined };
    const conflictDropped = valueCount(joined) - valueCount(after);
    this.counters.conflictsDropped += conflictDropped;
    if (options.tally !== undefined) options.tally.conflictDropped += conflictDropped;
    this.counters.merged++;
    refuseOversized(bytes.length, options.side?.value.length ?? 0, siblingCount(after));
    return { stored, after: bytes };
  }

  /** A healing merge treats a corrupt local record as absent. */
  private storedFor(place: KeyPlace, options: MergeOptions): StoreRead | undefined {
    if (options.isHealing !== true) return this.read(place);
    return attempt(CorruptionError, () => this.store.get(place.internalKey));
  }

  /** Advances the clock to a remote timestamp, unless that is too far ahead. */
  observe(hlc: number): Observation {
    return this.clock.observe(hlc, this.answers.trusted.nowMs(), this.limits.driftMaxMs);
  }

  /** Sets the clock back, under a new actor so that no dot is used twice. Resolves when the ceiling is durable. */
  async setClockBack(hlc: number): Promise<void> {
    this.name.renew();
    this.clock.last = this.clock.floor = hlc;
    await this.writer.rewriteCeiling();
  }

  /**
   * Advances the clock to the timestamps of a remote state. Throws `clock-skew`, or `bad-dot` for a peer's state.
   *
   * A node with a verified time stores a peer's state from the future, and leaves its clock alone: the write was
   * stamped by a wrong clock that no majority heard, and may have been acknowledged.
   */
  witness(incoming: Record, isFromPeer: boolean): void {
    const greatest = newestTick(incoming);
    const before = this.clock.last;
    const observation = this.observe(greatest);
    if (observation === "adopted-with-drift") this.warnings.warn("clock_drift", { hlc: greatest });
    if (observation === "rejected" && !(isFromPeer && this.answers.trusted.isVerified))
      throw fromTheFuture(this.limits.driftMaxMs);
    if (isFromPeer) this.checkNotFromFuture(incoming, before);
  }

  /**
   * The time until the local clock reaches all timestamps of the state, or 0 if it has. Throws `clock-skew` if the
   * state is too far ahead.
   */
  msUntil(record: Record): number {
    const { driftMaxMs } = this.limits;
    const ms = this.clock.msUntil(newestTick(record), this.answers.trusted.nowMs());
    if (ms > driftMaxMs) throw fromTheFuture(driftMaxMs);
    return ms;
  }

  private checkNotSuspect({ partition }: KeyPlace, before: Record, incoming: Record): void {
    if (this.gate?.isSuspect(partition, before, incoming) !== true) return;
    throw new HutchError(
      "suspect-state",
      "Cannot merge the state: it is older than tombstones that were collected, and the other " +
        "replicas have not been asked about it",
      { retry: "safe" },
    );
  }

  /** This clock assigned every dot of the local actor, so a dot above it is an error of the sender. */
  private checkNotFromFuture(incoming: Record, lastTick: number): void {
    const own = entryOf(incoming, this.name.actor);
    if (own === undefined || own.counterMax <= lastTick) return;
    this.clock.last = lastTick;
    this.logger.error("own_dot_from_the_future", { counter: own.counterMax });
    throw new HutchError(
      "bad-dot",
      "Cannot merge the state: it has a dot that was never given out",
    );
  }

  /** The caller owns the bytes. An oversized scratch buffer is never reused, so it needs no copy. */
  private encode(record: Record): Uint8Array {
    if (this.scratch.buffer.length > SCRATCH_BYTES_MAX) this.scratch = new ByteWriter(4096);
    this.scratch.reset();
    encodeRecord(this.scratch, record);
    return this.scratch.length > SCRATCH_BYTES_MAX ? this.scratch.view() : this.scratch.finish();
  }
}

/**
 * Decodes the stored record as the base of a write. A CRDT update keeps most of it, and one copy of the whole is
 * cheaper than a copy of each piece.
 */
function writtenOn(request: WriteRequest, { value }: StoreRead): Record {
  if (request.kind !== "patch") return decodeStored(value);
  if (value.length < ABRIDGED_BYTES_MIN) return decodeStored(value.slice());
  // `decideChange` reports a malformed change.
  const change = attempt(HutchError, () => decodeChange(request.value));
  return decodeStored(value.slice(), (bytes) => decodeAbridged(bytes, change));
}

function unabridged(incoming: Record, { encoded }: MergeOptions): Record {
  return isAbridged(incoming) ? decodeRecord(encoded ?? encodeState(incoming)) : incoming;
}

/** True if the result of a merge is the incoming state, and that has one value. */
function isSameValue(after: Record, incoming: Record): boolean {
  const only = onlyPayloadOf(incoming);
  return only !== undefined && only === onlyPayloadOf(after) && knowsAll(incoming, after);
}
