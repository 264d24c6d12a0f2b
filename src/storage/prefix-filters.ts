/**
 * Tells a scan where keys with its prefix may be (`table/prefix-filter.ts`). Only scans load and build the
 * filters, so a node that lists nothing pays no memory for them, and a write no time.
 *
 * A scan never waits for a filter. It takes every group of a table or memtable whose filter is not ready, so the result
 * has no false negative. The filters of tables load in the background, up to a budget. None is evicted for another, so
 * a full budget causes no reloading, and each ends with its table.
 */
import { bisect } from "../base/collections/bisect.ts";
import { compareBytes, concatBytes, startsWith } from "../base/bytes.ts";
import { CorruptionError } from "../base/errors.ts";
import { DiskError } from "../ports/disk.ts";
import type { ColdReads } from "./cold/cold-reads.ts";
import { FetchQueue } from "./cold/fetch-queue.ts";
import { PrefixRuns } from "./iterators/prefix-runs.ts";
import { MemtableFilter } from "./memory/memtable-filter.ts";
import type { Memtable } from "./memory/memtable.ts";
import type { Quarantine } from "./quarantine.ts";
import type { StoreView } from "./store-view.ts";
import type { TableSet } from "./table-set.ts";
import { groupAt, markAll } from "./table/prefix-filter.ts";
import type { Table } from "./table/table.ts";

/** After this time, the read of a filter blocks. */
const FETCH_MS_MAX = 1000;

export class PrefixFilters {
  readonly #tables: TableSet;
  readonly #cold: ColdReads;
  readonly #quarantine: Quarantine;
  readonly #fetches: FetchQueue;
  readonly #ofMemtables = new WeakMap<Memtable, MemtableFilter>();
  /** The tables whose filter is loaded or will be. The budget bounds them. */
  readonly #admitted = new Set<Table>();
  readonly #queue: Table[] = [];
  #admittedBytes = 0;
  /** The levels of which `#admitted` has only tables. */
  #levels: StoreView["levels"] = [];
  #isLoading = false;

  constructor(tables: TableSet, cold: ColdReads, quarantine: Quarantine) {
    this.#tables = tables;
    this.#cold = cold;
    this.#quarantine = quarantine;
    this.#fetches = new FetchQueue(tables.ports.clock, tables.readingJobs);
  }

  /** The memory of the tables' filters. */
  get bytes(): number {
    this.#forgetReplaced();
    return this.#admittedBytes;
  }

  stop(): void {
    this.#fetches.stop();
  }

  /** Where `view` may have entries whose group, one of the first `groupCount`, is followed by `prefix`. */
  runsWith(view: StoreView, prefix: Uint8Array, groupCount: number): PrefixRuns {
    const runs = new PrefixRuns(groupCount);
    const last = groupCount - 1;
    for (const memtable of [view.active, ...view.frozen]) {
      if (memtable.entryCount === 0) continue;
      const filter = this.#ofMemtables.getOrInsertComputed(memtable, MemtableFilter.of);
      runs.add(memtable, (groups) => filter.markGroups(prefix, last, groups));
    }
    const [level0 = [], ...sorted] = view.levels;
    for (const table of level0)
      runs.add(table, (groups) => this.#markTable(table, prefix, last, groups));
    for (const level of sorted.filter(({ length }) => length > 0))
      runs.add(level, (groups) => {
        for (const table of tablesWith(level, prefix, last))
          this.#markTable(table, prefix, last, groups);
      });
    return runs;
  }

  #markTable(table: Table, prefix: Uint8Array, lastGroup: number, groups: Int32Array): void {
    const first = groupAt(table.metadata.smallestKey, 0);
    const last = Math.min(lastGroup, groupAt(table.metadata.largestKey, 0));
    if (first > last) return;
    if (table.prefixFilter !== undefined)
      return table.prefixFilter.markGroups(prefix, first, last, groups);
    markAll(first, last, groups);
    this.#admit(table);
  }

  #admit(table: Table): void {
    const { options, readingJobs } = this.#tables;
    const { length } = table.prefixFilterRange;
    if (length === 0 || this.#admitted.has(table) || !this.#tables.isInUse(table)) return;
    if (this.bytes + length > (options.prefixFilterBytes ?? Infinity)) return;
    if (readingJobs.isPaused("prefix-filters")) return;
    this.#admitted.add(table);
    this.#admittedBytes += length;
    this.#queue.push(table);
    if (!this.#isLoading) void readingJobs.run("prefix-filters", () => this.#loadQueued());
  }

  #forgetReplaced(): void {
    const { levels } = this.#tables.views.current;
    if (levels === this.#levels) return;
    this.#levels = levels;
    for (const table of this.#admitted) if (!this.#tables.isInUse(table)) this.#forget(table);
  }

  #forget(table: Table): void {
    if (this.#admitted.delete(table)) this.#admittedBytes -= table.prefixFilterRange.length;
  }

  /** One table in each turn. */
  async #loadQueued(): Promise<void> {
    this.#isLoading = true;
    try {
      while (this.#queue.length > 0) {
        await this.#tables.ports.clock.sleep(0);
        if (this.#fetches.isStopped) return;
        await this.#load(this.#queue.pop()!); // only this loop takes from the queue
      }
    } finally {
      this.#isLoading = false;
    }
  }

  /** A damaged filter is replaced with its table, which loses no entry. A later scan asks again after any error. */
  async #load(table: Table): Promise<void> {
    const { views, failStop } = this.#tables;
    if (!this.#tables.isInUse(table)) return;
    const view = views.pin();
    try {
      if (this.#cold.shouldAsk()) await this.#whenCached(table);
      if (!this.#fetches.isStopped) table.loadPrefixFilter();
    } catch (thrown) {
      this.#forget(table);
      if (thrown instanceof CorruptionError)
        void failStop.supervise(this.#quarantine.replace(thrown.file));
      else if (!(thrown instanceof DiskError)) throw thrown;
    } finally {
      if (!failStop.isClosed) views.release(view);
    }
  }

  #whenCached({ file, prefixFilterRange: { offset, length } }: Table): Promise<void> {
    file.prefetch(offset, length);
    const deadlineMs = this.#tables.ports.clock.monoMs() + FETCH_MS_MAX;
    return this.#fetches.whenFetched([{ file, offset, end: offset + length }], deadlineMs);
  }
}

/** The tables of a sorted level whose key range has `prefix` in some group. It costs two searches for each group. */
function* tablesWith(level: readonly Table[], prefix: Uint8Array, last: number): Generator<Table> {
  for (let at = 0; at < level.length;) {
    const table = level[at++]!;
    const { smallestKey, largestKey } = table.metadata;
    const group = groupAt(smallestKey, 0);
    if (group > last) return;
    if (group !== groupAt(largestKey, 0)) {
      yield table;
      continue;
    }
    const start = keyOf(group, prefix);
    const isBefore = compareBytes(largestKey, start) < 0;
    const isAfter = compareBytes(smallestKey, start) > 0 && !startsWith(smallestKey, start);
    if (!isBefore && !isAfter) yield table;
    else if (isAfter && group === last) return;
    else {
      const next = isBefore ? start : keyOf(group + 1, prefix);
      const endsBefore = (index: number): boolean =>
        compareBytes(level[index]!.metadata.largestKey, next) < 0;
      at = Math.max(at, bisect(level.length, endsBefore));
    }
  }
}

function keyOf(group: number, prefix: Uint8Array): Uint8Array {
  return concatBytes(Uint8Array.of(group >>> 8, group), prefix);
}
