/**
 * One node's storage: an LSM tree of opaque keys and values. This file is the facade and the only import for other
 * folders.
 *
 *   apply -> write-ahead log (group commit) + memtable -> flush -> level 0 -> compaction -> levels 1..6
 *   get   -> memtables -> level 0, newest first -> one table a level
 *
 * Guarantees:
 * - an applied batch is visible at once, all of it or nothing, and durable when its promise settles (by the fsync
 *   mode);
 * - after a crash, exactly a prefix of the applied batches is there, and it includes every one whose promise had
 *   settled;
 * - a byte that changed on disk is reported, never returned, and never taken for an absent key;
 * - a disk that fails a sync stops the store for good (`failure`); a full disk refuses writes and recovers by itself.
 */
import { HutchError, CorruptionError, messageOf } from "../base/errors.ts";
import type { Timer } from "../ports/clock.ts";
import type { Disk } from "../ports/disk.ts";
import { Admission } from "./admission.ts";
import { ColdReads } from "./cold/cold-reads.ts";
import { type PageExtent, prefetchPage } from "./cold/prefetch-page.ts";
import { Compactor } from "./compaction/compactor.ts";
import { IdleCompaction } from "./compaction/idle-compaction.ts";
import { DiskSnapshots } from "./disk-snapshots.ts";
import { type FailStop, isPassing } from "./failure.ts";
import { fileName } from "./file-names.ts";
import { Flusher } from "./flusher.ts";
import { Ingestion } from "./ingest/ingestion.ts";
import { sumsOf } from "./levels/level-sums.ts";
import type { LostRange } from "./levels/lost-ranges.ts";
import type { LogOwner } from "./log/log-format.ts";
import type { Memtable } from "./memory/memtable.ts";
import type { StoreOptions } from "./options.ts";
import { PrefixFilters } from "./prefix-filters.ts";
import { type Damage, Quarantine } from "./quarantine.ts";
import { Ranges } from "./range/ranges.ts";
import { ReadPath, type StoreRead } from "./read-path.ts";
import type { ReadingJobs } from "./reading-jobs.ts";
import { DeadBytes, sumOfDead } from "./reclaim/dead-bytes.ts";
import { Reclaimer } from "./reclaim/reclaimer.ts";
import { recover, removeOrphans } from "./recovery.ts";
import { type ScrubProgress, type ScrubResult, Scrubber } from "./scrub/scrubber.ts";
import { type Segment, sampleRange, sampleRanges } from "./range-sample.ts";
import { Snapshot } from "./snapshot.ts";
import { SpaceGuard, type WritePurpose } from "./space-guard.ts";
import type { StorePorts } from "./store-ports.ts";
import type { ViewOwner } from "./store-view.ts";
import { TableSet } from "./table-set.ts";
import type { WriteBatch } from "./write-batch.ts";
import { WritePath } from "./write-path.ts";
import type { Table } from "./table/table.ts";

export { WriteBatch } from "./write-batch.ts";
export { VALUE_BYTES_MAX } from "./options.ts";
export { decompressValue, storedContentOf } from "./blobs/compressed-values.ts";
export type { Compression } from "./table/compression.ts";
export { peek } from "./peek.ts";
export { Snapshot } from "./snapshot.ts";
export type { FsyncMode, RetentionParameters, StoreOptions } from "./options.ts";
export type { EntryIterator } from "./iterators/entry-iterator.ts";
export type { PrefixRuns } from "./iterators/prefix-runs.ts";
export type { ScanIterator } from "./iterators/scan-iterator.ts";
export type { VisibleIterator } from "./iterators/visible-iterator.ts";
export { type LostRange, clipRange, lostRangeOf, removeHealed } from "./levels/lost-ranges.ts";
export { type ClusterIds, originIdOf } from "./fork.ts";
export type { Installer, PendingTable } from "./ingest/pending-table.ts";
export type { TableFiller } from "./ingest/table-filler.ts";
export type { RangeEntries } from "./range/range-entries.ts";
export type { Bounds } from "./range/range-parts.ts";
export type { WritePurpose } from "./space-guard.ts";
export type { Damage } from "./quarantine.ts";
export type { ScrubProgress, ScrubResult } from "./scrub/scrubber.ts";
export type { Selection } from "./table/block-summary.ts";
export type { Segment } from "./range-sample.ts";
export type { LogOwner } from "./log/log-format.ts";
export type { StorePorts } from "./store-ports.ts";
export type { StoreRead } from "./read-path.ts";

