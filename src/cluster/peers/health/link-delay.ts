/**
 * The delay of the link to one peer, from the calls that it carries anyway. Each second keeps two durations:
 *
 *   the shortest call    shows the *distance*, which neither load nor packet loss changes
 *   the longest call     shows the *tail*: a lost packet stalls the link until TCP retransmits it
 *
 * Nodes compare their links. So that chance does not decide that, one side states the delay that is *proven*, and the
 * other side the delay that is *possible*.
 */
import { struct, whole } from "../../../base/encoding/message-table.ts";

export interface Delay {
  readonly distanceMs: number;
  readonly tailMs: number;
}

export interface DelayRange {
  readonly proven: Delay;
  readonly possible: Delay;
}

export const DELAY = struct<Delay>({ distanceMs: whole, tailMs: whole });
export const NO_DELAY: Delay = { distanceMs: 0, tailMs: 0 };

/** A call that has timed out, or that the link has refused, counts with this duration. */
export const LOST_CALL_MS = 2000;
/** The tail of a link that has lost calls in two seconds. */
export const FAILING_TAIL_MS: number = LOST_CALL_MS / 4;
/** A link without a call for this long is not in use, and has no delay. */
export const IN_USE_MS = 10_000;
/** Only seconds with a call count, so that a link with little traffic has a delay too. */
const SECONDS_KEPT = 10;
/** A distance is proven by this many seconds in a row, and a tail by this many of those that are kept. */
const DISTANCE_SECONDS = 3;
const TAIL_SECONDS = 5;
/** A quiet link keeps its seconds for long. An old stall must not outlast the lease that it has caused. */
const TAIL_AGE_MS_MAX = 15_000;
const RECOMPUTE_EVERY_MS = 100;

interface Second {
  readonly beganMs: number;
  shortestMs: number;
  longestMs: number;
}

export class LinkDelay {
  /** The newest first. */
  #seconds: Second[] = [];
  #range: DelayRange | undefined = undefined;
  #recomputeAtMs = 0;

  /** @param isBesideTransfer the call has shared the link with a transfer, which explains a long wait */
  replied(durationMs: number, nowMs: number, isBesideTransfer: boolean): void {
    const second = this.#secondAt(nowMs);
    if (durationMs < second.shortestMs) second.shortestMs = durationMs;
    if (durationMs > second.longestMs && !isBesideTransfer) second.longestMs = durationMs;
  }

  lost(nowMs: number): void {
    this.#secondAt(nowMs).longestMs = LOST_CALL_MS;
  }

  reset(): void {
    this.#seconds = [];
    this.#range = undefined;
  }

  /** `undefined` unless the link is in use. */
  rangeAt(nowMs: number): DelayRange | undefined {
    if (nowMs < this.#recomputeAtMs) return this.#range;
    this.#recomputeAtMs = nowMs + RECOMPUTE_EVERY_MS;
    return (this.#range = this.#isInUse(nowMs) ? rangeOf(this.#seconds, nowMs) : undefined);
  }

  #isInUse(nowMs: number): boolean {
    return nowMs - (this.#seconds[0]?.beganMs ?? -Infinity) < IN_USE_MS;
  }

  #secondAt(nowMs: number): Second {
    const newest = this.#seconds[0];
    if (newest !== undefined && nowMs - newest.beganMs < 1000) return newest;
    const second = { beganMs: nowMs, shortestMs: Infinity, longestMs: 0 };
    const kept = this.#isInUse(nowMs) ? this.#seconds.slice(0, SECONDS_KEPT - 1) : [];
    this.#seconds = [second, ...kept];
    return second;
  }
}

function rangeOf(seconds: readonly Second[], nowMs: number): DelayRange {
  const shortest = seconds
    .map(({ shortestMs }) => shortestMs)
    .filter(Number.isFinite)
    .slice(0, DISTANCE_SECONDS);
  const longest = seconds
    .filter(({ beganMs }) => nowMs - beganMs < TAIL_AGE_MS_MAX)
    .map(({ longestMs }) => longestMs);
  const ranked = longest.toSorted((a, b) => b - a);
  // One bad second, such as that of a garbage collection, counts only while it is recent.
  const secondWorstMs = ranked[1] ?? 0;
  const failingMs = secondWorstMs >= LOST_CALL_MS ? FAILING_TAIL_MS : 0;
  return {
    proven: {
      distanceMs: shortest.length < DISTANCE_SECONDS ? 0 : Math.min(...shortest),
      tailMs: Math.max(ranked[TAIL_SECONDS - 1] ?? 0, failingMs),
    },
    possible: {
      distanceMs: shortest.length === 0 ? LOST_CALL_MS : Math.max(...shortest),
      tailMs: Math.max(secondWorstMs, ...longest.slice(0, 2)),
    },
  };
}

/** The delay of a link is that of its worse direction: with a wrong MTU, only one of them may have large messages. */
export function worseOf(a: Delay, b: Delay): Delay {
  return { distanceMs: Math.max(a.distanceMs, b.distanceMs), tailMs: Math.max(a.tailMs, b.tailMs) };
}

/** The best of a few links, and the lower quartile of many, among which one is always good by chance. */
export function bestOf(links: readonly Delay[]): Delay | undefined {
  if (links.length === 0) return undefined;
  const quartileOf = (figure: keyof Delay): number =>
    links.map((link) => link[figure]).sort((a, b) => a - b)[links.length >> 2]!; // there is a link
  return { distanceMs: quartileOf("distanceMs"), tailMs: quartileOf("tailMs") };
}
