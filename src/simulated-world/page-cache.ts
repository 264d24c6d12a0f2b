/**
 * Which pages of a simulated disk are in memory. A process starts with none, as after a reboot. A page arrives at once
 * when it is written or read, and some time after a prefetch. Files lose their pages at random.
 *
 * A read of a missing page would have stopped a real event loop, so it is counted. A map is a plain copy whose accesses
 * cannot be seen: a test that counts uses `readMode: "read"`.
 */
import type { Prng } from "../base/prng.ts";
import type { Clock } from "../ports/clock.ts";
import type { Inode } from "./disk-image.ts";

/** Small, as the tables of a simulation are. */
const PAGE_BYTES = 256;

export interface ColdDisk {
  /** How long a prefetch takes, drawn uniformly. */
  readonly fetchMs: { readonly min: number; readonly max: number };
  /** The chance that a file loses all its pages when it is asked about. */
  readonly evictionChance: number;
}

export class SimPageCache {
  /** Questions that were answered with "no". */
  missCount = 0;
  prefetchedBytes = 0;
  /** Reads that had to wait for the device. */
  blockingReadCount = 0;
  /** Hears of each of them, so that a test can take the stack. */
  onBlockingRead: ((path: string) => void) | undefined;
  readonly #cold: ColdDisk;
  readonly #clock: Clock;
  readonly #prng: Prng;
  /** When each page arrives or has arrived, on the monotonic clock. */
  #arrivals = new WeakMap<Inode, Map<number, number>>();

  constructor(cold: ColdDisk, clock: Clock, prng: Prng) {
    this.#cold = cold;
    this.#clock = clock;
    this.#prng = prng;
  }

  evictAll(): void {
    this.#arrivals = new WeakMap();
  }

  ask(inode: Inode, offset: number, length: number): boolean {
    if (this.#prng.float() < this.#cold.evictionChance) this.#evict(inode);
    const isCached = this.#has(inode, offset, length);
    if (!isCached) this.missCount++;
    return isCached;
  }

  prefetch(inode: Inode, offset: number, length: number): void {
    const { min, max } = this.#cold.fetchMs;
    const arrivalMs = this.#clock.monoMs() + min + this.#prng.float() * (max - min);
    const arrivals = this.#arrivalsOf(inode);
    for (const page of pagesOf(inode, offset, length).filter((each) => !arrivals.has(each))) {
      arrivals.set(page, arrivalMs);
      this.prefetchedBytes += PAGE_BYTES;
    }
  }

  read(inode: Inode, path: string, offset: number, length: number): void {
    if (this.#has(inode, offset, length)) return;
    this.blockingReadCount++;
    this.onBlockingRead?.(path);
    this.fill(inode, offset, length);
  }

  fill(inode: Inode, offset: number, length: number): void {
    const arrivals = this.#arrivalsOf(inode);
    for (const page of pagesOf(inode, offset, length)) arrivals.set(page, -Infinity);
  }

  /** Pages that are being read stay, as they do in the kernel. */
  #evict(inode: Inode): void {
    const nowMs = this.#clock.monoMs();
    const arrivals = this.#arrivalsOf(inode);
    for (const [page, arrivalMs] of arrivals) if (arrivalMs <= nowMs) arrivals.delete(page);
  }

  #has(inode: Inode, offset: number, length: number): boolean {
    const nowMs = this.#clock.monoMs();
    const arrivals = this.#arrivalsOf(inode);
    return pagesOf(inode, offset, length).every(
      (page) => (arrivals.get(page) ?? Infinity) <= nowMs,
    );
  }

  #arrivalsOf(inode: Inode): Map<number, number> {
    return this.#arrivals.getOrInsertComputed(inode, () => new Map());
  }
}

function pagesOf(inode: Inode, offset: number, length: number): number[] {
  const end = Math.min(offset + length, inode.visible.length);
  if (end <= offset) return [];
  const first = Math.floor(offset / PAGE_BYTES);
  return Array.from({ length: Math.ceil(end / PAGE_BYTES) - first }, (_, at) => first + at);
}
