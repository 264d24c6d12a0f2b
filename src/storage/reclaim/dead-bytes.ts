/**
 * The store's one estimate of its *dead bytes*: the disk space that a flush and a full compaction would free. It is
 * renewed every `RENEW_MS`, and has three sources.
 *
 *   blobs       values that no table refers to, which are known exactly (`blobs/blob-uses.ts`)
 *   tables      entries that newer ones hide, or that retention rejects, by a sample (`table-sample.ts`)
 *   memtables   values in their log and blob that they hide themselves, by a count
 *
 * All three follow from the files, so a restart loses nothing.
 */
import { OneByOne } from "../../base/concurrency/one-by-one.ts";
import { messageOf } from "../../base/errors.ts";
import type { Timer } from "../../ports/clock.ts";
import { isPassing } from "../failure.ts";
import type { Quarantine } from "../quarantine.ts";
import type { TableSet } from "../table-set.ts";
import { type Hidden, TableSample } from "./table-sample.ts";

const RENEW_MS = 5000;
const NOTHING_HIDDEN: Readonly<Hidden> = { deletedBytes: 0, otherBytes: 0, unflushedBytes: 0 };

export interface DeadEstimate extends Readonly<Hidden> {
  /** Values in blobs that no table refers to. */
  readonly garbageBytes: number;
}

export function sumOfDead({ deletedBytes, otherBytes, garbageBytes }: DeadEstimate): number {
  return deletedBytes + otherBytes + garbageBytes;
}

export class DeadBytes {
  estimate: DeadEstimate = { ...NOTHING_HIDDEN, garbageBytes: 0 };
  readonly #tables: TableSet;
  readonly #sample: TableSample;
  readonly #turns = new OneByOne();
  #timer: Timer | undefined;

  constructor(tables: TableSet, quarantine: Quarantine) {
    this.#tables = tables;
    this.#sample = new TableSample(tables, quarantine);
  }

  start(): void {
    const { failStop, ports } = this.#tables;
    if (failStop.isClosing || failStop.failure !== undefined) return;
    const renew = (): void => void failStop.supervise(this.renew()).then(() => this.start());
    this.#timer = ports.clock.after(RENEW_MS, renew);
  }

  stop(): void {
    this.#timer?.cancel();
  }

  /**
   * Resolves with the new estimate, or with the last one if there is no descriptor to read the tables. While the
   * sample fails, only the garbage in blobs counts.
   */
  renew(): Promise<DeadEstimate> {
    return this.#turns.run(async () => {
      const { failStop, readingJobs, blobs } = this.#tables;
      failStop.refuseStopped();
      const estimate = await readingJobs.run("dead-bytes", () => this.#measure());
      if (estimate === undefined) failStop.refuseStopped();
      // The last estimate would ask for the same merge again and again.
      this.estimate = estimate ?? { ...NOTHING_HIDDEN, garbageBytes: blobs.garbageBytes };
      return this.estimate;
    });
  }

  async #measure(): Promise<DeadEstimate> {
    try {
      await this.#sample.update();
      return this.#addUp();
    } catch (error) {
      if (!isPassing(error)) throw error;
      this.#tables.warnings.warn("sample_postponed", { reason: messageOf(error) });
      return this.estimate;
    }
  }

  #addUp(): DeadEstimate {
    const { options, views, blobs } = this.#tables;
    const hidden = this.#sample.hidden(options.retain?.(options.retention()) ?? (() => true));
    for (const { shrunkBytes, hiddenBlobBytes } of [
      views.current.active,
      ...views.current.frozen,
    ]) {
      const deletedBytes = Math.max(0, shrunkBytes);
      const otherBytes = Math.max(0, hiddenBlobBytes - deletedBytes);
      hidden.deletedBytes += deletedBytes;
      hidden.otherBytes += otherBytes;
      hidden.unflushedBytes += deletedBytes + otherBytes;
    }
    return { ...hidden, garbageBytes: blobs.garbageBytes };
  }
}
