/**
 * The caches for which this node has allocated memory. Each is created at its first write, and is freed when its bucket
 * is deleted, recreated, or given another size or policy.
 *
 * Invariant: together they stay within `cache-bytes`, and commit what `cache-budget.ts` allows.
 */
import { assert } from "../../../base/assert.ts";
import { HutchError } from "../../../base/errors.ts";
import type { Metrics } from "../../../base/telemetry/metrics.ts";
import { formatSizeBytes } from "../../../base/text/spellings.ts";
import { isDead } from "../../../causality/distinct.ts";
import { type Dotted, decodeSingle } from "../../../causality/record.ts";
import { internalPrefixBytes } from "../../../ring/partition.ts";
import type { CacheProperties } from "../../../quorum/operation.ts";
import type { Bucket, KeyPlace } from "../../local/buckets/bucket-properties.ts";
import { CACHE_BYTES_MIN } from "../../local/buckets/property-rules.ts";
import type { LocalNode } from "../../local/node/local-node.ts";
import { encodedSingle } from "../strong/strong-copy.ts";
import { CacheBudget } from "./cache-budget.ts";
import { CacheMemory } from "./cache-memory.ts";
import { type CacheCounts, CACHES_MAX } from "./cache-counts.ts";
import { CachePrimary } from "./cache-primary.ts";
import { Routine } from "../../peers/pacing/routine.ts";

/** One sweep takes this many steps, and the next one continues there. */
const SWEEP_STEPS_MAX = 64;
const COUNTED = ["hits", "misses", "evictions"] as const;
/** The background sweep visits this many MiB of full caches in each round, which takes a few milliseconds. */
const TRIM_STEPS_MAX = 4;
const TRIM_EVERY_MS = 250;
/** No cache can get more than this share of the memory limit. */
const REACHABLE_SHARE = 3 / 4;

/** The cache of one bucket. */
interface Cache {
  readonly memory: CacheMemory;
  readonly properties: CacheProperties;
  /** The sweep under way, which concurrent counts share. */
  sweeping?: Promise<void> | undefined;
}

/** The value of a key, encoded and decoded. Both belong to the reader. */
export interface CachedValue {
  readonly record: Uint8Array;
  readonly single: Dotted;
}

export class Caches {
  readonly line: CachePrimary;
  private readonly node: LocalNode;
  private readonly byBucket = new Map<string, Cache>();
  private readonly budget: CacheBudget;
  /** The counts of caches that have been freed. */
  private readonly past = { hits: 0, misses: 0, evictions: 0 };
  /** Starts with the first cache. */
  private trimming: Routine | undefined;
  /** The caches whose turn in the background sweep is still to come. */
  private untrimmed = this.byBucket.values();

  constructor(node: LocalNode) {
    this.node = node;
    this.line = new CachePrimary(node);
    this.budget = new CacheBudget(node.ports.memory, node.clock, () =>
      [...this.byBucket.values()].map(({ memory }) => memory),
    );
    node.events.bucketsChanged.on(() => this.letGo());
    node.events.hybridClockSetBack.on(() => {
      for (const name of this.byBucket.keys()) this.flush(name);
      this.line.begin();
    });
  }

  /** Serves a client's read. This node must be the primary. */
  read(place: KeyPlace): CachedValue | undefined {
    const cache = this.byBucket.get(place.bucket.name);
    if (cache === undefined) return undefined;
    const value = this.find(cache, place);
    if (value === undefined) cache.memory.counters.misses++;
    else cache.memory.counters.hits++;
    return value;
  }

  /** The value on which a write is decided. This node must be the primary. */
  held(place: KeyPlace): CachedValue | undefined {
    const cache = this.byBucket.get(place.bucket.name);
    return cache && this.find(cache, place);
  }

  private find({ memory }: Cache, place: KeyPlace): CachedValue | undefined {
    const key = keyOf(place);
    const record = memory.read(key, place.hashHigh);
    if (record === undefined) return undefined;
    const single = decodeSingle(record);
    assert(single !== undefined, "a cache has records of one value");
    const isShown = this.line.mayShow(place.partition, single.counter);
    if (isShown && !isDead(single.payload, this.node.nowMs())) return { record, single };
    memory.delete(key, place.hashHigh);
    return undefined;
  }

  /** Throws `value-too-large`, and `cache-full` if the cache is full and no entry may be evicted. */
  write(place: KeyPlace, single: Dotted): Uint8Array {
    const { bucket } = place;
    const record = encodedSingle(single);
    const { memory } = this.byBucket.get(bucket.name) ?? this.open(bucket);
    const key = keyOf(place);
    if (!memory.fits(key.length, record.length))
      throw new HutchError(
        "value-too-large",
        `Cannot cache ${single.payload.value.length} bytes: one value may take an eighth of the cache`,
      );
    const lackingBytes = memory.lackingBytes(key.length, record.length);
    if (lackingBytes > 0) this.budget.grow(memory, lackingBytes);
    const { expiresAtMs } = single.payload;
    if (memory.write(key, place.hashHigh, record, expiresAtMs, this.node.nowMs())) return record;
    if (memory.allowedBytes < memory.bytesMax)
      throw cacheFull(
        `the node has memory for ${formatSizeBytes(memory.allowedBytes)} of bucket "${bucket.name}"; ` +
          "raise memory-limit",
      );
    throw cacheFull(`bucket "${bucket.name}" is full, and its policy allows no eviction`);
  }

