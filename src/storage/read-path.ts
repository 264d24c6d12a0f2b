/**
 * Point reads: memtable, frozen memtables, level 0 newest first, then one table of each level; the first hit is the
 * newest (each stored value is the key's full state).
 *
 * The same hash words place the key in the memtable and probe the Bloom filters. An entry that cannot be read, or a key
 * in a lost range with nothing newer known, is a `CorruptionError`, never "absent".
 */
import { compareBytes, EMPTY_BYTES } from "../base/bytes.ts";
import { pooledCopy } from "../base/collections/byte-pool.ts";
import { CorruptionError, attempt } from "../base/errors.ts";
import { Histogram } from "../base/telemetry/metrics.ts";
import { hashKey } from "../kernels/kernels.ts";
import type { Clock } from "../ports/clock.ts";
import { decodeReference } from "./blobs/blob.ts";
import { BLOB_ENTRY, EntryLookup, PUT_ENTRY } from "./iterators/entry-iterator.ts";
import { lostRangeOf } from "./levels/lost-ranges.ts";
import type { Memtable } from "./memory/memtable.ts";
import { type StoreView, tableFor } from "./store-view.ts";
import type { Table } from "./table/table.ts";
import type { CacheProbe } from "./cold/cache-probe.ts";
import { ProbedEntries } from "./cold/probed-entries.ts";

export const SAMPLED = 16;

/** A stored value; a view on storage, valid until the reader's next `await`. */
export interface StoreRead {
  readonly value: Uint8Array;
  readonly sequence: number;
  /** The value stays valid, because it was read from a blob. Other readers may share it. */
  readonly isLasting: boolean;
}

export class ReadPath {
  /** Of one in `SAMPLED` lookups, because two clock reads cost as much as a lookup in memory. */
  readonly times = new Histogram();
  /** Hash words of the key of the last lookup. */
  private readonly hash = new Uint32Array(4);
  private readonly found = new EntryLookup();
  private readonly probed = new ProbedEntries();
  private readonly clock: Clock;
  private count = 0;

  constructor(clock: Clock) {
    this.clock = clock;
  }

  /** The newest version of `key`. */
  get(view: StoreView, key: Uint8Array): StoreRead | undefined {
    if (!this.isNextTimed) {
      this.count++;
      return this.find(view, key);
    }
    this.count = 0;
    const startMs = this.clock.monoMs();
    const found = this.find(view, key);
    const probeMs = this.probed.find(view, key, this.hash[0]!)?.tookMs ?? 0;
    this.times.record(this.clock.monoMs() - startMs + probeMs);
    return found;
  }

  /**
   * Looks `key` up as far as the page cache has the bytes, and notes the misses in `probe`. If nothing is missing,
   * `get` uses the result in this turn. Corruption ends it silently, because `get` will hit and report it.
   */
  probe(view: StoreView, key: Uint8Array, probe: CacheProbe): void {
    const { isNextTimed, clock } = this;
    const startMs = isNextTimed ? clock.monoMs() : 0;
    if (this.memtableWith(view, key) !== undefined) return;
    const hash = this.hash[0]!;
    if (this.probed.find(view, key, hash) !== undefined) return;
    const { missCount } = probe;
    const entry = new EntryLookup();
    try {
      const found = this.findInTables(view, key, entry, probe) ? entry : undefined;
      if (probe.missCount > missCount || found?.kind === BLOB_ENTRY) return;
      const tookMs = isNextTimed ? clock.monoMs() - startMs : 0;
      this.probed.add({ view, key: pooledCopy(key), hash, found, tookMs });
    } catch (thrown) {
      if (!(thrown instanceof CorruptionError)) throw thrown;
    }
  }

