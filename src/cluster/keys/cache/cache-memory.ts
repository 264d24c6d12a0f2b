/**
 * The entries of one cache on this node. Blocks, index and eviction order together stay within the memory limit. Keys
 * and records are opaque bytes here, and the caller decides whether a record is still valid.
 *
 * A freed block stays committed. To return memory to the system, the cache moves its entries to new arrays.
 */
import { assert } from "../../../base/assert.ts";
import type { CachePolicy } from "../../../quorum/operation.ts";
import {
  BLOCK_BYTES,
  BLOCK_WORDS,
  BlockCursor,
  BlockMemory,
  blocksFor,
  wordsOf,
} from "./block-memory.ts";
import {
  CHAIN,
  END,
  HASH,
  HEAD_WORDS,
  KEY_BYTES,
  RECORD_BYTES,
  endOf,
  secondsOf,
} from "./cache-entry.ts";
import { type EvictionOrder, makeOrder, orderBytesOf } from "./eviction-orders.ts";
import type { MemoryPressure } from "../../../ports/memory.ts";

/** The index has one slot for this many bytes, which is about the size of an entry. */
const INDEX_SHARE = 256;
/** One entry takes at most this fraction of the blocks. */
const ENTRY_SHARE = 8;
/** Each write removes up to this many expired entries from the head of the eviction order. */
const EXPIRED_MAX = 2;
/** One step of a sweep visits this many slots of the index, which is 1 MiB of a full cache. */
const SWEEP_SLOTS = 4096;
/** The entries move to new arrays in one turn of the event loop, so at most 4 MiB of them do. */
const MOVED_BLOCKS_MAX = 65_536;
/** A move is worthwhile if it returns at least 1 MiB, and three times as much as it copies. */
const RETURNED_BLOCKS_MIN = 16_384;
const RETURNED_PER_MOVED_MIN = 3;

export class CacheMemory {
  /** The caller counts hits and misses. */
  readonly counters = { hits: 0, misses: 0, evictions: 0 };
  entryCount = 0;
  private memory!: BlockMemory;
  private index!: Int32Array;
  private order!: EvictionOrder;
  private cursor!: BlockCursor;
  /** Each kind of sweep has its own position, so that each sees the whole index. */
  private readonly sweptSlots = { count: 0, trim: 0 };
  /** The blocks that may be in use. */
  private allowedBlocks: number;
  /** The size of the entry that was refused last; 0 once a new key has been accepted. */
  private refusedBlocks = 0;
  private readonly policy: CachePolicy;
  private readonly pressure: MemoryPressure | undefined;
  readonly bytesMax: number;

  constructor(bytesMax: number, policy: CachePolicy, pressure?: MemoryPressure) {
    this.pressure = pressure;
    this.bytesMax = bytesMax;
    this.policy = policy;
    this.allocate();
    this.allowedBlocks = this.memory.blockCount;
  }

  private allocate(): void {
    const { bytesMax, policy } = this;
    const places = 2 ** Math.floor(Math.log2(bytesMax / INDEX_SHARE));
    const blockShare = BLOCK_BYTES / (BLOCK_BYTES + orderBytesOf(policy));
    this.index = new Int32Array(places);
    this.memory = new BlockMemory(Math.floor((bytesMax - places * 4) * blockShare));
    this.order = makeOrder(policy, this.memory);
    this.cursor = new BlockCursor(this.memory);
  }

  /** The part of `bytesMax` that is in use. */
  get bytes(): number {
    return this.bytesOf(this.memory.usedCount);
  }

  /** The part of `bytesMax` that takes memory of the process. */
  get committedBytes(): number {
    return this.bytesOf(this.memory.committedCount);
  }

  /** The part of `bytesMax` that may be committed. */
  get allowedBytes(): number {
    return this.bytesOf(this.allowedBlocks);
  }

  get mayEvict(): boolean {
    return this.policy !== "no-eviction";
  }

  /** The bytes that have to be allowed so that an entry of this size evicts nothing, as far as `bytesMax` permits. */
  lackingBytes(keyBytes: number, recordBytes: number): number {
    const { usedCount, blockCount } = this.memory;
    const blocks = Math.min(blockCount, usedCount + blocksOf(keyBytes, recordBytes));
    return blocks > this.allowedBlocks ? this.bytesOf(blocks - this.allowedBlocks + 1) : 0;
  }

