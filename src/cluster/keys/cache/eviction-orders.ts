/**
 * The eviction order of each policy. The orders are links and counts inside the entries, so each step takes constant
 * time, or logarithmic time for a heap.
 */
import type { CachePolicy } from "../../../quorum/operation.ts";
import { BLOCK_WORDS, type BlockMemory } from "./block-memory.ts";
import { COUNT, END, NEWER, OLDER } from "./cache-entry.ts";

export interface EvictionOrder {
  /** @param accessCount the access count of the entry that this one replaces; 0 for none */
  add(entry: number, accessCount: number): void;
  /** The access count of the entry, or 0 if the policy does not count. */
  fameOf(entry: number): number;
  /** Records a read of the entry. */
  asked(entry: number): void;
  remove(entry: number): void;
  /** The next entry to evict; 0 for none. */
  next(nowSeconds: number): number;
}

/** Bytes that an order takes for each block, besides the blocks themselves. */
export function orderBytesOf(policy: CachePolicy): number {
  return policy === "volatile-ttl" || policy === "no-eviction" ? 4 : 0;
}

export function makeOrder(policy: CachePolicy, memory: BlockMemory): EvictionOrder {
  const { words, blockCount } = memory;
  switch (policy) {
    case "lru":
      return new QueueOrder(words, true);
    case "fifo":
      return new QueueOrder(words, false);
    case "lfu":
      return new CountOrder(words);
    case "volatile-ttl":
      return new EndOrder(words, blockCount, true);
    case "no-eviction":
      return new EndOrder(words, blockCount, false);
  }
}

/** A list from the oldest to the newest, linked in both directions. */
class Queue {
  oldest = 0;
  private newest = 0;
  private readonly words: Int32Array;

  constructor(words: Int32Array) {
    this.words = words;
  }

  push(entry: number): void {
    const { words, newest } = this;
    words[entry * BLOCK_WORDS + OLDER] = newest;
    words[entry * BLOCK_WORDS + NEWER] = 0;
    if (newest === 0) this.oldest = entry;
    else words[newest * BLOCK_WORDS + NEWER] = entry;
    this.newest = entry;
  }

  remove(entry: number): void {
    const { words } = this;
    const older = words[entry * BLOCK_WORDS + OLDER]!;
    const newer = words[entry * BLOCK_WORDS + NEWER]!;
    if (older === 0) this.oldest = newer;
    else words[older * BLOCK_WORDS + NEWER] = newer;
    if (newer === 0) this.newest = older;
    else words[newer * BLOCK_WORDS + OLDER] = older;
  }

  /** Appends all entries of `other` as the newest. `other` must not be used afterwards. */
  append(other: Queue): void {
    if (other.oldest === 0) return;
    const { words, newest } = this;
    words[other.oldest * BLOCK_WORDS + OLDER] = newest;
    if (newest === 0) this.oldest = other.oldest;
    else words[newest * BLOCK_WORDS + NEWER] = other.oldest;
    this.newest = other.newest;
  }
}

/** `lru` evicts the least recently used entry, and `fifo` the entry that was written first. */
class QueueOrder implements EvictionOrder {
  private readonly queue: Queue;
  private readonly isRenewedByReads: boolean;

  constructor(words: Int32Array, isRenewedByReads: boolean) {
    this.queue = new Queue(words);
    this.isRenewedByReads = isRenewedByReads;
  }

  add(entry: number): void {
    this.queue.push(entry);
  }

  fameOf(): number {
    return 0;
  }

  asked(entry: number): void {
    if (!this.isRenewedByReads) return;
    this.queue.remove(entry);
    this.queue.push(entry);
  }

  remove(entry: number): void {
    this.queue.remove(entry);
  }

  next(): number {
    return this.queue.oldest;
  }
}

const COUNT_MAX = 0xffff;
/** The number of possible bit lengths of a count. */
const RANKS = 17;

/**
 * `lfu` evicts the least frequently used entry, counting writes too, and among similar counts the one that was used
 * first. All counts are halved whenever as many entries have been added as the cache holds, so that old accesses fade.
 *
 * Entries are queued by the bit length of their counts. Halving shortens each by one bit, so it shifts the queues and
 * touches no entry. Each entry records the halving at which its count was written.
 *
 *   COUNT   halvings u16 | count u16
 */
