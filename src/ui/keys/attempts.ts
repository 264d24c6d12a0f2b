/** The attempts at one write. An unchanged write keeps its idempotency key, so that a node applies it once. */
import { webPlatform } from "../../client/platform/web-platform.ts";

/** Nodes keep an idempotency key for ten minutes, and the repeat needs time to arrive. */
const REPEAT_MS_MAX = 9 * 60_000;

export interface Attempt {
  readonly idempotencyKey: string;
  readonly isFirst: boolean;
}

export function firstAttempt(): Attempt {
  return { idempotencyKey: webPlatform.newIdempotencyKey(), isFirst: true };
}

export class Attempts {
  /** Some attempt under the present key may have been applied, whatever a later one is told. */
  isUncertain = false;
  /** The time until which a repeat gets the same key, in Unix ms. */
  untilMs = 0;
  #subject = "";
  #idempotencyKey = "";

  /** @param subject equal only for equal writes */
  next(subject: string): Attempt {
    const nowMs = Date.now();
    if (subject === this.#subject && nowMs < this.untilMs)
      return { idempotencyKey: this.#idempotencyKey, isFirst: false };
    const attempt = firstAttempt();
    this.isUncertain = false;
    this.untilMs = nowMs + REPEAT_MS_MAX;
    this.#subject = subject;
    this.#idempotencyKey = attempt.idempotencyKey;
    return attempt;
  }
}
