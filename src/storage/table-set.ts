/**
 * The SSTables of a store, with its manifest and its views: the state that all background work changes.
 *
 *   a job writes tables -> `install`: open them -> edit of the manifest, synced -> next view
 */
import { CorruptionError, HutchError } from "../base/errors.ts";
import { OneByOne } from "../base/concurrency/one-by-one.ts";
import { DiskError } from "../ports/disk.ts";
import { BlobUses } from "./blobs/blob-uses.ts";
import { newHurry, setHurry } from "./compaction/rate-limiter.ts";
import { FailStop, isPassing } from "./failure.ts";
import { fileName } from "./file-names.ts";
import { type Levels, movedBy } from "./levels/levels.ts";
import { addLostRanges, rangeFrom } from "./levels/lost-ranges.ts";
import type { Manifest } from "./levels/manifest.ts";
import { dataFilesOf, type ManifestEdit } from "./levels/manifest-edit.ts";
import { MapBudget } from "./map-budget.ts";
import { Memtable, memtableCapacity } from "./memory/memtable.ts";
import type { StoreOptions } from "./options.ts";
import { RepeatedWarnings } from "../ports/minute-log.ts";
import { removeTable } from "./remove-unused.ts";
import { ReadingJobs } from "./reading-jobs.ts";
import type { StorePorts } from "./store-ports.ts";
import { ViewOwner } from "./store-view.ts";
import { BlockCache } from "./table/block-cache.ts";
import { type ReadMode, Table } from "./table/table.ts";
import type { TableMetadata } from "./table/table-metadata.ts";

/** For logs, workers and connections, in the advice of a refused start. */
const SPARE_DESCRIPTORS = 4096;
/** A start opens tables for this long in one turn, so that the process answers `/healthz` meanwhile. */
export const OPEN_TURN_MS = 20;
/** A start logs its progress at this interval. */
export const OPEN_REPORT_MS = 5000;

export class TableSet {
  readonly ports: StorePorts;
  readonly options: StoreOptions;
  readonly manifest: Manifest;
  readonly failStop: FailStop;
  readonly readingJobs: ReadingJobs;
  readonly warnings: RepeatedWarnings;
  readonly blobs: BlobUses;
  readonly views: ViewOwner;
  /** Compaction, quarantine and ingestion never change the levels under each other. */
  readonly changes = new OneByOne();
  /** Set while level 0 is half way to its slowdown: compaction then has no limit, and does not yield. */
  readonly hurry = newHurry();
  /** Listed tables that are too corrupt to open, and not replaced yet. All their data counts as lost. */
  closed: readonly TableMetadata[] = [];
  readonly cache: BlockCache;
  /** The tables of the current view, by id. */
  private readonly shown = new Map<number, Table>();
  /** Those of them that had no map when they were last counted. */
  private readonly unmapped = new Set<Table>();
  private readonly mapBudget = new MapBudget();
  /** The levels of the manifest that the current view was made of. */
  private shownLevels: Levels["tables"] = [];

  /** Begins with an empty memtable, for which the caller makes the log segment, and without an open table. */
  constructor(ports: StorePorts, options: StoreOptions, manifest: Manifest) {
    this.ports = ports;
    this.options = options;
    this.manifest = manifest;
    this.failStop = new FailStop(ports.logger);
    this.readingJobs = new ReadingJobs(ports, this.failStop);
    this.warnings = new RepeatedWarnings(ports);
    this.cache = new BlockCache(options.blockCacheBytes);
    this.blobs = new BlobUses(ports, this.cache);
    const { tables, lostRanges } = manifest.state.levels;
    const walId = manifest.reserveFileIds(1);
    this.views = new ViewOwner(ports, this.blobs, {
      active: new Memtable(memtableCapacity(options, 0, 0), walId, ports.clock.monoMs()),
      frozen: [],
      levels: tables.map(() => []),
      lostRanges,
    });
  }

  /** The tables of the current view that are read through a map. */
  get mappedCount(): number {
    if (this.options.readMode === "read") return 0;
    for (const table of this.unmapped) if (table.isMapped) this.unmapped.delete(table);
    return this.shown.size - this.unmapped.size;
  }

  /** False once a compaction or the quarantine has replaced it. */
  isInUse(table: Table): boolean {
    return this.shown.get(table.metadata.id) === table;
  }

  /** See `Store.limitMaps`. */
  limitMaps(bytesMax: number): void {
    this.mapBudget.bytesMax = bytesMax;
    const tables = this.fitMaps();
    if (tables > 0) this.ports.logger.warn("tables_unmapped", { tables, mappedBytesMax: bytesMax });
  }

  /** Returns the number of tables that have lost their maps. */
  private fitMaps(): number {
    const tables = this.mapBudget.fit(this.views.current.levels);
    for (const table of tables) this.unmapped.add(table);
    return tables.length;
  }

