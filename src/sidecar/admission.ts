/**
 * Counts what the requests of callers hold in the sidecar, and refuses a further one at a limit (`limits.ts`).
 *
 * Invariant: a request that is refused here has not been sent to a node.
 */
import { HutchError } from "../base/errors.ts";
import type { Incoming } from "./incoming.ts";
import { KEPT_BYTES_MAX, REQUESTS_MAX, STREAMS_MAX } from "./limits.ts";
import type { Streams } from "./streams.ts";

export class Admission {
  /** The requests that wait for the head of their response. */
  requestCount: number = 0;
  readonly #streams: Streams;
  #keptBytes = 0;

  constructor(streams: Streams) {
    this.#streams = streams;
  }

  /**
   * A request that has entered leaves once. Open streams hold up no request for a key.
   *
   * @param bodyBytes are kept with it
   * @throws HutchError `overloaded`
   */
  enter(incoming: Incoming, bodyBytes: number = 0): void {
    if (this.requestCount >= REQUESTS_MAX)
      throw this.#refusal(`${REQUESTS_MAX} requests wait for nodes`);
    if (!incoming.named && this.#streams.count >= STREAMS_MAX)
      throw this.#refusal(`${STREAMS_MAX} streams are open`);
    this.keep(bodyBytes);
    this.requestCount++;
  }

  leave(): void {
    this.requestCount--;
  }

  /** Counts bytes of a request's body until `release`. @throws HutchError `overloaded`, and then counts none */
  keep(bytes: number): void {
    if (this.#keptBytes + bytes > KEPT_BYTES_MAX)
      throw this.#refusal(`bodies take ${this.#keptBytes} bytes`);
    this.#keptBytes += bytes;
  }

  release(bytes: number): void {
    this.#keptBytes -= bytes;
  }

  #refusal(reason: string): HutchError {
    return new HutchError(
      "overloaded",
      `Cannot take the request: the sidecar is at its limit, because ${reason}`,
    );
  }
}
