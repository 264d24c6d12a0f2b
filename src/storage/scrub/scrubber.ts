/**
 * The scrub rereads every byte periodically, because bit rot shows only when a sector is read. This file schedules the
 * files of the SSTables, and `blob-scrub.ts` their values in blobs.
 *
 *   steadily     always the table that was read longest ago; a table of b of all B bytes takes the b / B-th part of a
 *                round, and a round takes most of the interval, so the disk is busy a little all the time
 *                instead of for hours once
 *   overdue      a table that is older than a round is read as soon as the rate allows, and on a busy node
 *                when it would otherwise become older than the interval
 *   when used    after an unclean stop, which a bad sector under a map may have caused, tables are read by `pread`. One
 *                from which readers have read as many bytes as it has is verified and mapped. So a crash costs at most
 *                as many bytes again as readers read, and nothing for tables that they leave alone
 *   on request   all tables, one after the other, and then all values
 *
 * When a table was read is in the manifest; one that never was counts from its creation. Damage goes to the quarantine.
 *
 * The scrub has a worker of its own and holds no lock, so a compaction never waits for it, and may replace its table.
 */
import { EMPTY_BYTES } from "../../base/bytes.ts";
import { CorruptionError, messageOf } from "../../base/errors.ts";
import type { Timer } from "../../ports/clock.ts";
import { isHurried, newHurry, setHurry } from "../compaction/rate-limiter.ts";
import { isPassing } from "../failure.ts";
import { fileName } from "../file-names.ts";
import type { Quarantine } from "../quarantine.ts";
import type { Table } from "../table/table.ts";
import type { TableSet } from "../table-set.ts";
import { BlobScrub } from "./blob-scrub.ts";
import { AHEAD_MS_MAX, roundMsOf } from "./schedule.ts";
import type { VerifyJob } from "./verify-table.ts";

/** The interval between checks for due tables: this fraction of the scrub interval, within bounds. */
const LOOK_SHARE = 1 / 1000;
const LOOK_MS_MIN = 10;
const LOOK_MS_MAX = 60_000;
/** The interval between checks of the tables that are unmapped since an unclean stop. */
export const UNMAPPED_LOOK_MS = 1000;

