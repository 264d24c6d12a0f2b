/**
 * Limits one client's commands that change a stored value (docs/decisions/load.md#small-commands-on-large-values). Each
 * rewrites its whole value, whose size is known only afterwards, so the limit follows the values that came last. It
 * grows with each small value, and shrinks at once with a large one. A command's timeout begins after its wait.
 *
 * Invariant: no command waits after its client has left. It could undo a write that was acknowledged meanwhile.
 */
import { costOfCommand } from "../../quorum/call-cost.ts";
import type { WriteResult } from "../../quorum/operation.ts";

/** One round of small values is enough to open the window from `first` to `most`. */
export const COMMAND_WINDOW = {
  least: 2,
  first: 16,
  step: 15,
  most: 128,
};
/** The estimated work in flight. On busy cores it takes several times as long, and has to fit `replica-timeout`. */
const WORK_MS_MAX = 40;

export interface LeavingClient {
  /** Aborts when the client has left. */
  readonly signal: AbortSignal;
}

export class PacedCommands {
  readonly #client: LeavingClient | undefined;
  /** Bounded by the commands that the client has under way. */
  readonly #waiting: (() => void)[] = [];
  #window = COMMAND_WINDOW.first;
  #runningCount = 0;
  /** Set at the first wait, because the signal of an HTTP request is made on demand. */
  #signal: AbortSignal | undefined;

  constructor(client: LeavingClient | undefined) {
    this.#client = client;
  }

  run(write: () => Promise<WriteResult>): Promise<WriteResult> {
    if (this.#isOpen) return this.#begin(write);
    if (this.#signal === undefined) {
      this.#signal = this.#client?.signal;
      this.#signal?.addEventListener("abort", () => this.#beginWaiting());
    }
    return new Promise((resolve) => {
      this.#waiting.push(() => resolve(Promise.try(() => this.#begin(write))));
      this.#beginWaiting();
    });
  }

  get #isOpen(): boolean {
    return this.#runningCount < this.#window || this.#signal?.aborted === true;
  }

  #begin(write: () => Promise<WriteResult>): Promise<WriteResult> {
    const writing = write();
    this.#runningCount++;
    writing.then(this.#written, this.#end);
    return writing;
  }

  readonly #written = (result: WriteResult): void => {
    const { least, step, most } = COMMAND_WINDOW;
    const fitting = Math.max(least, WORK_MS_MAX / costOfCommand(result));
    this.#window = Math.min(fitting, this.#window + step, most);
    this.#end();
  };

  readonly #end = (): void => {
    this.#runningCount--;
    this.#beginWaiting();
    // The values of one pipeline say nothing about those of the next.
    if (this.#runningCount === 0) this.#window = Math.min(this.#window, COMMAND_WINDOW.first);
  };

  #beginWaiting(): void {
    while (this.#isOpen && this.#waiting.length > 0) this.#waiting.shift()!();
  }
}