/** The identity in the files, and whether the last stop was clean (`data-directory.ts`). */
export interface StoreOwner extends LogOwner {
  readonly wasClean: boolean;
}

export type StoreStats = ReturnType<Store["stats"]>;
export type StoreTimes = Store["times"];

/** How long `close` waits for a compaction in progress. */
const CLOSE_WAIT_MS = 5000;

export class Store {
  private readonly tables: TableSet;
  private readonly views: ViewOwner;
  private readonly failStop: FailStop;
  private readonly writePath: WritePath;
  private readonly reader: ReadPath;
  /** For a caller whose keys cost something to compute; others use `whenCached`. */
  readonly cold: ColdReads;
  private readonly admission: Admission;
  private readonly space: SpaceGuard;
  private readonly flusher: Flusher;
  private readonly compactor: Compactor;
  private readonly idleCompaction: IdleCompaction;
  private readonly dead: DeadBytes;
  private readonly reclaimer: Reclaimer;
  private readonly quarantine: Quarantine;
  private readonly scrubber: Scrubber;
  private readonly prefixFilters: PrefixFilters;
  /** Snapshots of the whole store in the data directory. */
  readonly diskSnapshots: DiskSnapshots;
  /** Sorted entries straight into tables. */
  readonly ingestion: Ingestion;
  readonly ranges: Ranges;
  /** Those of the whole node. */
  readonly readingJobs: ReadingJobs;
  /** No earlier process has written to it. */
  readonly isNew: boolean;
  /** The last sequence number that earlier processes have left. */
  readonly openedSequence: number;
  private ageTimer: Timer | undefined;

  private constructor(tables: TableSet, owner: StoreOwner, lastSequence: number) {
    this.isNew = lastSequence === 0;
    this.openedSequence = lastSequence;
    this.tables = tables;
    this.views = tables.views;
    this.failStop = tables.failStop;
    this.readingJobs = tables.readingJobs;
    this.reader = new ReadPath(tables.ports.clock);
    this.cold = new ColdReads(tables.ports, this.views, this.reader, this.readingJobs);
    this.space = new SpaceGuard(tables.ports, tables.options);
    this.flusher = new Flusher(tables, () => this.afterFlush());
    this.writePath = new WritePath(tables, owner, this.flusher, this.space, lastSequence);
    this.admission = new Admission(tables, this.writePath, this.space);
    this.quarantine = new Quarantine(tables);
    this.prefixFilters = new PrefixFilters(tables, this.cold, this.quarantine);
    this.scrubber = new Scrubber(tables, this.quarantine);
    this.dead = new DeadBytes(tables, this.quarantine);
    const { writePath, flusher, space, dead } = this;
    const snapshots = new DiskSnapshots(tables, owner, writePath, flusher, space);
    const compactor = new Compactor(tables, this.quarantine, this.admission, space, snapshots);
    this.diskSnapshots = snapshots;
    this.compactor = compactor;
    this.reclaimer = new Reclaimer(tables, dead, writePath, flusher, compactor, space, snapshots);
    this.ranges = new Ranges(tables, writePath, flusher, compactor);
    this.ingestion = new Ingestion(tables, writePath, compactor, this.diskSnapshots, this.ranges);
    this.idleCompaction = new IdleCompaction(
      tables,
      writePath,
      compactor,
      space,
      this.ingestion,
      this.reclaimer,
    );
    this.onFailure(() => this.admission.wake());
  }

