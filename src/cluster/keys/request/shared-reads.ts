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
import { EMPTY_BYTES, equalBytes } from "../../../base/bytes.ts";
import type { Waiter } from "../../../base/concurrency/waiter.ts";
import type { Clock, Timer } from "../../../ports/clock.ts";
import type { Consistency } from "../../../quorum/consistency.ts";
import type { KeyAddress } from "../../../ring/partition.ts";

/** A power of two. If two keys that are being read collide in one slot, the second is not coalesced. */
const SLOTS = 1024;
export const RUNNING_MAX = 4;
/** The longest wait for a running read that hangs. */
export const WAIT_MS_MAX = 20;

/** Requests share a read only if they have the same level and timeout, and neither of the other two. */
export interface SharingOptions {
  readonly consistency: Consistency;
  readonly timeoutMs: number;
  readonly isSatisfied?: unknown;
  readonly trace?: unknown;
}

/** A request that waits for its own read or for a shared one. */
export interface Reader<Outcome> extends Waiter<Outcome> {
  readonly place: KeyAddress;
  readonly options: SharingOptions;
  /** Performs a read with these options. It does not throw. */
  read(waiter: Waiter<Outcome>): void;
}

/** Each protocol has its own, so a linearizable request never gets the result of a weaker read. */
export class SharedReads<Outcome> {
  readonly #clock: Clock;
  readonly #slots: (Slot<Outcome> | undefined)[] = Array.from({ length: SLOTS });

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  run(reader: Reader<Outcome>): void {
    const { place, options } = reader;
    // A session and a trace belong to one request, so such a read is not shared.
    if (options.isSatisfied !== undefined || options.trace !== undefined)
      return reader.read(reader);
    const slot = (this.#slots[place.fingerprint & (SLOTS - 1)] ??= new Slot(this.#clock));
    if (!slot.take(reader)) reader.read(reader);
  }
}

class Slot<Outcome> {
  readonly #clock: Clock;
  #key: Uint8Array = EMPTY_BYTES;
  #level: Consistency | undefined = undefined;
  #running = 0;
  /** The requests that share the next read. */
  #next: Reader<Outcome>[] | undefined = undefined;
  #timer: Timer | undefined = undefined;

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /** Returns false for a request that cannot share the reads of this slot. */
  take(reader: Reader<Outcome>): boolean {
    const { internalKey } = reader.place;
    const { consistency, timeoutMs } = reader.options;
    if (this.#running === 0) {
      this.#key = internalKey;
      this.#level = consistency;
    } else if (!isSame(consistency, this.#level!) || !equalBytes(internalKey, this.#key))
      return false;
    if (this.#running < RUNNING_MAX) this.#begin([reader]);
    else if (this.#next === undefined) this.#wait(reader);
    else if (this.#next[0]!.options.timeoutMs === timeoutMs) this.#next.push(reader);
    else return false;
    return true;
  }

  #wait(first: Reader<Outcome>): void {
    this.#next = [first];
    this.#timer = this.#clock.after(WAIT_MS_MAX, () => this.#beginNext());
  }

  #begin(readers: Reader<Outcome>[]): void {
    this.#running++;
    readers[0]!.read(new RunningRead(this, readers));
  }

  ended(): void {
    this.#running--;
    this.#beginNext();
    // A key that stayed until the slot's next read would be promoted by the garbage collector.
    if (this.#running === 0) this.#key = EMPTY_BYTES;
  }

  #beginNext(): void {
    const next = this.#next;
    if (next === undefined) return;
    // Cleared before the read begins, so that later requests wait for the following one.
    this.#next = undefined;
    this.#timer?.cancel();
    this.#begin(next);
  }
}

class RunningRead<Outcome> implements Waiter<Outcome> {
  readonly #slot: Slot<Outcome>;
  readonly #readers: readonly Reader<Outcome>[];

  constructor(slot: Slot<Outcome>, readers: readonly Reader<Outcome>[]) {
    this.#slot = slot;
    this.#readers = readers;
  }

  resolve(outcome: Outcome): void {
    this.#slot.ended();
    for (const reader of this.#readers) reader.resolve(outcome);
  }

  reject(thrown: unknown): void {
    this.#slot.ended();
    for (const reader of this.#readers) reader.reject(thrown);
  }
}

function isSame(a: Consistency, b: Consistency): boolean {
  return a === b || (a.n === b.n && a.r === b.r && a.pr === b.pr && a.isSloppy === b.isSloppy);
}
