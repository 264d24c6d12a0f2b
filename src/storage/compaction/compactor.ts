/**
 * Keeps the levels in shape: picks, merges in a worker, installs; one compaction at a time.
 *
 *   pick -> worker writes and syncs the outputs -> manifest edit (outputs in, inputs out) -> view swap -> inputs
 *     unlinked after the last pin
 *
 * Work that a level needs comes first (`pick-compaction.ts`), then blobs that are mostly unused, then idle work from
 * `idle-compaction.ts`. A full compaction or a drop takes every other step, and fewer while the levels are behind.
 *
 * A corrupt input goes to the quarantine and the pick is repeated. A step that overlaps too much, or for which the disk
 * has no room, is made smaller (`fit-compaction.ts`). A disk without room for the smallest is waited out.
 */
import { assert } from "../../base/assert.ts";
import { CorruptionError, messageOf } from "../../base/errors.ts";
import { Histogram } from "../../base/telemetry/metrics.ts";
import { DiskError } from "../../ports/disk.ts";
import type { Admission } from "../admission.ts";
import type { DiskSnapshots } from "../disk-snapshots.ts";
import { isPassing } from "../failure.ts";
import { fileName, parseFileName } from "../file-names.ts";
import type { CompactJob } from "../jobs.ts";
import { totalOf } from "../levels/level-sums.ts";
import { type Levels, levelBytes } from "../levels/levels.ts";
import type { StoreOptions } from "../options.ts";
import { largestCompactionBytes, type SpaceGuard } from "../space-guard.ts";
import type { Quarantine } from "../quarantine.ts";
import type { TableMetadata } from "../table/table-metadata.ts";
import type { TableSet } from "../table-set.ts";
import type { Compaction } from "./compaction.ts";
import { boundCompaction, fitCompaction } from "./fit-compaction.ts";
import { joinIfTiny } from "./join-level-0.ts";
import { LevelSizes } from "./level-sizes.ts";
import type { MergeResult } from "./merge-tables.ts";
import { InheritedBytes, isBehind, pickCompaction, pickWasteful } from "./pick-compaction.ts";
import { pickFullStep } from "./pick-full.ts";
import type { RangeDrop } from "./range-drop.ts";
import { isHurried } from "./rate-limiter.ts";

const RETRY_MS = 5000;
/** Corruption that the quarantine cannot repair must not cause a busy loop. */
const CORRUPTION_RETRY_MS = 100;
/** Output tables that one compaction may write. */
const OUTPUTS_MAX = 10_000;
/** A blob below this part of a table's size is joined with others. */
const SMALL_BLOB_SHARE = 1 / 4;
/** Every table may refer to a sparse blob, so their rewrite has to free this part of the tables' own size. */
const WASTED_SHARE_MIN = 0.1;
/** The part of the space beyond the reserve that a merge may use to join small blobs. */
const COPIED_SHARE_MAX = 1 / 4;
/** The turns that requested work gives up in a row. It keeps a tenth of the steps, so it ends under any load. */
const YIELDED_TURNS_MAX = 4;

export type IdlePick = (levels: Levels, options: StoreOptions) => Compaction | undefined;

export class Compactor {
  private readonly tables: TableSet;
  private readonly quarantine: Quarantine;
  private readonly admission: Admission;
  private readonly space: SpaceGuard;
  private readonly snapshots: DiskSnapshots;
  private readonly inherited = new InheritedBytes();
  private running: Promise<void> | undefined;
  private dropping: RangeDrop | undefined;
  private isMerging = false;
  private isStopped = false;
  compactionCount = 0;
  bytesRead = 0;
  bytesWritten = 0;
  readonly times = new Histogram();

  constructor(
    tables: TableSet,
    quarantine: Quarantine,
    admission: Admission,
    space: SpaceGuard,
    snapshots: DiskSnapshots,
  ) {
    this.snapshots = snapshots;
    this.tables = tables;
    this.quarantine = quarantine;
    this.admission = admission;
    this.space = space;
  }

  get isRunning(): boolean {
    return this.running !== undefined || this.isMerging;
  }

  /** Starts a compaction if one is due. */
  kick(): void {
    if (this.isStopped) return;
    this.running ??= this.run();
  }