  /**
   * Opens the store in the data directory of `ports.disk`, which the caller has locked (`DataDirectory`). Throws
   * `data-refused` with nothing changed if files are damaged, foreign or newer than this program.
   */
  static async open(ports: StorePorts, options: StoreOptions, owner: StoreOwner): Promise<Store> {
    const prepared = ports.workers.prepare();
    const recovered = await recover(ports, options, owner);
    if (recovered.droppedBytes > 0)
      ports.logger.warn("wal_tail_truncated", { bytes: recovered.droppedBytes });
    if (recovered.damage !== undefined)
      ports.logger.error("log_damaged", { reason: recovered.damage.message, lost: "every key" });
    const tables = new TableSet(ports, options, recovered.manifest);
    const store = new Store(tables, owner, recovered.lastSequence);
    ports.disk.trust.onLost((error) => tables.failStop.fail(error));
    await store.writePath.registered;
    // The stop may have been a SIGBUS from a bad sector under a map, so a table is mapped only after it was verified.
    const damaged = await tables.openAll(owner.wasClean ? options.readMode : "read");
    // Tables that do not open are quarantined before anything is served.
    await Promise.all(damaged.map((file) => store.quarantine.replace(file)));
    removeOrphans(ports.disk, recovered.manifest.state);
    await prepared;
    store.space.start();
    store.checkAge();
    store.scrubber.start();
    store.compactor.kick();
    store.dead.start();
    store.idleCompaction.start();
    if (!owner.wasClean) store.scrubber.mapWhenUsed();
    return store;
  }

  /**
   * Admission control; see `admission.ts`. Call it before reading the data that the write depends on, and again after
   * waiting.
   */
  admit(purpose: WritePurpose = "put"): Promise<void> | undefined {
    this.failStop.refuseStopped();
    return this.admission.admit(purpose);
  }

  hasRoomFor(purpose: WritePurpose): boolean {
    return this.space.hasRoomFor(purpose);
  }

  /** Throws `disk-full`. For a write whose purpose is known only after `admit`. */
  expectRoomFor(purpose: WritePurpose): void {
    this.admission.expectRoomFor(purpose);
  }

  /**
   * Returns `undefined` if `get(key)` will not wait for the disk, or else a promise for that, which never rejects. This
   * is only a hint (`cold/cold-reads.ts`): call it before reading, and after waiting recheck anything that may have
   * changed.
   */
  whenCached(key: Uint8Array): Promise<void> | undefined {
    return this.cold.shouldAsk() ? this.cold.whenCached([key]) : undefined;
  }

  /** The length of the value, for pacing. It reads no blob, and is 0 if the key is absent, unreadable or not cached. */
  sizeOf(key: Uint8Array): number {
    return this.cold.sizeOf(key);
  }

  /** As `whenCached`; the keys are fetched concurrently. */
  whenAllCached(keys: readonly Uint8Array[]): Promise<void> | undefined {
    return keys.length > 0 && this.cold.shouldAsk() ? this.cold.whenCached(keys) : undefined;
  }

  /** Whether `whenCached` would return `undefined`. It fetches nothing. */
  isCached(key: Uint8Array): boolean {
    return !this.cold.shouldAsk() || this.cold.areCached([key]);
  }

  /** As `whenCached`, for one page of a scan that will be read in one turn. Other scans wait as they go. */
  whenPageCached(page: PageExtent): Promise<void> | undefined {
    const snapshot = this.snapshot();
    if (snapshot.asksPageCache) return prefetchPage(snapshot, page);
    snapshot.close();
    return undefined;
  }

  /**
   * The newest value of `key`, `undefined` when there is none. Throws `CorruptionError` if the newest version is
   * unreadable. The value is a view, valid until the caller's next `await`.
   */
  get(key: Uint8Array): StoreRead | undefined {
    try {
      return this.reader.get(this.views.current, key);
    } catch (error) {
      this.reportDamage(error);
      throw error;
    }
  }

  /**
   * Like `get`, for healing: returns "lost" for a key in a lost range without a newer entry. An entry applied
   * afterwards is newer, and so readable. Throws for newly found corruption, whose lost ranges are known only once its
   * SSTable is replaced.
   */
  getOrLost(key: Uint8Array): StoreRead | "lost" | undefined {
    try {
      return this.get(key);
    } catch (error) {
      if (error instanceof CorruptionError && error.file === "") return "lost";
      throw error;
    }
  }

  /**
   * Adds a batch: visible when this returns, durable when the promise settles. Rejects with `disk-full` (nothing of it
   * stays visible) or `write-indeterminate` (the store has stopped).
   */
  apply(batch: WriteBatch): Promise<void> {
    this.failStop.refuseStopped();
    const durable = this.writePath.apply(batch);
    this.ingestion.written(batch);
    return durable;
  }

  /** Gives up the block cache's contents and the spare memtable, for a process that is short of memory. */
  releaseMemory(): void {
    this.tables.cache.slabs.clear();
    this.views.usedArena.drop();
  }

