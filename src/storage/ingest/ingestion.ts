/**
 * Ingestion: sorted entries go straight into an SSTable of a deep level, without write-ahead log, memtable and the
 * compactions on the way down (docs/decisions/shipping-tables.md).
 *
 *   add       an entry is taken only if the store has no entry of its key, not even a delete entry
 *   write     a batch with the key of a pending entry marks that entry as superseded
 *   install   between two compactions: the caller's batch gives the table its sequence -> that batch is synced ->
 *             a worker writes the entries that are not superseded -> manifest edit -> view swap
 *
 * Invariant: every other entry of a key in an ingested table has a greater sequence, and lies above the table. An
 * earlier write keeps the entry out of the table. A later one is in a memtable or in level 0 when the table is
 * installed, as no compaction runs meanwhile. So the table may go into any level in which its key range is free.
 *
 * An entry is therefore stored as if a batch had put it, or it is reported as superseded and has changed nothing. A
 * crash leaves all of the table or nothing.
 */
import { assert } from "../../base/assert.ts";
import { compareBytes } from "../../base/bytes.ts";
import { HutchError, messageOf } from "../../base/errors.ts";
import type { Timer } from "../../ports/clock.ts";
import type { Compactor } from "../compaction/compactor.ts";
import type { DiskSnapshots } from "../disk-snapshots.ts";
import { isPassing } from "../failure.ts";
import { fileName } from "../file-names.ts";
import type { Levels } from "../levels/levels.ts";
import { blobValueBytesAt } from "../options.ts";
import { ReadPath } from "../read-path.ts";
import { type TableMetadata, writtenBytesOf } from "../table/table-metadata.ts";
import type { TableSet } from "../table-set.ts";
import type { WriteBatch } from "../write-batch.ts";
import type { WritePath } from "../write-path.ts";
import { type IngestJob, SortedEntries } from "./sorted-entries.ts";

/** Tables that are pending at once: one is written while the others fill. `begin` refuses a further one. */
export const PENDING_TABLES_MAX = 3;
/** Of one pending table, whatever the options say. */
const TABLE_BYTES_MAX = 32 * 1024 * 1024;
/** The memory of a closed table is kept this long for reuse, because as garbage it would add up. */
const SPARE_MS = 10_000;

/** The caller's part in `PendingTable.install`. */
export interface Installer {
  /** Applies a batch with at least one entry, and returns its promise. May throw, and nothing is installed then. */
  reserve(): Promise<void>;
  /** Called in the turn in which the entries become visible; `superseded` is final by then. Must not throw. */
  installed(): void;
}

/** Entries of the key range [lower, upper) that are collected for one SSTable. They are invisible before `install`. */
export class PendingTable {
  readonly lower: Uint8Array;
  readonly upper: Uint8Array;
  readonly entries: SortedEntries;
  state: "filling" | "installing" | "ended" | "closed" = "filling";
  private readonly ingestion: Ingestion;

  constructor(ingestion: Ingestion, lower: Uint8Array, upper: Uint8Array, entries: SortedEntries) {
    this.ingestion = ingestion;
    this.lower = lower;
    this.upper = upper;
    this.entries = entries;
  }

  covers(key: Uint8Array): boolean {
    return compareBytes(key, this.lower) >= 0 && compareBytes(key, this.upper) < 0;
  }

  /**
   * Returns false if the entry has to go into a batch instead: the store has an entry of the key, the table is full, or
   * the key is not the next of its range. Throws `CorruptionError`.
   */
  add(key: Uint8Array, value: Uint8Array): boolean {
    assert(this.state === "filling", "entries are added before the table is installed");
    const { entries } = this;
    if (!entries.hasRoomFor(1, key.length + value.length)) return false;
    if (!this.covers(key) || !entries.isNext(key)) return false;
    if (this.ingestion.hasEntry(key)) return false;
    entries.add(key, value);
    return true;
  }

