/**
 * Reclaims disk space without new writes, and tidies up tables. `pick-idle.ts` and `shrunk-values.ts` decide what is
 * worth doing, and this file when.
 *
 *   every `LOOK_MS`:  reclaim until nothing is worth it -> tidy once -> flush a memtable whose deletions are worth it
 *
 * The space that deletes hide is an estimate. A round that frees little for the bytes that it writes doubles the pause
 * before the next one, up to `REST_MS_MAX`. Tidying pauses so that it reads no more than the scrub does.
 *
 * While the disk refuses puts, every deletion is worth a step that fits, because no new write will cause one.
 */
import type { Timer } from "../../ports/clock.ts";
import type { Ingestion } from "../ingest/ingestion.ts";
import { levelBytes } from "../levels/levels.ts";
import type { TableSet } from "../table-set.ts";
import type { WritePath } from "../write-path.ts";
import type { Compactor, IdlePick } from "./compactor.ts";
import { isWorthFlushing, pickDeletions, pickReclaiming, pickTidying } from "./pick-idle.ts";
import { ShrunkValues } from "./shrunk-values.ts";
import type { SpaceGuard } from "../space-guard.ts";

const LOOK_MS = 5000;
const REST_MS_MAX = 3_600_000;
/** Bytes freed for each byte written, below which a round has not paid. */
const YIELD_MIN = 0.05;

export class IdleCompaction {
  private readonly tables: TableSet;
  private readonly writePath: WritePath;
  private readonly compactor: Compactor;
  private readonly space: SpaceGuard;
  private readonly ingestion: Ingestion;
  private readonly shrunk: ShrunkValues;
  private timer: Timer | undefined;
  private isStopped = false;
  private restMs = 0;
  /** Monotonic times before which the two kinds of work rest. */
  private reclaimAtMs = 0;
  private tidyAtMs = 0;

  constructor(
    tables: TableSet,
    writePath: WritePath,
    compactor: Compactor,
    space: SpaceGuard,
    ingestion: Ingestion,
  ) {
    this.ingestion = ingestion;
    this.space = space;
    this.tables = tables;
    this.writePath = writePath;
    this.compactor = compactor;
    this.shrunk = new ShrunkValues(tables, writePath, compactor);
  }

  start(): void {
    this.timer = this.tables.ports.clock.after(LOOK_MS, () => void this.look());
  }

  stop(): void {
    this.isStopped = true;
    this.timer?.cancel();
  }

  private get nowMs(): number {
    return this.tables.ports.clock.monoMs();
  }

  private async look(): Promise<void> {
    const { failStop } = this.tables;
    if (failStop.failure !== undefined) return;
    await failStop.supervise(this.work());
    if (!this.isStopped) this.start();
  }

  private async work(): Promise<void> {
    // A full disk makes further blobs worth a rewrite.
    if (this.space.state !== "ok") this.compactor.kick();
    if (this.nowMs >= this.reclaimAtMs) await this.reclaim();
    // Joined neighbours would span the gaps of the last level into which further tables are ingested.
    if (this.nowMs >= this.tidyAtMs && !this.ingestion.isActive) await this.tidy();
    // The next check finds these deletes in level 0.
    if (this.nowMs >= this.reclaimAtMs && !this.isStopped) this.flushDeletions();
  }

  private flushDeletions(): void {
    const { manifest, options, views } = this.tables;
    const { keyCount, deletionCount } = views.current.active;
    const unflushed = { keyCount, deletionCount, logBytes: this.writePath.log.currentBytes };
    const isUrgent = deletionCount > 0 && this.isUrgent(unflushed.logBytes);
    if (isUrgent || isWorthFlushing(manifest.state.levels, options, unflushed))
      this.writePath.tryFreeze();
  }

  private isUrgent(writtenBytesMax: number): boolean {
    return this.space.state !== "ok" && writtenBytesMax < this.space.freeBytes;
  }

  private readonly pick: IdlePick = (levels, options) => {
    const step = this.space.state === "ok" ? undefined : pickDeletions(levels, options);
    const fitted = step && this.compactor.fitted(step);
    const isUrgent = fitted !== undefined && this.isUrgent(levelBytes(fitted.inputs));
    return isUrgent ? step : (pickReclaiming(levels, options) ?? this.shrunk.pick(levels));
  };

  private async reclaim(): Promise<void> {
    const { compactor } = this;
    const before = { written: compactor.bytesWritten, freed: compactor.bytesFreed };
    if (!this.ingestion.isActive) this.shrunk.look();
    let stepCount = 0;
    while ((await compactor.compactIdle(this.pick)) !== undefined) stepCount++;
    if (stepCount === 0) return;
    const writtenBytes = compactor.bytesWritten - before.written;
    const freedBytes = compactor.bytesFreed - before.freed;
    const hasPaid = freedBytes >= writtenBytes * YIELD_MIN;
    this.restMs = hasPaid ? 0 : Math.min(REST_MS_MAX, 2 * Math.max(LOOK_MS, this.restMs));
    this.reclaimAtMs = this.nowMs + this.restMs;
  }

  private async tidy(): Promise<void> {
    const startMs = this.nowMs;
    const step = await this.compactor.compactIdle(pickTidying);
    if (step === undefined) return;
    const { scrubBytesPerSecond } = this.tables.options;
    this.tidyAtMs = startMs + (1000 * levelBytes(step.inputs)) / scrubBytesPerSecond;
  }
}
