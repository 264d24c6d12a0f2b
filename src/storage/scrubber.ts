/**
 * The scrub rereads every SSTable periodically, because bit rot shows only when a sector is read.
 *
 *   steadily     always the table that was read longest ago; a table of b of all B bytes takes the b / B-th part of a
 *                round, and a round takes `ROUND_SHARE` of the interval, so the disk is busy a little all the time
 *                instead of for hours once
 *   overdue      a table that is older than a round is read as soon as the rate allows, and older than the interval
 *                also on a busy node
 *   when used    after an unclean stop, which a bad sector under a map may have caused, tables are read by `pread`. One
 *                from which readers have read as many bytes as it has is verified and mapped. So a crash costs at most
 *                as many bytes again as readers read, and nothing for tables that they leave alone
 *   on request   all tables, one after the other
 *
 * When a table was read is in the manifest; one that never was counts from its creation. Damage goes to the quarantine.
 */
import { CorruptionError, messageOf } from "../base/errors.ts";
import type { Timer } from "../ports/clock.ts";
import { isHurried } from "./compaction/rate-limiter.ts";
import type { VerifyJob } from "./compaction/verify-table.ts";
import { isPassing } from "./failure.ts";
import { fileName } from "./file-names.ts";
import type { Quarantine } from "./quarantine.ts";
import { dataBytesOf } from "./table/table-metadata.ts";
import type { Table } from "./table/table.ts";
import type { TableSet } from "./table-set.ts";

/** The rest of the interval is slack for pauses under load and for postponed tables. */
const ROUND_SHARE = 0.75;
/** The interval between checks for due tables: this fraction of the scrub interval, within bounds. */
const LOOK_SHARE = 1 / 1000;
const LOOK_MS_MIN = 10;
const LOOK_MS_MAX = 60_000;
/** The interval between checks of the tables that are unmapped since an unclean stop. */
export const UNMAPPED_LOOK_MS = 1000;
/** A kept time that is further ahead was read from a wrong clock. */
const AHEAD_MS_MAX = 60_000;

export interface ScrubResult {
  readonly tables: number;
  readonly bytes: number;
  readonly damaged: number;
  /** Not among `tables`: there was no descriptor or no space to verify them. */
  readonly postponed: number;
}

/** The progress of the requested run, or else of the steady round. Times are Unix ms, 0 for never. */
export interface ScrubProgress {
  readonly isRequested: boolean;
  readonly tables: number;
  readonly tablesDone: number;
  readonly bytes: number;
  readonly bytesDone: number;
  /** Tables that did not verify since the node started. */
  readonly damaged: number;
  /** When the last run over all tables ended. */
  readonly lastFullAt: number;
  /** No table was read, or written, longer ago than this. */
  readonly verifiedSince: number;
}

interface Run {
  readonly tables: number;
  readonly bytes: number;
  tablesDone: number;
  bytesDone: number;
}

export class Scrubber {
  private readonly tables: TableSet;
  private readonly quarantine: Quarantine;
  private timer: Timer | undefined;
  private unmappedTimer: Timer | undefined;
  /** Ids of the tables that were opened without a map after an unclean stop, and not verified since. */
  private unmapped = new Set<number>();
  private isStopped = false;
  private requested: Run | undefined;
  private roundStartedMs: number;
  /** All turns that were due by then have been taken. */
  private turnsMs: number;
  private damagedCount = 0;
  private lastFullMs = 0;

  constructor(tables: TableSet, quarantine: Quarantine) {
    this.tables = tables;
    this.quarantine = quarantine;
    this.roundStartedMs = tables.ports.clock.wallMs();
    this.turnsMs = this.roundStartedMs;
  }

  start(): void {
    const { options, ports } = this.tables;
    const lookMs = Math.min(LOOK_MS_MAX, options.scrubIntervalMs * LOOK_SHARE);
    this.timer = ports.clock.after(Math.max(LOOK_MS_MIN, lookMs), () => void this.look());
  }

  stop(): void {
    this.isStopped = true;
    this.timer?.cancel();
    this.unmappedTimer?.cancel();
  }

  /** After an unclean stop: the tables that are open now are verified and mapped when they are in use. */
  mapWhenUsed(): void {
    if (this.tables.options.readMode !== "map") return;
    this.unmapped = new Set(this.openTables().map(({ metadata }) => metadata.id));
    this.lookAtUnmappedSoon();
  }

  private lookAtUnmappedSoon(): void {
    if (this.isStopped || this.unmapped.size === 0) return;
    const { ports, failStop } = this.tables;
    const look = (): void => void failStop.supervise(this.mapUsed());
    this.unmappedTimer = ports.clock.after(UNMAPPED_LOOK_MS, look);
  }

  private async mapUsed(): Promise<void> {
    const left = this.openTables().filter(({ metadata }) => this.unmapped.has(metadata.id));
    this.unmapped = new Set(left.map(({ metadata }) => metadata.id));
    for (const table of left) {
      const isUsed = table.unmappedBytesRead >= dataBytesOf(table.metadata);
      if (isUsed && !this.isStopped)
        await this.verify(table, this.tables.options.compactionBytesPerSecond);
    }
    this.lookAtUnmappedSoon();
  }

  get progress(): ScrubProgress {
    const open = this.openTables();
    const times = open.map((table) => this.verifiedMs(table));
    const fixed = {
      damaged: this.damagedCount,
      lastFullAt: this.lastFullMs,
      verifiedSince: times.length === 0 ? 0 : Math.min(...times),
    };
    if (this.requested !== undefined) return { isRequested: true, ...this.requested, ...fixed };
    const done = open.filter((_, i) => times[i]! > this.roundStartedMs);
    return {
      isRequested: false,
      tables: open.length,
      tablesDone: done.length,
      bytes: bytesOf(open),
      bytesDone: bytesOf(done),
      ...fixed,
    };
  }