  /** Resolves when the table is durable and visible. Rejects with `disk-full` or `unavailable`, with nothing stored. */
  async install(installer: Installer): Promise<void> {
    assert(this.state === "filling", "a table is installed once");
    this.state = "installing";
    try {
      await this.ingestion.install(this, installer);
    } finally {
      this.state = "ended";
    }
  }

  /** Copies of the entries whose keys were written between `add` and the installation. They are not stored. */
  *superseded(): Generator<{ readonly key: Uint8Array; readonly value: Uint8Array }> {
    const { entries } = this;
    const marks = entries.superseded.subarray(0, entries.count);
    for (let at = marks.indexOf(1); at >= 0; at = marks.indexOf(1, at + 1))
      yield { key: entries.keyAt(at), value: entries.valueAt(at) };
  }

  /** Frees its range and its memory. */
  close(): void {
    assert(this.state !== "installing", "a table is not closed while a worker reads it");
    if (this.state !== "closed") this.ingestion.release(this);
    this.state = "closed";
  }
}

export class Ingestion {
  /** For the metrics: installed tables, and the bytes of their files. */
  readonly counters = { tables: 0, bytes: 0 };
  /** Keys and values that one table takes. */
  readonly tableBytes: number;
  private readonly tables: TableSet;
  private readonly writePath: WritePath;
  private readonly compactor: Compactor;
  private readonly snapshots: DiskSnapshots;
  private readonly reader = new ReadPath();
  private pending: readonly PendingTable[] = [];
  private spares: SortedEntries[] = [];
  private spareTimer: Timer | undefined;
  /** The table that has its sequence and is not visible yet. `ended` never rejects. */
  private reserved: { readonly sequence: number; readonly ended: Promise<unknown> } | undefined;

  constructor(
    tables: TableSet,
    writePath: WritePath,
    compactor: Compactor,
    snapshots: DiskSnapshots,
  ) {
    const { tableBytes, memtableBytes } = tables.options;
    this.tableBytes = Math.min(tableBytes, memtableBytes, TABLE_BYTES_MAX);
    this.tables = tables;
    this.writePath = writePath;
    this.compactor = compactor;
    this.snapshots = snapshots;
  }

  /** `undefined` while `PENDING_TABLES_MAX` are pending, or one whose range overlaps. The caller closes it. */
  begin(lower: Uint8Array, upper: Uint8Array): PendingTable | undefined {
    const overlaps = (other: PendingTable): boolean =>
      compareBytes(other.lower, upper) < 0 && compareBytes(lower, other.upper) < 0;
    if (this.pending.length >= PENDING_TABLES_MAX || this.pending.some(overlaps)) return undefined;
    const entries = this.spares.pop() ?? new SortedEntries(this.tableBytes);
    const table = new PendingTable(this, lower, upper, entries);
    this.pending = [...this.pending, table];
    return table;
  }

  /** Could the key appear without a further write? */
  isPending(key: Uint8Array): boolean {
    return this.pending.some((table) => table.covers(key));
  }

  /** `undefined` if no table with a sequence up to `sequence` is still to appear, else a promise for that. */
  whenVisible(sequence: number): Promise<unknown> | undefined {
    const { reserved } = this;
    return reserved !== undefined && reserved.sequence <= sequence ? reserved.ended : undefined;
  }

  /** The store has applied `batch`. */
  written(batch: WriteBatch): void {
    for (let t = 0; t < this.pending.length; t++) {
      const table = this.pending[t]!;
      if (table.state === "ended") continue;
      for (let i = 0; i < batch.count; i++) {
        const key = batch.keys[i]!;
        const index = table.covers(key) ? table.entries.indexOf(key) : -1;
        if (index >= 0) table.entries.superseded[index] = 1;
      }
    }
  }

  stop(): void {
    this.spareTimer?.cancel();
    this.spares = [];
  }

  /** For `PendingTable`, as are the next two. */
  hasEntry(key: Uint8Array): boolean {
    return this.reader.hasEntry(this.tables.views.current, key);
  }

