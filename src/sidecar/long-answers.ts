/**
 * The long responses that go to callers whole. The runtime sends no `Content-Length` with a stream, so a read that has
 * one at its node is read whole while there is room. As at a node, its caller has to take it at the minimum rate.
 */
import type { Platform } from "../client/platform/platform.ts";
import { LargeAnswers } from "../http/request/large-answers.ts";
import type { HttpLimits } from "../http/request/limits.ts";
import type { Incoming } from "./incoming.ts";
import { LONG_ANSWERS_BYTES_MAX } from "./limits.ts";
import { clockOf } from "./timing.ts";

/** On a Unix socket, the runtime does not tell when a response has been sent. It counts for this long. */
const ON_SOCKET_MS = 1000;

export class LongAnswers {
  readonly #platform: Platform;
  readonly #paced: LargeAnswers;
  /** Those that have been sent stay until the next one comes. */
  readonly #held = new Map<Incoming, { readonly bytes: number; readonly dueMs: number }>();
  #heldBytes = 0;

  constructor(platform: Platform, limits: HttpLimits) {
    this.#platform = platform;
    this.#paced = new LargeAnswers(clockOf(platform), limits);
  }

  /** Returns false if there is no room. The response of a later attempt takes the place of an earlier one. */
  hold(incoming: Incoming, bytes: number): boolean {
    const nowMs = this.#platform.nowMs();
    for (const [other, held] of this.#held)
      if (other === incoming || (nowMs >= held.dueMs && !other.isUnderWay)) {
        this.#held.delete(other);
        this.#heldBytes -= held.bytes;
      }
    if (this.#heldBytes + bytes > LONG_ANSWERS_BYTES_MAX) return false;
    this.#held.set(incoming, { bytes, dueMs: incoming.isUnderWay ? nowMs : nowMs + ON_SOCKET_MS });
    this.#heldBytes += bytes;
    return true;
  }

  /** Call it when a whole response of any length begins. */
  pace(incoming: Incoming, bytes: number): void {
    this.#paced.watch(incoming, bytes);
  }
}
