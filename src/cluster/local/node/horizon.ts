/**
 * The horizon as this node knows it (docs/internals/decisions/tombstones.md). The rounds of `cluster/repair/horizon/`
 * advance it, and everything that forgets the past waits for it.
 *
 * Invariant: every write before the horizon has reached all replicas of its key, and no member that has kept its disk
 * holds a hint from before that was so. An earlier horizon is always true as well, so a lost one starts at 0.
 * A full replica may lack the states that `disk-reserve.ts` lets it go without.
 *
 * The GC floors stay behind the horizon, so a member that has kept its disk never has a write refused, quarantined or
 * discarded because of its age.
 *
 * Besides tombstones, these wait for it:
 * - The memo of a removed counter and the entry of a deleted bucket wait for `gc-delay` and for the horizon of the
 *   round before, so that competing increments have arrived too.
 * - Unreferenced chunks wait until the horizon has passed half of their `gc-delay`, by which time their upload has
 *   ended.
 * - A session stops requiring a version that is older than `gc-delay` and precedes the horizon, because its key may
 *   have been collected. A node that knows no horizon goes by its highest GC floor that was not assumed after
 *   corruption. If that floor lags, the session gets `session-unsatisfied` until the first round ends.
 * - A tombstone of a linked bucket waits for the horizon of every cluster.
 */
import { attempt, CorruptionError } from "../../../base/errors.ts";
import {
  type Message,
  type ValueOf,
  message,
  struct,
  varint,
} from "../../../base/encoding/message-table.ts";
import { wallMsOfHlc } from "../../../causality/hlc.ts";
import type { Record } from "../../../causality/record.ts";
import { type Store, WriteBatch } from "../../../storage/store.ts";
import { OwnTable } from "../keyspace/own-table.ts";
import { ownEntry } from "../keyspace/replica-store.ts";
import type { ViewHolder } from "../view/view-holder.ts";
import type { NodeConfig } from "./node-config.ts";

export const HORIZON = new OwnTable("horizon", { afterDamage: "rewritten", afterRestore: "kept" });
/** The result of one round, in Unix ms. */
export const HORIZON_TIMES = struct({
  /** The horizon itself. */
  writesMs: varint,
  /** The horizon before that round. The writes that competed with one before it are on all replicas too. */
  earlierMs: varint,
});
export type HorizonTimes = ValueOf<typeof HORIZON_TIMES>;
const ENTRY: Message<HorizonTimes> = message(HORIZON_TIMES, 1);
/** Six weeks of hourly rounds. Beyond that, the oldest one that is remembered stands for the earlier ones. */
const PAST_HORIZONS_MAX = 1024;
const GRACES_PER_DELAY = 8;
const NO_HORIZON: HorizonTimes = { writesMs: 0, earlierMs: 0 };

interface Parts {
  readonly store: Store;
  readonly views: Pick<ViewHolder, "view">;
  readonly config: Pick<NodeConfig, "gcDelayMs" | "driftMaxMs">;
  nowMs(): number;
}

export class Horizon {
  times: HorizonTimes;
  /** The disk may have been rolled back before this start, and `rollback-check.ts` has no answer yet. */
  isDiskInDoubt = false;
  /** The highest GC floor that was not assumed by age, as a hybrid timestamp. It is behind the cluster's horizon. */
  provenFloor = 0;
  /** Keeps dead records behind the horizon until a recovery point can have seen them (`tombstone-hold.ts`). */
  hold: { keeps(sequence: number): boolean } | undefined = undefined;
  /** The earlier horizons of this process, each with the store's sequence number at its replacement. */
  readonly #past: { readonly writesMs: number; readonly untilSequence: number }[] = [];
  readonly #parts: Parts;
  /** Until then, tombstones may have been collected without this node's knowing a horizon. */
  readonly #unknownUntilMs: number;
  /** The latest time that this disk has seen as a member's. `undefined` until the node has read that at its start. */
  #presentMs: number | undefined;

  constructor(parts: Parts) {
    this.#parts = parts;
    const stored = attempt(CorruptionError, () => ownEntry(parts.store, HORIZON.start, ENTRY));
    this.times = stored ?? NO_HORIZON;
    this.#unknownUntilMs = parts.nowMs();
  }

