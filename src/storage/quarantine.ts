/**
 * Handles a corrupt SSTable: it is taken out of service, its readable entries are written to a replacement, and the
 * unreadable key ranges are recorded as lost. The corrupt file stays as NAME.corrupt. If a value in a blob is corrupt,
 * this happens to all SSTables that refer to the blob, and only the keys of such values are lost. Corrupt data is never
 * copied forward: a compaction that hits it stops, and is picked again after the replacement.
 */
import { messageOf } from "../base/errors.ts";
import type { SalvageJob, SalvageResult } from "./compaction/salvage-table.ts";
import { isPassing } from "./failure.ts";
import { fileName, parseFileName, quarantinedName } from "./file-names.ts";
import type { LostRange } from "./levels/lost-ranges.ts";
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
  private readonly inFlight = new Map<string, Promise<void>>();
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
   * Replaces the SSTable in `file`, or those that refer to that blob. It is idempotent, and ignores a file that has
   * left the store. After a transient disk error it resolves after a pause.
   */
  replace(file: string): Promise<void> {
    if (this.isStopped) return Promise.resolve();
    const work =
      this.inFlight.get(file) ?? this.tryToReplace(file).finally(() => this.inFlight.delete(file));
    this.inFlight.set(file, work);
    return work;
  }

  private async tryToReplace(file: string): Promise<void> {
    try {
      await this.tables.changes.run(async () => {
        for (const { level, table } of this.find(file)) await this.salvage(level, table);
      });
    } catch (error) {
      // The SSTable stays. Reads of its corrupt blocks fail individually, and a later one triggers another attempt.
      if (!isPassing(error)) throw error;
      const { logger, clock } = this.tables.ports;
      logger.warn("quarantine_postponed", { file, reason: messageOf(error) });
      await clock.sleep(RETRY_MS);
    }
  }

  private find(file: string): { level: number; table: TableMetadata }[] {
    const { kind, id } = parseFileName(file) ?? {};
    const isMeant = ({ id: tableId, blobs }: TableMetadata): boolean =>
      kind === "blob" ? blobs.some((use) => use.id === id) : kind === "table" && tableId === id;
    const { tables } = this.tables.manifest.state.levels;
    return tables.flatMap((ofLevel, level) =>
      ofLevel.filter(isMeant).map((table) => ({ level, table })),
    );
  }

  private async salvage(level: number, table: TableMetadata): Promise<void> {
    const { ports, options, manifest } = this.tables;
    const name = fileName("table", table.id);
    ports.logger.error("table_damaged", { file: name });
    const { output, lost } = await ports.workers.run<SalvageJob, SalvageResult>("salvage", {
      input: table,
      outputId: manifest.reserveFileIds(1),
      blockBytes: options.blockBytes,
      tableVersion: options.tableVersion,
    });
    const added = output === undefined ? [] : [{ level, table: output }];
    await this.tables.install({ removed: [table.id], added, lostRanges: lost }, (show) => {
      this.setAside(name);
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