  /**
   * Reads at most this many bytes of SSTables through maps from now on (`map-budget.ts`). A higher limit takes effect
   * in steps, with each further call and each new table.
   */
  limitMaps(bytesMax: number): void {
    if (!this.failStop.isClosing) this.tables.limitMaps(bytesMax);
  }

  /** True under `fsync=always`, where writers must not share a batch. */
  get syncsEachBatch(): boolean {
    return this.tables.options.fsync === "always";
  }

  /** After a commit, the log waits for the writes of the current turn. `endOfTurn` returns no promise if none wait. */
  commitAfter(endOfTurn: () => Promise<void> | undefined): void {
    this.writePath.log.endOfTurn = endOfTurn;
  }

  /** The disk space that puts may still use. */
  get spareBytes(): number {
    return this.refusal === "" ? this.space.spareBytes : 0;
  }

  /** Why writes are refused; "" if they are not. */
  get refusal(): string {
    const { shortage } = this.space;
    const { lastRefusal, obstacle } = this.writePath;
    if (shortage !== "") return shortage;
    if (obstacle !== "") return obstacle;
    if (lastRefusal !== undefined) return messageOf(lastRefusal);
    return this.admission.stall(this.flusher.lastFailure);
  }

  /**
   * Returns `undefined` if everything up to `sequence` is durable, or else a promise for that. A reader awaits it
   * before it exposes the value. Call it in the turn in which the value was read; later, ask the snapshot.
   */
  whenDurable(sequence: number): Promise<void> | undefined {
    return this.writePath.log.whenDurable(sequence);
  }

  /**
   * As `whenDurable`, for a reader that resumes from `sequence` later: no entry up to it is still to appear. An
   * ingested table has its sequence before it is visible.
   */
  whenComplete(sequence: number): Promise<unknown> | undefined {
    const durable = this.whenDurable(sequence);
    const visible = this.ingestion.whenVisible(sequence);
    return visible === undefined ? durable : Promise.all([durable, visible]);
  }

  /** The sequence number of the newest applied entry. A full disk may roll back entries that are not durable yet. */
  get lastSequence(): number {
    return this.writePath.lastSequence;
  }

  /**
   * The listener is called when a full disk has rolled back the entries above `lastSequence`, before their sequence
   * numbers are reused. It must not apply a batch.
   */
  onRollback(listener: () => void): void {
    this.writePath.rollbackListeners.push(listener);
  }

  /** Pinned and consistent; the caller closes it. */
  snapshot(): Snapshot {
    const { log, lastSequence } = this.writePath;
    return new Snapshot(this.views, this.cold, this.prefixFilters, log, lastSequence);
  }

  /** At most `count` + 1 short segments that stand for the keys in `[lower, upper)`. It reads nothing from disk. */
  sample(lower: Uint8Array, upper: Uint8Array, count: number): readonly Segment[] {
    return sampleRange(this.views.current.levels, lower, upper, count);
  }

  /** As `sample`, for many ranges together, with at most twice `count` segments unless the ranges are small. */
  sampleAll(ranges: readonly Omit<Segment, "weight">[], count: number): readonly Segment[] {
    return sampleRanges(this.views.current, ranges, count);
  }

  /** For the simulator, which reads single SSTables. They are valid until the next `await`. */
  get openTables(): readonly Table[] {
    return this.views.current.levels.flat();
  }

  /** The names of the SSTables in use. A mapped one may be in use after its file was removed. */
  get tableFiles(): readonly string[] {
    return this.tables.manifest.state.levels.tables.flat().map(({ id }) => fileName("table", id));
  }

  /** Reports corruption that a scan has hit, which takes the SSTable out of service. Other errors are ignored. */
  reportDamage(error: unknown): void {
    if (error instanceof CorruptionError && error.file !== "")
      void this.failStop.supervise(this.replaceDamaged(error.file));
  }

  /** Quarantine works on SSTables, so a memtable whose blob is corrupt is flushed first. */
  private async replaceDamaged(file: string): Promise<void> {
    const hasFile = ({ blob }: Memtable): boolean =>
      blob !== undefined && fileName("blob", blob.id) === file;
    const isRunning = this.failure === undefined && !this.failStop.isClosing;
    if (isRunning && hasFile(this.views.current.active)) this.writePath.tryFreeze();
    // After a failed flush, the next read of the value reports it again.
    while (this.views.current.frozen.some(hasFile))
      if (
        !(await this.flusher.next().then(
          () => true,
          () => false,
        ))
      )
        return;
    await this.quarantine.replace(file);
  }