class CountOrder implements EvictionOrder {
  private readonly words: Int32Array;
  private queues: Queue[];
  private halvings = 0;
  private entryCount = 0;
  private added = 0;

  constructor(words: Int32Array) {
    this.words = words;
    this.queues = Array.from({ length: RANKS }, () => new Queue(words));
  }

  add(entry: number, accessCount: number): void {
    this.entryCount++;
    if (accessCount === 0 && ++this.added > this.entryCount) this.halve();
    this.enter(entry, Math.min(COUNT_MAX, accessCount + 1));
  }

  asked(entry: number): void {
    const count = this.fameOf(entry);
    this.queues[rankOf(count)]!.remove(entry);
    this.enter(entry, Math.min(COUNT_MAX, count + 1));
  }

  remove(entry: number): void {
    this.entryCount--;
    this.queues[rankOf(this.fameOf(entry))]!.remove(entry);
  }

  next(): number {
    for (const { oldest } of this.queues) if (oldest !== 0) return oldest;
    return 0;
  }

  private enter(entry: number, count: number): void {
    this.words[entry * BLOCK_WORDS + COUNT] = (this.halvings << 16) | count;
    this.queues[rankOf(count)]!.push(entry);
  }

  fameOf(entry: number): number {
    const word = this.words[entry * BLOCK_WORDS + COUNT]!;
    // No entry survives 65,536 halvings without an access.
    const since = (this.halvings - (word >>> 16)) & 0xffff;
    return since >= RANKS ? 0 : (word & COUNT_MAX) >>> since;
  }

  private halve(): void {
    this.added = 0;
    this.halvings = (this.halvings + 1) & 0xffff;
    const [lowest, second, ...others] = this.queues;
    lowest!.append(second!);
    this.queues = [lowest!, ...others, new Queue(this.words)];
  }
}

const rankOf = (count: number): number => 32 - Math.clz32(count);

/**
 * `volatile-ttl` evicts the entry that expires first, among those with an expiry. `no-eviction` removes only expired
 * entries. The order is a binary heap with positions from 1.
 */
class EndOrder implements EvictionOrder {
  private readonly words: Int32Array;
  private readonly heap: Int32Array;
  private readonly mayEndEarly: boolean;
  private count = 0;

  constructor(words: Int32Array, blockCount: number, mayEndEarly: boolean) {
    this.words = words;
    this.heap = new Int32Array(blockCount + 1);
    this.mayEndEarly = mayEndEarly;
  }

  add(entry: number): void {
    if (this.endOf(entry) === 0) this.words[entry * BLOCK_WORDS + OLDER] = 0;
    else this.rise(++this.count, entry);
  }

  fameOf(): number {
    return 0;
  }

  asked(): void {}

  remove(entry: number): void {
    const place = this.words[entry * BLOCK_WORDS + OLDER]!;
    if (place === 0) return;
    const last = this.heap[this.count--]!;
    if (last === entry) return;
    const isEarlier = this.endOf(last) < this.endOf(entry);
    if (isEarlier) this.rise(place, last);
    else this.sink(place, last);
  }

  next(nowSeconds: number): number {
    const first = this.count === 0 ? 0 : this.heap[1]!;
    return first !== 0 && (this.mayEndEarly || this.endOf(first) <= nowSeconds) ? first : 0;
  }

  private endOf(entry: number): number {
    return this.words[entry * BLOCK_WORDS + END]!;
  }

  private rise(from: number, entry: number): void {
    const end = this.endOf(entry);
    let place = from;
    for (let above = place >>> 1; above > 0; above = place >>> 1) {
      const other = this.heap[above]!;
      if (this.endOf(other) <= end) break;
      this.set(place, other);
      place = above;
    }
    this.set(place, entry);
  }

  private sink(from: number, entry: number): void {
    const end = this.endOf(entry);
    let place = from;
    for (let below = place * 2; below <= this.count; below = place * 2) {
      const isSecondEarlier =
        below < this.count && this.endOf(this.heap[below + 1]!) < this.endOf(this.heap[below]!);
      const child = isSecondEarlier ? below + 1 : below;
      const other = this.heap[child]!;
      if (this.endOf(other) >= end) break;
      this.set(place, other);
      place = child;
    }
    this.set(place, entry);
  }

  private set(place: number, entry: number): void {
    this.heap[place] = entry;
    this.words[entry * BLOCK_WORDS + OLDER] = place;
  }
}
