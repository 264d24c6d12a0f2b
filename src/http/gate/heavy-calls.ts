/**
 * Admission in time instead of requests (docs/decisions/load.md#heavy-calls). Expensive calls wait here, before they
 * take a slot of `admission.ts`, so that only a few milliseconds of their work are in flight however many there are.
 *
 * A *lane* has the calls of one kind, token and bucket. Each call reports its cost (`quorum/call-cost.ts`), and the
 * next one is expected to cost as much as the recent ones.
 *
 * - The calls of a cheap lane pass by. A lane of an unknown cost begins with a few calls.
 * - The waiting lane that has had the least time goes next. A lane with nothing in flight need not wait for others.
 * - While calls wait and the node is idle, those in flight are waiting for disks or peers, so the budget grows.
 *
 * Invariant: the calls of a lane begin in their order of arrival, and a refused one has had no effect.
 */
import type { Clock, Timer } from "../../ports/clock.ts";
import type { CallTimes } from "./call-times.ts";

/** A cheaper call is no heavy one. */
export const HEAVY_MS = 0.5;
export const UNKNOWN_COST = -1;
/** The estimated work in flight, on a busy node and on an idle one. */
export const BUDGET_MS = { min: 8, max: 128 };
/** Once the calls of one turn of the event loop have cost this much, further ones count until the next turn. */
const TURN_MS_MAX = 16;
const ADAPT_EVERY_MS = 20;
/** It is low, because a node that shares its cores with others cannot use much more. */
const IDLE_SHARE = 0.3;
/** The first call of an unknown cost is presumed to be cheap, and each further one to take this long. */
const PRESUMED_MS = BUDGET_MS.min;
/** The weight of the last call in the cost of its lane. It falls slowly, because a lane may also have small keys. */
const SMOOTHING = { rise: 1 / 4, fall: 1 / 16 };
/** Beyond this many lanes with calls in flight, a further lane waits too. */
const RUNNING_LANES_MAX = 8;
/** A call counts for at most this long, so slow uploads and silent peers cannot keep the budget. */
const HELD_MS_MAX = 1000;
/** A very expensive call counts for this many times its cost instead. */
const HELD_COSTS_MAX = 50;
/** At this number, the costs of the lanes without calls are forgotten. */
const LANES_MAX = 4096;
/** Further calls are refused, unless their clients never are. */
export const HEAVY_WAITING_MAX = { calls: 4096, bytes: 64 * 1024 * 1024 };

export interface HeavyCall {
  /** Its cost, if the request tells it. */
  readonly costMs?: number | undefined;
  /** The bytes that the runtime holds for it meanwhile. */
  readonly bytes: number;
  /** `Infinity` for a client that is never refused. */
  readonly patienceMs: number;
  /** Its turn has come. It calls `end` once, with its cost or with `UNKNOWN_COST`. Does not throw. */
  begin(end: (costMs: number) => void, waitedMs: number): void;
  refuse(): void;
}

interface Waiter {
  readonly call: HeavyCall;
  readonly sinceMs: number;
  timer?: Timer;
}

export class CallLane {
  costMs: number | undefined = undefined;
  runningCount = 0;
  /** The time that it has had, on a scale that all lanes share. */
  servedMs = 0;
  readonly waiters = new Set<Waiter>();

  get isCheap(): boolean {
    return this.costMs !== undefined && this.costMs < HEAVY_MS && this.waiters.size === 0;
  }

  observe(costMs: number): void {
    const oldMs = this.costMs ?? costMs;
    this.costMs = oldMs + (costMs > oldMs ? SMOOTHING.rise : SMOOTHING.fall) * (costMs - oldMs);
  }
}

export class HeavyCalls {
  waitingCount = 0;
  readonly times: CallTimes;
  readonly #clock: Clock;
  /** By kind, so that a small request looks no further, and then by token and bucket. */
  readonly #lanes = new Map<string, Map<string, CallLane>>();
  readonly #waiting = new Set<CallLane>();
  #laneCount = 0;
  #waitingBytes = 0;
  #budgetMs = BUDGET_MS.min;
  #runningMs = 0;
  #runningLanes = 0;
  #servedMs = 0;
  #turn: { spentMs: number; readonly over: Promise<void> } | undefined;
  #isServing = false;
  #isAdapting = false;

  constructor(clock: Clock, times: CallTimes) {
    this.#clock = clock;
    this.times = times;
  }

  hasLanesOf(kind: string): boolean {
    return this.#lanes.has(kind);
  }

  find(kind: string, token: string, bucket: string): CallLane | undefined {
    return this.#lanes.get(kind)?.get(nameOf(token, bucket));
  }

  laneOf(kind: string, token: string, bucket: string): CallLane {
    return this.find(kind, token, bucket) ?? this.#addLane(kind, nameOf(token, bucket));
  }