  private bytesOf(blocks: number): number {
    return Math.round((this.bytesMax * blocks) / this.memory.blockCount);
  }

  /** True if the cache has refused a write, and still has no room for it. */
  get isRefusing(): boolean {
    return this.memory.usedCount + this.refusedBlocks > this.allowedBlocks;
  }

  /** Sets the part of `bytesMax` that may be committed. A cache above it is emptied, unless its entries can move. */
  limitTo(bytes: number): void {
    const { blockCount, committedCount, usedCount } = this.memory;
    this.allowedBlocks = Math.floor(blockCount * Math.min(1, bytes / this.bytesMax));
    if (committedCount <= this.allowedBlocks) return;
    if (usedCount <= Math.min(this.allowedBlocks, MOVED_BLOCKS_MAX)) return this.move();
    this.counters.evictions += this.entryCount;
    this.entryCount = 0;
    this.renew();
  }

  /** One step of a sweep. Returns true if it has left so few entries that the cache has returned its memory. */
  trim(nowMs: number): boolean {
    if (this.entryCount > 0) this.sweep(nowMs, "trim");
    const { committedCount, usedCount } = this.memory;
    const returnedMin = Math.max(RETURNED_BLOCKS_MIN, RETURNED_PER_MOVED_MIN * usedCount);
    if (usedCount > MOVED_BLOCKS_MAX || committedCount - usedCount < returnedMin) return false;
    this.move();
    return true;
  }

  /** Moves the entries to new arrays, in their eviction order. */
  private move(): void {
    const moved: Parameters<CacheMemory["insert"]>[] = [];
    for (let slot = 0; this.entryCount > 0;) {
      let entry = this.order.next(Infinity);
      // An order by expiry omits the entries without one.
      while (entry === 0 && (entry = this.index[slot]!) === 0) slot++;
      const key = this.cursor.begin(entry, HEAD_WORDS).read(this.wordOf(entry, KEY_BYTES));
      const record = this.cursor.read(this.wordOf(entry, RECORD_BYTES));
      // An insertion counts as an access, and one without earlier accesses ages the other entries.
      const fame = Math.max(1, this.order.fameOf(entry) - 1);
      moved.push([key, this.wordOf(entry, HASH), record, this.wordOf(entry, END), fame]);
      this.remove(entry);
    }
    this.renew();
    for (const entry of moved) this.insert(...entry);
  }

  private renew(): void {
    this.release();
    this.allocate();
  }

  /** Call this when the arrays are dropped. */
  release(): void {
    this.pressure?.noteFreed?.(this.committedBytes);
  }

  /** Returns a copy of the record and counts the access; `undefined` for a missing key. */
  read(key: Uint8Array, hash: number): Uint8Array | undefined {
    const entry = this.find(key, hash);
    if (entry === 0) return undefined;
    this.order.asked(entry);
    // `find` has left the cursor behind the key.
    return this.cursor.read(this.wordOf(entry, RECORD_BYTES));
  }

  /** Would an entry of this size fit into an empty cache that has all its memory? */
  fits(keyBytes: number, recordBytes: number): boolean {
    return blocksOf(keyBytes, recordBytes) <= this.memory.blockCount / ENTRY_SHARE;
  }

  /**
   * Replaces the entry of the key. Returns false if the policy cannot evict enough entries to make it fit.
   *
   * @param expiresAtMs 0 for never
   */
  write(
    key: Uint8Array,
    hash: number,
    record: Uint8Array,
    expiresAtMs: number,
    nowMs: number,
  ): boolean {
    assert(this.fits(key.length, record.length), "an entry is a small part of a cache");
    const nowSeconds = secondsOf(nowMs);
    this.dropExpired(nowSeconds);
    const blocks = blocksOf(key.length, record.length);
    if (blocks > this.allowedBlocks || !this.makeRoom(blocks, key, hash, nowSeconds)) {
      this.refusedBlocks = blocks;
      return false;
    }
    const before = this.find(key, hash);
    const fame = before === 0 ? 0 : this.order.fameOf(before);
    if (before !== 0) this.remove(before);
    else this.refusedBlocks = 0;
    this.insert(key, hash, record, endOf(expiresAtMs), fame);
    return true;
  }

