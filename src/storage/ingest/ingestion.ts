/**
 * Ingestion: sorted entries go straight into an SSTable of a deep level, without write-ahead log, memtable and the
 * compactions on the way down (docs/internals/decisions/layout.md#shipping).
 *
 *   load      the event loop copies encoded entries into the table's memory
 *   fill      a worker decodes them, and takes one only if a snapshot has no entry of its key, not even a delete entry
 *   write     a batch after that snapshot marks the entry of its key as superseded
 *   install   between two compactions: the caller's batch gives the table its sequence -> that batch is synced ->
 *             a worker writes the entries that are not superseded -> manifest edit -> view swap
 *
 * Invariant: every other entry of a key in an ingested table has a greater sequence, and lies above the table. An
 * earlier write keeps the entry out of the table. A later one is in a memtable or in level 0 when the table is
 * installed, as no compaction runs meanwhile. So the table may go into any level in which its key range is free.
 *
 * An entry is therefore stored as if a batch had put it, or it is reported as left out or superseded and has
 * changed nothing. A crash leaves all of the table or nothing.
 *
 * A compaction that waits goes before any further table. A table is shipped again if over 65,536 writes reach its keys
 * while it is checked.
 */
import { assert } from "../../base/assert.ts";
import { compareBytes } from "../../base/bytes.ts";
import { HutchError, messageOf } from "../../base/errors.ts";
import { SharedTurn } from "../../base/concurrency/one-by-one.ts";
import type { Timer } from "../../ports/clock.ts";
import type { Compactor } from "../compaction/compactor.ts";
import { isHurried } from "../compaction/rate-limiter.ts";
import type { DiskSnapshots } from "../disk-snapshots.ts";
import { isPassing } from "../failure.ts";
import { fileName } from "../file-names.ts";
import { LAST_LEVEL, type Levels } from "../levels/levels.ts";
import type { Bounds } from "../range/range-parts.ts";
import type { Ranges } from "../range/ranges.ts";
import { type TableMetadata, writtenBytesOf } from "../table/table-metadata.ts";
import type { TableSet } from "../table-set.ts";
import type { WriteBatch } from "../write-batch.ts";
import type { WritePath } from "../write-path.ts";
import { type Installer, PendingTable, type TableOwner, isWithin } from "./pending-table.ts";
import { type IngestJob, SortedEntries, sharedEntries } from "./sorted-entries.ts";

/** Tables that are pending at once. `begin` refuses a further one. */
export const PENDING_TABLES_MAX = 3;
/** Of one pending table, whatever the options say. */
const TABLE_BYTES_MAX = 32 * 1024 * 1024;
/** The memory of a closed table is kept this long for reuse, because as garbage it would add up. */
const SPARE_MS = 10_000;

export class Ingestion implements TableOwner {
  /** For the metrics: installed tables, and the bytes of their files. */
  readonly counters = { tables: 0, bytes: 0 };
  /** Keys and values that one table takes. */
  readonly tableBytes: number;
  readonly ranges: Ranges;
  private readonly tables: TableSet;
  private readonly writePath: WritePath;
  private readonly compactor: Compactor;
  private readonly snapshots: DiskSnapshots;
  /** Tables are written side by side, but a compaction that waits goes before any further one. */
  private readonly turn: SharedTurn;
  private pending: readonly PendingTable[] = [];
  private spares: SortedEntries[] = [];
  private spareTimer: Timer | undefined;
  /** The tables that have their sequence and are not visible yet. `ended` never rejects. */
  private reserved: readonly { readonly sequence: number; readonly ended: Promise<unknown> }[] = [];

  constructor(
    tables: TableSet,
    writePath: WritePath,
    compactor: Compactor,
    snapshots: DiskSnapshots,
    ranges: Ranges,
  ) {
    this.ranges = ranges;
    this.turn = new SharedTurn(tables.changes);
    const { tableBytes, memtableBytes } = tables.options;
    this.tableBytes = Math.min(tableBytes, memtableBytes, TABLE_BYTES_MAX);
    this.tables = tables;
    this.writePath = writePath;
    this.compactor = compactor;
    this.snapshots = snapshots;
  }