  /**
   * Opens all tables of the manifest at start, and returns the corrupt files. A table that does not open is in no view.
   */
  async openAll(mode: ReadMode): Promise<readonly string[]> {
    const { clock, logger } = this.ports;
    const listed = this.manifest.state.levels.tables.flat();
    const opened: Table[] = [];
    const damaged: string[] = [];
    let turnMs = clock.monoMs();
    let reportedMs = turnMs;
    for (const [done, metadata] of listed.entries()) {
      if (clock.monoMs() - turnMs >= OPEN_TURN_MS) {
        await clock.sleep(0);
        turnMs = clock.monoMs();
      }
      if (turnMs - reportedMs >= OPEN_REPORT_MS) {
        logger.info("tables_opening", { done, tables: listed.length });
        reportedMs = turnMs;
      }
      const file = fileName("table", metadata.id);
      this.blobs.hold(metadata);
      try {
        const table = this.open(metadata, mode);
        opened.push(table);
        if (table.needsRewrite) damaged.push(file); // rewriting it loses nothing
      } catch (error) {
        if (!(error instanceof CorruptionError)) throw this.whyNotOpened(error, opened.length);
        logger.error("table_not_opened", { file, reason: error.message });
        damaged.push(file);
      }
    }
    const openIds = new Set(opened.map(({ metadata }) => metadata.id));
    this.closed = listed.filter(({ id }) => !openIds.has(id));
    this.show({}, opened);
    return damaged;
  }

  /**
   * Makes `edit` durable and visible to readers. The tables that it adds, unless it only moves them, were just written,
   * and are removed if the edit fails.
   *
   * @param installed called when it is durable; has to call `show` in the same turn
   */
  async install(
    edit: ManifestEdit,
    installed: (show: () => void) => void = (show) => show(),
  ): Promise<void> {
    const moved = movedBy(edit);
    const outputs = (edit.added ?? []).map(({ table }) => table).filter(({ id }) => !moved.has(id));
    const opened = await this.openOutputs(outputs);
    try {
      await this.manifest.append(edit, () => installed(() => this.show(edit, opened)));
    } catch (error) {
      // After any other failure the manifest may name them: they stay as they are, and the store stops.
      if (isPassing(error)) this.discard(opened, outputs);
      throw error;
    }
  }

  /** Installs the view that the manifest describes after `edit`. A memtable is dropped with its log segment. */
  private show(edit: ManifestEdit, opened: readonly Table[]): void {
    const { active, frozen, levels } = this.views.current;
    const { tables, lostRanges } = this.manifest.state.levels;
    const { shown, shownLevels } = this;
    const removed = this.forget(edit);
    for (const table of opened) {
      shown.set(table.metadata.id, table);
      if (!table.isMapped) this.unmapped.add(table);
    }
    this.shownLevels = tables;
    setHurry(this.hurry, tables[0]!.length >= this.options.level0Slowdown / 2);
    const unknown = this.closed.map((table) => rangeFrom(table.smallestKey, undefined, table));
    this.views.swap(
      {
        active,
        frozen: frozen.filter(({ walId }) => edit.removedWalIds?.includes(walId) !== true),
        levels: tables.map((level, at) =>
          level === shownLevels[at] ? levels[at]! : level.flatMap(({ id }) => shown.get(id) ?? []),
        ),
        lostRanges: addLostRanges(lostRanges, unknown),
      },
      removed,
    );
    this.fitMaps();
  }

  /** Returns the open tables that `edit` removes for good. */
  private forget(edit: ManifestEdit): readonly Table[] {
    const moved = movedBy(edit);
    const gone = new Set(edit.removed?.filter((id) => !moved.has(id)));
    for (const table of this.closed) if (gone.has(table.id)) this.letGoOfUnread(table);
    this.closed = this.closed.filter(({ id }) => !gone.has(id));
    const tables = [...gone].flatMap((id) => this.shown.get(id) ?? []);
    for (const table of tables) {
      this.shown.delete(table.metadata.id);
      this.unmapped.delete(table);
      this.blobs.unlist(table.metadata);
    }
    return tables;
  }

  /** For a table that was in no view. */
  private letGoOfUnread(table: TableMetadata): void {
    this.blobs.unlist(table);
    this.views.removals = Promise.all([this.views.removals, this.blobs.letGo(table)]);
  }

  /** Every table and every blob keeps a descriptor, so that a read never has to find one. */
  private whyNotOpened(error: unknown, openCount: number): unknown {
    if (!(error instanceof DiskError) || error.kind !== "too-many-files") return error;
    const fileCount = dataFilesOf(this.manifest.state).length;
    return new HutchError(
      "io-error",
      `Cannot open the store: its ${fileCount} tables and blobs need a file descriptor each, and none was left ` +
        `after ${openCount} tables; raise the limit of open files (ulimit -n, LimitNOFILE) to at least ` +
        `${2 * fileCount + SPARE_DESCRIPTORS}`,
      { cause: error },
    );
  }

  /** Opens one table per turn, because each takes some ms. Either all are opened or none. */
  private async openOutputs(outputs: readonly TableMetadata[]): Promise<readonly Table[]> {
    const opened: Table[] = [];
    try {
      for (const metadata of outputs) {
        if (opened.length > 0) await this.ports.clock.sleep(0);
        opened.push(this.open(metadata, this.options.readMode));
        this.blobs.hold(metadata);
      }
      return opened;
    } catch (error) {
      this.discard(opened, outputs);
      throw error;
    }
  }

  private open(metadata: TableMetadata, mode: ReadMode): Table {
    const { cache, ports } = this;
    const { compression } = ports;
    const blobs = this.blobs.reader;
    const table = Table.open(ports.disk, metadata, { mode, cache, compression, blobs });
    try {
      for (const { id } of metadata.blobs) blobs.open(id);
      return table;
    } catch (thrown) {
      table.close();
      throw thrown;
    }
  }

  private discard(opened: readonly Table[], outputs: readonly TableMetadata[]): void {
    for (const table of opened) {
      table.close();
      this.letGoOfUnread(table.metadata);
    }
    for (const table of outputs) {
      this.blobs.reader.forget(table.id);
      removeTable(this.ports.disk, table);
    }
  }
}