  /** Merges all current tables into the last level, which also drops every entry that retention rejects. */
  compactAll(): Promise<void> {
    const start = this.tables.manifest.state;
    return this.compactBy((levels, options) => pickFullStep(levels, options, start));
  }

  /** One drop at a time. */
  async drop(drop: RangeDrop): Promise<void> {
    assert(this.dropping === undefined, "drops do not overlap");
    this.dropping = drop;
    await this.compactBy((levels) => drop.pick(levels)).finally(() => (this.dropping = undefined));
  }

  private async compactBy(pick: IdlePick): Promise<void> {
    const { manifest, options, changes, failStop } = this.tables;
    const step = (): Promise<boolean> => {
      failStop.refuseStopped();
      return this.compact(pick(manifest.state.levels, options));
    };
    do await this.yieldToWrites();
    while (await changes.run(step));
    this.kick();
  }

  /**
   * With only every other step, a store would fall behind at half of the writes that it can take. A disk that is short
   * of space needs the requested steps first, because they free it.
   */
  private async yieldToWrites(): Promise<void> {
    const { manifest, options, failStop } = this.tables;
    for (let turn = 0; turn < YIELDED_TURNS_MAX && this.space.state === "ok"; turn++) {
      failStop.refuseStopped();
      if (!isBehind(manifest.state.levels, options, this.inherited)) return;
      await this.compactOnce();
    }
  }

  /**
   * Runs and returns the compaction that `pick` chooses. Returns `undefined` if there is none, or a corrupt input or a
   * full disk has postponed it. Work that is due goes first, however long it lasts.
   */
  async compactIdle(pick: IdlePick): Promise<Compaction | undefined> {
    const { manifest, options, changes, failStop } = this.tables;
    await this.drained();
    if (failStop.failure !== undefined) return undefined;
    if (pick(manifest.state.levels, options) === undefined) return undefined;
    try {
      return await changes.run(async () => {
        const compaction = this.isStopped ? undefined : pick(manifest.state.levels, options);
        await this.compact(compaction);
        return compaction;
      });
    } catch (error) {
      await this.recoverFrom(error);
      return undefined;
    } finally {
      this.kick();
    }
  }

  /** The step that runs in the place of `step`, which every pick passes. `undefined` if it has to wait for room. */
  fitted(step: Compaction): Compaction | undefined {
    const { manifest, options } = this.tables;
    const { levels } = manifest.state;
    const { freeBytes } = this.space;
    const bounded = boundCompaction(levels, step, options);
    const smaller = fitCompaction(levels, bounded, freeBytes);
    if (smaller === step || !this.snapshots.pausesAny(step.inputs)) return smaller;
    // The parts free nothing, so they need as much room as the whole. With less they would only use up the reserve.
    return bounded === step || levelBytes(step.inputs) <= freeBytes ? bounded : undefined;
  }

