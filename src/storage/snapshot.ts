/** The store as of one moment: reads and scans see what was applied before it and nothing later. Close it. */
import { assert } from "../base/assert.ts";
import { CacheProbe } from "./cold/cache-probe.ts";
import type { ColdReads } from "./cold/cold-reads.ts";
import { ScanWaits } from "./cold/scan-waits.ts";
import type { EntryIterator } from "./iterators/entry-iterator.ts";
import { LevelIterator } from "./iterators/level-iterator.ts";
import { MergingIterator } from "./iterators/merging-iterator.ts";
import { ScanIterator } from "./iterators/scan-iterator.ts";
import { VisibleIterator } from "./iterators/visible-iterator.ts";
import type { LostRange } from "./levels/lost-ranges.ts";
import type { WriteAheadLog } from "./log/write-ahead-log.ts";
import { MemtableIterator } from "./memory/memtable-iterator.ts";
import type { StoreView, ViewOwner } from "./store-view.ts";
import type { Selection } from "./table/block-summary.ts";
import { TableIterator } from "./table/table-iterator.ts";
import type { Table } from "./table/table.ts";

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

  constructor(views: ViewOwner, cold: ColdReads, log: WriteAheadLog, sequenceMax: number) {
    this.view = views.pin();
    this.waits = new ScanWaits(cold, views, this.view);
    this.sequenceMax = sequenceMax;
    this.durableSequence = log.durableSequence;
    this.durable = log.whenDurable(sequenceMax);
  }

  /**
   * As `Store.whenDurable`, for what was read here. Who asks the store after an `await` may hear of a later write: a
   * full disk takes entries back, and their sequences are used again.
   */
  whenDurable(sequence: number): Promise<void> | undefined {
    return sequence <= this.durableSequence ? undefined : this.durable;
  }

  /** Key ranges whose entries may be missing from `iterator()`: a scan that meets one must say so. */
  get lostRanges(): readonly LostRange[] {
    return this.view.lostRanges;
  }

  /** Newest entry of each key, deleted ones hidden; on none until a seek. Throws `CorruptionError` at damage. */
  iterator(): VisibleIterator {
    return this.visible(this.view.lostRanges);
  }

  /**
   * The same with what was left in lost ranges. An entry there whose sequence is not above that of its range may have
   * been overwritten or deleted by what was lost: what is known of its key has to be asked of others (`lostRangeOf`).
   */
  iteratorWithLost(): VisibleIterator {
    return this.visible([]);
  }

  /** As `iterator`, but its moves pause where they would take long. */
  scan({ withLost = false, selection }: ScanOptions = {}): ScanIterator {
    return this.scanOf(this.view.levels, withLost ? [] : this.view.lostRanges, selection);
  }

  /**
   * Everything that was applied after `sequence`, and older entries among it: the reader looks at the sequence of each.
   * Tables and blocks without anything newer are not read. Lost ranges are passed over in silence. Forwards only.
   */
  scanSince(sequence: number): ScanIterator {
    const isNewer = ({ metadata }: Table): boolean => metadata.largestSequence > sequence;
    const levels = this.view.levels.map((level) => level.filter(isNewer));
    return this.scanOf(levels, [], { wants: (_dueMs, sequenceMax) => sequenceMax > sequence });
  }

  /** False where its scans take the tables to be warm. */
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
    const probe = new CacheProbe();
    probe.isOn = this.asksPageCache;
    return new ScanIterator(this.merged(levels, probe, selection), lostRanges, probe, this.waits);
  }

  private merged(
    levels: StoreView["levels"],
    probe?: CacheProbe,
    selection?: Selection,
  ): EntryIterator {
    assert(this.waits.mayRead, "a snapshot is open while it is read");
    const { active, frozen } = this.view;
    const runs: EntryIterator[] = [active, ...frozen].map(
      (table) => new MemtableIterator(table, this.sequenceMax),
    );
    for (const table of levels[0]!) runs.push(new TableIterator(table, false, probe, selection));
    for (const tables of levels.slice(1))
      if (tables.length > 0) runs.push(new LevelIterator(tables, probe, selection));
    return new MergingIterator(runs);
  }

  close(): void {
    this.waits.close();
  }

  [Symbol.dispose](): void {
    this.close();
  }
}
