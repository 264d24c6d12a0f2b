/**
 * Bounds the sum of the replies that transactions and HTTP pipelines gather before they send them together
 * (docs/internals/decisions/interfaces.md). Each keeps `SMALL_BYTES_MAX` freely. Beyond that it needs the node's one
 * turn for large replies, and waits for it in order of arrival. A transaction that writes stops waiting when its client
 * leaves, because it could undo later writes. Only the memory guard bounds its reads then.
 *
 * Invariant: the holder of the turn never waits for another transaction, so every wait ends. Each waiter is an
 * unanswered request, so the limits on those bound their number.
 *
 * The turn ends when the replies are sent, or a second after the last command if the client reads slowly. The size of a
 * reply is known only afterwards, so a reply without room is dropped, and its read is repeated in the turn. Writes such
 * as `GETDEL` cannot be repeated, so they run in groups of growing size, and the transaction waits between them. The
 * wait does not count against the timeout.
 */
import type { LeavingClient } from "../limits/paced-commands.ts";
import { FairSlots } from "../../base/concurrency/fair-slots.ts";
import type { Clock, Timer } from "../../ports/clock.ts";

export const SMALL_BYTES_MAX = 1024 * 1024;
/** A client that reads its replies slowly keeps the turn no longer than this. */
const SENDING_MS_MAX = 1000;
const TURNS = new WeakMap<Clock, FairSlots>();

export class GatheredReplies {
  /** Set by a transaction before it runs. */
  mayWrite = false;
  readonly #clock: Clock;
  readonly #caller: LeavingClient | undefined;
  #bytes = 0;
  #hasTurn = false;
  /** Set from the first wait on. */
  #waiting: Promise<void> | undefined;
  #timer: Timer | undefined;

  /** @param clock stands for the node, which has one */
  constructor(clock: Clock, caller?: LeavingClient) {
    this.#caller = caller;
    this.#clock = clock;
  }

  get #turns(): FairSlots {
    return TURNS.getOrInsertComputed(this.#clock, () => new FairSlots(this.#clock, 1));
  }

  /** Counts a reply that cannot be produced again. Call `whenRoom` before the next commands. */
  count(bytes: number): void {
    this.#bytes += bytes;
  }

  /** Returns `undefined` if further commands may run at once. */
  whenRoom(): Promise<void> | undefined {
    return this.#fits(0) || this.#hasTurn ? undefined : this.#wait();
  }

  /**
   * Runs a read. Its size is known only afterwards, so a result without room is dropped, and the read is repeated in
   * the turn. So are all reads that were in flight by then, which keeps their order.
   */
  async read<Result>(
    read: () => Promise<Result>,
    bytesOf: (result: Result) => number,
  ): Promise<Result> {
    const hadTurn = this.#hasTurn;
    const kept = await read().then((result) => {
      const bytes = bytesOf(result);
      if (!hadTurn && !this.#fits(bytes)) return void this.#wait();
      this.count(bytes);
      return { result };
    });
    if (kept !== undefined) return kept.result;
    await this.#wait();
    return read();
  }

  /** Takes the turn if it is needed and free. */
  #fits(bytes: number): boolean {
    if (this.#waiting !== undefined) return false;
    if (this.#hasTurn || this.#bytes + bytes <= SMALL_BYTES_MAX) return true;
    return (this.#hasTurn = this.#turns.tryTake());
  }

  #wait(): Promise<void> {
    const signal = this.mayWrite ? this.#caller?.signal : undefined;
    return (this.#waiting ??= this.#turns
      .take("", "", { deadlineMs: Infinity, signal })
      .then((hasTurn) => void (this.#hasTurn = hasTurn)));
  }

  /** All commands have ended, and the replies wait for the client. */
  sending(): void {
    if (this.#hasTurn) this.#timer = this.#clock.after(SENDING_MS_MAX, () => this.release());
  }

  /** Requires that all commands have ended. */
  release(): void {
    if (!this.#hasTurn) return;
    this.#hasTurn = false;
    this.#timer?.cancel();
    this.#turns.giveBack();
  }
}