  /** The rewrite of a blob may wait for a snapshot, and may fail while the quarantine checks it. */
  movableBlobs(): (id: number) => boolean {
    const paused = this.snapshots.pausedFiles;
    return (id) => !paused.has(fileName("blob", id)) && !this.quarantine.isChecking(id);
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
      return await this.tables.changes.run(() => this.compact(this.pickDue()));
    } catch (error) {
      await this.recoverFrom(error);
      return true;
    }
  }

  private pickDue(): Compaction | undefined {
    const { manifest, options } = this.tables;
    const { levels } = manifest.state;
    const step = pickCompaction(levels, options, this.inherited);
    if (step === undefined) return this.pickSparseBlobs(levels);
    // A disk that is short of space needs the room of the overwritten entries below.
    return this.space.state === "ok" ? joinIfTiny(step, manifest.state, options.tableBytes) : step;
  }

  /** The tables of level 0 are merged soon enough. On a full disk, `reclaim/reclaimer.ts` rewrites the blobs. */
  private pickSparseBlobs(levels: Levels): Compaction | undefined {
    const { options, blobs } = this.tables;
    const tableBytes = totalOf(levels.tables, "fileBytes");
    const { wastedBytes } = blobs;
    if (wastedBytes === 0 || wastedBytes < tableBytes * WASTED_SHARE_MIN) return undefined;
    if (this.space.state !== "ok") return undefined;
    const roomBytes = this.space.spareBytes / 2;
    const wasted = blobs.wasted(
      Math.max(largestCompactionBytes(options), tableBytes),
      roomBytes,
      this.movableBlobs(),
    );
    const step = pickWasteful(levels, wasted, options, 1);
    return step !== undefined && levelBytes(step.inputs) <= roomBytes ? step : undefined;
  }

  private crowdedBlobs({ inputs }: Compaction): ReadonlySet<number> {
    if (this.space.state !== "ok") return new Set();
    const { options, blobs } = this.tables;
    const bytesMax = Math.min(
      largestCompactionBytes(options),
      this.space.spareBytes * COPIED_SHARE_MAX,
    );
    return blobs.crowded(inputs, options.tableBytes * SMALL_BLOB_SHARE, bytesMax);
  }

  /** Resolves when the next pick may be made. Rethrows an error that is not transient. */
  private async recoverFrom(error: unknown): Promise<void> {
    const { failStop, ports, warnings } = this.tables;
    const { clock } = ports;
    if (error instanceof CorruptionError) {
      const replaced = this.quarantine.replace(error.file);
      // The check of a blob may read thousands of tables, and level 0 cannot wait for that.
      if (parseFileName(error.file)?.kind === "blob") void failStop.supervise(replaced);
      else await replaced;
      await clock.sleep(CORRUPTION_RETRY_MS);
    } else if (isPassing(error)) {
      warnings.warn("compaction_postponed", { reason: messageOf(error) });
      await clock.sleep(RETRY_MS);
    } else throw error;
  }

  private async compact(step: Compaction | undefined): Promise<boolean> {
    if (step === undefined) return false;
    const compaction = this.fitted(step);
    if (compaction === undefined)
      throw new DiskError("no-space", "", "Cannot compact: no space beside the node snapshots");
    if (compaction.isMove === true) await this.install(compaction, compaction.inputs);
    else if (compaction.isRemoval === true) await this.install(compaction, []);
    else {
      this.isMerging = true;
      await this.merge(compaction).finally(() => (this.isMerging = false));
    }
    this.admission.wake();
    return true;
  }

  private async merge(compaction: Compaction): Promise<void> {
    const { ports } = this.tables;
    const startMs = ports.clock.monoMs();
    const result = await ports.workers.run<CompactJob, MergeResult>(
      "compact",
      this.jobOf(compaction),
      () => this.isStopped || isHurried(this.tables.hurry),
    );
    await this.install(compaction, result.outputs);
    this.dropping?.compacted(compaction, result.outputs);
    this.compactionCount++;
    this.times.record(ports.clock.monoMs() - startMs);
    this.bytesRead += result.bytesRead;
    this.bytesWritten += result.bytesWritten;
  }

  /** One edit, so that a crash leaves either the inputs or the outputs. */
  private install(
    { inputs, targetLevel }: Compaction,
    outputs: readonly TableMetadata[],
  ): Promise<void> {
    return this.tables.install({
      removed: inputs.map((table) => table.id),
      added: outputs.map((table) => ({ level: targetLevel, table })),
    });
  }

  private jobOf(compaction: Compaction): CompactJob {
    const { options, manifest } = this.tables;
    const sizes = new LevelSizes(manifest.state.levels, options);
    const copied = compaction.wastedBlobs ?? this.crowdedBlobs(compaction);
    // A step that exists only to copy must meet the corruption, or it would be repeated for nothing.
    const mayCopy = (id: number): boolean =>
      compaction.isCopy === true || !this.quarantine.isChecking(id);
    return {
      inputs: compaction.inputs,
      firstOutputId: manifest.reserveFileIds(OUTPUTS_MAX),
      outputIdCount: OUTPUTS_MAX,
      // Each table of level 0 counts towards its slowdown.
      tableBytesMax:
        compaction.targetLevel === 0 ? Infinity : sizes.tableBytes(compaction.targetLevel),
      dropped: compaction.dropped,
      splitKey: compaction.splitKey,
      blockBytes: options.blockBytes,
      isUncompressed: sizes.isUncompressed(compaction.targetLevel),
      isBottommost: compaction.isBottommost,
      bytesPerSecond: options.compactionBytesPerSecond,
      hurry: this.tables.hurry,
      blobValueBytes: options.blobValueBytes,
      wastedBlobs: new Set(copied.values().filter(mayCopy)),
      retention: options.retention(),
    };
  }
}