  /** Calls `begin` or `refuse`, at once or later. */
  enter(lane: CallLane, call: HeavyCall): void {
    if (
      lane.waiters.size === 0 &&
      (this.#mayOvertake(lane) || (this.waitingCount === 0 && this.#hasRoom))
    )
      return this.#begin(lane, call, 0);
    const isFull =
      this.waitingCount >= HEAVY_WAITING_MAX.calls ||
      this.#waitingBytes + call.bytes > HEAVY_WAITING_MAX.bytes;
    if (isFull && call.patienceMs < Infinity) return call.refuse();
    const waiter: Waiter = { call, sinceMs: this.#clock.monoMs() };
    lane.waiters.add(waiter);
    this.#waiting.add(lane);
    this.waitingCount++;
    this.#waitingBytes += call.bytes;
    if (call.patienceMs < Infinity)
      waiter.timer = this.#clock.after(call.patienceMs, () => {
        this.#remove(lane, waiter);
        call.refuse();
      });
    if (!this.#isAdapting) this.#adaptLater();
  }

  /** Calls that wait for nothing are never in flight together, so one turn would run a whole crowd of them. */
  endInTurn(end: (costMs: number) => void, costMs: number): void {
    const turn = (this.#turn ??= {
      spentMs: 0,
      over: this.#clock.sleep(0).then(() => (this.#turn = undefined)),
    });
    turn.spentMs += Math.max(0, costMs);
    if (turn.spentMs <= TURN_MS_MAX) end(costMs);
    else void turn.over.then(() => end(costMs));
  }

  get #hasRoom(): boolean {
    return this.#runningMs < this.#budgetMs;
  }

  #mayOvertake({ costMs, runningCount }: CallLane): boolean {
    if (costMs !== undefined && costMs < HEAVY_MS) return true;
    return runningCount === 0 && this.#runningLanes < RUNNING_LANES_MAX;
  }

  #begin(lane: CallLane, call: HeavyCall, waitedMs: number): void {
    const heldMs = call.costMs ?? lane.costMs ?? (lane.runningCount === 0 ? 0 : PRESUMED_MS);
    this.#servedMs = Math.max(this.#servedMs, lane.servedMs);
    lane.servedMs = this.#servedMs + heldMs;
    this.#runningMs += heldMs;
    if (lane.runningCount++ === 0) this.#runningLanes++;
    let isHeld = true;
    const release = (): void => {
      if (!isHeld) return;
      isHeld = false;
      this.#runningMs -= heldMs;
      if (--lane.runningCount === 0) this.#runningLanes--;
      this.#serve();
    };
    const timer = this.#clock.after(Math.max(HELD_MS_MAX, HELD_COSTS_MAX * heldMs), release);
    const end = (costMs: number): void => {
      timer.cancel();
      // A call that has failed tells nothing about the others.
      if (costMs !== UNKNOWN_COST) lane.observe(call.costMs ?? costMs);
      release();
    };
    call.begin(end, waitedMs);
  }

  #serve(): void {
    if (this.#isServing) return;
    this.#isServing = true;
    for (let lane = this.#nextLane(); lane !== undefined; lane = this.#nextLane()) {
      const waiter = lane.waiters.values().next().value!; // a lane waits only while it has one
      waiter.timer?.cancel();
      this.#remove(lane, waiter);
      this.#begin(lane, waiter.call, this.#clock.monoMs() - waiter.sinceMs);
    }
    this.#isServing = false;
    if (this.#runningLanes === 0) [this.#runningMs, this.#budgetMs] = [0, BUDGET_MS.min];
  }

  #nextLane(): CallLane | undefined {
    let next: CallLane | undefined;
    for (const lane of this.#waiting)
      if (
        (this.#hasRoom || this.#mayOvertake(lane)) &&
        (next === undefined || lane.servedMs < next.servedMs)
      )
        next = lane;
    return next;
  }

  #remove(lane: CallLane, waiter: Waiter): void {
    lane.waiters.delete(waiter);
    if (lane.waiters.size === 0) this.#waiting.delete(lane);
    this.waitingCount--;
    this.#waitingBytes -= waiter.call.bytes;
  }

  /** Without a measure of the thread's time, a late timer shows that it is busy. */
  #adaptLater(): void {
    const clock = this.#clock;
    const [startMs, busyBeforeMs] = [clock.monoMs(), clock.busyMs?.() ?? 0];
    this.#isAdapting = true;
    clock.after(ADAPT_EVERY_MS, () => {
      const spanMs = clock.monoMs() - startMs;
      const busyMs = Math.max(spanMs - ADAPT_EVERY_MS, (clock.busyMs?.() ?? 0) - busyBeforeMs);
      const isIdle = busyMs < IDLE_SHARE * spanMs;
      const wantedMs = isIdle ? this.#budgetMs + BUDGET_MS.min / 2 : this.#budgetMs / 2;
      this.#budgetMs = Math.min(BUDGET_MS.max, Math.max(BUDGET_MS.min, wantedMs));
      this.#serve();
      if (this.waitingCount > 0) this.#adaptLater();
      else this.#isAdapting = false;
    });
  }

  #addLane(kind: string, name: string): CallLane {
    if (++this.#laneCount > LANES_MAX) {
      this.#laneCount = 0;
      for (const [each, lanes] of this.#lanes) {
        for (const [old, lane] of lanes)
          if (lane.runningCount + lane.waiters.size === 0) lanes.delete(old);
        if (lanes.size === 0) this.#lanes.delete(each);
      }
    }
    return this.#lanes.getOrInsert(kind, new Map()).getOrInsert(name, new CallLane());
  }
}

function nameOf(token: string, bucket: string): string {
  return token === "" ? bucket : `${bucket}/${token}`;
}
