/**
 * One connection of the Redis port in `heavy-calls.ts`. A lane has the commands of one name. A connection whose turn it
 * is begins all that it has received, because the pipelined commands of one key share their work.
 *
 * Invariant: a connection whose read waits for a shortage of memory to end holds none of the budget.
 */
import type { Claim } from "../../base/concurrency/fair-semaphore.ts";
import type { BudgetHold } from "./budget-hold.ts";
import { type CallLane, HEAVY_MS, type HeavyCalls } from "./heavy-calls.ts";

/** These are taken for cheap until one is not, so they look up no lane. */
const USUALLY_CHEAP: ReadonlySet<string> = new Set(
  "GET SET SETEX PSETEX SETNX DEL UNLINK EXISTS INCR INCRBY DECR DECRBY".split(" "),
);

/** One wait of a connection. */
export interface Turn extends Claim {
  readonly begin: () => void;
}

type TurnOf = (onTurn: () => void, signal: AbortSignal) => Turn;

export class HeavyCommands {
  readonly #heavy: HeavyCalls;
  readonly #turnOf: TurnOf;
  /** Of the last command, to which costs are attributed. A pipeline may mislead a lane for a few calls. */
  #name = "";
  #token = "";
  #runningCount = 0;
  #isWaiting = false;
  #isBeginning = false;
  /** Set from its turn until the commands in flight have ended. */
  #end: ((costMs: number) => void) | undefined;
  #hold: BudgetHold | undefined;
  #costMs = 0;

  constructor(heavy: HeavyCalls, turnOf: TurnOf) {
    this.#heavy = heavy;
    this.#turnOf = turnOf;
  }

  mayBegin(
    token: string,
    bucket: string,
    name: string,
    onTurn: () => void,
    signal: AbortSignal,
  ): boolean {
    if (this.#isWaiting) return false;
    this.#name = name;
    this.#token = token;
    if (this.#isBeginning) return true;
    const heavy = this.#heavy;
    const lane = USUALLY_CHEAP.has(name)
      ? heavy.find(name, token, bucket)
      : heavy.laneOf(name, token, bucket);
    if (lane === undefined || lane.isCheap) return true;
    // The connection asks again after each reply, and has one call at a time.
    if (this.#end === undefined) this.#wait(lane, this.#turnOf(onTurn, signal));
    return false;
  }

  addCost(bucket: string, costMs: number): void {
    // Many small operations are left to the slots of admission control.
    if (costMs < HEAVY_MS) return;
    this.#heavy.times.add(bucket, "command", costMs);
    if (this.#end === undefined)
      this.#heavy.laneOf(this.#name, this.#token, bucket).observe(costMs);
    else this.#costMs += costMs;
  }

  /** Its commands in flight go on without their part of the budget. */
  giveBack(): void {
    this.#hold?.end();
  }

  begun(): void {
    this.#runningCount++;
  }

  ended(): void {
    if (--this.#runningCount > 0) return;
    const end = this.#end;
    this.#end = undefined;
    end?.(this.#costMs);
  }

  #wait(lane: CallLane, turn: Turn): void {
    const run = (end: (costMs: number) => void): void => {
      [this.#isWaiting, this.#isBeginning, this.#end, this.#costMs] = [false, true, end, 0];
      this.begun();
      turn.begin();
      this.#isBeginning = false;
      this.ended();
    };
    this.#isWaiting = true;
    // The turn may come at once, while the connection is still reading this command.
    const begin = (end: (costMs: number) => void, _: number, hold: BudgetHold): void => {
      this.#hold = hold;
      void Promise.resolve(end).then(run);
    };
    const refuse = (): void => {
      this.#isWaiting = false;
      turn.refuse();
    };
    this.#heavy.enter({ ...turn, lane, isConnection: true, begin, refuse });
  }
}