  /** Flushes all applied writes to SSTables. */
  async flush(): Promise<void> {
    this.failStop.refuseStopped();
    if (this.views.current.active.entryCount > 0) this.writePath.freeze(0, 0);
    await this.flusher.drained();
    if (this.failure !== undefined) throw this.failure;
  }

  /**
   * Compacts all SSTables into one level, and rewrites the sparse blobs. Resolves with the bytes of garbage that stay
   * in blobs because of a node snapshot, a full disk or a corrupt file, and otherwise with 0.
   */
  async compact(): Promise<number> {
    await this.flush();
    await this.compactor.compactAll();
    const isDone = await this.reclaimer.rewriteBlobs();
    const { garbageBytes } = await this.dead.renew();
    return isDone ? 0 : garbageBytes;
  }

  /** A new estimate of the dead bytes. The one in `stats` is some seconds old. */
  async estimateDeadBytes(): Promise<number> {
    return sumOfDead(await this.dead.renew());
  }

  /** The key ranges whose newest entries may be lost; disjoint, in key order. */
  get lostRanges(): readonly LostRange[] {
    return this.views.current.lostRanges;
  }

  /** The listener is called in the turn in which a corrupt SSTable stops serving reads. */
  onDamage(listener: (damage: Damage) => void): void {
    this.quarantine.onDamage(listener);
  }

  /**
   * Marks these ranges as healed up to their sequence numbers: from now on an absent key is absent, and a surviving
   * older entry is the newest. The caller has applied all recoverable data, and deleted the entries that must not
   * return. Resolves when that is durable.
   */
  async healed(ranges: readonly LostRange[]): Promise<void> {
    this.failStop.refuseStopped();
    if (this.tables.options.fsync === "os") await this.flush();
    await this.writePath.log.whenDurable(this.writePath.lastSequence);
    await this.tables.install({ healed: ranges });
  }

  /** Reads every table and every value in a blob from the disk again. */
  scrub(onProgress?: (progress: ScrubProgress) => void): Promise<ScrubResult> {
    this.failStop.refuseStopped();
    return this.scrubber.all(this.tables.options.scrubBytesPerSecond, onProgress);
  }

  get scrubProgress(): ScrubProgress {
    return this.scrubber.progress;
  }

  /** Set once, when the disk has failed. */
  get failure(): HutchError | undefined {
    return this.failStop.failure;
  }

  onFailure(listener: (error: HutchError) => void): void {
    this.failStop.onFailure(listener);
  }

  /**
   * Writes and syncs what is pending, ends the background work, closes all files. True when nothing was left undone.
   */
  async close(): Promise<boolean> {
    this.failStop.isClosing = true;
    this.ageTimer?.cancel();
    this.cold.stop();
    this.prefixFilters.stop();
    this.space.stop();
    this.admission.wake();
    this.quarantine.stop();
    this.scrubber.stop();
    this.dead.stop();
    this.idleCompaction.stop();
    this.diskSnapshots.stop();
    this.ingestion.stop();
    // A compaction may take minutes more; what it writes after the manifest is closed is an orphan, and removed at the
    // next start.
    const background = this.compactor.stop().then(() => this.tables.changes.ended);
    await this.forAWhile(background);
    await this.flusher.stop();
    await this.writePath.log.close();
    const isRecorded = await this.recordEnd();
    await this.tables.manifest.close();
    this.failStop.isClosed = true;
    this.views.closeAll();
    await this.views.removals;
    this.tables.blobs.reader.close();
    return isRecorded && this.failure === undefined;
  }

  /** Cancels its timer, which would otherwise keep an idle process alive. */
  private async forAWhile(background: Promise<unknown>): Promise<void> {
    const { promise: isLate, resolve } = Promise.withResolvers<void>();
    const timer = this.tables.ports.clock.after(CLOSE_WAIT_MS, resolve);
    await Promise.race([background.catch(() => undefined), isLate]);
    timer.cancel();
  }