  release(table: PendingTable): void {
    this.pending = this.pending.filter((other) => other !== table);
    if (this.tables.failStop.isClosing) return;
    table.entries.count = 0;
    this.spares.push(table.entries);
    this.spareTimer?.cancel();
    this.spareTimer = this.tables.ports.clock.after(SPARE_MS, () => this.stop());
  }

  async install(table: PendingTable, installer: Installer): Promise<void> {
    await this.tables.changes.run(() => this.reserveAndWrite(table, installer));
    this.compactor.kick();
  }

  private async reserveAndWrite(table: PendingTable, installer: Installer): Promise<void> {
    // A disk snapshot has no log, so it must not get a table whose sequence is above those that it has flushed.
    while (this.snapshots.flushing !== undefined) await this.snapshots.flushing;
    this.tables.failStop.refuseStopped();
    if (this.tables.views.current.lostRanges.length > 0)
      throw new HutchError("unavailable", "Cannot ingest a table: the store has lost ranges");
    const before = this.writePath.lastSequence;
    const durable = installer.reserve();
    const sequence = this.writePath.lastSequence;
    // A full disk may roll the batch back at once, when it starts the next log segment. `durable` then rejects.
    if (sequence <= before) await durable;
    assert(sequence > before, "the sequence of a table is that of a new batch");
    const { superseded, count } = table.entries;
    const leftOut = superseded.slice(0, count);
    const written = durable.then(() => this.write(table, sequence, leftOut, installer));
    this.reserved = { sequence, ended: written.catch(() => undefined) };
    try {
      await written;
    } finally {
      this.reserved = undefined;
    }
  }

  private async write(
    pending: PendingTable,
    sequence: number,
    superseded: Uint8Array,
    installer: Installer,
  ): Promise<void> {
    const { ports, options, manifest, failStop } = this.tables;
    const { memory, bounds, count } = pending.entries;
    try {
      if (options.fsync === "os") await this.syncLog();
      const table = await ports.workers.run<IngestJob, TableMetadata | undefined>("ingest", {
        memory,
        bounds: bounds.slice(0, 2 * count + 1),
        superseded,
        sequence,
        tableId: manifest.reserveFileIds(1),
        blockBytes: options.blockBytes,
        tableVersion: options.tableVersion,
        blobValueBytes: blobValueBytesAt(options, manifest.state.format),
      });
      const added = table ? [{ level: freeLevel(manifest.state.levels, table), table }] : [];
      await this.tables.install({ added, durableSequence: sequence }, (show) => {
        show();
        pending.state = "ended";
        installer.installed();
      });
      this.counters.tables += added.length;
      this.counters.bytes += table === undefined ? 0 : writtenBytesOf(table);
    } catch (cause) {
      if (!isPassing(cause) && !failStop.isClosing) failStop.fail(cause);
      failStop.refuseStopped();
      throw new HutchError("disk-full", `Cannot ingest a table: ${messageOf(cause)}`, { cause });
    }
  }

  /** A power loss must not take the table's sequence out of the log: a later write would get a smaller one. */
  private async syncLog(): Promise<void> {
    const { manifest, ports } = this.tables;
    for (const id of manifest.state.walIds) {
      // A segment that has left the manifest meanwhile is in a table.
      if (!manifest.state.walIds.includes(id)) continue;
      const file = ports.disk.open(fileName("wal", id), "read");
      await file.sync().finally(() => file.close());
    }
  }
}

/** The deepest level in which no table overlaps `table`; level 0 takes every table. */
function freeLevel({ tables }: Levels, { smallestKey, largestKey }: TableMetadata): number {
  const overlaps = (other: TableMetadata): boolean =>
    compareBytes(other.smallestKey, largestKey) <= 0 &&
    compareBytes(other.largestKey, smallestKey) >= 0;
  return tables.findLastIndex((level, at) => at === 0 || !level.some(overlaps));
}
