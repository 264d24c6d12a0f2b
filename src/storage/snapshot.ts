/**
 * A consistent view of the store: reads and scans see the writes applied before it, and no later ones. The caller
 * closes it.
 */
import { assert } from "../base/assert.ts";
import { CacheProbe } from "./cold/cache-probe.ts";
import type { ColdReads } from "./cold/cold-reads.ts";
import { ScanWaits } from "./cold/scan-waits.ts";
import type { EntryIterator } from "./iterators/entry-iterator.ts";
import { LevelIterator } from "./iterators/level-iterator.ts";
import { MergingIterator } from "./iterators/merging-iterator.ts";
import type { PrefixRuns, SortedRun } from "./iterators/prefix-runs.ts";
import { ScanIterator } from "./iterators/scan-iterator.ts";
import { VisibleIterator } from "./iterators/visible-iterator.ts";
import type { LostRange } from "./levels/lost-ranges.ts";
import type { WriteAheadLog } from "./log/write-ahead-log.ts";
import { Memtable } from "./memory/memtable.ts";
import { MemtableIterator } from "./memory/memtable-iterator.ts";
import type { PrefixFilters } from "./prefix-filters.ts";
import type { StoreView, ViewOwner } from "./store-view.ts";
import type { Selection } from "./table/block-summary.ts";
import { TableIterator } from "./table/table-iterator.ts";
import { Table } from "./table/table.ts";

export interface ScanOptions {
  /** As `iteratorWithLost`. */
  readonly withLost?: boolean;
  /**
   * For forward scans: blocks that it does not want may be skipped. The scan shows every wanted entry that is the
   * newest of its key, and others too. An entry that it shows is outdated where a newer one is not wanted.
   */
  readonly selection?: Selection | undefined;
}

export class Snapshot {
  private readonly waits: ScanWaits;
  private readonly view: StoreView;
  private readonly sequenceMax: number;
  private readonly durableSequence: number;
  private readonly durable: Promise<void> | undefined;
  private recentBlocks: CacheProbe["recentBlocks"] = undefined;
  private since: number | undefined = undefined;
  readonly #filters: PrefixFilters;

  constructor(
    views: ViewOwner,
    cold: ColdReads,
    filters: PrefixFilters,
    log: WriteAheadLog,
    sequenceMax: number,
  ) {
    this.#filters = filters;
    this.view = views.pin();
    this.waits = new ScanWaits(cold, views, this.view);
    this.sequenceMax = sequenceMax;
    this.durableSequence = log.durableSequence;
    this.durable = log.whenDurable(sequenceMax);
  }

  /**
   * Like `Store.whenDurable`, for entries read from this snapshot. After an `await`, the store could report on a later
   * write, because a full disk rolls entries back and their sequence numbers are reused.
   */
  whenDurable(sequence: number): Promise<void> | undefined {
    return sequence <= this.durableSequence ? undefined : this.durable;
  }

  /** Key ranges whose entries may be missing from `iterator()`: a scan that meets one must say so. */
  get lostRanges(): readonly LostRange[] {
    return this.view.lostRanges;
  }

  /**
   * The newest entry of each key, without deleted keys. It needs a seek first, and throws `CorruptionError` on
   * corruption.
   */
  iterator(): VisibleIterator {
    return this.visible(this.view.lostRanges);
  }

  /**
   * Like `iterator`, but includes the surviving entries of lost ranges. Such an entry whose sequence number is not
   * above its range's may have been overwritten or deleted by a lost one, so other replicas must be asked about its key
   * (`lostRangeOf`).
   */
  iteratorWithLost(): VisibleIterator {
    return this.visible([]);
  }

  /** As `iterator`, but its moves pause if they would take long. */
  scan({ withLost = false, selection }: ScanOptions = {}): ScanIterator {
    if (this.since !== undefined) return this.scanSince(this.since);
    return this.scanOf(this.view.levels, withLost ? [] : this.view.lostRanges, selection);
  }

  /**
   * Everything that was applied after `sequence`, and older entries among it: the reader checks the sequence of each.
   * Tables and blocks without anything newer are not read. Lost ranges are silently ignored. Forwards only.
   */
  scanSince(sequence: number): ScanIterator {
    const isNewer = ({ metadata }: Table): boolean => metadata.largestSequence > sequence;
    const levels = this.view.levels.map((level) => level.filter(isNewer));
    return this.scanOf(levels, [], { wants: (_dueMs, sequenceMax) => sequenceMax > sequence });
  }

  /** Makes every further `scan` a `scanSince`. */
  onlySince(sequence: number): this {
    this.since = sequence;
    return this;
  }

  /** Where keys may be whose group, one of the first `groupCount`, is followed by `prefix`. It waits for nothing. */
  runsWith(prefix: Uint8Array, groupCount: number): PrefixRuns {
    assert(this.waits.mayRead, "a snapshot is open while it is read");
    return this.#filters.runsWith(this.view, prefix, groupCount);
  }

  /** As `scan`, but only right for the keys with that prefix in the group of each seek. It reads no other run. */
  scanWithin(filtered: PrefixRuns): ScanIterator {
    if (this.since !== undefined) return this.scan();
    assert(this.waits.mayRead, "a snapshot is open while it is read");
    const probe = this.#probe();
    const runs = filtered.runs.map((run) => this.#iteratorOf(run, probe));
    const merged = new MergingIterator(runs, filtered);
    return new ScanIterator(merged, this.view.lostRanges, probe, this.waits);
  }

  /** False if its scans assume that the SSTables are cached. */
  get asksPageCache(): boolean {
    return this.waits.shouldAsk;
  }

  private visible(lostRanges: readonly LostRange[]): VisibleIterator {
    return new VisibleIterator(this.merged(this.view.levels), lostRanges);
  }

  private scanOf(
    levels: StoreView["levels"],
    lostRanges: readonly LostRange[],
    selection: Selection | undefined,
  ): ScanIterator {
    const probe = this.#probe();
    return new ScanIterator(this.merged(levels, probe, selection), lostRanges, probe, this.waits);
  }

  private merged(
    levels: StoreView["levels"],
    probe?: CacheProbe,
    selection?: Selection,
  ): EntryIterator {
    assert(this.waits.mayRead, "a snapshot is open while it is read");
    const { active, frozen } = this.view;
    const sorted = levels.slice(1).filter(({ length }) => length > 0);
    const runs = [active, ...frozen, ...levels[0]!, ...sorted];
    return new MergingIterator(runs.map((run) => this.#iteratorOf(run, probe, selection)));
  }

  #iteratorOf(run: SortedRun, probe?: CacheProbe, selection?: Selection): EntryIterator {
    if (run instanceof Memtable) return new MemtableIterator(run, this.sequenceMax);
    if (run instanceof Table) return new TableIterator(run, false, probe, selection);
    return new LevelIterator(run, probe, selection);
  }

  #probe(): CacheProbe {
    const probe = new CacheProbe();
    probe.isOn = this.asksPageCache;
    probe.recentBlocks = this.recentBlocks ??= new Map();
    return probe;
  }

  close(): void {
    this.waits.close();
  }

  [Symbol.dispose](): void {
    this.close();
  }
}
