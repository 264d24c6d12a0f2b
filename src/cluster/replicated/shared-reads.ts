/**
 * Coalesces the reads of a hot key. A few reads of a key run concurrently. A further request waits, and shares the next
 * read with all other waiting requests.
 *
 *   running   a a a a            each for the request that began it
 *   next      b b b b b b ...    one read for all; begins when a running one has ended, or after `WAIT_MS_MAX`
 *
 * Only requests that arrived before a read began may share it. A read in flight may have passed a replica before a
 * write is acknowledged there, so a request that joined it could get a stale value.
 */
import { EMPTY_BYTES, equalBytes } from "../../base/bytes.ts";
import type { Clock, Timer } from "../../ports/clock.ts";
import type { Consistency } from "../../quorum/consistency.ts";
import type { KeyAddress } from "../../ring/partition.ts";
import type { ReadOptions, ReadOutcome } from "./coordinate-get.ts";

/** A power of two. If two keys that are being read collide in one slot, the second is not coalesced. */
const SLOTS = 1024;
export const RUNNING_MAX = 4;
/** The longest wait for a running read that hangs. */
export const WAIT_MS_MAX = 20;

type Read = () => Promise<ReadOutcome>;

/** A read that has not begun yet. */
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

  /** @param read performs the read with these options */
  run(
    { internalKey, fingerprint }: KeyAddress,
    options: ReadOptions,
    read: Read,
  ): Promise<ReadOutcome> {
    // A session and a trace belong to one request, so such a read is not shared.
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
    // Cleared before the read begins, so that later requests wait for the following one.
    slot.next = undefined;
    next.timer.cancel();
    this.#begin(slot, next.read).then(next.outcome.resolve, next.outcome.reject);
  }
}

function isSame(a: Consistency, b: Consistency): boolean {
  return a === b || (a.n === b.n && a.r === b.r && a.pr === b.pr && a.isSloppy === b.isSloppy);
}
