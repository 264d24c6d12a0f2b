import { describe, expect, test } from "bun:test";
import { BEAT_MS, PauseGuard } from "../../../src/cluster/membership/pause-guard.ts";
import type { Clock, Timer } from "../../../src/ports/clock.ts";

/** One timer at most, which runs when the loop is let go on. */
class StoppableLoop implements Clock {
  nowMs = 1000;
  asleepMs = 0;
  steppedMs = 0;
  #due: { atMs: number; run: () => void } | undefined;

  wallMs = (): number => this.nowMs + this.asleepMs + this.steppedMs;
  sleptMs = (): number => this.asleepMs;
  monoMs = (): number => this.nowMs;
  sleep = (): Promise<void> => Promise.reject(new Error("nobody sleeps here"));

  after(delayMs: number, run: () => void): Timer {
    const due = { atMs: this.nowMs + delayMs, run };
    this.#due = due;
    return { cancel: () => void (this.#due === due && (this.#due = undefined)) };
  }

  /** The loop turns for so long. */
  turn(forMs: number): void {
    const untilMs = this.nowMs + forMs;
    while (this.#due !== undefined && this.#due.atMs <= untilMs) {
      const { atMs, run } = this.#due;
      this.#due = undefined;
      this.nowMs = Math.max(this.nowMs, atMs);
      run();
    }
    this.nowMs = Math.max(this.nowMs, untilMs);
  }

  /** The process stands still: timers that fell due run after it. */
  stand(forMs: number): void {
    this.nowMs += forMs;
  }
}

function start(): { loop: StoppableLoop; guard: PauseGuard; gaps: number[] } {
  const loop = new StoppableLoop();
  const gaps: number[] = [];
  const guard = new PauseGuard(loop, (gapMs) => gaps.push(gapMs));
  guard.start();
  return { loop, guard, gaps };
}

describe("PauseGuard", () => {
  test("a process that works through a long queue has not paused, though its timers are late", () => {
    const { loop, guard, gaps } = start();
    for (let message = 0; message < 300; message++) {
      loop.stand(10);
      guard.check();
    }
    loop.turn(100);
    expect(gaps).toEqual([]);
  });

  test("a loop that turns has no pauses", () => {
    const { loop, guard, gaps } = start();
    for (let i = 0; i < 1000; i++) {
      loop.turn(7);
      guard.check();
    }
    expect(gaps).toEqual([]);
  });

  test("the first message after a pause finds it, and nothing finds it again", () => {
    const { loop, guard, gaps } = start();
    loop.turn(100);
    loop.stand(3000);
    guard.check();
    guard.check();
    loop.turn(500);
    guard.check();
    expect(gaps).toEqual([3000]);
  });

  test("without messages the late beat finds it", () => {
    const { loop, gaps } = start();
    loop.turn(100);
    loop.stand(5000);
    loop.turn(BEAT_MS);
    expect(gaps).toEqual([5000]);
  });

  test("a machine that slept is one that stood still, and a clock that was set is not", () => {
    const { loop, guard, gaps } = start();
    loop.turn(100);
    loop.asleepMs += 3_600_000;
    guard.check();
    loop.turn(100);
    loop.steppedMs += 3_600_000;
    guard.check();
    loop.turn(100);
    expect(gaps).toEqual([3_600_000]);
  });

  test("a short sleep is a pause, too; the error with which sleep is measured is none", () => {
    const { loop, guard, gaps } = start();
    loop.turn(100);
    loop.steppedMs += 5000;
    loop.asleepMs += 20;
    guard.check();
    loop.asleepMs += 300;
    guard.check();
    expect(gaps).toEqual([300]);
  });

  test("a gap of a second is none yet", () => {
    const { loop, guard, gaps } = start();
    loop.stand(1000);
    guard.check();
    expect(gaps).toEqual([]);
    loop.stand(1001);
    guard.check();
    expect(gaps).toEqual([1001]);
  });

  test("is silent before its start and after its end", () => {
    const loop = new StoppableLoop();
    const gaps: number[] = [];
    const guard = new PauseGuard(loop, (gapMs) => gaps.push(gapMs));
    loop.stand(9000);
    guard.check();
    guard.start();
    guard.check();
    guard.stop();
    loop.stand(9000);
    loop.turn(1000);
    guard.check();
    expect(gaps).toEqual([]);
  });
});