export interface ScrubResult {
  readonly tables: number;
  readonly bytes: number;
  readonly damaged: number;
  /** Not among `tables`: there was no descriptor or no space to verify them. The values in blobs count as one. */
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
  /** No table and no value was read, or written, longer ago than this. */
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
  private readonly blobs: BlobScrub;
  /** Set by `stop`, so that the running job ends soon. */
  private readonly hurry = newHurry();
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
    this.blobs = new BlobScrub(tables, quarantine, this.hurry);
    this.roundStartedMs = tables.ports.clock.wallMs();
    this.turnsMs = this.roundStartedMs;
  }

  start(): void {
    this.timer = this.tables.ports.clock.after(this.lookMs, () => void this.look());
  }

  stop(): void {
    this.isStopped = true;
    setHurry(this.hurry, true);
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
    const look = (): void => void failStop.supervise(this.lookAtUnmapped());
    this.unmappedTimer = ports.clock.after(UNMAPPED_LOOK_MS, look);
  }

  private async lookAtUnmapped(): Promise<void> {
    await this.tables.readingJobs.run("scrub", () => this.mapUsed());
    this.lookAtUnmappedSoon();
  }

  private async mapUsed(): Promise<void> {
    const left = this.openTables().filter(({ metadata }) => this.unmapped.has(metadata.id));
    this.unmapped = new Set(left.map(({ metadata }) => metadata.id));
    for (const table of left) {
      const isUsed = table.unmappedBytesRead >= table.metadata.fileBytes;
      if (isUsed && !this.isStopped)
        await this.verify(table, this.tables.options.compactionBytesPerSecond);
    }
  }

  get progress(): ScrubProgress {
    const open = this.openTables();
    const times = open.map((table) => this.verifiedMs(table));
    const fixed = {
      damaged: this.damagedCount + this.blobs.damagedCount,
      lastFullAt: this.lastFullMs,
      verifiedSince: times.length === 0 ? 0 : Math.min(...times, this.blobs.verifiedSince),
    };
    if (this.requested !== undefined) return { isRequested: true, ...this.requested, ...fixed };
    const done = open.filter((_, i) => times[i]! > this.roundStartedMs);
    return {
      isRequested: false,
      tables: open.length,
      tablesDone: done.length,
      bytes: bytesOf(open) + this.blobs.bytes,
      bytesDone: bytesOf(done) + Math.min(this.blobs.roundBytes, this.blobs.bytes),
      ...fixed,
    };
  }

  /** Every table and every value, now. `bytesPerSecond` 0: as fast as it goes. */
  async all(
    bytesPerSecond: number,
    onProgress: (progress: ScrubProgress) => void = () => undefined,
  ): Promise<ScrubResult> {
    const tables = this.openTables();
    const bytes = bytesOf(tables) + this.blobs.bytes;
    const run = { tables: tables.length, bytes, tablesDone: 0, bytesDone: 0 };
    const result = { tables: 0, bytes: 0, damaged: 0, postponed: 0 };
    this.requested = run;
    try {
      for (const table of tables) {
        this.tables.failStop.refuseStopped();
        const found = await this.verify(table, bytesPerSecond);
        run.tablesDone++;
        run.bytesDone += table.metadata.fileBytes;
        onProgress(this.progress);
        if (found === "postponed") result.postponed++;
        if (found === "gone" || found === "postponed") continue;
        result.tables++;
        result.bytes += table.metadata.fileBytes;
        if (found === "damaged") result.damaged++;
      }
      const { damagedCount } = this.blobs;
      const isWhole = await this.allValues(bytesPerSecond, (stepBytes) => {
        run.bytesDone = Math.min(run.bytes, run.bytesDone + stepBytes);
        result.bytes += stepBytes;
        onProgress(this.progress);
      });
      if (!isWhole) result.postponed++;
      result.damaged += this.blobs.damagedCount - damagedCount;
      this.tables.failStop.refuseStopped();
      if (result.postponed === 0) this.ended();
    } finally {
      if (this.requested === run) this.requested = undefined;
    }
    return result;
  }

  /** Returns false if a step was postponed. */
  private async allValues(
    bytesPerSecond: number,
    onStep: (bytes: number) => void,
  ): Promise<boolean> {
    const startedMs = this.nowMs;
    let next: Uint8Array | undefined = EMPTY_BYTES;
    while (next !== undefined && this.blobs.bytes > 0) {
      const step = await this.blobs.step(next, bytesPerSecond);
      if (step === undefined) return false;
      onStep(step.bytes);
      next = step.next;
    }
    this.blobs.endRound(startedMs, startedMs);
    return true;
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
    return roundMsOf(this.tables.options);
  }

  private get lookMs(): number {
    const lookMs = this.tables.options.scrubIntervalMs * LOOK_SHARE;
    return Math.max(LOOK_MS_MIN, Math.min(LOOK_MS_MAX, lookMs));
  }

  /** The table's part of a round. */
  private spacingMs({ metadata }: Table): number {
    return (this.roundMs * metadata.fileBytes) / Math.max(1, bytesOf(this.openTables()));
  }

  private async look(): Promise<void> {
    if (this.requested === undefined) await this.tables.failStop.supervise(this.work());
    if (!this.isStopped) this.start();
  }

  /** A pause of the scrub does not delay the quarantine. */
  private async work(): Promise<void> {
    for (const { id } of this.tables.closed) await this.quarantine.replace(fileName("table", id));
    await this.tables.readingJobs.run("scrub", () => this.takeTurns());
  }

  /** Verifies all that is due. Tables and values alternate, so that neither waits for a backlog of the other. */
  private async takeTurns(): Promise<void> {
    while (!this.isStopped && this.requested === undefined) {
      const hasReadTable = await this.takeTurn();
      if (!(await this.blobs.takeTurn()) && !hasReadTable) return;
    }
  }

  /** Returns false if no table is due. One that could not be verified now is retried at the next check. */
  private async takeTurn(): Promise<boolean> {
    const table = this.due();
    if (table === undefined) return false;
    const found = await this.verify(table, this.tables.options.scrubBytesPerSecond);
    if (this.isStopped || found === "gone" || found === "postponed") return false;
    // Not "now", so that the scrub catches up after a late check or a pause.
    this.turnsMs = Math.min(this.turnsMs + this.spacingMs(table), this.nowMs);
    const isNew = (open: Table): boolean => this.verifiedMs(open) > this.roundStartedMs;
    if (this.openTables().every(isNew)) this.ended();
    return true;
  }

  private due(): Table | undefined {
    const { options } = this.tables;
    const tables = this.openTables();
    if (tables.length === 0) return undefined;
    if (this.turnsMs > this.nowMs + AHEAD_MS_MAX) this.roundStartedMs = this.turnsMs = this.nowMs;
    const oldest = tables.reduce((a, b) => (this.verifiedMs(b) < this.verifiedMs(a) ? b : a));
    const ageMs = this.nowMs - this.verifiedMs(oldest);
    // All tables may be as old as this one, and the last of them has to be read in time too.
    const readingMs =
      this.lookMs + (1000 * bytesOf(tables)) / (options.scrubBytesPerSecond || Infinity);
    if (ageMs >= Math.max(this.roundMs, options.scrubIntervalMs - readingMs)) return oldest;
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
      return await this.read(table, bytesPerSecond);
    } catch (error) {
      if (error instanceof CorruptionError) {
        if (!this.tables.isInUse(table)) return "gone";
        this.damagedCount++;
        await this.quarantine.replace(fileName("table", table.metadata.id));
        return "damaged";
      }
      if (!isPassing(error)) throw error;
      this.tables.warnings.warn("scrub_postponed", { reason: messageOf(error) });
      return "postponed";
    }
  }

  private async read(table: Table, bytesPerSecond: number): Promise<"sound" | "gone"> {
    const { manifest, ports, options } = this.tables;
    const { id } = table.metadata;
    if (!this.tables.isInUse(table)) return "gone";
    const job = { table: table.metadata, bytesPerSecond, hurry: this.hurry };
    await ports.workers.run<VerifyJob, void>("verify", job, () => isHurried(job.hurry));
    if (this.isStopped || !this.tables.isInUse(table)) return "gone";
    // After an unclean stop tables are read, not mapped, until each has been verified.
    if (options.readMode === "map") table.switchToMap();
    this.unmapped.delete(id);
    try {
      await manifest.append({ verified: [{ id, atMs: this.nowMs }] });
    } catch (error) {
      this.tables.failStop.failUnlessPassing(error);
      throw error;
    }
    return "sound";
  }
}

function bytesOf(tables: readonly Table[]): number {
  return tables.reduce((sum, table) => sum + table.metadata.fileBytes, 0);
}