  delete(place: KeyPlace): void {
    this.byBucket.get(place.bucket.name)?.memory.delete(keyOf(place), place.hashHigh);
  }

  private open({ name, properties }: Bucket): Cache {
    const { cache: wanted } = properties;
    assert(wanted !== null, "only caches have memory");
    const { cacheBytes } = this.node.config;
    let takenBytes = 0;
    for (const { memory } of this.byBucket.values()) takenBytes += memory.bytesMax;
    const bytes = Math.min(wanted.bytesMax, cacheBytes - takenBytes);
    if (bytes < CACHE_BYTES_MIN || this.byBucket.size >= CACHES_MAX)
      throw cacheFull(
        `the others of this node take all of cache-bytes, ${formatSizeBytes(cacheBytes)}`,
      );
    // The runtime allows garbage in proportion to its arrays, even to the parts that are never used.
    const reachableBytes = Math.floor(
      REACHABLE_SHARE * (this.node.ports.memory?.limitBytes ?? Infinity),
    );
    const bytesMax = Math.min(bytes, Math.max(CACHE_BYTES_MIN, reachableBytes));
    const memory = new CacheMemory(bytesMax, wanted.policy, this.node.ports.memory);
    memory.limitTo(CACHE_BYTES_MIN);
    const cache = { memory, properties: wanted };
    this.byBucket.set(name, cache);
    this.budget.reconsider();
    if (this.trimming === undefined) {
      this.trimming = new Routine(this.node.clock, TRIM_EVERY_MS, () => this.trim());
      this.trimming.start();
    }
    return cache;
  }

  /** Frees expired entries before a count. Writes free them too, but a cache may get none. */
  async sweep(name: string): Promise<void> {
    const cache = this.byBucket.get(name);
    if (cache === undefined) return;
    cache.sweeping ??= this.sweepSteps(cache).finally(() => (cache.sweeping = undefined));
    await cache.sweeping;
  }

  private async sweepSteps({ memory }: Cache): Promise<void> {
    for (let step = 1; !memory.sweep(this.node.nowMs()) && step < SWEEP_STEPS_MAX; step++)
      await this.node.clock.sleep(0);
  }

  stop(): void {
    this.trimming?.stop();
  }

  /** The memory that a cache can have now: its size, unless the node has none left for it. */
  roomBytesOf(name: string, bytesMax: number): number {
    const memory = this.byBucket.get(name)?.memory;
    return memory === undefined ? bytesMax : this.budget.roomBytesOf(memory);
  }

  /** Frees expired entries that no request visits. At most one cache moves its entries in a round. */
  private trim(): void {
    for (let step = 0; step < TRIM_STEPS_MAX; step++) {
      const cache =
        this.untrimmed.next().value ?? (this.untrimmed = this.byBucket.values()).next().value;
      if (cache === undefined) return;
      if (!cache.memory.trim(this.node.nowMs())) continue;
      cache.memory.limitTo(cache.memory.committedBytes + CACHE_BYTES_MIN);
      return this.budget.reconsider();
    }
  }

  /** The buckets whose caches refuse writes here, because their policies allow no eviction. */
  full(): string[] {
    return [...this.byBucket].filter(([, { memory }]) => memory.isRefusing).map(([name]) => name);
  }

  /** Drops this node's share of the bucket. */
  flush(name: string): void {
    const cache = this.byBucket.get(name);
    if (cache === undefined) return;
    this.byBucket.delete(name);
    cache.memory.release();
    this.budget.reconsider();
    for (const count of COUNTED) this.past[count] += cache.memory.counters[count];
  }

  private letGo(): void {
    for (const [name, { properties }] of this.byBucket) {
      const entry = this.node.buckets.entryOf(name);
      if (isSame(entry?.isDeleted === false ? entry.explicit.cache : undefined, properties))
        continue;
      this.flush(name);
    }
  }

  /** The counts of the caches that were written to since they got their current properties. */
  counts(): readonly CacheCounts[] {
    return [...this.byBucket].map(([bucket, { memory }]) => {
      const { entryCount: keys, bytes, counters } = memory;
      return { bucket, keys, bytes, ...counters };
    });
  }

  /** The memory that the caches hold, including freed blocks. */
  get committedBytes(): number {
    return this.byBucket.values().reduce((total, { memory }) => total + memory.committedBytes, 0);
  }

  defineMetrics(metrics: Metrics): void {
    const sum = (of: keyof CacheCounts) => (): number =>
      this.counts().reduce((total, counts) => total + Number(counts[of]), 0);
    for (const name of COUNTED)
      metrics.count(`hutch_cache_${name}`, `Caches: ${name}`, () => this.past[name] + sum(name)());
    metrics.gauge("hutch_cache_keys", "Keys in the caches of this node", sum("keys"));
    metrics.gauge("hutch_cache_bytes", "Memory in use by the caches of this node", sum("bytes"));
    metrics.gauge(
      "hutch_cache_committed_bytes",
      "Memory that the caches hold, including freed blocks",
      () => this.committedBytes,
    );
  }
}

function isSame(a: CacheProperties | null | undefined, b: CacheProperties): boolean {
  return a?.since === b.since && a?.bytesMax === b.bytesMax && a.policy === b.policy;
}

function keyOf({ bucket, internalKey }: KeyPlace): Uint8Array {
  return internalKey.subarray(internalPrefixBytes(bucket.prefix));
}

function cacheFull(why: string): HutchError {
  return new HutchError("cache-full", `Cannot cache the value: ${why}`);
}
