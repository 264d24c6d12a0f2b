/**
 * What the client has seen so far, carried in `X-Session`: it gives read-your-writes and monotonic
 * reads on any node.
 *
 * Each response's token covers the request's token plus the versions in this response. Two requests
 * that start from one token end with two that know nothing of each other, and only a node could
 * merge them. So the requests of one token take turns:
 *
 *   one lane    one token for all: it can be handed on (a cookie, the next process), and one request is under way at a
 *               time
 *   many lanes  a token for each group of keys: the guarantees of a session are per key, and a key is always
 *               in the same lane; requests for keys of different lanes run concurrently
 *
 * Nothing is ever evicted: the lanes are fixed, and a token holds 64 keys exactly and the rest by
 * its floor.
 */

import { unlessAborted } from "./platform.ts";

/** Power of two. 16 requests at a time find a lane taken once in 17 times. */
export const SESSION_LANES = 256;
const NEW_SESSION = "new";

export class Session {
  readonly #tokens: string[];
  readonly #ends: (Promise<void> | undefined)[];

  constructor(token: string, laneCount: number) {
    this.#tokens = new Array<string>(laneCount).fill(token === "" ? NEW_SESSION : token);
    this.#ends = new Array<undefined>(laneCount).fill(undefined);
  }

  /** The token to hand on; "" where there are many. */
  get token(): string {
    return this.#tokens.length === 1 ? this.#tokens[0]! : "";
  }

  /**
   * Runs `call` when its lane is free.
   *
   * @param call gets the token, and passes the response's token to `keep`
   */
  run<Answer>(
    place: string,
    signal: AbortSignal | undefined,
    call: (token: string, keep: (token: string) => void) => Promise<Answer>,
  ): Promise<Answer> {
    const lane = hashOf(place) & (this.#tokens.length - 1);
    const before = this.#ends[lane];
    const turn = async (): Promise<Answer> => {
      if (before !== undefined) await unlessAborted(before, signal);
      return call(this.#tokens[lane]!, (token) => void (this.#tokens[lane] = token));
    };
    const answer = turn();
    // If a waiting call gives up, the later calls still wait for the earlier ones.
    const end: Promise<void> = Promise.allSettled([before, answer]).then(() => {
      if (this.#ends[lane] === end) this.#ends[lane] = undefined;
    });
    this.#ends[lane] = end;
    return answer;
  }
}

/** FNV-1a over UTF-16 units: only spreads keys over lanes. */
function hashOf(place: string): number {
  let hash = 0x811c9dc5;
  for (let i = 0; i < place.length; i++) hash = Math.imul(hash ^ place.charCodeAt(i), 0x01000193);
  return hash ^ (hash >>> 16);
}
