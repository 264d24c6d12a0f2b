/**
 * The scrub of the values in blobs. A compaction copies their references without reading them, so the age of a table
 * says nothing about them. A round goes through the keys instead, in steps of `tableBytes` (`verify-values.ts`).
 *
 * A step of b of all B bytes is due the b / B-th part of a round after the last one, so a growing store makes it due
 * sooner. Load may postpone a step by half of the time that a round leaves of the interval. So a value is read again
 * within the interval, unless `scrubBytesPerSecond` is too low for the store.
 *
 * A step pins the tables and blobs while it runs, and holds no lock.
 */
import { EMPTY_BYTES } from "../../base/bytes.ts";
import { CorruptionError, messageOf } from "../../base/errors.ts";
import { DiskError } from "../../ports/disk.ts";
import { type Hurry, isHurried } from "../compaction/rate-limiter.ts";
import { isPassing } from "../failure.ts";
import { fileName } from "../file-names.ts";
import { totalOf } from "../levels/level-sums.ts";
import type { Quarantine } from "../quarantine.ts";
import type { TableSet } from "../table-set.ts";
import { AHEAD_MS_MAX, roundMsOf } from "./schedule.ts";
import { readScrubMark, type ScrubMark, writeScrubMark } from "./scrub-mark.ts";
import { stepFrom, type ValuesJob, type ValuesResult } from "./verify-values.ts";

type Step = Omit<ValuesResult, "damaged">;

export class BlobScrub {
  /** The tables that it has found corrupt, or with a corrupt value. */
  damagedCount = 0;
  /** The bytes that the steady round has read since it began, or since the store was opened. */
  roundBytes = 0;
  readonly #tables: TableSet;
  readonly #quarantine: Quarantine;
  readonly #hurry: Hurry;
  readonly #openedMs: number;
  #saved: ScrubMark | undefined;

  /** @param hurry lifts the rate limit of a running step */
  constructor(tables: TableSet, quarantine: Quarantine, hurry: Hurry) {
    this.#tables = tables;
    this.#quarantine = quarantine;
    this.#hurry = hurry;
    this.#openedMs = tables.ports.clock.wallMs();
    this.#saved = readScrubMark(tables.ports.disk);
  }

  /** Of all values in blobs. */
  get bytes(): number {
    const { tables } = this.#tables.manifest.state.levels;
    return totalOf(tables, "dataBytes") - totalOf(tables, "fileBytes");
  }

  /** Unix ms: no value was read, or written, longer ago. */
  get verifiedSince(): number {
    if (this.bytes === 0) return Infinity;
    const { sinceMs, reachedMs } = this.#mark;
    return Math.max(sinceMs, reachedMs - roundMsOf(this.#tables.options));
  }

  /** Takes the next step of the steady round. Returns false if none is due, or if it is postponed. */
  async takeTurn(): Promise<boolean> {
    const { options } = this.#tables;
    const allBytes = this.bytes;
    if (allBytes === 0) return false;
    const mark = this.#mark;
    if (mark !== this.#saved) this.#save(mark);
    const roundMs = roundMsOf(options);
    // After a long downtime, one round at the full rate is enough to catch up.
    const startMs =
      mark.key.length > 0 ? mark.startMs : Math.max(mark.startMs, this.#nowMs - roundMs);
    const after = (bytes: number): number =>
      Math.min(Math.max(mark.reachedMs, startMs) + (roundMs * bytes) / allBytes, startMs + roundMs);
    const dueMs = after(options.tableBytes);
    const pauseMs = options.mayScrub?.() === false ? (options.scrubIntervalMs - roundMs) / 2 : 0;
    if (this.#nowMs < Math.min(dueMs, mark.startMs + roundMs) + pauseMs) return false;
    const step = await this.step(mark.key, options.scrubBytesPerSecond);
    if (step === undefined) return false;
    this.roundBytes += step.bytes;
    if (step.next === undefined) this.endRound(startMs, dueMs);
    else this.#save({ ...mark, key: step.next, reachedMs: after(step.bytes), startMs });
    return true;
  }

  /** All values have been read since `sinceMs`. The schedule of the next round begins at `startMs`. */
  endRound(sinceMs: number, startMs: number): void {
    this.roundBytes = 0;
    if (this.bytes > 0) this.#save({ key: EMPTY_BYTES, reachedMs: startMs, startMs, sinceMs });
  }

  /**
   * Reads some values from `lower` on, and hands what is corrupt to the quarantine. Returns `undefined` if there is no
   * descriptor or no space for that now.
   */
  async step(lower: Uint8Array, bytesPerSecond: number): Promise<Step | undefined> {
    try {
      const { damaged, ...done } = await this.#read(lower, bytesPerSecond);
      this.damagedCount += new Set(damaged.map(({ tableId }) => tableId)).size;
      for (const blobId of new Set(damaged.map((value) => value.blobId)))
        if (!(await this.#quarantine.replace(fileName("blob", blobId)))) return undefined;
      return done;
    } catch (error) {
      if (error instanceof CorruptionError) {
        this.damagedCount++;
        // The next step reads the same keys in the table's replacement.
        return (await this.#quarantine.replace(error.file)) ? { next: lower, bytes: 0 } : undefined;
      }
      if (!isPassing(error)) throw error;
      this.#tables.warnings.warn("scrub_postponed", { reason: messageOf(error) });
      return undefined;
    }
  }

  async #read(lower: Uint8Array, bytesPerSecond: number): Promise<ValuesResult> {
    const { views, ports, options, failStop } = this.#tables;
    failStop.refuseStopped();
    const view = views.pin();
    try {
      const step = stepFrom(view.levels, lower, ({ blobs }) => blobs.length > 0);
      const job = { ...step, bytesMax: options.tableBytes, bytesPerSecond, hurry: this.#hurry };
      return await ports.workers.run<ValuesJob, ValuesResult>("verify-values", job, () =>
        isHurried(job.hurry),
      );
    } finally {
      if (!failStop.isClosed) views.release(view);
    }
  }

  /** Without a mark, or with one that a wrong clock has dated, a round has begun with the oldest table. */
  get #mark(): ScrubMark {
    const nowMs = this.#nowMs;
    if (this.#saved !== undefined && this.#saved.reachedMs <= nowMs + AHEAD_MS_MAX)
      return this.#saved;
    const tables = this.#tables.views.current.levels.flat();
    const sinceMs = tables.reduce(
      (oldest, { createdMs }) => Math.min(oldest, createdMs),
      Math.min(nowMs, this.#openedMs),
    );
    return { key: EMPTY_BYTES, reachedMs: sinceMs, startMs: sinceMs, sinceMs };
  }

  #save(mark: ScrubMark): void {
    const { ports, failStop } = this.#tables;
    this.#saved = mark;
    if (failStop.isClosing) return;
    try {
      writeScrubMark(ports.disk, mark);
    } catch (error) {
      if (!(error instanceof DiskError)) throw error;
      this.#tables.warnings.warn("scrub_not_marked", { reason: messageOf(error) });
    }
  }

  get #nowMs(): number {
    return this.#tables.ports.clock.wallMs();
  }
}
