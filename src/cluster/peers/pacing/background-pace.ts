/**
 * How much of the node background work may take: one per node, shared by all that compares, streams, rebuilds and
 * collects. Such work runs in slices of a millisecond or so and calls `rest` after each.
 *
 *   share of time    1 with no clients about, falling in a straight line to `SHARE_MIN` as the node gets busy: never to
 *                    nothing, or a busy cluster would stay unequal for ever
 *                    1 as well while clients wait for a quorum that only catching up can bring back
 *                    1 as well while a node without clients sends or stores a shipment, which makes its loop late
 *   busy             the largest of: the time in which the event loop is not idle, without this work; its lateness; the
 *                    time of the log's syncs; each as a part of what counts as full. A simulated loop takes no time, so
 *                    the operations of clients stand for it there
 *   bytes a second   at most `bytesPerSecond` times the share, on the network and the disks: what
 *                    one node streams, several others write
 *
 * All workers spend from one account. After w ms of work at share s the account is closed for w (1 - s) / s ms, counted
 * from where the last work closed it, so any number of workers together keep to the share. Rests shorter than a timer
 * can be are saved up; then only the turn is given.
 */
import type { Clock } from "../../../ports/clock.ts";
import { Pace } from "./pace.ts";

/** Background work never takes more of a busy node, and never less. */
export const SHARE_MIN = 0.1;
export const REPAIR_BYTES_PER_SECOND = 64 * 1024 * 1024;
/** A node is busy if its event loop runs, or waits for a core, for this part of the time. */
const USED_BUSY = 0.8;
/** A mean sync up to the first time is that of an idle disk, and from the second on that of a busy one. */
const SYNC_IDLE_MS = 5;
const SYNC_BUSY_MS = 25;
/** Where the clock cannot measure the loop, so many operations under way, or so many a second, make a node busy. */
const IN_FLIGHT_BUSY = 8;
const OPERATIONS_PER_SECOND_BUSY = 300;
const LATE_BUSY_MS = 12;
const OPERATIONS_PER_SECOND_IDLE = 1;
/** What a timer is late on an idle machine. */
const LATE_IDLE_MS = 3;
/** Rates are taken over at least this time. */
const SAMPLE_MS = 100;
/** Weight of the newest sample. */
const SMOOTHING = 0.3;
/** Shorter rests are saved up: timers are no finer. */
const REST_MS_MIN = 1;
/**
 * Longest single rest, and most that is owed: a slice that took unreasonably long does not stop the work for minutes.
 */
export const REST_MS_MAX = 5000;

/** What clients want of this node. */
export interface ForegroundLoad {
  /** Operations under way. */
  readonly inFlight: number;
  /** Operations so far. */
  readonly operations: number;
  /** Clients cannot be served before a node has caught up, so making room for them would only prolong that. */
  awaitsQuorum?(): boolean;
  /** The syncs of the log so far. */
  syncs?(): { readonly count: number; readonly sumMs: number };
}

export class BackgroundPace {
  private readonly clock: Clock;
  private readonly load: ForegroundLoad;
  private readonly bytesPerSecond: number;
  private readonly bytesPace = new Pace();
  /** From when on the account is open again. */
  private openAtMs = -Infinity;
  /** Owed, and too short for a timer so far. */
  private savedMs = 0;
  private sampledAtMs: number;
  private totals: Totals;
  private perSecond = 0;
  private used = 0;
  private syncMs = 0;
  private lateMs = 0;
  /** That this node is sending or storing (`shipping/ship-sender.ts`). */
  shipments = 0;
  /** ms of work and of rest so far, and bytes. */
  readonly counters = { workMs: 0, restMs: 0, bytes: 0 };

  constructor(clock: Clock, load: ForegroundLoad, bytesPerSecond = REPAIR_BYTES_PER_SECOND) {
    this.clock = clock;
    this.load = load;
    this.bytesPerSecond = bytesPerSecond;
    this.sampledAtMs = this.clock.monoMs();
    this.totals = {
      operations: load.operations,
      usedMs: clock.busyMs?.() ?? 0,
      syncCount: 0,
      syncMs: 0,
    };
  }

