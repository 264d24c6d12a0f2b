/**
 * Keeps the levels in shape: picks, merges in a worker, installs; one compaction at a time.
 *
 *   pick -> worker writes and syncs the outputs -> manifest edit (outputs in, inputs out) -> view swap -> inputs
 *     unlinked after the last pin
 *
 * A damaged input is handed to the quarantine and the pick is made anew; a full disk is waited out.
 */
import { CorruptionError, messageOf } from "../../base/errors.ts";
import { Histogram } from "../../base/metrics.ts";
import type { Admission } from "../admission.ts";
import { isPassing } from "../failure.ts";
import type { CompactJob } from "../jobs.ts";
import { blobValueBytesAt } from "../options.ts";
import { largestCompactionBytes } from "../space-guard.ts";
import type { Quarantine } from "../quarantine.ts";
import type { TableSet } from "../table-set.ts";
import type { MergeResult } from "./merge-tables.ts";
import {
  type Compaction,
  pickCompaction,
  pickFullCompaction,
  pickWasteful,
  rangeOf,
} from "./pick-compaction.ts";

const RETRY_MS = 5000;
/** Damage that the quarantine cannot mend must not make a busy loop. */
const CORRUPTION_RETRY_MS = 100;
/** Output tables that one compaction may write. */
const OUTPUTS_MAX = 10_000;

export class Compactor {
  private readonly tables: TableSet;
  private readonly quarantine: Quarantine;
  private readonly admission: Admission;
  /** By level, see `pickCompaction`. */
  private readonly cursors: (Uint8Array | undefined)[] = [];
  private running: Promise<void> | undefined;
  private isStopped = false;
  compactionCount = 0;
  bytesRead = 0;
  bytesWritten = 0;
  readonly times = new Histogram();

  constructor(tables: TableSet, quarantine: Quarantine, admission: Admission) {
    this.tables = tables;
    this.quarantine = quarantine;
    this.admission = admission;
  }

  get isRunning(): boolean {
    return this.running !== undefined;
  }

  /** Something may have to be done now. */
  kick(): void {
    if (this.isStopped) return;
    this.running ??= this.run();
  }

  /** Merges everything into one level; also what drops all that retention lets go. */
  async compactAll(): Promise<void> {
    await this.drained();
    await this.tables.changes.run(() =>
      this.compact(pickFullCompaction(this.tables.manifest.state.levels)),
    );
  }

  async drained(): Promise<void> {
    while (this.running !== undefined) await this.running;
  }

  async stop(): Promise<void> {
    this.isStopped = true;
    await this.drained();
  }

  private async run(): Promise<void> {
    try {
      while (!this.isStopped && (await this.compactOnce())) continue;
    } catch (error) {
      this.tables.failStop.fail(error);
    } finally {
      this.running = undefined;
    }
  }

  /** False when nothing needs to be done. */
  private async compactOnce(): Promise<boolean> {
    try {
      return await this.tables.changes.run(() => {
        const { manifest, options, blobs } = this.tables;
        const { levels } = manifest.state;
        return this.compact(
          pickCompaction(levels, options, this.cursors) ??
            pickWasteful(levels, blobs.wasted(largestCompactionBytes(options))),
        );
      });
    } catch (error) {
      if (error instanceof CorruptionError) {
        await this.quarantine.replace(error.file);
        await this.tables.ports.clock.sleep(CORRUPTION_RETRY_MS);
      } else if (isPassing(error)) {
        this.tables.ports.logger.warn("compaction_postponed", { reason: messageOf(error) });
        await this.tables.ports.clock.sleep(RETRY_MS);
      } else throw error;
      return true;
    }
  }

  private async compact(compaction: Compaction | undefined): Promise<boolean> {
    if (compaction === undefined) return false;
    const { ports } = this.tables;
    const startMs = ports.clock.monoMs();
    const result = await ports.workers.run<CompactJob, MergeResult>(
      "compact",
      this.jobOf(compaction),
    );
    await this.tables.install({
      removed: compaction.inputs.map((table) => table.id),
      added: result.outputs.map((table) => ({ level: compaction.targetLevel, table })),
    });
    this.cursors[compaction.sourceLevel] = rangeOf(compaction.inputs).largest;
    this.compactionCount++;
    this.times.record(ports.clock.monoMs() - startMs);
    this.bytesRead += result.bytesRead;
    this.bytesWritten += result.bytesWritten;
    this.admission.wake();
    return true;
  }

  private jobOf(compaction: Compaction): CompactJob {
    const { options, manifest } = this.tables;
    const isBehind = manifest.state.levels.tables[0]!.length >= options.level0Slowdown / 2;
    return {
      inputs: compaction.inputs,
      firstOutputId: manifest.reserveFileIds(OUTPUTS_MAX),
      outputIdCount: OUTPUTS_MAX,
      tableBytesMax: options.tableBytes,
      blockBytes: options.blockBytes,
      tableVersion: options.tableVersion,
      isBottommost: compaction.isBottommost,
      bytesPerSecond: isBehind ? 0 : options.compactionBytesPerSecond,
      blobValueBytes: blobValueBytesAt(options, manifest.state.format),
      wastedBlobs: compaction.wastedBlobs ?? new Set(),
      retention: options.retention(),
    };
  }
}
