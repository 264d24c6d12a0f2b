/**
 * Paces one client's commands that change a stored value
 * (docs/internals/decisions/load.md#small-commands-on-large-values). One on a small value begins at once. One on a
 * large value waits for the node's budget, as soon as its size is known.
 *
 * Invariant: no command waits after its client has left. It could undo a write that was acknowledged meanwhile.
 */
import type { Clock } from "../../ports/clock.ts";
import { SMALL_REWRITE_BYTES_MAX, rewrittenBytesOf } from "../../quorum/large-rewrite.ts";
import type { WriteResult } from "../../quorum/operation.ts";
import { RewriteBudget, type Slots } from "../../quorum/rewrite-budget.ts";

export interface LeavingClient {
  /** Aborts when the client has left. The signal of an HTTP request is made on demand. */
  readonly signal: AbortSignal;
  readonly slots?: Slots;
  /** It gets no replies any more. One that has left only for sending still does. */
  readonly isGone?: boolean;
  /** The arrival of a connection's latest input, monotonic. */
  readonly heardMs?: number;
}

type Write = (isOnlyForSmall: boolean) => Promise<WriteResult>;

let laneCount = 0;

export class PacedCommands {
  readonly #clock: Clock;
  readonly #bucket: string;
  readonly #client: LeavingClient | undefined;
  /** Each client has its own, so that a single command does not wait for a whole pipeline. */
  #lane: string | undefined;

  constructor(clock: Clock, bucket: string, client: LeavingClient | undefined) {
    this.#clock = clock;
    this.#bucket = bucket;
    this.#client = client;
  }

  /** @param knownBytes of the command, and of this node's copy of the value */
  run(knownBytes: number, write: Write): Promise<WriteResult> {
    if (knownBytes > SMALL_REWRITE_BYTES_MAX) return this.#runLarge(knownBytes, write);
    return write(true).catch((thrown: unknown) => {
      const valueBytes = rewrittenBytesOf(thrown);
      if (valueBytes === undefined) throw thrown;
      return this.#runLarge(valueBytes, write);
    });
  }

  #runLarge(valueBytes: number, write: Write): Promise<WriteResult> {
    const lane = (this.#lane ??= String(++laneCount));
    const { signal, slots } = this.#client ?? {};
    const patience = { deadlineMs: Infinity, signal, slots };
    const rewrite = { bucket: this.#bucket, valueBytes, token: "", lane, ...patience };
    const begin = (): Promise<WriteResult> => write(false);
    return RewriteBudget.of(this.#clock).run(rewrite, begin, begin);
  }
}