  /** The part of the time that background work may take now, `SHARE_MIN` to 1. */
  get share(): number {
    const { inFlight, operations } = this.load;
    this.sample(operations);
    if (this.load.awaitsQuorum?.() === true) return 1;
    const hasNoClients = inFlight === 0 && this.perSecond < OPERATIONS_PER_SECOND_IDLE;
    if (this.shipments > 0 && hasNoClients) return 1;
    const late = Math.max(0, this.lateMs - LATE_IDLE_MS) / (LATE_BUSY_MS - LATE_IDLE_MS);
    const estimated = Math.max(
      inFlight / IN_FLIGHT_BUSY,
      this.perSecond / OPERATIONS_PER_SECOND_BUSY,
    );
    const disk = (this.syncMs - SYNC_IDLE_MS) / (SYNC_BUSY_MS - SYNC_IDLE_MS);
    const measured = hasNoClients ? 0 : Math.max(this.used / USED_BUSY, disk);
    const busy = Math.min(
      1,
      Math.max(this.clock.busyMs === undefined ? estimated : measured, late),
    );
    return 1 - (1 - SHARE_MIN) * busy;
  }

  /**
   * Settles when the next slice may begin; always in a later turn.
   * @param bytes sent, received or read from disk by the slice
   */
  async rest(workMs: number, bytes: number): Promise<void> {
    const nowMs = this.clock.monoMs();
    const waitMs = Math.max(this.forWork(workMs, nowMs), this.forBytes(bytes, nowMs));
    this.counters.workMs += workMs;
    this.counters.bytes += bytes;
    const restMs = waitMs < REST_MS_MIN ? 0 : Math.min(waitMs, REST_MS_MAX);
    await this.clock.sleep(restMs);
    const passedMs = this.clock.monoMs() - nowMs;
    this.counters.restMs += passedMs;
    this.lateMs += SMOOTHING * (Math.max(0, passedMs - restMs) - this.lateMs);
  }

  private forWork(workMs: number, nowMs: number): number {
    const { share } = this;
    this.savedMs += (workMs * (1 - share)) / share;
    if (this.savedMs >= REST_MS_MIN) {
      // Others may have closed it before this slice began.
      const fromMs = Math.max(this.openAtMs, nowMs - workMs) + workMs;
      this.openAtMs = Math.min(fromMs + this.savedMs, nowMs + REST_MS_MAX);
      this.savedMs = 0;
    }
    return this.openAtMs - nowMs;
  }

  private forBytes(bytes: number, nowMs: number): number {
    if (bytes === 0) return 0;
    return this.bytesPace.spend(bytes, this.bytesPerSecond * this.share, nowMs);
  }

  private sample(operations: number): void {
    const nowMs = this.clock.monoMs();
    const passedMs = nowMs - this.sampledAtMs;
    if (passedMs < SAMPLE_MS) return;
    const before = this.totals;
    const now = (this.totals = this.totalsAt(operations));
    const perSecond = ((operations - before.operations) * 1000) / passedMs;
    const syncMs = (now.syncMs - before.syncMs) / Math.max(1, now.syncCount - before.syncCount);
    // A long time without a question says everything by itself.
    const weight = passedMs > 10 * SAMPLE_MS ? 1 : SMOOTHING;
    this.perSecond += weight * (perSecond - this.perSecond);
    this.used += weight * ((now.usedMs - before.usedMs) / passedMs - this.used);
    this.syncMs += weight * (syncMs - this.syncMs);
    this.sampledAtMs = nowMs;
  }

  private totalsAt(operations: number): Totals {
    const busyMs = this.clock.busyMs?.();
    if (busyMs === undefined) return { ...this.totals, operations };
    const { count: syncCount = 0, sumMs: syncMs = 0 } = this.load.syncs?.() ?? {};
    return { operations, usedMs: busyMs - this.counters.workMs, syncCount, syncMs };
  }
}

interface Totals {
  readonly operations: number;
  readonly usedMs: number;
  readonly syncCount: number;
  readonly syncMs: number;
}
