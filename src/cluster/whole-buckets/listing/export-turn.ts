/**
 * The exports of a node take turns. If all read at once, they would displace each other's kept scans on the replicas,
 * and seek in every partition for each page.
 */
import type { FairSlots } from "../../../base/concurrency/fair-slots.ts";
import type { Clock, Timer } from "../../../ports/clock.ts";
import { tooManyScans } from "./scan-memory.ts";

export const READING_EXPORTS_MAX = 2;
/** An export whose client has taken no key between two looks loses its turn. */
const LOOK_MS = 50;
const TURN_LOOKS_MAX = 10;

export class ExportTurn {
  readonly #clock: Clock;
  readonly #turns: FairSlots;
  /** Set during the turn. */
  #timer: Timer | undefined;
  #hasMoved = false;
  #isReading = false;

  constructor(clock: Clock, turns: FairSlots) {
    this.#clock = clock;
    this.#turns = turns;
  }

  /** The export wants its next key. Returns `undefined` during its turn, and rejects if its client leaves first. */
  beginKey(bucket: string, signal: AbortSignal | undefined): Promise<void> | undefined {
    this.#isReading = true;
    if (this.#timer !== undefined) return undefined;
    return this.#turns.take("", bucket, { deadlineMs: Infinity, signal }).then((hasTurn) => {
      if (!hasTurn) throw tooManyScans(bucket);
      this.#lookLater(TURN_LOOKS_MAX);
    });
  }

  /** The key goes to the client. */
  endKey(): void {
    this.#isReading = false;
    this.#hasMoved = true;
  }

  [Symbol.dispose](): void {
    if (this.#timer === undefined) return;
    this.#timer.cancel();
    this.#timer = undefined;
    this.#turns.giveBack();
  }

  #lookLater(leftCount: number): void {
    this.#hasMoved = false;
    this.#timer = this.#clock.after(LOOK_MS, () => {
      if (leftCount > 1 && (this.#hasMoved || this.#isReading)) this.#lookLater(leftCount - 1);
      else this[Symbol.dispose]();
    });
  }
}
