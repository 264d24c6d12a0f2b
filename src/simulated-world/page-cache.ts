/**
 * Which pages of a simulated disk are in memory. A process starts with none, as after a reboot. A page arrives at once
 * when it is written or read, and some time after a prefetch. It is evicted after a random time.
 *
 * A read of a missing page would have stopped a real event loop, so it is counted. A map is a plain copy whose accesses
 * cannot be seen: a test that counts uses `readMode: "read"`.
 */
import type { Prng } from "../base/prng.ts";
import type { Clock } from "../ports/clock.ts";
import type { Inode } from "./disk-image.ts";

/** Small, like the SSTables of a simulation. */
const PAGE_BYTES = 256;

/** Drawn uniformly. */
interface Duration {
  readonly min: number;
  readonly max: number;
}

export interface ColdDisk {
  /** How long a prefetch takes. */
  readonly fetchMs: Duration;
  /** How long a page stays cached; for ever if omitted. */
  readonly keptMs?: Duration;
}

/** When a page is in memory, on the monotonic clock. */
interface Stay {
  readonly fromMs: number;
  readonly untilMs: number;
}

export class SimPageCache {
  /** The number of `ask` calls that missed. */
  missCount = 0;
  prefetchedBytes = 0;
  /** Reads that had to wait for the device. */
  blockingReadCount = 0;
  /** Called for each of them, so that a test can capture the stack. */
  onBlockingRead: ((path: string) => void) | undefined;
  readonly #cold: ColdDisk;
  readonly #clock: Clock;
  readonly #prng: Prng;
  #pages = new WeakMap<Inode, Map<number, Stay>>();

  constructor(cold: ColdDisk, clock: Clock, prng: Prng) {
    this.#cold = cold;
    this.#clock = clock;
    this.#prng = prng;
  }

  evictAll(): void {
    this.#pages = new WeakMap();
  }

  ask(inode: Inode, offset: number, length: number): boolean {
    const isCached = this.#has(inode, offset, length);
    if (!isCached) this.missCount++;
    return isCached;
  }

  prefetch(inode: Inode, offset: number, length: number): void {
    const nowMs = this.#clock.monoMs();
    const stay = this.#stayFrom(nowMs + this.#draw(this.#cold.fetchMs));
    const stays = this.#staysOf(inode);
    for (const page of pagesOf(inode, offset, length)) {
      if ((stays.get(page)?.untilMs ?? nowMs) > nowMs) continue;
      stays.set(page, stay);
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
    const stay = this.#stayFrom(this.#clock.monoMs());
    for (const page of pagesOf(inode, offset, length)) this.#staysOf(inode).set(page, stay);
  }

  #has(inode: Inode, offset: number, length: number): boolean {
    const nowMs = this.#clock.monoMs();
    return pagesOf(inode, offset, length).every((page) => {
      const stay = this.#staysOf(inode).get(page);
      return stay !== undefined && stay.fromMs <= nowMs && nowMs < stay.untilMs;
    });
  }

  #stayFrom(fromMs: number): Stay {
    const { keptMs } = this.#cold;
    return { fromMs, untilMs: keptMs === undefined ? Infinity : fromMs + this.#draw(keptMs) };
  }

  #draw({ min, max }: Duration): number {
    return min + this.#prng.float() * (max - min);
  }

  #staysOf(inode: Inode): Map<number, Stay> {
    return this.#pages.getOrInsertComputed(inode, () => new Map());
  }
}

function pagesOf(inode: Inode, offset: number, length: number): number[] {
  const end = Math.min(offset + length, inode.visible.length);
  if (end <= offset) return [];
  const first = Math.floor(offset / PAGE_BYTES);
  return Array.from({ length: Math.ceil(end / PAGE_BYTES) - first }, (_, at) => first + at);
}
