/**
 * One node's copy of the keys it owns: the three verbs that everything else ends in.
 *
 *   read    the stored record
 *   mint    a client's write gets its dot here, exactly once
 *   merge   somebody else's state joins ours; mints nothing
 *
 * mint and merge read, decide and apply without an `await` in between. On one event loop that is the key lock: nobody
 * can see or change the key between `store.get` and `store.apply`. Ask `store.admit` before.
 *
 * The counter of a dot is a tick of the node-wide HLC, so it is never used twice while this process lives. Across a
 * restart the clock's ceiling, stored in the batch of a write that passes it, keeps the next life above this one.
 */
import { ByteWriter } from "../../base/byte-writer.ts";
import { EMPTY_BYTES, equalBytes } from "../../base/bytes.ts";
import { attempt, CorruptionError, HutchError } from "../../base/errors.ts";
import type { Actor } from "../../causality/actor.ts";
import { counterOf } from "../../causality/causal-context.ts";
import type { DecodedContext } from "../../causality/context-token.ts";
import { type HybridClock, hlcOfWallMs } from "../../causality/hlc.ts";
import { collapse } from "../../causality/lww.ts";
import { siblingCount } from "../../causality/pieces.ts";
import { type Record, encodeRecord } from "../../causality/record.ts";
import { entryOf, knowsAll, merge, valueCount } from "../../causality/siblings.ts";
import type { Logger } from "../../ports/logger.ts";
import type { WriteRequest } from "../../quorum/operation.ts";
import type { StoreRead, Store } from "../../storage/store.ts";
import type { KeyPlace } from "../buckets/bucket-properties.ts";
import { preconditionFailed } from "../../quorum/failed-condition.ts";
import { holds } from "./conditions.ts";
import {
  IDEMPOTENCY_WINDOW_MS,
  type RememberedWrite,
  encodeRemembered,
  idempotencyKeyOf,
} from "./idempotency.ts";
import type { KeyAnswer, KeyAnswers } from "./key-state.ts";
import type { MergeGate, MergeOptions } from "./merge-gate.ts";
import type { SideEntry } from "../peers/peer-messages.ts";
import { expectStorable, untilStorable } from "./merging-format.ts";
import type { ReplicaName } from "./replica-name.ts";
import { decideChange } from "./change-decision.ts";
import type { TurnWork } from "../../redis/turn-work.ts";
import { runCommand } from "./command-write.ts";
import type { WritePlan, RecordWriter } from "./record-writer.ts";
import {
  changeNotHere,
  fromTheFuture,
  newestTick,
  notAsExpected,
  notOwner,
  ownedRecord,
  recallStored,
  refuseOversized,
  isSuspectState,
  notHealedYet,
} from "./replica-rules.ts";
import { decodeStored } from "../keyspace/replica-store.ts";
import { type WriteDecision, type WriteSetting, decideWrite } from "./write-decision.ts";

/** Scratch above this size is given back after use. */
const SCRATCH_BYTES_MAX = 1024 * 1024;
/** Siblings of one key that are worth a warning. */
const SIBLINGS_WARN = 10;

/** The bytes that `WritePlan.addTo` was given, for keeps: scratch of that length is not used again. */
export function keptState(encoded: Uint8Array): Uint8Array {
  return encoded.length > SCRATCH_BYTES_MAX ? encoded : encoded.slice();
}

/** What a merge comes to. */
export interface JoinedState {
  readonly stored: StoreRead | undefined;
  /**
   * `undefined` where the stored state knows everything. A view that the next call overwrites, unless it is
   * `MergeOptions.encoded`.
   */
  readonly after: Uint8Array | undefined;
}

const ALONE: WritePlan = { actor: undefined, before: undefined };
const PLAIN_MERGE: MergeOptions = {};