  private insert(
    key: Uint8Array,
    hash: number,
    record: Uint8Array,
    end: number,
    fame: number,
  ): void {
    const entry = this.memory.take(blocksOf(key.length, record.length));
    const { words } = this.memory;
    const at = entry * BLOCK_WORDS;
    const place = this.placeOf(hash);
    words[at + CHAIN] = this.index[place]!;
    words[at + HASH] = hash | 0;
    words[at + KEY_BYTES] = key.length;
    words[at + RECORD_BYTES] = record.length;
    words[at + END] = end;
    this.index[place] = entry;
    this.cursor.begin(entry, HEAD_WORDS);
    this.cursor.write(key);
    this.cursor.write(record);
    this.order.add(entry, fame);
    this.entryCount++;
  }

  delete(key: Uint8Array, hash: number): void {
    const entry = this.find(key, hash);
    if (entry !== 0) this.remove(entry);
  }

  /** Frees the expired entries of the next slots of the index. Returns true at its end; the next step starts over. */
  sweep(nowMs: number, purpose: "count" | "trim" = "count"): boolean {
    const nowSeconds = secondsOf(nowMs);
    const end = Math.min(this.index.length, this.sweptSlots[purpose] + SWEEP_SLOTS);
    for (let slot = this.sweptSlots[purpose]; slot < end; slot++)
      for (let entry = this.index[slot]!; entry !== 0;) {
        const next = this.wordOf(entry, CHAIN);
        if (this.hasExpired(entry, nowSeconds)) this.remove(entry);
        entry = next;
      }
    this.sweptSlots[purpose] = end % this.index.length;
    return this.sweptSlots[purpose] === 0;
  }

  /** Frees expired entries at the head of the eviction order before their memory is needed. */
  private dropExpired(nowSeconds: number): void {
    for (let i = 0; i < EXPIRED_MAX; i++) {
      const entry = this.order.next(nowSeconds);
      if (entry === 0 || !this.hasExpired(entry, nowSeconds)) return;
      this.remove(entry);
    }
  }

  private hasExpired(entry: number, nowSeconds: number): boolean {
    const end = this.wordOf(entry, END);
    return end !== 0 && end <= nowSeconds;
  }

  /** The blocks that the key has already count as free. */
  private makeRoom(blocks: number, key: Uint8Array, hash: number, nowSeconds: number): boolean {
    const { memory, order } = this;
    let own = this.find(key, hash);
    let ownBlocks = own === 0 ? 0 : this.blocksOfEntry(own);
    while (memory.usedCount - ownBlocks + blocks > this.allowedBlocks) {
      const next = order.next(nowSeconds);
      if (next === 0) return false;
      if (next === own) own = ownBlocks = 0;
      else if (!this.hasExpired(next, nowSeconds)) this.counters.evictions++;
      this.remove(next);
    }
    return true;
  }

  private remove(entry: number): void {
    const { words } = this.memory;
    this.order.remove(entry);
    const place = this.placeOf(this.wordOf(entry, HASH));
    const next = this.wordOf(entry, CHAIN);
    let before = this.index[place]!;
    if (before === entry) this.index[place] = next;
    else {
      while (this.wordOf(before, CHAIN) !== entry) before = this.wordOf(before, CHAIN);
      words[before * BLOCK_WORDS + CHAIN] = next;
    }
    this.memory.release(entry);
    this.entryCount--;
  }

  /** Returns the entry, with the cursor at its record, or 0 if there is none. */
  private find(key: Uint8Array, hash: number): number {
    const { cursor } = this;
    let entry = this.index[this.placeOf(hash)]!;
    while (entry !== 0) {
      const isAlike =
        this.wordOf(entry, HASH) === (hash | 0) && this.wordOf(entry, KEY_BYTES) === key.length;
      if (isAlike && cursor.begin(entry, HEAD_WORDS).matches(key)) return entry;
      entry = this.wordOf(entry, CHAIN);
    }
    return 0;
  }

  private placeOf(hash: number): number {
    return hash & (this.index.length - 1);
  }

  private wordOf(entry: number, word: number): number {
    return this.memory.words[entry * BLOCK_WORDS + word]!;
  }

  private blocksOfEntry(entry: number): number {
    return blocksOf(this.wordOf(entry, KEY_BYTES), this.wordOf(entry, RECORD_BYTES));
  }
}

function blocksOf(keyBytes: number, recordBytes: number): number {
  return blocksFor(wordsOf(keyBytes) + wordsOf(recordBytes), HEAD_WORDS);
}
