/**
 * The clock of one simulated process, on the quartz of its machine: virtual time, slightly wrong.
 *
 *   quartz = virtual time x (1 + drift), summed over the drifts that it has had; it stands still while the machine
 *     sleeps
 *   mono   = quartz - quartz when the process began          wall = start + offset + quartz + sleep + steps
 *
 * Every node gets an offset and a drift of its own, because nodes of one process would otherwise agree on the time by
 * accident. Steps and drift belong to the machine and outlive its processes; monotonic time begins anew with each, so
 * that nothing of it can be kept on disk. Timers are never early: a callback finds `monoMs()` at or after its due time.
 */
import { assert } from "../base/assert.ts";
import type { Clock, Timer } from "../ports/clock.ts";
import type { SimProcess, SimScheduler } from "./scheduler.ts";
import { endWithProcess } from "./crash.ts";

/** 2026-01-01T00:00:00Z, the wall time at which all simulations start. */
export const WALL_START_MS = 1_767_225_600_000;

export interface SimClockOptions {
  readonly offsetMs?: number;
  /** Parts per million that this clock runs fast (or, negative, slow). */
  readonly driftPpm?: number;
}

/** A machine's hardware clock. */
export class SimQuartz {
  /** Of the wall clock. */
  offsetMs: number;
  private rate: number;
  /** The quartz showed `sinceMs` at this time. If the machine was put to sleep, it is the time of waking. */
  private sinceUs = 0;
  private sinceMs = 0;
  /** All sleep of the machine, to the end of the last one. */
  private asleepMs = 0;

  constructor(options: SimClockOptions = {}) {
    this.rate = rateOf(options.driftPpm ?? 0);
    this.offsetMs = options.offsetMs ?? 0;
  }

  msAt(timeUs: number): number {
    return this.sinceMs + (Math.max(0, timeUs - this.sinceUs) * this.rate) / 1000;
  }

  /** How long the machine has slept up to then. */
  sleptMsAt(timeUs: number): number {
    return this.asleepMs - Math.max(0, this.sinceUs - timeUs) / 1000;
  }

  /** Stops the quartz at `timeUs` for `forMs`. A machine that is put to sleep twice wakes at the later time. */
  sleep(timeUs: number, forMs: number): void {
    this.sinceMs = this.msAt(timeUs);
    const fromUs = Math.max(timeUs, this.sinceUs);
    this.sinceUs = Math.max(fromUs, timeUs + forMs * 1000);
    this.asleepMs += (this.sinceUs - fromUs) / 1000;
  }

  /** The first microsecond at which it may show `ms`, give or take one. */
  usAt(ms: number): number {
    return Math.floor(this.sinceUs + ((ms - this.sinceMs) * 1000) / this.rate);
  }

  /** Changes the drift from `timeUs` on. */
  setDrift(timeUs: number, ppm: number): void {
    this.sinceMs = this.msAt(timeUs);
    this.sinceUs = Math.max(timeUs, this.sinceUs);
    this.rate = rateOf(ppm);
  }
}

const rateOf = (ppm: number): number => 1 + ppm / 1_000_000;

export class SimClock implements Clock {
  private readonly scheduler: SimScheduler;
  private readonly owner: SimProcess;
  private readonly quartz: SimQuartz;
  /** The quartz reading when the process started. */
  private readonly beganMs: number;
  private readonly sleptBeforeMs: number;

  constructor(scheduler: SimScheduler, owner: SimProcess, quartz = new SimQuartz()) {
    this.scheduler = scheduler;
    this.owner = owner;
    this.quartz = quartz;
    this.beganMs = quartz.msAt(scheduler.nowUs());
    this.sleptBeforeMs = quartz.sleptMsAt(scheduler.nowUs());
  }

  wallMs(): number {
    const { quartz } = this;
    const nowUs = this.scheduler.nowUs();
    const passedMs = quartz.msAt(nowUs) + quartz.sleptMsAt(nowUs);
    return Math.floor(WALL_START_MS + quartz.offsetMs + passedMs);
  }

  sleptMs(): number {
    return this.quartz.sleptMsAt(this.scheduler.nowUs()) - this.sleptBeforeMs;
  }

  monoMs(): number {
    return this.monoMsAt(this.scheduler.nowUs());
  }

  after(delayMs: number, callback: () => void): Timer {
    assert(delayMs >= 0, "a delay is not negative");
    const dueMs = this.monoMs() + delayMs;
    const nowUs = this.scheduler.nowUs();
    let timeUs = Math.max(nowUs, this.quartz.usAt(dueMs + this.beganMs));
    // Rounding costs a microsecond or two, and time must not stand still over a delay that is not zero.
    while (this.monoMsAt(timeUs) < dueMs || (delayMs > 0 && timeUs === nowUs)) timeUs++;
    return this.at(timeUs, dueMs, callback);
  }

  sleep(delayMs: number): Promise<void> {
    return new Promise((resolve) => this.after(delayMs, resolve));
  }

  /** Steps the wall clock forward or back. */
  step(byMs: number): void {
    this.quartz.offsetMs += byMs;
  }

  /** From now on the clocks of this machine run so many parts per million fast (or, negative, slow). */
  setDrift(ppm: number): void {
    this.quartz.setDrift(this.scheduler.nowUs(), ppm);
  }

  /** If the quartz has slowed down meanwhile, the timer waits for the remainder. */
  private at(timeUs: number, dueMs: number, callback: () => void): Timer {
    let rest: Timer | undefined;
    const timer = this.scheduler.at(timeUs, this.owner, "timer", () => {
      const restMs = dueMs - this.monoMs();
      if (restMs > 0) rest = this.after(restMs, callback);
      else endWithProcess(callback());
    });
    return {
      cancel: () => {
        timer.cancel();
        rest?.cancel();
      },
    };
  }

  private monoMsAt(timeUs: number): number {
    return this.quartz.msAt(timeUs) - this.beganMs;
  }
}
