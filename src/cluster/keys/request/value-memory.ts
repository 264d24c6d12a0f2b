/**
 * The memory for the stored values that requests copy (docs/internals/decisions/load.md#large-reads). A request
 * reserves it before it reads, or waits. A node has one pool for reads and one for the writes that it coordinates.
 *
 * The size of a key takes a lookup, which a request makes only in a bucket with large values (`value-sizes.ts`). A
 * sample of the other requests makes it too, so that a sudden burst is noticed. Where this node has no copy, the size
 * that the bucket has shown last stands in.
 *
 * Invariant: a request never waits while it holds some of the same pool, and a replica's merge never waits at all.
 *
 * Each waiter is an admitted request of a client or a peer, which bounds their number.
 */
import {
  type Claim,
  FairSemaphore,
  type Permits,
} from "../../../base/concurrency/fair-semaphore.ts";
import { HutchError } from "../../../base/errors.ts";
import type { Timer } from "../../../ports/clock.ts";
import { wholeBytesMax } from "../../../quorum/whole-value.ts";
import type { KeyPlace } from "../../local/buckets/bucket-properties.ts";
import type { NodeWith } from "../../local/node/local-node.ts";
import { SMALL_VALUE_BYTES_MAX } from "../../local/replica/value-sizes.ts";

type NodeParts = NodeWith<"clock" | "ports" | "store" | "data">;

/** Of `memory-limit`, for each pool. A request that needs more runs alone. */
const POOL_SHARE = 1 / 8;
/** Between two samples, values of their buckets' largest size could fill this share of `memory-limit`. */
const UNSAMPLED_SHARE = 1 / 16;
/** A question to the memory guard is a system call, so it covers this much for further requests. */
const AHEAD_BYTES = 2 * 1024 * 1024;
/** Responses that leave free their memory without notice. */
const LOOK_MS = 20;

export interface Need {
  readonly bytes: number;
  /** It also waits until the process has that memory. Otherwise it only shares the pool. */
  readonly isGuarded: boolean;
}

interface Waiting extends Claim {
  readonly need: Need;
  readonly begin: () => void;
  readonly onShortage: (() => void) | undefined;
}

export class ValueMemory implements Permits<Waiting> {
  readonly #node: NodeParts;
  readonly #semaphore: FairSemaphore<Waiting>;
  readonly #limitBytes: number;
  /** The waiters whose `onShortage` has not been called yet. */
  readonly #untold = new Set<Waiting>();
  #heldBytes = 0;
  #aheadBytes = 0;
  #unsampledBytes = 0;
  /** The guard's last verdict. */
  #isShort = false;
  #isServeDue = false;
  #timer: Timer | undefined = undefined;

  constructor(node: NodeParts) {
    this.#node = node;
    this.#semaphore = new FairSemaphore<Waiting>(node.clock, this);
    this.#limitBytes = node.ports.memory?.limitBytes ?? Infinity;
  }

  /** The size of the local copy if it is large, `"unknown"` if the key may be large elsewhere, and otherwise 0. */
  largeBytesOf({ bucket, internalKey }: KeyPlace): number | "unknown" {
    if (this.#limitBytes === Infinity) return 0;
    const { sizes } = this.#node.data.answers;
    const isExpected = sizes.expectedIn(bucket.name) > 0;
    if (!isExpected && !this.#isSample(wholeBytesMax(bucket.properties))) return 0;
    const bytes = this.#node.store.sizeOf(internalKey);
    if (bytes === 0) return isExpected ? "unknown" : 0;
    sizes.note(bucket.name, bytes);
    return bytes > SMALL_VALUE_BYTES_MAX ? bytes : 0;
  }

  #isSample(bytesMax: number): boolean {
    this.#unsampledBytes += bytesMax;
    if (this.#unsampledBytes < this.#limitBytes * UNSAMPLED_SHARE) return false;
    this.#unsampledBytes = 0;
    return true;
  }

  /**
   * Returns `undefined` if the memory is free. Rejects with `overloaded` at the deadline.
   *
   * @param onShortage is called once if the process lacks memory during the wait; a busy pool is no reason
   */
  take(
    bucket: string,
    need: Need,
    deadlineMs: number,
    onShortage?: () => void,
  ): Promise<void> | undefined {
    // A request that may be small must not wait behind those for which the process has no memory.
    const lane = need.isGuarded ? bucket : `${bucket}/`;
    if (this.#semaphore.waitingCount === 0 && this.hasRoomFor({ need })) return this.#hold(need);
    return new Promise((begin, reject) => {
      const refuse = (): void => {
        this.#untold.delete(waiting);
        reject(noMemory());
      };
      const waiting = { need, bytes: 0, deadlineMs, signal: undefined, begin, refuse, onShortage };
      if (onShortage !== undefined) this.#untold.add(waiting);
      this.#semaphore.wait("", lane, waiting);
      this.#serveAfter(0);
    });
  }

  /** The next request begins in a later turn, when the guard sees the copies that this one's caller has made. */
  release(need: Need): void {
    this.#heldBytes -= this.#bytesOf(need);
    this.#serveAfter(0);
  }

  #serveAfter(delayMs: number): void {
    if (this.#isServeDue || this.#semaphore.waitingCount === 0) return;
    this.#isServeDue = delayMs === 0;
    this.#timer?.cancel();
    this.#timer = this.#node.clock.after(delayMs, () => {
      this.#isServeDue = false;
      this.#semaphore.serve();
      if (this.#isShort) this.#tellShortage();
      this.#serveAfter(LOOK_MS);
    });
  }

  #tellShortage(): void {
    const untold = [...this.#untold];
    this.#untold.clear();
    for (const { onShortage } of untold) onShortage?.();
  }

  weightOf({ need }: Waiting): number {
    return need.bytes;
  }

  hasRoomFor({ need }: Pick<Waiting, "need">): boolean {
    const bytes = this.#bytesOf(need);
    if (this.#heldBytes + bytes > this.#limitBytes * POOL_SHARE) return false;
    return !need.isGuarded || this.#hasProcessRoomFor(bytes);
  }

  /** For a value that has been read, and is copied at once. Returns whether the process has room for that. */
  tryPass(need: Need): boolean {
    const bytes = this.#bytesOf(need);
    if (!this.#hasProcessRoomFor(bytes)) return false;
    this.#aheadBytes -= bytes;
    return true;
  }

  #hasProcessRoomFor(bytes: number): boolean {
    if (bytes <= this.#aheadBytes) return true;
    const wantedBytes = bytes + AHEAD_BYTES;
    this.#isShort = this.#node.ports.memory?.hasRoomFor?.(this.#heldBytes + wantedBytes) === false;
    if (!this.#isShort) this.#aheadBytes = wantedBytes;
    return !this.#isShort;
  }

  /** Only in a shortage, so that it cannot starve a request that waits for the pool. */
  mayOvertake(waiting: Waiting): boolean {
    return this.#isShort && !waiting.need.isGuarded && this.hasRoomFor(waiting);
  }

  grant(waiting: Waiting): void {
    this.#untold.delete(waiting);
    this.#hold(waiting.need);
    waiting.begin();
  }

  #hold(need: Need): undefined {
    this.#heldBytes += this.#bytesOf(need);
    if (need.isGuarded) this.#aheadBytes -= this.#bytesOf(need);
  }

  #bytesOf({ bytes }: Need): number {
    return Math.min(bytes, Math.floor(this.#limitBytes * POOL_SHARE));
  }
}

function noMemory(): HutchError {
  return new HutchError(
    "overloaded",
    "Cannot use the key in time: the node has no memory left for a value of its size; try again, or raise memory-limit",
  );
}
