/**
 * Decides how much memory the caches of a node may commit (docs/reference/sizing.md#memory-for-caches).
 *
 *   within their share of `memory-limit`   a cache grows up to its size
 *   within its even part of that share     it does so too, and empties a larger one if a shortage would follow
 *   beyond both                            it grows while an eighth of the limit stays free for durable writes
 *   in a shortage                          caches are emptied until all fit into the share
 *
 * Invariant: only a present or imminent shortage takes entries from a cache that has had the memory for them.
 */
import type { Clock } from "../../../ports/clock.ts";
import type { MemoryPressure } from "../../../ports/memory.ts";
import { bucketShareBytes } from "../../../ports/memory-shares.ts";
import { CACHE_BYTES_MIN } from "../../local/buckets/property-rules.ts";
import type { CacheMemory } from "./cache-memory.ts";

const FREE_SHARE = 1 / 8;
/** A cache that grows within its even part may use half of that, but leaves room for the largest write. */
const FREE_BYTES_MIN = 6 * 1024 * 1024;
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
  #knownEvenBytes: number | undefined = undefined;
  #shortage = { bytesMax: 0, untilMs: -Infinity };

  constructor(memory: MemoryPressure | undefined, clock: Clock, caches: () => CacheMemory[]) {
    this.#memory = memory;
    this.#clock = clock;
    this.#caches = caches;
    memory?.onShortage?.(() => this.#giveWay());
  }

  /** The memory that a cache can have now: its size, unless the last cache that wanted more has got none. */
  roomBytesOf({ allowedBytes, bytesMax }: CacheMemory): number {
    if (this.#refusedUntilMs === -Infinity) return bytesMax;
    return Math.min(bytesMax, Math.max(allowedBytes, this.#evenBytes));
  }

  get #evenBytes(): number {
    return (this.#knownEvenBytes ??= evenPartOf(bucketShareBytes(this.#memory), this.#caches()));
  }

  /** Lets the cache commit at least so many more bytes, if the node can afford that. */
  grow(cache: CacheMemory, lackingBytes: number): void {
    const stepBytes = Math.max(lackingBytes, Math.min(cache.allowedBytes / 4, STEP_BYTES_MAX));
    if (cache.allowedBytes + lackingBytes <= this.#evenBytes)
      return this.#growEvenly(cache, Math.min(stepBytes, this.#evenBytes - cache.allowedBytes));
    const nowMs = this.#clock.monoMs();
    if (nowMs < this.#refusedUntilMs) return;
    const shareBytes = bucketShareBytes(this.#memory);
    const takenBytes = this.#allowedBytes;
    const isInShare = takenBytes + lackingBytes <= shareBytes;
    const grownBytes = isInShare ? Math.min(stepBytes, shareBytes - takenBytes) : stepBytes;
    const isGranted = isInShare || this.#hasRoomFor(takenBytes, grownBytes, nowMs);
    if (isGranted) cache.limitTo(cache.allowedBytes + grownBytes);
    this.#refusedUntilMs = isGranted ? -Infinity : nowMs + REFUSAL_MS;
  }

  get #allowedBytes(): number {
    return this.#caches().reduce((sum, { allowedBytes }) => sum + allowedBytes, 0);
  }

  #growEvenly(cache: CacheMemory, bytes: number): void {
    cache.limitTo(cache.allowedBytes + bytes);
    if (this.#allowedBytes <= bucketShareBytes(this.#memory)) return;
    const { limitBytes = 0 } = this.#memory ?? {};
    const freeBytes = Math.max(FREE_BYTES_MIN, (FREE_SHARE * limitBytes) / 2);
    if (this.#memory?.hasRoomFor?.(bytes + freeBytes) === true) return;
    const evenBytes = this.#evenBytes;
    this.#inOrderOfLoss()
      .find(({ allowedBytes }) => allowedBytes > evenBytes)
      ?.limitTo(evenBytes);
  }

  /** Call this when a cache was created or has returned memory. */
  reconsider(): void {
    this.#knownEvenBytes = undefined;
    this.#refusedUntilMs = -Infinity;
  }

  #hasRoomFor(takenBytes: number, bytes: number, nowMs: number): boolean {
    const { bytesMax, untilMs } = this.#shortage;
    if (nowMs < untilMs && takenBytes + bytes > bytesMax) return false;
    const { limitBytes = 0 } = this.#memory ?? {};
    return this.#memory?.hasRoomFor?.(bytes + FREE_SHARE * limitBytes) === true;
  }

  /** Caches that may evict go first, and the largest among them. */
  #inOrderOfLoss(): CacheMemory[] {
    return this.#caches().sort(
      (a, b) => Number(b.mayEvict) - Number(a.mayEvict) || b.committedBytes - a.committedBytes,
    );
  }

  #giveWay(): void {
    const caches = this.#inOrderOfLoss();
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
    this.reconsider();
  }
}

/** Max-min fairness: the size to which the largest caches would be cut so that all fit into the share. */
function evenPartOf(shareBytes: number, caches: readonly CacheMemory[]): number {
  const sizes = caches.map(({ bytesMax }) => bytesMax).sort((a, b) => a - b);
  let leftBytes = shareBytes;
  for (const [at, bytes] of sizes.entries()) {
    const evenBytes = Math.floor(leftBytes / (sizes.length - at));
    if (bytes > evenBytes) return evenBytes;
    leftBytes -= bytes;
  }
  return Infinity;
}
