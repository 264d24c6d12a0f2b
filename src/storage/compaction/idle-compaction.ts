/**
 * Runs the compactions that need no new writes.
 *
 *   every `LOOK_MS`:  reclaim dead bytes (`reclaim/reclaimer.ts`) -> tidy once (`pick-idle.ts`)
 *
 * Tidying pauses so that it reads no more than the scrub does. While the disk refuses puts, every deletion is worth a
 * flush and a step that fits, because no new write will cause one.
 */
import type { Timer } from "../../ports/clock.ts";
import type { Ingestion } from "../ingest/ingestion.ts";
import { levelBytes } from "../levels/levels.ts";
import type { TableSet } from "../table-set.ts";
import type { WritePath } from "../write-path.ts";
import type { Compactor, IdlePick } from "./compactor.ts";
import { pickDeletions, pickTidying } from "./pick-idle.ts";
import type { Reclaimer } from "../reclaim/reclaimer.ts";
import type { SpaceGuard } from "../space-guard.ts";

const LOOK_MS = 5000;

export class IdleCompaction {
  private readonly tables: TableSet;
  private readonly writePath: WritePath;
  private readonly compactor: Compactor;
  private readonly space: SpaceGuard;
  private readonly ingestion: Ingestion;
  private readonly reclaimer: Reclaimer;
  private timer: Timer | undefined;
  private isStopped = false;
  /** Monotonic. */
  private tidyAtMs = 0;

  constructor(
    tables: TableSet,
    writePath: WritePath,
    compactor: Compactor,
    space: SpaceGuard,
    ingestion: Ingestion,
    reclaimer: Reclaimer,
  ) {
    this.ingestion = ingestion;
    this.space = space;
    this.tables = tables;
    this.writePath = writePath;
    this.compactor = compactor;
    this.reclaimer = reclaimer;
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
    while ((await this.compactor.compactIdle(this.pickForFullDisk)) !== undefined) continue;
    // Merged tables would span the gaps of the last level into which further tables are ingested.
    if (!this.ingestion.isActive) await this.reclaimer.reclaim();
    if (this.nowMs >= this.tidyAtMs && !this.ingestion.isActive) await this.tidy();
    // The next check finds these deletes in level 0.
    const hasDeletions = this.tables.views.current.active.deletionCount > 0;
    if (hasDeletions && this.isUrgent(this.writePath.log.currentBytes) && !this.isStopped)
      this.writePath.tryFreeze();
  }

  private isUrgent(writtenBytesMax: number): boolean {
    return this.space.state !== "ok" && writtenBytesMax < this.space.freeBytes;
  }

  private readonly pickForFullDisk: IdlePick = (levels, options) => {
    const step = this.space.state === "ok" ? undefined : pickDeletions(levels, options);
    const fitted = step && this.compactor.fitted(step);
    return fitted !== undefined && this.isUrgent(levelBytes(fitted.inputs)) ? step : undefined;
  };

  private async tidy(): Promise<void> {
    const startMs = this.nowMs;
    const step = await this.compactor.compactIdle(pickTidying);
    if (step === undefined) return;
    const { scrubBytesPerSecond } = this.tables.options;
    this.tidyAtMs = startMs + (1000 * levelBytes(step.inputs)) / scrubBytesPerSecond;
  }
}