  /** Every table, now. `bytesPerSecond` 0: as fast as it goes. */
  async all(
    bytesPerSecond: number,
    onProgress: (progress: ScrubProgress) => void = () => undefined,
  ): Promise<ScrubResult> {
    const tables = this.openTables();
    const run = { tables: tables.length, bytes: bytesOf(tables), tablesDone: 0, bytesDone: 0 };
    const result = { tables: 0, bytes: 0, damaged: 0, postponed: 0 };
    this.requested = run;
    try {
      for (const table of tables) {
        this.tables.failStop.refuseStopped();
        const found = await this.verify(table, bytesPerSecond);
        run.tablesDone++;
        run.bytesDone += dataBytesOf(table.metadata);
        onProgress(this.progress);
        if (found === "postponed") result.postponed++;
        if (found === "gone" || found === "postponed") continue;
        result.tables++;
        result.bytes += dataBytesOf(table.metadata);
        if (found === "damaged") result.damaged++;
      }
      if (!this.isStopped && result.postponed === 0) this.ended();
    } finally {
      if (this.requested === run) this.requested = undefined;
    }
    return result;
  }

  private ended(): void {
    this.lastFullMs = this.nowMs;
    this.roundStartedMs = this.lastFullMs;
    this.turnsMs = this.lastFullMs;
  }

  private get nowMs(): number {
    return this.tables.ports.clock.wallMs();
  }

  private get roundMs(): number {
    return this.tables.options.scrubIntervalMs * ROUND_SHARE;
  }

  /** The table's part of a round. */
  private spacingMs({ metadata }: Table): number {
    return (this.roundMs * dataBytesOf(metadata)) / Math.max(1, bytesOf(this.openTables()));
  }

  private async look(): Promise<void> {
    if (this.requested === undefined) await this.tables.failStop.supervise(this.takeTurns());
    if (!this.isStopped) this.start();
  }

  /** Verifies all tables that are due. */
  private async takeTurns(): Promise<void> {
    for (const { id } of this.tables.closed) await this.quarantine.replace(fileName("table", id));
    for (let table = this.due(); table !== undefined; table = this.due()) {
      const found = await this.verify(table, this.tables.options.scrubBytesPerSecond);
      // A table that could not be verified now is retried at the next check.
      if (this.isStopped || found === "gone" || found === "postponed") return;
      // Not "now", so that the scrub catches up after a late check or a pause.
      this.turnsMs = Math.min(this.turnsMs + this.spacingMs(table), this.nowMs);
      const isNew = (open: Table): boolean => this.verifiedMs(open) > this.roundStartedMs;
      if (this.openTables().every(isNew)) this.ended();
    }
  }

  private due(): Table | undefined {
    const { options } = this.tables;
    const tables = this.openTables();
    if (tables.length === 0) return undefined;
    if (this.turnsMs > this.nowMs + AHEAD_MS_MAX) this.roundStartedMs = this.turnsMs = this.nowMs;
    const oldest = tables.reduce((a, b) => (this.verifiedMs(b) < this.verifiedMs(a) ? b : a));
    const ageMs = this.nowMs - this.verifiedMs(oldest);
    if (ageMs >= options.scrubIntervalMs) return oldest;
    if (options.mayScrub?.() === false) return undefined;
    const isItsTurn = this.nowMs - this.turnsMs >= this.spacingMs(oldest);
    return ageMs >= this.roundMs || isItsTurn ? oldest : undefined;
  }

  /** Never in the future. A table that a wrong clock has dated is due, because its real age is unknown. */
  private verifiedMs({ metadata, createdMs }: Table): number {
    const recordedMs = this.tables.manifest.state.verifiedMs.get(metadata.id) ?? createdMs;
    if (recordedMs > this.nowMs + AHEAD_MS_MAX) return this.nowMs - this.roundMs;
    return Math.min(recordedMs, this.nowMs);
  }

  private openTables(): readonly Table[] {
    return this.tables.views.current.levels.flat();
  }

  /** `gone`: replaced meanwhile; `postponed`: there is no descriptor or no space to do it now. */
  private async verify(
    table: Table,
    bytesPerSecond: number,
  ): Promise<"sound" | "damaged" | "gone" | "postponed"> {
    try {
      return await this.tables.changes.run(() => this.read(table, bytesPerSecond));
    } catch (error) {
      if (error instanceof CorruptionError) {
        this.damagedCount++;
        await this.quarantine.replace(fileName("table", table.metadata.id));
        return "damaged";
      }
      if (!isPassing(error)) throw error;
      this.tables.ports.logger.warn("scrub_postponed", { reason: messageOf(error) });
      return "postponed";
    }
  }

  private async read(table: Table, bytesPerSecond: number): Promise<"sound" | "gone"> {
    const { manifest, ports, options } = this.tables;
    const { id } = table.metadata;
    if (!manifest.state.levels.tables.flat().some((listed) => listed.id === id)) return "gone";
    const job = { table: table.metadata, bytesPerSecond, hurry: this.tables.hurry };
    await ports.workers.run<VerifyJob, void>("verify", job, () => isHurried(job.hurry));
    // After an unclean stop tables are read, not mapped, until each has been verified.
    if (options.readMode === "map") table.switchToMap();
    this.unmapped.delete(id);
    await manifest.append({ verified: [{ id, atMs: this.nowMs }] });
    return "sound";
  }
}

function bytesOf(tables: readonly Table[]): number {
  return tables.reduce((sum, table) => sum + dataBytesOf(table.metadata), 0);
}
