/**
 * Decides how much memory the caches of a node may commit (docs/caches.md).
 *
 *   within their share of `memory-limit`   a cache grows up to its size
 *   beyond it                              it grows while an eighth of the limit stays free for durable writes
 *   in a shortage                          caches are emptied until all fit into the share
 *
 * Invariant: only a shortage takes entries from a cache that has had the memory for them.
 */
import type { Clock } from "../../../ports/clock.ts";
import type { MemoryPressure } from "../../../ports/memory.ts";
import { bucketShareBytes } from "../../../ports/memory-shares.ts";
import { CACHE_BYTES_MIN } from "../../local/buckets/property-rules.ts";
import type { CacheMemory } from "./cache-memory.ts";

const FREE_SHARE = 1 / 8;
/** A cache grows by a quarter at once, but by no more than this. */
const STEP_BYTES_MAX = 1024 * 1024;
/** A question for room may cost a garbage collection, so a refusal holds for this long. */
const REFUSAL_MS = 10_000;
/** After a shortage, the caches stay below this share of what they had for this long, so that it does not repeat. */
const SHORTAGE_SHARE = 3 / 4;
const SHORTAGE_MS = 3_600_000;

export class CacheBudget {
  readonly #memory: MemoryPressure | undefined;
  readonly #clock: Clock;
  readonly #caches: () => CacheMemory[];
  #refusedUntilMs = -Infinity;
  #shortage = { bytesMax: 0, untilMs: -Infinity };

  constructor(memory: MemoryPressure | undefined, clock: Clock, caches: () => CacheMemory[]) {
    this.#memory = memory;
    this.#clock = clock;
    this.#caches = caches;
    memory?.onShortage?.(() => this.#giveWay());
  }

  /** True if the last cache that wanted more memory has got none. */
  get isExhausted(): boolean {
    return this.#refusedUntilMs > -Infinity;
  }

  /** Lets the cache commit at least so many more bytes, if the node can afford that. */
  grow(cache: CacheMemory, lackingBytes: number): void {
    const nowMs = this.#clock.monoMs();
    if (nowMs < this.#refusedUntilMs) return;
    const shareBytes = bucketShareBytes(this.#memory);
    const takenBytes = this.#caches().reduce((sum, { allowedBytes }) => sum + allowedBytes, 0);
    const stepBytes = Math.max(lackingBytes, Math.min(cache.allowedBytes / 4, STEP_BYTES_MAX));
    const isInShare = takenBytes + lackingBytes <= shareBytes;
    const grownBytes = isInShare ? Math.min(stepBytes, shareBytes - takenBytes) : stepBytes;
    const isGranted = isInShare || this.#hasRoomFor(takenBytes, grownBytes, nowMs);
    if (isGranted) cache.limitTo(cache.allowedBytes + grownBytes);
    this.#refusedUntilMs = isGranted ? -Infinity : nowMs + REFUSAL_MS;
  }

  /** Call this when a cache has returned memory. */
  noteFreed(): void {
    this.#refusedUntilMs = -Infinity;
  }

  #hasRoomFor(takenBytes: number, bytes: number, nowMs: number): boolean {
    const { bytesMax, untilMs } = this.#shortage;
    if (nowMs < untilMs && takenBytes + bytes > bytesMax) return false;
    const { limitBytes = 0 } = this.#memory ?? {};
    return this.#memory?.hasRoomFor?.(bytes + FREE_SHARE * limitBytes) === true;
  }

  /** Caches that may evict go first, and the largest among them. */
  #giveWay(): void {
    const caches = this.#caches().sort(
      (a, b) => Number(b.mayEvict) - Number(a.mayEvict) || b.committedBytes - a.committedBytes,
    );
    const shareBytes = bucketShareBytes(this.#memory);
    let takenBytes = caches.reduce((sum, { committedBytes }) => sum + committedBytes, 0);
    if (takenBytes <= shareBytes + caches.length * CACHE_BYTES_MIN) return;
    const untilMs = this.#clock.monoMs() + SHORTAGE_MS;
    this.#shortage = { bytesMax: SHORTAGE_SHARE * takenBytes, untilMs };
    for (const cache of caches) {
      if (takenBytes <= shareBytes) break;
      takenBytes -= cache.committedBytes;
      cache.limitTo(CACHE_BYTES_MIN);
    }
    this.noteFreed();
  }
}