/** What became of a `mint`. It may be kept: nothing in it points into storage. */
export type MintOutcome =
  | {
      /** `unchanged`: a command has read, and written nothing. */
      readonly kind: "minted" | "replayed" | "unchanged";
      readonly answer: KeyAnswer;
      /** Token of what the writer has seen. */
      readonly context: string;
      readonly record: Record;
      /** For the other owners: the memory of the request's `Idempotency-Key`. */
      readonly side: SideEntry | undefined;
      /** Settles when the write is durable, or the state that the result speaks of. */
      readonly durable: Promise<void> | undefined;
      /** Of a command; empty for other writes. */
      readonly result: Uint8Array;
    }
  | {
      readonly kind: "refused";
      readonly error: HutchError;
      /** Settles when the state that the refusal speaks of is durable. */
      readonly durable: Promise<void> | undefined;
    };

export interface ReplicaLimits {
  /** How far ahead of our clock a state from elsewhere may be. */
  readonly driftMaxMs: number;
  /** What was removed before that is known to all; `Infinity` for never. */
  readonly gcDelayMs: number;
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
    /** PUTs that took the place of a value of which their writers did not say to have read it. */
    replacedUnread: 0,
  };
  /** For what changes many records at once. */
  readonly writer: RecordWriter;
  /** Under which it mints. */
  readonly name: ReplicaName;
  /** Knows which absences are those of collected tombstones. */
  gate: MergeGate | undefined = undefined;
  /** Is the key among what a damaged disk has lost and is not healed yet? Its copy here counts for nothing then. */
  isLost: ((internalKey: Uint8Array) => boolean) | undefined = undefined;
  private readonly store: Store;
  private readonly answers: KeyAnswers;
  private readonly limits: ReplicaLimits;
  private readonly logger: Logger;
  private readonly turnWork: TurnWork;
  private scratch = new ByteWriter(4096);
  /** Settles with the last writes that were minted under the own name. */
  private minting: Promise<void> | undefined = undefined;

  constructor(
    writer: RecordWriter,
    name: ReplicaName,
    answers: KeyAnswers,
    limits: ReplicaLimits,
    logger: Logger,
    turnWork: TurnWork,
  ) {
    this.writer = writer;
    this.store = writer.store;
    this.clock = writer.clock;
    this.name = name;
    this.answers = answers;
    this.limits = limits;
    this.logger = logger;
    this.turnWork = turnWork;
  }

  read({ internalKey }: KeyPlace): StoreRead | undefined {
    if (this.isLost?.(internalKey) === true) throw notHealedYet();
    return this.store.get(internalKey);
  }

  /**
   * Throws `bad-context`, `context-mismatch`, `data-corrupt`, `disk-full` and what else keeps a write from being tried.
   */
  mint(
    place: KeyPlace,
    request: WriteRequest,
    nowMs: number,
    plan: WritePlan = ALONE,
  ): MintOutcome {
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
    const setting = this.settingOf(before, place, context, nowMs, plan.actor ?? this.name.actor);
    const decide = request.kind === "patch" ? decideChange : decideWrite;
    const decision = decide(before, request, setting);
    if (decision instanceof HutchError) return this.refuse(decision, stored);
    const count = siblingCount(decision.after);
    if (count > properties.siblingsMax && count > siblingCount(before))
      return this.refuse(this.tooManySiblings(place, before, nowMs), stored);
    if (count === SIBLINGS_WARN)
      this.logger.warn("many_siblings", { bucket: place.bucket.name, siblings: count });
    return this.carryOut(place, request, decision, setting, retryKey, plan, stored);
  }

  /** The command sees the state on which its write is decided: no `await` stands between. */
  private mintCommand(
    place: KeyPlace,
    request: WriteRequest,
    nowMs: number,
    plan: WritePlan,
    before: Record,
    stored: StoreRead | undefined,
  ): MintOutcome {
    const answer = this.answers.record(place, before, nowMs);
    const seed = `${nowMs}/${this.clock.last}`;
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
      return { kind: "unchanged", answer, context, record: [], side, result, durable };
    }
    const setting = this.settingOf(before, place, undefined, nowMs, this.name.actor);
    const decision = decideWrite(before, change, setting);
    const write = this.carryOut(place, change, decision, setting, undefined, plan, stored);
    return write.kind === "minted" ? { ...write, result } : write;
  }

  private settingOf(
    before: Record,
    { bucket }: KeyPlace,
    context: DecodedContext | undefined,
    nowMs: number,
    actor: Actor,
  ): WriteSetting {
    const held = entryOf(before, actor)?.counterMax ?? 0;
    const claimed = context === undefined ? 0 : counterOf(context, actor);
    const counter = this.clock.tick(nowMs, Math.max(held, claimed));
    const settledHlc = hlcOfWallMs(nowMs - this.limits.gcDelayMs);
    const { properties } = bucket;
    return { properties, context, actor, counter, nowMs, settledHlc };
  }

  private carryOut(
    place: KeyPlace,
    request: WriteRequest,
    { after, seen, seenHlc, conflictDropped, isUnread, counter }: WriteDecision,
    { actor, nowMs }: WriteSetting,
    retryKey: Uint8Array | undefined,
    plan: WritePlan,
    stored: StoreRead | undefined,
  ): MintOutcome {
    // A write may have taken several dots.
    this.clock.last = Math.max(this.clock.last, counter);
    const context = this.answers.tokens.encode(place.fingerprint, seen, seenHlc);
    // An answer waits for the disk, so it must not point into storage; the new value is the request's own.
    const isOwned = request.kind === "patch" && stored !== undefined;
    const record = isOwned ? after : ownedRecord(after, request.value);
    const answer = this.answers.record(place, record, nowMs, conflictDropped);
    let side: SideEntry | undefined;
    if (retryKey !== undefined) {
      const expiresAtMs = nowMs + IDEMPOTENCY_WINDOW_MS;
      const first = { expiresAtMs, actor, counter, conflictDropped, context, record };
      side = { key: retryKey, value: encodeRemembered(request, first) };
    }
    const bytes = this.encode(after);
    refuseOversized(bytes.length, side?.value.length ?? 0, siblingCount(after));
    const durable = this.writer.write(place, stored?.value, bytes, side, plan);
    if (plan.actor === undefined) this.watchName(durable);
    this.counters.minted++;
    this.counters.conflictsDropped += conflictDropped;
    if (isUnread) this.counters.replacedUnread++;
    return { kind: "minted", answer, context, record, side, durable, result: EMPTY_BYTES };
  }

  /** What the disk takes back taints the name; one handler for all writes that end together. */
  private watchName(durable: Promise<void>): void {
    if (durable === this.minting) return;
    this.minting = durable;
    durable.catch(() => this.name.taint());
  }

  private replay(
    place: KeyPlace,
    request: WriteRequest,
    key: Uint8Array,
    nowMs: number,
    plan: WritePlan,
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
    return { kind: "replayed", answer, context, record, side, durable, result: EMPTY_BYTES };
  }

  /** The answer is the value of now; the change has to be in it. */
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
    return { kind: "replayed", answer, context, record, side, durable, result: EMPTY_BYTES };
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
      `Cannot add a sibling: the key has ${siblings}, want a write with the context of a read`,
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
  ): Promise<void> | undefined {
    const preparing = untilStorable(this.store, incoming);
    if (preparing !== undefined)
      return preparing.then(() => this.mergeLate(place, incoming, options));
    try {
      return this.mergeUnasked(place, incoming, options);
    } catch (thrown) {
      return this.consider(thrown, place, incoming, options);
    }
  }

  /** While the disk was prepared, the key may have gone to others and been dropped here. */
  private async mergeLate(place: KeyPlace, incoming: Record, options: MergeOptions): Promise<void> {
    const { view } = this.writer.views;
    if (!view.holdersOf(place).includes(view.self)) throw notOwner(view, place);
    await this.merge(place, incoming, options);
  }

  /**
   * `merge` for callers that go on with the state: settles as soon as it is part of what is here, which for a suspect
   * one is after the other owners have been asked. What is written here afterwards is behind it in the log, and so
   * durable only after it.
   */
  async mergeAhead(
    place: KeyPlace,
    incoming: Record,
    options: MergeOptions,
  ): Promise<{ readonly durable: Promise<void> | undefined }> {
    const preparing = untilStorable(this.store, incoming);
    if (preparing !== undefined) await preparing;
    try {
      return { durable: this.mergeUnasked(place, incoming, options) };
    } catch (thrown) {
      await this.consider(thrown, place, incoming, options);
      return { durable: undefined };
    }
  }

  /** Throws `suspect-state` for what the other owners have to be asked about. */
  private mergeUnasked(
    place: KeyPlace,
    incoming: Record,
    options: MergeOptions,
  ): Promise<void> | undefined {
    const { stored, after } = this.join(place, incoming, options);
    if (after === undefined) return this.store.whenDurable(stored!.sequence); // something is stored that is equal
    return this.writer.write(place, stored?.value, after, options.side);
  }

  private consider(
    thrown: unknown,
    place: KeyPlace,
    incoming: Record,
    options: MergeOptions,
  ): Promise<void> {
    if (this.gate === undefined || !isSuspectState(thrown)) throw thrown;
    return this.gate.consider(place, incoming, options);
  }

  /**
   * What `merge` would store, for callers that store many records in one batch (`merge-many.ts`): without an `await`
   * before that. Throws as `merge` does, and `suspect-state` where that would ask the other owners.
   */
  join(place: KeyPlace, incoming: Record, options: MergeOptions): JoinedState {
    expectStorable(this.store, incoming);
    this.witness(incoming, options.isFromPeer === true);
    const stored = this.storedFor(place, options);
    const before = stored === undefined ? [] : decodeStored(stored.value);
    if (options.isVerified !== true) this.checkNotSuspect(place, before, incoming);
    const joined = merge(before, incoming);
    const after = place.bucket.properties.conflicts === "lww" ? collapse(joined) : joined;
    const isKnown = stored === undefined && after === joined ? options.encoded : undefined;
    const bytes = isKnown ?? this.encode(after);
    if (stored !== undefined && options.side === undefined && equalBytes(bytes, stored.value))
      return { stored, after: undefined };
    if (options.isConditional === true && !knowsAll(incoming, before)) throw notAsExpected();
    const conflictDropped = valueCount(joined) - valueCount(after);
    this.counters.conflictsDropped += conflictDropped;
    if (options.tally !== undefined) options.tally.conflictDropped += conflictDropped;
    this.counters.merged++;
    refuseOversized(bytes.length, options.side?.value.length ?? 0, siblingCount(after));
    return { stored, after: bytes };
  }

  /** For the repair that brings it back, a copy that is lost here is absent. */
  private storedFor(place: KeyPlace, options: MergeOptions): StoreRead | undefined {
    if (options.isHealing !== true) return this.read(place);
    return attempt(CorruptionError, () => this.store.get(place.internalKey));
  }

  /** Takes note of the timestamps of a state from elsewhere; throws `clock-skew`, and `bad-dot` from a peer. */
  witness(incoming: Record, isFromPeer: boolean): void {
    const greatest = newestTick(incoming);
    const { driftMaxMs } = this.limits;
    const before = this.clock.last;
    const observation = this.clock.observe(greatest, this.answers.trusted.nowMs(), driftMaxMs);
    if (observation === "adopted-with-drift") this.logger.warn("clock_drift", { hlc: greatest });
    if (observation === "rejected") throw fromTheFuture(driftMaxMs);
    if (isFromPeer) this.checkNotFromFuture(incoming, before);
  }

  /**
   * How long until our clock comes to all timestamps of the state by itself; 0 where it has. Throws `clock-skew` where
   * it is too far ahead.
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
      "Cannot merge the state: it is older than deletions that were collected, and the other " +
        "owners have not been asked about it",
      { retry: "safe" },
    );
  }

  /** Every dot of our actor was given out by this clock; one above it is somebody else's mistake. */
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

  /** Into scratch that the next call overwrites; the store reads it before `apply` returns. */
  private encode(record: Record): Uint8Array {
    if (this.scratch.buffer.length > SCRATCH_BYTES_MAX) this.scratch = new ByteWriter(4096);
    this.scratch.reset();
    encodeRecord(this.scratch, record);
    return this.scratch.view();
  }
}

/**
 * What is stored, for a write to go on from. A change keeps most of it: one copy of all costs less than one of each
 * piece.
 */
function writtenOn({ kind }: WriteRequest, { value }: StoreRead): Record {
  return decodeStored(kind === "patch" ? value.slice() : value);
}