  /**
   * Records how far the write-ahead log must reach at the next start, so that a tail lost during downtime is detected.
   */
  private async recordEnd(): Promise<boolean> {
    if (this.failure !== undefined) return false;
    const { syncedSequence } = this.writePath.log;
    const { manifest, options, ports } = this.tables;
    try {
      // In this mode full segments were closed without a sync.
      if (options.fsync === "os")
        for (const id of manifest.state.walIds) await syncFile(ports.disk, fileName("wal", id));
      await manifest.append({ durableSequence: syncedSequence });
      return true;
    } catch (error) {
      if (!isPassing(error)) this.failStop.fail(error);
      return false;
    }
  }

  /** The store's statistics, for the metrics and `/v1/admin/storage`: plain data, bytes and counts. */
  stats() {
    const { writePath, flusher, compactor, quarantine, admission, space } = this;
    const { views, manifest } = this.tables;
    const { current } = views;
    const levels = manifest.state.levels.tables.map((level) => {
      const { dataBytes, putCount } = sumsOf(level);
      return { tables: level.length, bytes: dataBytes, entries: putCount };
    });
    const tableBytes = levels.reduce((sum, level) => sum + level.bytes, 0);
    const memtables = [current.active, ...current.frozen];
    const memtableEntries = memtables.reduce((sum, table) => sum + table.keyCount, 0);
    return {
      /** Entries in tables and memtables: an upper bound of the number of keys. */
      entryCount: memtableEntries + levels.reduce((sum, level) => sum + level.entries, 0),
      tableBytes,
      /** The tables with their blobs, and the writes that are not flushed yet. */
      usedBytes: tableBytes + this.ranges.unflushedBytes,
      /** The disk space that a flush and a full compaction would free: an estimate, some seconds old. */
      deadBytes: sumOfDead(this.dead.estimate),
      levels,
      memtableBytes: memtables.reduce((sum, table) => sum + table.heapBytes, 0),
      memtableEntries,
      frozenMemtables: current.frozen.length,
      walSegments: manifest.state.walIds.length,
      walBytes: writePath.log.currentBytes,
      walSyncs: writePath.log.syncCount,
      lastSequence: writePath.lastSequence,
      durableSequence: writePath.log.durableSequence,
      flushes: flusher.flushCount,
      flushedBytes: flusher.flushedBytes,
      compactions: compactor.compactionCount,
      compactionBytesRead: compactor.bytesRead,
      compactionBytesWritten: compactor.bytesWritten,
      isCompacting: compactor.isRunning,
      /** The workers that the system lets yield their core. */
      yieldingWorkers: this.tables.ports.workers.yieldingCount ?? 0,
      quarantinedTables: quarantine.quarantinedCount,
      lostRanges: current.lostRanges.length,
      mappedTables: this.tables.mappedCount,
      prefixFilterBytes: this.prefixFilters.bytes,
      pinnedViews: views.pinnedCount,
      coldWaits: this.cold.counters.waits,
      abandonedColdWaits: this.cold.counters.abandoned,
      delayedWrites: admission.delayedCount,
      refusedWrites: admission.refusedCount,
      freeBytes: space.freeBytes,
      totalBytes: space.totalBytes,
      space: space.state,
    };
  }

  /** Durations, for the metrics. */
  get times() {
    const { sync, group } = this.writePath.log.times;
    const { flusher, compactor, reader } = this;
    return {
      /** The time of one in `SAMPLED` lookups. */
      read: reader.times,
      /** From the write of a group of batches to the moment when all of it is durable. */
      write: group,
      sync,
      flush: flusher.times,
      compaction: compactor.times,
    };
  }

  private afterFlush(): void {
    if (this.writePath.isFreezeDue) this.writePath.tryFreeze();
    this.admission.wake();
    this.compactor.kick();
  }

  /** A memtable that is old enough is flushed even when it is small, so that no log segment lives for ever. */
  private checkAge(): void {
    const { ports, options, views } = this.tables;
    const { active } = views.current;
    const age = ports.clock.monoMs() - active.createdMs;
    if (active.entryCount > 0 && age >= options.memtableAgeMs && this.failure === undefined)
      this.writePath.tryFreeze();
    const lookMs = Math.max(100, options.memtableAgeMs / 4);
    this.ageTimer = ports.clock.after(lookMs, () => this.checkAge());
  }
}

async function syncFile(disk: Disk, name: string): Promise<void> {
  const file = disk.open(name, "read");
  try {
    await file.sync();
  } finally {
    file.close();
  }
}
