/**
 * The clock of a development node. It shares a process with tests, which may advance it, but cannot fake it.
 *
 * An advance is a sleep of the machine, which a single node survives: the wall clock moves, and the monotonic one
 * does not. Values therefore age, while the deadlines of calls and the idle times of connections stay as they are.
 *
 * The fakes of `bun:test` reach `Date`, `performance`, `process.hrtime` and, on Bun 1.4, every reference to
 * `setTimeout`. They do not reach the date of a new `File`.
 */
import { setImmediate } from "node:timers";
import { assert } from "../../base/assert.ts";
import { BunClock } from "../../bun/clock/clock.ts";
import { machineSleepMeter, type SleepMeter } from "../../bun/clock/sleep-meter.ts";
import type { Clock, Timer } from "../../ports/clock.ts";
import { areTimersFake, realTimer } from "./real-timer.ts";

export class DevClock implements Clock {
  readonly #machine = new BunClock();
  /** Absent until the timers are real, because it compares the uptime with `performance.now`. */
  #sleepMeter: SleepMeter | undefined;
  #machineSleptMs = 0;
  #advancedMs = 0;
  #monoMs = 0;
  /** The last reading of the source of `#monoMs`, which is the wall clock while the timers are fake. */
  #source = { isWall: true, ms: realWallMs() };

  advance(ms: number): void {
    this.#advancedMs += ms;
  }

  wallMs(): number {
    return realWallMs() + this.#advancedMs;
  }

  /** The time between two readings of different sources is not counted. */
  monoMs(): number {
    const isWall = areTimersFake();
    const ms = isWall ? realWallMs() : this.#machine.monoMs();
    if (isWall === this.#source.isWall) this.#monoMs += Math.max(0, ms - this.#source.ms);
    this.#source = { isWall, ms };
    return this.#monoMs;
  }

  sleptMs(): number {
    if (!areTimersFake())
      this.#machineSleptMs = (this.#sleepMeter ??= machineSleepMeter()).sleptMs();
    return this.#machineSleptMs + this.#advancedMs;
  }

  busyMs(): number {
    return this.#machine.busyMs();
  }

  after(delayMs: number, callback: () => void): Timer {
    assert(delayMs >= 0, "a delay is not negative");
    const dueMs = this.monoMs() + delayMs;
    const fire = (): void => {
      const restMs = dueMs - this.monoMs();
      if (restMs > 0) leg = realTimer(restMs, fire);
      else callback();
    };
    let leg = realTimer(delayMs, fire);
    return { cancel: () => leg.cancel() };
  }

  sleep(delayMs: number): Promise<void> {
    return new Promise((resolve) => {
      if (delayMs === 0) this.atEndOfTurn(resolve);
      else this.after(delayMs, resolve);
    });
  }

  atEndOfTurn(run: () => void): void {
    setImmediate(run);
  }
}

function realWallMs(): number {
  return new File([], "").lastModified;
}
