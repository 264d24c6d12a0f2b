/**
 * The ages of the outages that calls have met. All clients of a process share them, so that an application which makes
 * a client for each request does not wait anew each time.
 */

import type { Platform } from "../platform/platform.ts";
import { RecentMap } from "../values/recent-map.ts";

/** An outage that no call has met for this long may have ended unseen, so the next failure begins a new one. */
const UNSEEN_MS_MAX = 60_000;

/** By name. An outage is deleted when it ends. */
export type Outages = RecentMap<readonly [sinceMs: number, seenMs: number]>;

/** Only clients with one clock can share an age. */
const BY_CLOCK = new WeakMap<Platform["nowMs"], Outages>();

export function outagesOf({ nowMs }: Platform): Outages {
  if (!BY_CLOCK.has(nowMs)) BY_CLOCK.set(nowMs, new RecentMap());
  return BY_CLOCK.get(nowMs)!;
}

/** Notes a failure, and returns the time at which its outage began. */
export function noteOutage(outages: Outages, name: string, nowMs: number): number {
  const [knownMs, seenMs] = outages.get(name) ?? [nowMs, nowMs];
  const sinceMs = nowMs - seenMs > UNSEEN_MS_MAX ? nowMs : knownMs;
  outages.set(name, [sinceMs, nowMs]);
  return sinceMs;
}