  /** `undefined` while `PENDING_TABLES_MAX` are pending, or one whose range overlaps. The caller closes it. */
  begin(bounds: Bounds): PendingTable | undefined {
    const overlaps = ({ bounds: { lower, upper } }: PendingTable): boolean =>
      compareBytes(lower, bounds.upper) < 0 && compareBytes(bounds.lower, upper) < 0;
    if (this.pending.length >= PENDING_TABLES_MAX || this.pending.some(overlaps)) return undefined;
    const entries = this.spares.pop() ?? new SortedEntries(sharedEntries(this.tableBytes));
    const table = new PendingTable(this, bounds, entries);
    this.pending = [...this.pending, table];
    return table;
  }

  /** Could the key appear without a further write? */
  isPending(key: Uint8Array): boolean {
    return this.pending.some((table) => isWithin(key, table.bounds));
  }

  /** Tables are pending, or one was a moment ago. */
  get isActive(): boolean {
    return this.pending.length + this.spares.length > 0;
  }

  /** `undefined` if no table with a sequence up to `sequence` is still to appear, else a promise for that. */
  whenVisible(sequence: number): Promise<unknown> | undefined {
    const earlier = this.reserved.filter((table) => table.sequence <= sequence);
    return earlier.length === 0 ? undefined : Promise.all(earlier.map(({ ended }) => ended));
  }

  /** The store has applied `batch`. */
  written(batch: WriteBatch): void {
    for (let t = 0; t < this.pending.length; t++)
      for (let i = 0; i < batch.count; i++) this.pending[t]!.written(batch.keys[i]!);
  }

  stop(): void {
    this.spareTimer?.cancel();
    this.spares = [];
  }

  release(table: PendingTable): void {
    this.pending = this.pending.filter((other) => other !== table);
    if (this.tables.failStop.isClosing) return;
    table.entries.count = 0;
    this.spares.push(table.entries);
    this.spareTimer?.cancel();
    this.spareTimer = this.tables.ports.clock.after(SPARE_MS, () => this.stop());
  }

  install(table: PendingTable, installer: Installer): Promise<void> {
    return this.turn.run(() => this.reserveAndWrite(table, installer));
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
    const marks = table.entries.shared.marks.slice(0, table.entries.count);
    const written = durable.then(() => this.write(table, sequence, marks, installer));
    const reservation = { sequence, ended: written.catch(() => undefined) };
    this.reserved = [...this.reserved, reservation];
    try {
      await written;
    } finally {
      this.reserved = this.reserved.filter((other) => other !== reservation);
    }
  }

  private async write(
    pending: PendingTable,
    sequence: number,
    marks: Uint8Array,
    installer: Installer,
  ): Promise<void> {
    const { ports, options, manifest, failStop } = this.tables;
    const { memory, bounds } = pending.entries.shared;
    const isUrgent = (): boolean => failStop.isClosing || isHurried(this.tables.hurry);
    try {
      if (options.fsync === "os") await this.syncLog();
      const job: IngestJob = {
        memory,
        bounds: bounds.subarray(0, 2 * marks.length + 1),
        marks,
        sequence,
        tableId: manifest.reserveFileIds(1),
        blockBytes: options.blockBytes,
        blobValueBytes: options.blobValueBytes,
      };
      const table = await ports.workers.run<IngestJob, TableMetadata | undefined>(
        "ingest",
        job,
        isUrgent,
      );
      const added = table ? [{ level: freeLevel(manifest.state.levels, table), table }] : [];
      await this.tables.install({ added, durableSequence: sequence }, (show) => {
        show();
        pending.state = "ended";
        installer.installed();
      });
      if (added.some(({ level }) => level < LAST_LEVEL)) this.compactor.kick();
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
