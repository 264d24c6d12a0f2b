/**
 * Lets the simultaneous `getOrSet` calls of a key share one computation.
 *
 * A call joins the key's round before it reads, so it also shares a computation that ends during its read. A round
 * takes no more calls once its computation has ended, the client has written the key, or it is `ROUND_MS_MAX` old.
 */

import type { Platform } from "../platform/platform.ts";

/** A computation that hangs holds up only the calls of this time. */
const ROUND_MS_MAX = 10_000;

export interface Round {
  readonly sinceMs: number;
  callCount: number;
  /** The client has written the key since, so the computed value must not replace that write. */
  isOutdated: boolean;
  computed?: Promise<Uint8Array | string>;
  close(): void;
}

export class ComputedValues {
  /** Only keys with a running call have a round. */
  readonly #rounds = new Map<string, Round>();
  readonly #platform: Platform;
  readonly #isShared: boolean;

  /** @param isShared false where a call must not wait for that of another request, as on Workers */
  constructor(platform: Platform, isShared: boolean) {
    this.#platform = platform;
    this.#isShared = isShared;
  }

  async join<Result>(place: string, call: (round: Round) => Promise<Result>): Promise<Result> {
    const round = this.#roundOf(place);
    round.callCount++;
    try {
      return await call(round);
    } finally {
      if (--round.callCount === 0) round.close();
    }
  }

  #roundOf(place: string): Round {
    const [rounds, nowMs] = [this.#rounds, this.#platform.nowMs()];
    const open = rounds.get(place);
    if (open !== undefined && nowMs - open.sinceMs < ROUND_MS_MAX) return open;
    const close = (): void => void (rounds.get(place) === round && rounds.delete(place));
    const round: Round = { sinceMs: nowMs, callCount: 0, isOutdated: false, close };
    if (this.#isShared) rounds.set(place, round);
    return round;
  }

  written(place: string): void {
    const round = this.#rounds.get(place);
    if (round === undefined) return;
    round.isOutdated = true;
    round.close();
  }
}
