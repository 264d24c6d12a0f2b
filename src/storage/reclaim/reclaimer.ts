/**
 * Returns dead bytes to the file system, by one rule (docs/internals/decisions/storage.md#dead-bytes).
 *
 *   a tenth of the store is dead -> flush the memtable, if it hides some of that
 *                                -> merge all levels, if most of it lies in tables
 *                                -> rewrite the sparsest blobs, until their garbage is below a twentieth
 *
 * Ordinary compaction removes overwritten values more cheaply. So they count only beyond the bytes that a day of the
 * present writes would bring. Deleted values always count, but a mass deletion that is still running ends first.
 *
 * Invariant: after `REST_MS` without writes and the time for these steps, tables and blobs take at most 1.3 times
 * their live bytes plus `tableBytes`. The rule itself leaves 1.11 times, and the rest is a margin for the sample's
 * error. Only a node snapshot, a pinned reader, or a disk without room for one step delays that.
 *
 * No step takes a disk below its reserve, unless the disk already refuses puts. Node snapshots pause the steps once
 * they take half of the room (`DiskSnapshots.pausedFiles`).
 *
 * The rate of writes is that of the last 20 s. A blob gets cheaper to rewrite the longer it waits. A merge during a
 * mass deletion would take its cores and have to be repeated, so deleted values wait while many of them are recent, for
 * about 80 s under a steady deletion. A disk that already refuses puts uses the reserve, and reclaims much smaller
 * amounts.
 *
 * Compaction joins blobs below a quarter of `table-bytes`. Even under writes, a blob is rewritten when half of it is
 * garbage. Every SSTable may refer to it, so that waits until the garbage of such blobs reaches a tenth of the size of
 * the SSTables. One step copies at most four times `table-bytes`, or one blob.
 */
import type { Compaction } from "../compaction/compaction.ts";
import type { Compactor, IdlePick } from "../compaction/compactor.ts";
import { fitCompaction } from "../compaction/fit-compaction.ts";
import { pickWasteful } from "../compaction/pick-compaction.ts";
import { pickFullStep } from "../compaction/pick-full.ts";
import type { DiskSnapshots } from "../disk-snapshots.ts";
import { isPassing } from "../failure.ts";
import type { Flusher } from "../flusher.ts";
import { totalOf } from "../levels/level-sums.ts";
import { levelBytes } from "../levels/levels.ts";
import { largestCompactionBytes, type SpaceGuard } from "../space-guard.ts";
import type { TableSet } from "../table-set.ts";
import type { WritePath } from "../write-path.ts";
import type { DeadBytes, DeadEstimate } from "./dead-bytes.ts";

/** Reclaiming may rewrite the whole store, so this bounds its cost at about ten bytes for each byte freed. */
const DEAD_SHARE_MIN = 0.1;
/** The same on a disk that refuses puts: half of the default reserve, which it needs to take them again. */
const DEAD_SHARE_MIN_WHEN_FULL = 0.025;
/** Less than this part of `tableBytes` is not worth a compaction, and does not count as writing: 1 MiB by default. */
const TABLE_SHARE_MIN = 1 / 32;
/** This part of `tableBytes` in overwritten entries, and as much in garbage, may stay in a store at rest. */
const EXCUSED_SHARE = 1 / 4;
/** Blobs are rewritten until their garbage is below this part of the store. */
const GARBAGE_SHARE_LEFT = 1 / 20;
/** A full disk rewrites every blob of which less than this is used. */
const USED_SHARE_MIN_WHEN_FULL = 0.9;
/** A merge may also join small blobs, in the last quarter of the room. */
const MERGED_SHARE_MAX = 3 / 4;
/** The present rate of writes is measured over this time. A store that has just opened counts as busy. */
export const REST_MS = 20_000;
const DAY_MS = 86_400_000;
/** Deleted values wait while more than this part of them is younger than `REST_MS`: 80 s of a steady deletion. */
const FRESH_SHARE_MAX = 1 / 4;

/** The store's counts at one call. */
interface Reading {
  readonly atMs: number;
  readonly writtenBytes: number;
  readonly deletedBytes: number;
}

