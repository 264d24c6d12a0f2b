/**
 * The ages of the outages that calls have met. All clients of a process share them, so that an application which makes
 * a client for each request does not wait anew each time.
 */

import type { Platform } from "../platform/platform.ts";

/** An outage that no call has met for this long may have ended unseen, so the next failure begins a new one. */
const UNSEEN_MS_MAX = 60_000;
/** One more forgets all of them. */
const OUTAGES_MAX = 4096;

/** Only clients with one clock can share an age. */
const BY_CLOCK = new WeakMap<Platform["nowMs"], Outages>();

export class Outages {
  readonly #times = new Map<string, { readonly sinceMs: number; seenMs: number }>();

  static of({ nowMs }: Platform): Outages {
    if (!BY_CLOCK.has(nowMs)) BY_CLOCK.set(nowMs, new Outages());
    return BY_CLOCK.get(nowMs)!;
  }

  /** Notes a failure, and returns the time at which its outage began. */
  sinceMs(name: string, nowMs: number): number {
    let times = this.#times.get(name);
    if (times === undefined || nowMs - times.seenMs > UNSEEN_MS_MAX) {
      if (this.#times.size >= OUTAGES_MAX) this.#times.clear();
      this.#times.set(name, (times = { sinceMs: nowMs, seenMs: nowMs }));
    }
    times.seenMs = nowMs;
    return times.sinceMs;
  }

  end(name: string): void {
    this.#times.delete(name);
  }
}
