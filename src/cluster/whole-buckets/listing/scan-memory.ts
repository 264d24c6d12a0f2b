/**
 * A pool of the memory that scans may hold. A scan takes its bytes before it begins, and never waits while it holds
 * some of the same pool. Waiting scans are served round-robin by bucket, and one that exceeds the pool runs alone.
 *
 * A node has two pools. A coordinator waits for its sources, so two nodes with one pool each could wait for each other.
 * Each waiter is an admitted request of a client or a peer, which bounds their number.
 */
import { FairQueue, type Lane } from "../../../base/concurrency/fair-queue.ts";
import { HutchError } from "../../../base/errors.ts";
import type { Clock, Timer } from "../../../ports/clock.ts";
import type { NodeWith } from "../../local/node/local-node.ts";

/** Both pools together have this share of `memory-limit`, up to the maximum. More would only lengthen each scan. */
const MEMORY_SHARE = 1 / 8;
export const SCAN_BYTES_MAX = 80 * 1024 * 1024;
const POOL_SHARES = { pages: 3 / 4, sources: 1 / 4 };

interface Waiter {
  readonly bytes: number;
  readonly begin: () => void;
  lane?: Lane<Waiter>;
  timer?: Timer;
}

export class ScanMemory {
  readonly #clock: Clock;
  readonly #bytesMax: number;
  readonly #queue = new FairQueue<Waiter>();
  /** The waiter whose turn it is. No smaller one overtakes it. */
  #first: Waiter | undefined;
  #heldBytes = 0;

  constructor({ clock, ports }: NodeWith<"clock" | "ports">, pool: keyof typeof POOL_SHARES) {
    const limitBytes = ports.memory?.limitBytes ?? Infinity;
    this.#clock = clock;
    this.#bytesMax = POOL_SHARES[pool] * Math.min(SCAN_BYTES_MAX, MEMORY_SHARE * limitBytes);
  }

  tryTake(bytes: number): boolean {
    if (this.#queue.size > 0 || !this.#fits(bytes)) return false;
    this.#heldBytes += bytes;
    return true;
  }

  /** Returns `undefined` if the bytes are free. Rejects with `overloaded` after `patienceMs`. */
  take(bucket: string, bytes: number, patienceMs: number): Promise<void> | undefined {
    if (this.tryTake(bytes)) return undefined;
    return new Promise((begin, refuse) => {
      const waiter: Waiter = { bytes, begin };
      waiter.lane = this.#queue.add("", bucket, waiter);
      if (patienceMs === Infinity) return;
      waiter.timer = this.#clock.after(Math.max(0, patienceMs), () => {
        this.#remove(waiter);
        refuse(tooManyScans(bucket));
        this.#serve();
      });
    });
  }

  release(bytes: number): void {
    this.#heldBytes -= bytes;
    this.#serve();
  }

  #serve(): void {
    while (this.#queue.size > 0) {
      const waiter = (this.#first ??= this.#queue.next()!); // the queue is not empty
      if (!this.#fits(waiter.bytes)) return;
      this.#heldBytes += waiter.bytes;
      this.#remove(waiter);
      waiter.timer?.cancel();
      waiter.begin();
    }
  }

  #fits(bytes: number): boolean {
    return this.#heldBytes === 0 || this.#heldBytes + bytes <= this.#bytesMax;
  }

  #remove(waiter: Waiter): void {
    this.#queue.remove(waiter.lane!, waiter); // `take` has set it
    if (this.#first === waiter) this.#first = undefined;
  }
}

export function tooManyScans(bucket: string): HutchError {
  return new HutchError(
    "overloaded",
    `Cannot list bucket "${bucket}" in time: too many listings are waiting; retry, or list less often`,
  );
}
