/**
 * Point reads: memtable, frozen memtables, level 0 newest first, then one table of each level; the first hit is the
 * newest (each stored value is the key's full state).
 *
 * The key is hashed once; the same words place it in the memtable and probe the Bloom filters. Nothing is allocated but
 * the result. An entry that cannot be read, or a key in a lost range with nothing newer known, is a `CorruptionError`,
 * never "absent".
 */
import { compareBytes, EMPTY_BYTES } from "../base/bytes.ts";
import { CorruptionError } from "../base/errors.ts";
import type { Histogram } from "../base/telemetry/metrics.ts";
import { hashKey } from "../kernels/kernels.ts";
import type { Clock } from "../ports/clock.ts";
import { decodeReference } from "./blobs/blob.ts";
import { BLOB_ENTRY, EntryLookup, PUT_ENTRY } from "./iterators/entry-iterator.ts";
import { lostRangeOf } from "./levels/lost-ranges.ts";
import type { Memtable } from "./memory/memtable.ts";
import { type StoreView, tableFor } from "./store-view.ts";
import type { Table } from "./table/table.ts";
import type { CacheProbe } from "./cold/cache-probe.ts";

/** A power of two. */
export const SAMPLED = 16;

/** A stored value; a view on storage, valid until the reader's next `await`. */
export interface StoreRead {
  readonly value: Uint8Array;
  readonly sequence: number;
}

export class ReadPath {
  /** Hash words of the key of the last lookup. */
  readonly hash = new Uint32Array(4);
  private readonly found = new EntryLookup();
  private count = 0;

  /**
   * The newest version of `key`. One of `SAMPLED` lookups is timed, because two clock reads cost as much as a lookup in
   * memory.
   */
  get(view: StoreView, key: Uint8Array, clock: Clock, times: Histogram): StoreRead | undefined {
    this.count = (this.count + 1) & (SAMPLED - 1);
    if (this.count !== 0) return this.find(view, key);
    const startMs = clock.monoMs();
    const found = this.find(view, key);
    times.record(clock.monoMs() - startMs);
    return found;
  }

  /**
   * Follows the path of `get` as far as the page cache has the bytes, and notes the misses in `probe`. Corruption ends
   * it silently, because `get` will hit and report it.
   */
  probe(view: StoreView, key: Uint8Array, probe: CacheProbe): void {
    hashKey(key, 0, key.length, this.hash);
    const hash = this.hash[0]!;
    if (view.active.find(key, hash, this.found)) return;
    for (const memtable of view.frozen) if (memtable.find(key, hash, this.found)) return;
    try {
      this.findInTables(view, key, probe);
    } catch (thrown) {
      if (!(thrown instanceof CorruptionError)) throw thrown;
    }
  }

  private find(view: StoreView, key: Uint8Array): StoreRead | undefined {
    hashKey(key, 0, key.length, this.hash);
    const hash = this.hash[0]!;
    const { found } = this;
    if (view.active.find(key, hash, found)) return this.answerFrom(view, key, view.active);
    for (const memtable of view.frozen)
      if (memtable.find(key, hash, found)) return this.answerFrom(view, key, memtable);
    if (this.findInTables(view, key)) {
      const { valueBytes } = found;
      // It may be the map of a table, which must not stay alive until the next lookup.
      found.valueBytes = EMPTY_BYTES;
      return this.answer(view, key, valueBytes);
    }
    if (view.lostRanges.length > 0) refuseLost(view, key, -1);
    return undefined;
  }

  private findInTables(view: StoreView, key: Uint8Array, probe?: CacheProbe): boolean {
    const levels = view.levels;
    for (const table of levels[0]!)
      if (inRange(table, key) && this.findIn(table, key, probe)) return true;
    for (let level = 1; level < levels.length; level++) {
      const tables = levels[level]!;
      if (tables.length === 0) continue;
      const table = tableFor(tables, key);
      if (table !== undefined && this.findIn(table, key, probe)) return true;
    }
    return false;
  }

  private findIn(table: Table, key: Uint8Array, probe: CacheProbe | undefined): boolean {
    const hash = this.hash;
    if (probe !== undefined)
      return table.mayContain(hash[0]!, hash[1]!, hash[2]!, hash[3]!) && table.probe(key, probe);
    return table.get(key, hash[0]!, hash[1]!, hash[2]!, hash[3]!, this.found);
  }

  private answerFrom(view: StoreView, key: Uint8Array, memtable: Memtable): StoreRead | undefined {
    const { kind, sequence, valueStart, valueEnd } = this.found;
    if (kind !== BLOB_ENTRY) return this.answer(view, key, memtable.bytes);
    if (view.lostRanges.length > 0) refuseLost(view, key, sequence);
    const reference = decodeReference(memtable.bytes, valueStart, valueEnd);
    return { value: memtable.blob!.reader.get(reference), sequence };
  }

  /** @param bytes the array that holds the found value */
  private answer(view: StoreView, key: Uint8Array, bytes: Uint8Array): StoreRead | undefined {
    const { kind, sequence, valueStart, valueEnd } = this.found;
    if (view.lostRanges.length > 0) refuseLost(view, key, sequence);
    if (kind !== PUT_ENTRY) return undefined;
    return { value: bytes.subarray(valueStart, valueEnd), sequence };
  }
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
