/** Work on whole key ranges, whose entries do not pass the event loop. */
import { compareBytes } from "../../base/bytes.ts";
import { HutchError } from "../../base/errors.ts";
import { DiskError } from "../../ports/disk.ts";
import type { Compactor } from "../compaction/compactor.ts";
import { RangeDrop } from "../compaction/range-drop.ts";
import { isPassing } from "../failure.ts";
import type { Flusher } from "../flusher.ts";
import { within } from "../range-sample.ts";
import { type TableMetadata, dataBytesOf } from "../table/table-metadata.ts";
import type { Table } from "../table/table.ts";
import type { TableSet } from "../table-set.ts";
import type { WritePath } from "../write-path.ts";
import type { RangeJob } from "./range-entries.ts";
import { type Bounds, partsOf } from "./range-parts.ts";

export class Ranges {
  readonly #tables: TableSet;
  readonly #writePath: WritePath;
  readonly #flusher: Flusher;
  readonly #compactor: Compactor;

  constructor(tables: TableSet, writePath: WritePath, flusher: Flusher, compactor: Compactor) {
    this.#tables = tables;
    this.#writePath = writePath;
    this.#flusher = flusher;
    this.#compactor = compactor;
  }

  /** The length from which a value lies in a blob, and not in its SSTable. */
  get blobValueBytes(): number {
    return this.#tables.options.blobValueBytes;
  }

  /** The bytes of the writes that no SSTable has yet. */
  get unflushedBytes(): number {
    const { active, frozen } = this.#tables.views.current;
    const activeBytes = this.#writePath.log.currentBytes + (active.blob?.bytes ?? 0);
    return frozen.reduce((sum, one) => sum + one.heapBytes + (one.blob?.bytes ?? 0), activeBytes);
  }

  /** The disk space of the range in the SSTables, to one run of blocks in each. It reads nothing from disk. */
  bytesIn(bounds: Bounds): number {
    return this.#shareOf(bounds, dataBytesOf);
  }

  /** As `bytesIn`, without the values in blobs. */
  fileBytesIn(bounds: Bounds): number {
    return this.#shareOf(bounds, ({ fileBytes }) => fileBytes);
  }

  #shareOf({ lower, upper }: Bounds, bytesOf: (metadata: TableMetadata) => number): number {
    const { levels } = this.#tables.views.current;
    const tables = levels.flatMap((level, at) => (at === 0 ? level : within(level, lower, upper)));
    return tables.reduce((sum, table) => {
      const bytes = bytesOf(table.metadata);
      return sum + bytesBefore(table, upper, bytes) - bytesBefore(table, lower, bytes);
    }, 0);
  }

  /**
   * Runs a job of `readingRange` on the entries that the range has at this call, once they are durable. Rejects with
   * `disk-full` if one is rolled back, and with `CorruptionError`, which the caller reports.
   *
   * @param withValues see `partsOf`
   */
  async read<Task, Result>(
    kind: string,
    bounds: Bounds,
    task: Task,
    withValues = true,
  ): Promise<Result> {
    const { views, ports, failStop } = this.#tables;
    failStop.refuseStopped();
    const view = views.pin();
    try {
      const job = { parts: partsOf(view, bounds, withValues), task };
      await this.#writePath.log.whenDurable(this.#writePath.lastSequence);
      return await ports.workers.run<RangeJob<Task>, Result>(kind, job, () => failStop.isClosing);
    } finally {
      if (!failStop.isClosed) views.release(view);
    }
  }

  /**
   * Removes the entries that the ranges have at this call, and frees their disk space (`range-drop.ts`). Nothing may be
   * written to the ranges meanwhile. Returns false if a lack of disk space or descriptors has ended it early.
   *
   * @param ranges ascending and disjoint
   */
  async drop(ranges: readonly Bounds[], isWanted: () => boolean): Promise<boolean> {
    const { views, failStop } = this.#tables;
    failStop.refuseStopped();
    const drop = new RangeDrop(ranges, this.#writePath.lastSequence, isWanted);
    try {
      if (views.current.active.entryCount > 0) this.#writePath.freeze(0, 0);
      await this.#flusher.flushFrozen();
      await this.#compactor.drop(drop);
      return true;
    } catch (thrown) {
      if (isPassing(thrown) || (thrown instanceof HutchError && isPassing(thrown.cause)))
        return false;
      // The state of the manifest is unknown after any other error of the disk.
      if (thrown instanceof DiskError && !failStop.isClosing) failStop.fail(thrown);
      throw thrown;
    }
  }
}

function bytesBefore({ metadata, index }: Table, key: Uint8Array, bytes: number): number {
  if (compareBytes(key, metadata.largestKey) > 0) return bytes;
  const { runs, runCount } = index.directory;
  return Math.round((bytes * Math.max(0, runs.findBefore(key))) / runCount);
}
