/**
 * The work that all commands of a node have done since the event loop last turned for them. A meter bounds one call,
 * but a pipeline on many keys makes many calls at once. Once their sum passes a limit, further calls wait for a later
 * turn. The newest call goes first in every second turn, so a client with one command does not wait behind a long
 * pipeline. The oldest goes first in the other turns, so none waits for ever.
 *
 * `Turns` does not fit here: it serves a bucket's tasks in order of arrival, so a command would wait for the whole
 * pipeline before it.
 *
 * Each waiting call is an unanswered command of a client, so the limits on those bound their number.
 */
import type { Clock } from "../../ports/clock.ts";
import type { MemoryPressure } from "../../ports/memory.ts";
import {
  MADE_BYTES_MAX,
  type Meter,
  TURN_WORK_MAX,
  USUAL_WORK_MAX,
  type WorkLimits,
} from "./meter.ts";

/** Light calls pass the limit by little. */
const HEAVY_WORK = 1.1 * TURN_WORK_MAX;
const OF_CLOCK = new WeakMap<Clock, TurnWork>();

export class TurnWork implements WorkLimits {
  /** Set by the node. */
  workMax = USUAL_WORK_MAX;
  /** Set by the node, where it has a memory guard. */
  memory: MemoryPressure | undefined = undefined;
  readonly #clock: Clock;
  #work = 0;
  #waiting: { readonly arrival: number; readonly resume: () => void }[] = [];
  readonly #arrivals = new WeakMap<object, number>();
  #arrived = 0;
  #isNewestFirst = false;

  private constructor(clock: Clock) {
    this.#clock = clock;
  }

  /** A node has one clock, and one event loop. */
  static of(clock: Clock): TurnWork {
    let turn = OF_CLOCK.get(clock);
    if (turn === undefined) OF_CLOCK.set(clock, (turn = new TurnWork(clock)));
    return turn;
  }

  get isOver(): boolean {
    return this.#work > TURN_WORK_MAX;
  }

  /** Light work adds up over many turns, which spares each of them a timer. */
  add(work: number): void {
    if (this.isOver) return;
    this.#work += work;
    if (this.isOver) void this.#clock.sleep(0).then(() => this.#begin());
  }

  /**
   * Requires `isOver`. Another caller may use up the next turn, so the caller checks `isOver`
   * again. A `call` that waits again keeps its place.
   */
  next(call: object): Promise<void> {
    const arrival = this.#arrivals.get(call) ?? this.#arrived++;
    this.#arrivals.set(call, arrival);
    return new Promise((resume) => void this.#waiting.push({ arrival, resume }));
  }

  /** Runs `work`, which pays `meter`, in this turn or in a later one. */
  run<Result>(meter: Meter, work: () => Result): Result | Promise<Result> {
    if (this.isOver) return this.next(meter).then(() => this.run(meter, work));
    try {
      return work();
    } finally {
      this.add(meter.spent);
    }
  }

  #begin(): void {
    // Heavy calls make garbage faster than the runtime collects it. The query makes the guard
    // collect if memory is short. Refusing commands is left to admission control.
    if (this.#work > HEAVY_WORK) this.memory?.hasRoomFor?.(MADE_BYTES_MAX);
    const waiting = this.#waiting;
    this.#waiting = [];
    this.#work = 0;
    this.#isNewestFirst = !this.#isNewestFirst;
    const direction = this.#isNewestFirst ? -1 : 1;
    waiting.sort((one, other) => direction * (one.arrival - other.arrival));
    for (const { resume } of waiting) resume();
  }
}