  /**
   * The length of the newest value, without reading a blob; 0 if there is none. It is void if `probe` has missed.
   * Corruption gives 0, because `get` will hit and report it.
   */
  sizeOf(view: StoreView, key: Uint8Array, probe: CacheProbe | undefined): number {
    const memtable = this.memtableWith(view, key);
    if (memtable !== undefined) {
      const { kind, valueStart, valueEnd } = this.found;
      if (kind !== BLOB_ENTRY) return valueEnd - valueStart;
      return decodeReference(memtable.bytes, valueStart, valueEnd).valueBytes;
    }
    const entry = new EntryLookup();
    entry.isForSize = true;
    attempt(CorruptionError, () => this.findInTables(view, key, entry, probe));
    return entry.valueEnd - entry.valueStart;
  }

  private get isNextTimed(): boolean {
    return this.count === SAMPLED - 1;
  }

  private find(view: StoreView, key: Uint8Array): StoreRead | undefined {
    const memtable = this.memtableWith(view, key);
    if (memtable !== undefined) return this.answerFrom(view, key, memtable);
    const probed = this.probed.find(view, key, this.hash[0]!);
    if (probed?.found !== undefined) return answer(view, key, probed.found);
    const { found } = this;
    if (probed === undefined && this.findInTables(view, key, found)) {
      const { valueBytes } = found;
      // It may be the map of a table, which must not stay alive until the next lookup.
      found.valueBytes = EMPTY_BYTES;
      return answer(view, key, found, valueBytes);
    }
    if (view.lostRanges.length > 0) refuseLost(view, key, -1);
    return undefined;
  }

  /** The first step of a lookup. It sets `hash`, and `found` if a memtable has the key. */
  private memtableWith(view: StoreView, key: Uint8Array): Memtable | undefined {
    hashKey(key, 0, key.length, this.hash);
    const hash = this.hash[0]!;
    if (view.active.find(key, hash, this.found)) return view.active;
    for (const memtable of view.frozen) if (memtable.find(key, hash, this.found)) return memtable;
    return undefined;
  }

  private findInTables(
    { levels }: StoreView,
    key: Uint8Array,
    found: EntryLookup,
    probe?: CacheProbe,
  ): boolean {
    for (const table of levels[0]!)
      if (inRange(table, key) && this.findIn(table, key, found, probe)) return true;
    for (let level = 1; level < levels.length; level++) {
      const tables = levels[level]!;
      if (tables.length === 0) continue;
      const table = tableFor(tables, key);
      if (table !== undefined && this.findIn(table, key, found, probe)) return true;
    }
    return false;
  }

  private findIn(table: Table, key: Uint8Array, found: EntryLookup, probe?: CacheProbe): boolean {
    const { hash } = this;
    return table.get(key, hash[0]!, hash[1]!, hash[2]!, hash[3]!, found, probe);
  }

  private answerFrom(view: StoreView, key: Uint8Array, memtable: Memtable): StoreRead | undefined {
    const { kind, sequence, valueStart, valueEnd } = this.found;
    this.found.isLasting = false;
    if (kind !== BLOB_ENTRY) return answer(view, key, this.found, memtable.bytes);
    if (view.lostRanges.length > 0) refuseLost(view, key, sequence);
    const reference = decodeReference(memtable.bytes, valueStart, valueEnd);
    return { value: memtable.blob!.reader.get(reference), sequence, isLasting: true };
  }
}

/** @param bytes the array that holds the found value */
function answer(
  view: StoreView,
  key: Uint8Array,
  found: EntryLookup,
  bytes: Uint8Array = found.valueBytes,
): StoreRead | undefined {
  const { kind, sequence, valueStart, valueEnd, isLasting } = found;
  if (view.lostRanges.length > 0) refuseLost(view, key, sequence);
  if (kind !== PUT_ENTRY) return undefined;
  return { value: bytes.subarray(valueStart, valueEnd), sequence, isLasting };
}

function inRange(table: Table, key: Uint8Array): boolean {
  const { smallestKey, largestKey } = table.metadata;
  return compareBytes(key, smallestKey) >= 0 && compareBytes(key, largestKey) <= 0;
}

function refuseLost(view: StoreView, key: Uint8Array, sequence: number): void {
  if (lostRangeOf(view.lostRanges, key, sequence) === undefined) return;
  throw new CorruptionError(
    "Cannot read key: the table that held its newest version is damaged",
    "",
    -1,
  );
}
