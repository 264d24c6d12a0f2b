/**
 * Admission in time instead of requests (docs/internals/decisions/load.md#heavy-calls). Expensive calls wait here,
 * before they take a slot of `admission.ts`, so that only a few milliseconds of their work are in flight however many
 * there are.
 *
 * A *lane* has the calls of one kind, token and bucket. Each call reports its cost (`quorum/call-cost.ts`), and the
 * next one is expected to cost as much as the recent ones.
 *
 * - The calls of a cheap lane pass by. A lane of an unknown cost begins with a few calls.
 * - Waiting lanes get equal time (`fair-semaphore.ts`). A lane with nothing in flight need not wait for others.
 * - While calls wait and the node is idle, those in flight are waiting for disks or peers, so the budget grows.
 *
 * Invariant: the calls of a lane begin in their order of arrival, and a refused one has had no effect.
 */
import { type Claim, FairSemaphore, type Permits } from "../../base/concurrency/fair-semaphore.ts";
import type { Clock } from "../../ports/clock.ts";
import { BudgetHold } from "./budget-hold.ts";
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
/** At this number, the costs of the lanes without calls are forgotten. */
const LANES_MAX = 4096;
/**
 * A burst waits this long, which costs it no timeout, and is less than a proxy usually waits. Only a call with a
 * deadline of its own is refused sooner.
 */
export const HEAVY_PATIENCE_MS = 50_000;
/** Further calls are refused, unless they are connections. */
export const HEAVY_WAITING_MAX = { calls: 4096, bytes: 64 * 1024 * 1024 };

export interface HeavyCall extends Claim {
  readonly lane: CallLane;
  /** It is a connection of the Redis port, whose number has its own limit. */
  readonly isConnection?: boolean;
  /** Its cost, if the request tells it. */
  readonly costMs?: number | undefined;
  /** Its turn has come. It calls `end` once, with its cost or with `UNKNOWN_COST`. Does not throw. */
  begin(end: (costMs: number) => void, waitedMs: number, hold: BudgetHold): void;
}

export class CallLane {
  costMs: number | undefined = undefined;
  runningCount = 0;
  readonly token: string;
  /** Its kind and bucket. */
  readonly name: string;
  readonly #time: FairSemaphore<HeavyCall>;

  constructor(time: FairSemaphore<HeavyCall>, token: string, name: string) {
    this.#time = time;
    this.token = token;
    this.name = name;
  }

  get hasWaiters(): boolean {
    return this.#time.lane(this.token, this.name) !== undefined;
  }

  get isCheap(): boolean {
    return this.costMs !== undefined && this.costMs < HEAVY_MS && !this.hasWaiters;
  }

  observe(costMs: number): void {
    const oldMs = this.costMs ?? costMs;
    this.costMs = oldMs + (costMs > oldMs ? SMOOTHING.rise : SMOOTHING.fall) * (costMs - oldMs);
  }
}

export class HeavyCalls implements Permits<HeavyCall> {
  readonly times: CallTimes;
  readonly #clock: Clock;
  /** By kind, so that a small request looks no further, and then by token and bucket. */
  readonly #lanes = new Map<string, Map<string, CallLane>>();
  readonly #time: FairSemaphore<HeavyCall>;
  #laneCount = 0;
  #budgetMs = BUDGET_MS.min;
  #runningMs = 0;
  #runningLanes = 0;
  #turn: { spentMs: number; readonly over: Promise<void> } | undefined;
  #isAdapting = false;

  constructor(clock: Clock, times: CallTimes) {
    this.#clock = clock;
    this.times = times;
    this.#time = new FairSemaphore(clock, this);
  }

  get waitingCount(): number {
    return this.#time.waitingCount;
  }

  hasLanesOf(kind: string): boolean {
    return this.#lanes.has(kind);
  }

  find(kind: string, token: string, bucket: string): CallLane | undefined {
    return this.#lanes.get(kind)?.get(nameOf(token, bucket));
  }

  laneOf(kind: string, token: string, bucket: string): CallLane {
    return this.find(kind, token, bucket) ?? this.#addLane(kind, token, bucket);
  }

  /** Calls `begin` or `refuse`, at once or later. Returns false, and calls neither, if too many calls wait. */
  enter(call: HeavyCall): boolean {
    const { lane } = call;
    if (
      !lane.hasWaiters &&
      (this.mayOvertake(call) || (this.waitingCount === 0 && this.hasRoomFor()))
    ) {
      this.grant(call, 0);
      return true;
    }
    const isFull =
      this.waitingCount >= HEAVY_WAITING_MAX.calls ||
      this.#time.waitingBytes + call.bytes > HEAVY_WAITING_MAX.bytes;
    if (isFull && call.isConnection !== true) return false;
    this.#time.wait(lane.token, lane.name, call);
    if (!this.#isAdapting) this.#adaptLater();
    return true;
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

  weightOf(call: HeavyCall): number {
    return Math.max(HEAVY_MS, expectedMsOf(call));
  }

  hasRoomFor(): boolean {
    return this.#runningMs < this.#budgetMs;
  }

  mayOvertake({ lane: { costMs, runningCount } }: HeavyCall): boolean {
    if (costMs !== undefined && costMs < HEAVY_MS) return true;
    return runningCount === 0 && this.#runningLanes < RUNNING_LANES_MAX;
  }

  grant(call: HeavyCall, waitedMs: number): void {
    const { lane } = call;
    const hold = new BudgetHold(this.#clock, expectedMsOf(call), {
      take: (heldMs) => {
        this.#runningMs += heldMs;
        if (lane.runningCount++ === 0) this.#runningLanes++;
      },
      giveBack: (heldMs) => {
        this.#runningMs -= heldMs;
        if (--lane.runningCount === 0) this.#runningLanes--;
        this.#serve();
      },
    });
    const end = (costMs: number): void => {
      // A call that has failed tells nothing about the others.
      if (costMs !== UNKNOWN_COST) lane.observe(call.costMs ?? costMs);
      hold.end();
    };
    call.begin(end, waitedMs, hold);
  }

  #serve(): void {
    this.#time.serve();
    if (this.#runningLanes + this.waitingCount === 0)
      [this.#runningMs, this.#budgetMs] = [0, BUDGET_MS.min];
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

  #addLane(kind: string, token: string, bucket: string): CallLane {
    if (++this.#laneCount > LANES_MAX) {
      this.#laneCount = 0;
      for (const [each, lanes] of this.#lanes) {
        for (const [old, lane] of lanes)
          if (lane.runningCount === 0 && !lane.hasWaiters) lanes.delete(old);
        if (lanes.size === 0) this.#lanes.delete(each);
      }
    }
    const lane = new CallLane(this.#time, token, `${kind} ${bucket}`);
    return this.#lanes.getOrInsert(kind, new Map()).getOrInsert(nameOf(token, bucket), lane);
  }
}

function expectedMsOf({ costMs, lane }: HeavyCall): number {
  return costMs ?? lane.costMs ?? (lane.runningCount === 0 ? 0 : PRESUMED_MS);
}

function nameOf(token: string, bucket: string): string {
  return token === "" ? bucket : `${bucket}/${token}`;
}
