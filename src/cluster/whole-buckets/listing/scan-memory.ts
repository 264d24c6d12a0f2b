/**
 * A pool of the memory that scans may hold. A scan takes its bytes before it begins, and never waits while it holds
 * some of the same pool. Waiting buckets get equal bytes, and a scan that exceeds the pool runs alone.
 *
 * A node has two pools. A coordinator waits for its sources, so two nodes with one pool each could wait for each other.
 * Each waiter is an admitted request of a client or a peer, which bounds their number.
 */
import {
  type Claim,
  FairSemaphore,
  type Patience,
  type Permits,
} from "../../../base/concurrency/fair-semaphore.ts";
import { HutchError } from "../../../base/errors.ts";
import type { NodeWith } from "../../local/node/local-node.ts";

/** Both pools together have this share of `memory-limit`, up to the maximum. More would only lengthen each scan. */
const MEMORY_SHARE = 1 / 8;
export const SCAN_BYTES_MAX = 80 * 1024 * 1024;
const POOL_SHARES = { pages: 3 / 4, sources: 1 / 4 };

interface WaitingScan extends Claim {
  readonly wantedBytes: number;
  readonly begin: () => void;
}

export class ScanMemory implements Permits<WaitingScan> {
  readonly #bytesMax: number;
  readonly #bytes: FairSemaphore<WaitingScan>;
  #heldBytes = 0;

  constructor({ clock, ports }: NodeWith<"clock" | "ports">, pool: keyof typeof POOL_SHARES) {
    const limitBytes = ports.memory?.limitBytes ?? Infinity;
    this.#bytes = new FairSemaphore(clock, this);
    this.#bytesMax = POOL_SHARES[pool] * Math.min(SCAN_BYTES_MAX, MEMORY_SHARE * limitBytes);
  }

  get waitingCount(): number {
    return this.#bytes.waitingCount;
  }

  tryTake(bytes: number): boolean {
    if (this.waitingCount > 0 || !this.#fits(bytes)) return false;
    this.#heldBytes += bytes;
    return true;
  }

  /** Returns `undefined` if the bytes are free. Rejects with `overloaded` at the end of its patience. */
  take(bucket: string, wantedBytes: number, patience: Patience): Promise<void> | undefined {
    if (this.tryTake(wantedBytes)) return undefined;
    return new Promise((begin, reject) => {
      const refuse = (): void => reject(tooManyScans(bucket));
      this.#bytes.wait("", bucket, { ...patience, bytes: 0, wantedBytes, begin, refuse });
      // A small scan may be due before the large one that waits for room.
      this.#bytes.serve();
    });
  }

  release(bytes: number): void {
    this.#heldBytes -= bytes;
    this.#bytes.serve();
  }

  weightOf(scan: WaitingScan): number {
    return scan.wantedBytes;
  }

  hasRoomFor(scan: WaitingScan): boolean {
    return this.#fits(scan.wantedBytes);
  }

  grant(scan: WaitingScan): void {
    this.#heldBytes += scan.wantedBytes;
    scan.begin();
  }

  #fits(bytes: number): boolean {
    return this.#heldBytes === 0 || this.#heldBytes + bytes <= this.#bytesMax;
  }
}

export function tooManyScans(bucket: string): HutchError {
  return new HutchError(
    "overloaded",
    `Cannot list bucket "${bucket}" in time: too many listings are waiting; retry, or list less often`,
  );
}
