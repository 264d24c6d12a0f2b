/**
 * What a key costs that everybody reads at the same time: a few reads of it run side by side. A request that
 * comes then waits, and shares the next one with all that wait.
 *
 *   running   a a a a            each for the request that began it
 *   next      b b b b b b ...    one read for all; begins when one of those has ended, or after `WAIT_MS_MAX`
 *
 * A read is shared only by requests that came before it began. One that is under way may have passed a copy by the time
 * that a write is acknowledged there: a request that joined it would be shown what is older.
 */
import { EMPTY_BYTES, equalBytes } from "../../base/bytes.ts";
import type { Clock, Timer } from "../../ports/clock.ts";
import type { Consistency } from "../../quorum/consistency.ts";
import type { KeyAddress } from "../../ring/partition.ts";
import type { ReadOptions, ReadOutcome } from "./coordinate-get.ts";

/** A power of two. Keys that meet in one slot do not share while both are read. */
const SLOTS = 1024;
export const RUNNING_MAX = 4;
/** Nobody waits longer for a read that hangs. */
export const WAIT_MS_MAX = 20;

type Read = () => Promise<ReadOutcome>;

/** Has not begun. */
interface NextRead {
  readonly timeoutMs: number;
  readonly read: Read;
  readonly outcome: PromiseWithResolvers<ReadOutcome>;
  readonly timer: Timer;
}

class Slot {
  key: Uint8Array = EMPTY_BYTES;
  level: Consistency | undefined = undefined;
  running = 0;
  next: NextRead | undefined = undefined;

  isFor(key: Uint8Array, level: Consistency): boolean {
    return this.level !== undefined && isSame(level, this.level) && equalBytes(key, this.key);
  }
}

export class SharedReads {
  readonly #clock: Clock;
  readonly #slots: (Slot | undefined)[] = Array.from({ length: SLOTS });

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /** @param read as the options say */
  run(
    { internalKey, fingerprint }: KeyAddress,
    options: ReadOptions,
    read: Read,
  ): Promise<ReadOutcome> {
    // What a session has seen, and a trace, are of one request.
    if (options.isSatisfied !== undefined || options.trace !== undefined) return read();
    const slot = (this.#slots[fingerprint & (SLOTS - 1)] ??= new Slot());
    if (slot.running === 0) {
      slot.key = internalKey;
      slot.level = options.consistency;
    } else if (!slot.isFor(internalKey, options.consistency)) return read();
    if (slot.running < RUNNING_MAX) return this.#begin(slot, read);
    slot.next ??= this.#nextOf(slot, options, read);
    return slot.next.timeoutMs === options.timeoutMs ? slot.next.outcome.promise : read();
  }

  #nextOf(slot: Slot, { timeoutMs }: ReadOptions, read: Read): NextRead {
    const timer = this.#clock.after(WAIT_MS_MAX, () => this.#beginNext(slot));
    return { timeoutMs, read, outcome: Promise.withResolvers(), timer };
  }

  #begin(slot: Slot, read: Read): Promise<ReadOutcome> {
    slot.running++;
    const outcome = read();
    const ended = (): void => {
      slot.running--;
      this.#beginNext(slot);
    };
    outcome.then(ended, ended);
    return outcome;
  }

  #beginNext(slot: Slot): void {
    const { next } = slot;
    if (next === undefined) return;
    // Before it begins: requests that come from now on wait for the one after it.
    slot.next = undefined;
    next.timer.cancel();
    this.#begin(slot, next.read).then(next.outcome.resolve, next.outcome.reject);
  }
}

function isSame(a: Consistency, b: Consistency): boolean {
  return a === b || (a.n === b.n && a.r === b.r && a.pr === b.pr && a.isSloppy === b.isSloppy);
}