/** The steps that the estimate asks for. */
interface Due {
  readonly isFlush: boolean;
  readonly isMerge: boolean;
  readonly isRewrite: boolean;
}

export class Reclaimer {
  readonly #tables: TableSet;
  readonly #dead: DeadBytes;
  readonly #writePath: WritePath;
  readonly #flusher: Flusher;
  readonly #compactor: Compactor;
  readonly #space: SpaceGuard;
  readonly #snapshots: DiskSnapshots;
  /** Only the first is older than `REST_MS`. */
  readonly #readings: Reading[] = [];

  constructor(
    tables: TableSet,
    dead: DeadBytes,
    writePath: WritePath,
    flusher: Flusher,
    compactor: Compactor,
    space: SpaceGuard,
    snapshots: DiskSnapshots,
  ) {
    this.#tables = tables;
    this.#dead = dead;
    this.#writePath = writePath;
    this.#flusher = flusher;
    this.#compactor = compactor;
    this.#space = space;
    this.#snapshots = snapshots;
  }

  /** Applies the rule once. Call it every few seconds. */
  async reclaim(): Promise<void> {
    let dead = await this.#dead.renew();
    if (this.#dueOf(dead).isFlush && !this.#isMergePaused && (await this.#flush()))
      dead = await this.#dead.renew();
    if (this.#dueOf(dead).isMerge && (await this.#mergeLevels(dead)))
      dead = await this.#dead.renew();
    if (this.#dueOf(dead).isRewrite) await this.rewriteBlobs();
  }

  /**
   * Rewrites the sparsest blobs, in batches for which the disk has room. Returns false if a node snapshot, a lack of
   * room or a corrupt file has left too much garbage.
   */
  async rewriteBlobs(): Promise<boolean> {
    const { blobs, manifest, options } = this.#tables;
    const isFull = this.#space.state !== "ok";
    const usedShareMax = isFull ? USED_SHARE_MIN_WHEN_FULL : 1 - GARBAGE_SHARE_LEFT;
    // Overwrites make new garbage meanwhile. Blobs that are written from now on wait for the next call.
    const { nextFileId } = manifest.state;
    const isOld = (id: number): boolean => id < nextFileId;
    while (isFull || blobs.garbageBytes > this.#storedBytes * GARBAGE_SHARE_LEFT) {
      // Every table may refer to a blob of the batch, so a smaller batch would not pay for their rewrite.
      const tableBytes = totalOf(manifest.state.levels.tables, "fileBytes");
      const wantedBytes = Math.max(largestCompactionBytes(options), tableBytes);
      const mayMove = this.#compactor.movableBlobs();
      const isFit = (id: number): boolean => isOld(id) && mayMove(id);
      const batch = blobs.sparsest(usedShareMax, wantedBytes, this.#roomBytes() / 2, isFit);
      if (batch.size === 0) return blobs.sparsest(usedShareMax, 1, Infinity, isOld).size === 0;
      const pick = (): Compaction | undefined =>
        pickWasteful(manifest.state.levels, batch, options, 0);
      // The batch has only blobs of a flush that is not in the manifest yet.
      if (pick() === undefined) return true;
      await this.#run(() => {
        const step = this.#ifRoom(pick(), this.#roomBytes() / 2);
        // The tables that a snapshot keeps use up the room step by step.
        return this.#snapshots.pausesAny(step?.inputs ?? []) ? undefined : step;
      });
      if (pick() !== undefined) return false;
    }
    return true;
  }

  #dueOf(dead: DeadEstimate): Due {
    const { tableBytes } = this.#tables.options;
    const isFull = this.#space.state !== "ok";
    const [then, now] = this.#read(dead);
    const excusedBytes = isFull ? 0 : this.#dailyBytes(then, now) + tableBytes * EXCUSED_SHARE;
    const deletedBytes = !isFull && isDeleting(then, now) ? 0 : dead.deletedBytes;
    const hiddenBytes = deletedBytes + Math.max(0, dead.otherBytes - excusedBytes);
    const garbageBytes = Math.max(0, dead.garbageBytes - excusedBytes);
    const allBytes = this.#storedBytes + this.#writePath.segmentBytes;
    const bytesMin = isFull
      ? Math.max(1, allBytes * DEAD_SHARE_MIN_WHEN_FULL)
      : Math.max(allBytes * DEAD_SHARE_MIN, tableBytes * TABLE_SHARE_MIN);
    const isMostlyHidden = (bytes: number): boolean =>
      bytes + garbageBytes >= bytesMin && bytes >= garbageBytes;
    return {
      isFlush: isMostlyHidden(hiddenBytes) && dead.unflushedBytes >= hiddenBytes * DEAD_SHARE_MIN,
      // A merge frees nothing that only the memtables hide.
      isMerge: isMostlyHidden(hiddenBytes - dead.unflushedBytes),
      isRewrite: isFull || (hiddenBytes + garbageBytes >= bytesMin && garbageBytes > 0),
    };
  }

  get #isMergePaused(): boolean {
    return this.#snapshots.pausesAny(this.#tables.manifest.state.levels.tables.flat());
  }

