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
import { TableIterator } from "./table/table-iterator.ts";
import type { Table } from "./table/table.ts";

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

  /**
   * Everything that was applied after `sequence`, and older entries among it: the reader looks at the sequence of each.
   * Tables without anything newer are not opened. Lost ranges are passed over in silence.
   */
  iteratorSince(sequence: number): EntryIterator {
    return this.visible([], sequence);
  }

  /** As `iterator`, or with the options as the two above, but its moves pause where they would take long. */
  scan({ withLost = false, since = -1 } = {}): ScanIterator {
    const probe = new CacheProbe();
    probe.isOn = this.asksPageCache;
    const lostRanges = withLost || since >= 0 ? [] : this.view.lostRanges;
    return new ScanIterator(this.merged(since, probe), lostRanges, probe, this.waits);
  }

  /** False where its scans take the tables to be warm. */
  get asksPageCache(): boolean {
    return this.waits.shouldAsk;
  }

  private visible(lostRanges: readonly LostRange[], since = -1): VisibleIterator {
    return new VisibleIterator(this.merged(since), lostRanges);
  }

  private merged(since: number, probe?: CacheProbe): EntryIterator {
    assert(this.waits.mayRead, "a snapshot is open while it is read");
    const { active, frozen, levels } = this.view;
    const runs: EntryIterator[] = [active, ...frozen].map(
      (table) => new MemtableIterator(table, this.sequenceMax),
    );
    const isNewer = ({ metadata }: Table): boolean => metadata.largestSequence > since;
    for (const table of levels[0]!)
      if (isNewer(table)) runs.push(new TableIterator(table, false, probe));
    for (const level of levels.slice(1)) {
      const tables = since < 0 ? level : level.filter(isNewer);
      if (tables.length > 0) runs.push(new LevelIterator(tables, probe));
    }
    return new MergingIterator(runs);
  }

  close(): void {
    this.waits.close();
  }

  [Symbol.dispose](): void {
    this.close();
  }
}
