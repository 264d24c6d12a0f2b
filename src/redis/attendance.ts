/**
 * Drops a write that has waited in the node through a stall, if its client has left
 * (`cluster/interface/clients/late-writes.ts`). It may have waited for earlier commands, for a read or for its turn, so
 * the check comes just before it goes to the store.
 *
 * Invariant: a command or a transaction of several steps is dropped whole, or runs to its end.
 */
import { HutchError } from "../base/errors.ts";
import type { Stalls } from "./connection/stall-watch.ts";
import type { LeavingClient } from "./limits/paced-commands.ts";

/** Nothing was written. The commands of other clients that shared the write may go on. */
export class LateRefusal extends HutchError {
  readonly senders: ReadonlySet<Attendance>;

  constructor({ code, message }: HutchError, senders: readonly Attendance[]) {
    super(code, message);
    this.senders = new Set(senders);
  }
}

/** Whether a client still waits: for its commands of one step each, or for one command of several steps. */
export class Attendance {
  readonly #client: LeavingClient | undefined;
  readonly #sinceMs: number;
  /** The steps that are under way or stored. `undefined` for commands of one step. */
  #stepCount: number | undefined = undefined;
  /** The stall after which a close of the client would have been seen. */
  #awaitedStall = 0;

  /**
   * @param client omitted for writes that must run in any case
   * @param sinceMs monotonic; the arrival of the commands, unless the client has a `heardMs`
   */
  constructor(client: LeavingClient | undefined, sinceMs: number) {
    this.#client = client;
    this.#sinceMs = sinceMs;
  }

  /** Runs `write`, which carries commands of `senders`, or rejects with a `LateRefusal`. */
  static write<Result>(
    stalls: Stalls,
    senders: readonly Attendance[],
    write: () => Promise<Result>,
  ): Promise<Result> {
    const stall = stalls.recentStall();
    if (stall === 0 || senders.every((sender) => sender.#awaitedStall === stall))
      return Attendance.#begin(stalls, senders, write);
    return stalls.closesSeen().then(() => {
      for (const sender of senders) sender.#awaitedStall = stall;
      return Attendance.#begin(stalls, senders, write);
    });
  }

  static #begin<Result>(
    stalls: Stalls,
    senders: readonly Attendance[],
    write: () => Promise<Result>,
  ): Promise<Result> {
    const isLate = (sender: Attendance): boolean => sender.#isLate(stalls);
    if (senders.some(isLate))
      return Promise.reject(new LateRefusal(stalls.refusal(), senders.filter(isLate)));
    const writing = write();
    for (const sender of senders) {
      if (sender.#stepCount === undefined) continue;
      sender.#stepCount++;
      writing.catch(() => sender.noteUnstored());
    }
    return writing;
  }

  /** For a new command of several steps. One that is a part of a transaction shares that of the transaction. */
  forSteps(): Attendance {
    if (this.#stepCount !== undefined) return this;
    const attendance = new Attendance(this.#client, this.#sinceMs);
    attendance.#stepCount = 0;
    return attendance;
  }

  /** A step has ended without storing anything. */
  noteUnstored(): void {
    if (this.#stepCount !== undefined) this.#stepCount--;
  }

  #isLate(stalls: Stalls): boolean {
    const client = this.#client;
    if (client === undefined || (this.#stepCount ?? 0) > 0) return false;
    return stalls.hasStalledSince(client.heardMs ?? this.#sinceMs) && client.signal.aborted;
  }
}