  get #storedBytes(): number {
    const { manifest, blobs } = this.#tables;
    return totalOf(manifest.state.levels.tables, "dataBytes") + blobs.garbageBytes;
  }

  /** Takes a reading, and returns it after the one of `REST_MS` ago, or the first since the start. */
  #read({ deletedBytes }: DeadEstimate): [then: Reading, now: Reading] {
    const readings = this.#readings;
    const atMs = this.#tables.ports.clock.monoMs();
    const now = { atMs, writtenBytes: this.#writePath.writtenBytes, deletedBytes };
    readings.push(now);
    while (readings.length > 1 && readings[1]!.atMs <= atMs - REST_MS) readings.shift();
    return [readings[0]!, now];
  }

  /** The bytes that a day would bring at the present rate of writes. */
  #dailyBytes(then: Reading, now: Reading): number {
    const spanMs = now.atMs - then.atMs;
    if (spanMs < REST_MS) return Infinity;
    const idleBytes = this.#tables.options.tableBytes * TABLE_SHARE_MIN;
    return (Math.max(0, now.writtenBytes - then.writtenBytes - idleBytes) * DAY_MS) / spanMs;
  }

  /** Returns false if the disk has no room for it, or has refused it. */
  async #flush(): Promise<boolean> {
    this.#tables.failStop.refuseStopped();
    const { active } = this.#tables.views.current;
    if (active.usedBytes > this.#roomBytes()) return false;
    if (active.entryCount > 0) this.#writePath.tryFreeze();
    try {
      await this.#flusher.flushFrozen();
      return true;
    } catch (error) {
      if (!isPassing(error)) throw error;
      return false;
    }
  }

  /** Returns whether it has merged anything. It ends early if writes resume that excuse `dead`. */
  #mergeLevels(dead: DeadEstimate): Promise<boolean> {
    const start = this.#tables.manifest.state;
    return this.#run((levels, options) => {
      if (this.#isMergePaused || !this.#dueOf(dead).isMerge) return undefined;
      const step = pickFullStep(levels, options, start);
      // On a disk that refuses puts a step is always tried, because it may drop most of its entries.
      if (step === undefined || this.#space.state !== "ok") return step;
      const roomBytes = this.#roomBytes();
      return this.#ifRoom(fitCompaction(levels, step, roomBytes), roomBytes * MERGED_SHARE_MAX);
    });
  }

  async #run(pick: IdlePick): Promise<boolean> {
    let stepCount = 0;
    while ((await this.#compactor.compactIdle(pick)) !== undefined) stepCount++;
    return stepCount > 0;
  }

  #ifRoom(step: Compaction | undefined, roomBytes: number): Compaction | undefined {
    return step?.isMove === true || levelBytes(step?.inputs ?? []) <= roomBytes ? step : undefined;
  }

  /** The disk space that a step may use before it frees any. */
  #roomBytes(): number {
    const space = this.#space;
    space.check();
    return space.state === "ok" ? space.spareBytes : space.freeBytes / 2;
  }
}

/** An estimate also grows without writes, when the sample finds older deletions. */
function isDeleting(then: Reading, now: Reading): boolean {
  const freshBytes = now.deletedBytes - then.deletedBytes;
  return now.writtenBytes > then.writtenBytes && freshBytes > now.deletedBytes * FRESH_SHARE_MAX;
}
