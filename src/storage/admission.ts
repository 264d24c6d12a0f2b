/**
 * Admission control for writes: all back-pressure in one place.
 *
 *   stopped                        -> refused: the error that stopped the store
 *   disk below its reserve         -> puts refused with disk-full; deletes go on until half of the reserve is left
 *   level 0 at its stop            -> refused: overloaded
 *   memtables waiting for a flush  -> wait for the flush, at most `WAITING_WRITERS_MAX` at a time, then overloaded
 *   a flush, and the next blob full -> chunks wait for the flush in the same way; other writes go on
 *   level 0 at its slowdown        -> wait 1 to 10 ms, longer as it fills
 *
 * A memtable is flushed when large values take half of it. Only the coordinator's chunks wait for that flush, so a slow
 * replica can still fill all its memtables.
 */
import { HutchError } from "../base/errors.ts";
import { FROZEN_MEMTABLES_MAX } from "./options.ts";
import type { SpaceGuard, WritePurpose } from "./space-guard.ts";
import type { TableSet } from "./table-set.ts";
import type { WritePath } from "./write-path.ts";

/** The maximum number of writers that wait for a flush. Further ones are refused. */
export const WAITING_WRITERS_MAX = 4096;
const DELAY_MS_MAX = 10;

export class Admission {
  private readonly tables: TableSet;
  private readonly writePath: WritePath;
  private readonly space: SpaceGuard;
  private waiting: (() => void)[] = [];
  /** Writes that were made to wait or refused, for the metrics. */
  delayedCount = 0;
  refusedCount = 0;

  constructor(tables: TableSet, writePath: WritePath, space: SpaceGuard) {
    this.tables = tables;
    this.writePath = writePath;
    this.space = space;
  }

  /**
   * Returns `undefined` if the write may proceed, or a promise to await before asking again. Throws if it is refused.
   */
  admit(purpose: WritePurpose): Promise<void> | undefined {
    const { views, options } = this.tables;
    const { levels, frozen } = views.current;
    const level0Count = levels[0]!.length;
    this.expectRoomFor(purpose);
    if (level0Count >= options.level0Stop) this.refuse("compaction is behind");
    if (this.areMemtablesFull) return this.waitForFlush();
    if (purpose === "chunk" && frozen.length > 0 && this.writePath.isBlobFull)
      return this.waitForFlush();
    if (level0Count >= options.level0Slowdown) return this.delay(level0Count);
    return undefined;
  }

  private get areMemtablesFull(): boolean {
    const { frozen } = this.tables.views.current;
    return frozen.length >= FROZEN_MEMTABLES_MAX && this.writePath.isMemtableFull;
  }

  /**
   * Why background work keeps all writes out; "" if it does not.
   *
   * @param flushFailure "" unless the last flush has failed
   */
  stall(flushFailure: string): string {
    const { views, options } = this.tables;
    const level0Count = views.current.levels[0]!.length;
    if (level0Count >= options.level0Stop)
      return `compaction is behind, with ${level0Count} SSTables in level 0`;
    const isStuck = flushFailure !== "" && this.areMemtablesFull;
    return isStuck ? `the memtables are full, and their flush fails: ${flushFailure}` : "";
  }

  /** Wakes all waiting writers, because a flush has ended or the store has stopped. */
  wake(): void {
    const waiting = this.waiting;
    this.waiting = [];
    for (const resolve of waiting) resolve();
  }

  private waitForFlush(): Promise<void> {
    if (this.waiting.length >= WAITING_WRITERS_MAX) this.refuse("too many writes wait for a flush");
    this.delayedCount++;
    return new Promise((resolve) => this.waiting.push(resolve));
  }

  private delay(level0Count: number): Promise<void> {
    const { level0Slowdown, level0Stop } = this.tables.options;
    const fullness = (level0Count - level0Slowdown + 1) / Math.max(1, level0Stop - level0Slowdown);
    this.delayedCount++;
    return this.tables.ports.clock.sleep(
      Math.max(1, Math.min(DELAY_MS_MAX, DELAY_MS_MAX * fullness)),
    );
  }

  expectRoomFor(purpose: WritePurpose): void {
    if (this.space.hasRoomFor(purpose)) return;
    this.refusedCount++;
    throw new HutchError(
      "disk-full",
      "Cannot take the write: the disk is below its reserve, nothing was written",
    );
  }

  private refuse(reason: string): never {
    this.refusedCount++;
    throw new HutchError("overloaded", `Cannot take the write: ${reason}, nothing was written`);
  }
}
