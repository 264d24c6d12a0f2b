/**
 * Handles a corrupt SSTable: it is taken out of service, its readable entries are written to a replacement, and the
 * unreadable key ranges are recorded as lost. If there are any, the file stays as NAME.corrupt. Corrupt data is never
 * copied forward: a compaction that hits it stops, and is picked again after the replacement.
 *
 * Of a corrupt blob all values are read, in steps that alternate with compactions. Only the SSTables that refer to a
 * corrupt value are replaced, and only the keys of those values are lost. No other blob is read.
 */
import { EMPTY_BYTES } from "../base/bytes.ts";
import { CorruptionError, messageOf } from "../base/errors.ts";
import type { SalvageJob, SalvageResult } from "./compaction/salvage-table.ts";
import { isPassing } from "./failure.ts";
import { fileName, parseFileName, quarantinedName } from "./file-names.ts";
import type { LostRange } from "./levels/lost-ranges.ts";
import { stepFrom, type ValuesJob, type ValuesResult } from "./scrub/verify-values.ts";
import type { TableMetadata } from "./table/table-metadata.ts";
import type { TableSet } from "./table-set.ts";

/** The pause after a failed attempt. Without it, reads, the scrub and compactions would retry constantly. */
const RETRY_MS = 5000;

/** A table was taken out of service. */
export interface Damage {
  readonly file: string;
  /** The unreadable ranges; empty if only data that can be rebuilt was corrupt. */
  readonly lostRanges: readonly LostRange[];
}

export class Quarantine {
  private readonly tables: TableSet;
  private readonly listeners: ((damage: Damage) => void)[] = [];
  private readonly inFlight = new Map<string, Promise<boolean>>();
  private isStopped = false;
  quarantinedCount = 0;

  constructor(tables: TableSet) {
    this.tables = tables;
  }

  /**
   * The listener is called in the turn in which the SSTable stops serving reads. Its lost ranges are recorded by then.
   */
  onDamage(listener: (damage: Damage) => void): void {
    this.listeners.push(listener);
  }

  stop(): void {
    this.isStopped = true;
  }

  /**
   * Replaces the SSTable in `file`, or those with a corrupt value in that blob. It is idempotent, and ignores a file
   * that has left the store. The result is false if the store is closing, and after a transient disk error
   * and a pause. Any other error stops the store.
   */
  replace(file: string): Promise<boolean> {
    if (this.isStopped) return Promise.resolve(false);
    const work =
      this.inFlight.get(file) ?? this.tryToReplace(file).finally(() => this.inFlight.delete(file));
    this.inFlight.set(file, work);
    return work;
  }

  /** Is a corrupt value of that blob being looked for? */
  isChecking(blobId: number): boolean {
    return this.inFlight.size > 0 && this.inFlight.has(fileName("blob", blobId));
  }

  private async tryToReplace(file: string): Promise<boolean> {
    const { changes } = this.tables;
    const parsed = parseFileName(file);
    try {
      if (parsed?.kind === "table") await changes.run(() => this.salvage(parsed.id, new Set()));
      if (parsed?.kind !== "blob") return true;
      let next: Uint8Array | undefined = EMPTY_BYTES;
      while (next !== undefined && !this.isStopped) {
        const lower: Uint8Array = next;
        next = await changes.run(() => this.checkBlob(parsed.id, lower));
      }
      return next === undefined;
    } catch (error) {
      this.tables.failStop.failUnlessPassing(error);
      // The SSTable stays. Reads of its corrupt blocks fail individually, and a later one triggers another attempt.
      if (!isPassing(error)) throw error;
      const { clock } = this.tables.ports;
      this.tables.warnings.warn("quarantine_postponed", { file, reason: messageOf(error) });
      await clock.sleep(RETRY_MS);
      return false;
    }
  }

  /** One step, from the key `lower` on. Returns where the next one begins. */
  private async checkBlob(blobId: number, lower: Uint8Array): Promise<Uint8Array | undefined> {
    const { views, ports } = this.tables;
    const refersToIt = ({ blobs }: TableMetadata): boolean => blobs.some(({ id }) => id === blobId);
    const step = stepFrom(views.current.levels, lower, refersToIt);
    if (step.tables.length === 0) return undefined;
    const job = { ...step, blobId, bytesMax: Infinity, bytesPerSecond: 0 };
    try {
      const { damaged, next } = await ports.workers.run<ValuesJob, ValuesResult>("check-blob", job);
      for (const { tableId } of damaged) await this.salvage(tableId, new Set([blobId]));
      return next;
    } catch (error) {
      const file = error instanceof CorruptionError ? error.file : "";
      const corrupt = step.tables.find(({ id }) => fileName("table", id) === file);
      if (corrupt === undefined) throw error;
      await this.salvage(corrupt.id, new Set([blobId]));
      return lower;
    }
  }

  private async salvage(id: number, suspectBlobs: ReadonlySet<number>): Promise<void> {
    const { ports, options, manifest } = this.tables;
    const { tables } = manifest.state.levels;
    const level = tables.findIndex((ofLevel) => ofLevel.some((listed) => listed.id === id));
    const table = tables[level]?.find((listed) => listed.id === id);
    if (table === undefined) return;
    const name = fileName("table", table.id);
    ports.logger.error("table_damaged", { file: name });
    const { output, lost } = await ports.workers.run<SalvageJob, SalvageResult>("salvage", {
      input: table,
      outputId: manifest.reserveFileIds(1),
      blockBytes: options.blockBytes,
      suspectBlobs,
    });
    const added = output === undefined ? [] : [{ level, table: output }];
    await this.tables.install({ removed: [table.id], added, lostRanges: lost }, (show) => {
      if (lost.length > 0) this.setAside(name);
      show();
      this.quarantinedCount++;
      for (const listener of this.listeners) listener({ file: name, lostRanges: lost });
    });
    ports.logger.error("table_quarantined", { file: name, lostRanges: lost.length, level });
  }

  private setAside(name: string): void {
    const { disk, logger } = this.tables.ports;
    try {
      if (disk.sizeOf(name) < 0) return;
      disk.rename(name, quarantinedName(name));
      disk.syncDirectory("");
    } catch (error) {
      logger.warn("quarantine_rename_failed", { file: name, reason: messageOf(error) });
    }
  }
}