  notePresence(atMs: number): void {
    this.#presentMs = Math.max(this.#presentMs ?? 0, atMs);
  }

  /** No round counts without a member that stays, so a horizon that has passed its disk proves a rollback. */
  hasPassedDisk(times: HorizonTimes): boolean {
    return times.writesMs > (this.#presentMs ?? Infinity) && !this.#isAhead(times);
  }

  get mayHavePassedDisk(): boolean {
    return this.#parts.nowMs() - this.graceMs > (this.#presentMs ?? Infinity);
  }

  /** No tombstone from this time on has been collected, as far as this node can tell. */
  get collectedBeforeMs(): number {
    const { gcDelayMs, driftMaxMs } = this.#parts.config;
    // The node with the fastest clock may have collected first.
    const agedMs = this.#parts.nowMs() - gcDelayMs + driftMaxMs;
    // Age alone proves nothing, because the only copy of an old write may still be on its way.
    const floorMs = this.provenFloor && wallMsOfHlc(this.provenFloor) + 1;
    return Math.min(agedMs, this.reachedMs || floorMs);
  }

  get isAwaited(): boolean {
    return this.#parts.views.view.planned.size > 1;
  }

  /** Unix ms; `Infinity` where there is no horizon to wait for. */
  get reachedMs(): number {
    return this.isAwaited ? this.times.writesMs : Infinity;
  }

  /** True if the horizon, and not `gc-delay`, is what collection waits for. */
  get isOverdue(): boolean {
    const sinceMs = this.reachedMs || this.#unknownUntilMs;
    return sinceMs < this.#parts.nowMs() - this.#parts.config.gcDelayMs;
  }

  /**
   * A write before this time had reached all replicas when the store was at `sequence`. A new node that knew no
   * horizon then assumes that of the writes that were older than `gc-delay` at its start. Any other assumes nothing.
   */
  reachedMsAt(sequence: number): number {
    if (!this.isAwaited) return Infinity;
    const then = this.#past.find(({ untilSequence }) => sequence < untilSequence) ?? this.times;
    const { store, config } = this.#parts;
    return then.writesMs || (store.isNew ? this.#unknownUntilMs - config.gcDelayMs : 0);
  }

  /** A removal before this time may be forgotten: it is older than `gc-delay`, and so is all that competed with it. */
  settledMs(nowMs: number): number {
    const earlierMs = this.isAwaited ? this.times.earlierMs : Infinity;
    return Math.max(0, Math.min(nowMs - this.#parts.config.gcDelayMs, earlierMs));
  }

  /** The horizon stays this far behind the clocks and the hints, so that a recent version can still be imported. */
  get graceMs(): number {
    return this.#parts.config.gcDelayMs / GRACES_PER_DELAY;
  }

  /** False if a hint that is made for this state now keeps the horizon before all its versions. */
  mayHavePassed(record: Record): boolean {
    const recentMs = this.#parts.nowMs() - this.graceMs / 2;
    return this.isAwaited && record.some(({ counterMax }) => wallMsOfHlc(counterMax) < recentMs);
  }

  /** Adopts a later horizon. It is true whether or not the disk takes it. */
  async learn(times: HorizonTimes): Promise<void> {
    if (times.writesMs <= this.times.writesMs || this.#isAhead(times)) return;
    const untilSequence = this.#parts.store.lastSequence;
    this.#past.push({ writesMs: this.times.writesMs, untilSequence });
    if (this.#past.length > PAST_HORIZONS_MAX) this.#past.shift();
    this.times = times;
    await this.save();
  }

  /** If all clocks were ahead and have been set back, new writes may precede the horizon. */
  async dropIfAhead(): Promise<void> {
    if (!this.#isAhead(this.times)) return;
    this.times = NO_HORIZON;
    await this.save();
  }

  #isAhead({ writesMs }: HorizonTimes): boolean {
    return writesMs > this.#parts.nowMs() + this.#parts.config.driftMaxMs;
  }

  async save(): Promise<void> {
    await this.#parts.store.apply(new WriteBatch().put(HORIZON.start, ENTRY.encode(this.times)));
  }
}
