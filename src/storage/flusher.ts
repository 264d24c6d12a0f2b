/**
 * Turns frozen memtables into level-0 tables, oldest first, one at a time.
 *
 *   worker writes and syncs the table -> manifest edit (table in, segment out) -> view swap -> segment unlinked
 *
 * A full disk is waited out: memtable and segment stay. Any other failure stops the store.
 */
import { HutchError, messageOf } from "../base/errors.ts";
import { Histogram } from "../base/telemetry/metrics.ts";
import { LevelSizes } from "./compaction/level-sizes.ts";
import { isPassing } from "./failure.ts";
import { fileName } from "./file-names.ts";
import { flushInWorker } from "./memory/flush-memtable.ts";
import type { Memtable } from "./memory/memtable.ts";
import { removeUnusedSoon } from "./remove-unused.ts";
import { writtenBytesOf } from "./table/table-metadata.ts";
import type { TableSet } from "./table-set.ts";

const RETRY_MS = 1000;

export interface FrozenMemtable {
  readonly memtable: Memtable;
  /** Every sequence up to here is in this memtable or an older one. */
  readonly lastSequence: number;
  /** Before its segment is listed, a table would look to the next start like one that the manifest has lost. */
  readonly registered: Promise<void>;
}

const ended = (): HutchError =>
  new HutchError("shutting-down", "Cannot flush: the store has stopped");

export class Flusher {
  private readonly tables: TableSet;
  private readonly onFlushed: () => void;
  private queue: FrozenMemtable[] = [];
  private running: Promise<void> | undefined;
  private isStopped = false;
  private ending: PromiseWithResolvers<void> | undefined;
  /** Why the last flush was postponed; "" if it succeeded. */
  lastFailure = "";
  flushCount = 0;
  flushedBytes = 0;
  readonly times = new Histogram();

  constructor(tables: TableSet, onFlushed: () => void) {
    this.tables = tables;
    this.onFlushed = onFlushed;
  }

  add(frozen: FrozenMemtable): void {
    this.queue.push(frozen);
    if (this.isStopped) return;
    this.running ??= this.run();
  }

  /** Resolves when all frozen memtables are flushed, or the flusher was stopped. */
  async drained(): Promise<void> {
    while (this.running !== undefined) await this.running;
  }

  /**
   * Resolves when the current flush ends. For callers that cannot wait, it rejects on a transient disk error, and if
   * the flusher has stopped.
   */
  next(): Promise<void> {
    if (this.running === undefined) return Promise.reject(ended());
    this.ending ??= Promise.withResolvers<void>();
    return this.ending.promise;
  }

  /** Resolves when the memtables that are frozen now are flushed. Rejects as `next` does. */
  async flushFrozen(): Promise<void> {
    const last = this.queue.at(-1);
    while (this.queue.some((frozen) => frozen === last)) await this.next();
  }

  private tellWaiting(failure?: unknown): void {
    const { ending } = this;
    this.ending = undefined;
    if (failure === undefined) ending?.resolve();
    else ending?.reject(failure);
  }

  /**
   * Lets the current flush end. The remaining frozen memtables are replayed from the write-ahead log at the next start.
   */
  async stop(): Promise<void> {
    this.isStopped = true;
    await this.drained();
  }

  /** A caller waits for the flush, or the writes have already filled half of the next memtable. */
  private get isUrgent(): boolean {
    const { views, options } = this.tables;
    const isFilling = views.current.active.usedBytes >= options.memtableBytes / 2;
    return this.isStopped || this.ending !== undefined || this.queue.length > 1 || isFilling;
  }

  private async run(): Promise<void> {
    try {
      while (this.queue.length > 0 && !this.isStopped) await this.flushFirst();
    } catch (error) {
      this.tables.failStop.fail(error);
    } finally {
      this.running = undefined;
      this.tellWaiting(ended());
    }
  }

  private async flushFirst(): Promise<void> {
    const { clock } = this.tables.ports;
    try {
      await this.flush(this.queue[0]!);
      this.queue.shift();
      this.lastFailure = "";
      this.onFlushed();
      this.tellWaiting();
    } catch (error) {
      if (!isPassing(error)) throw error;
      this.tellWaiting(error);
      this.lastFailure = messageOf(error);
      this.tables.warnings.warn("flush_postponed", { reason: this.lastFailure });
      await clock.sleep(RETRY_MS);
    }
  }

  private async flush({ memtable, lastSequence, registered }: FrozenMemtable): Promise<void> {
    const { ports, options, manifest } = this.tables;
    const startMs = ports.clock.monoMs();
    await registered;
    const { levels } = manifest.state;
    const table = await flushInWorker(
      ports,
      options,
      manifest,
      memtable,
      () => this.isUrgent,
      new LevelSizes(levels, options).isUncompressed(0),
    );
    await this.tables.install({
      added: table === undefined ? [] : [{ level: 0, table }],
      removedWalIds: [memtable.walId],
      flushedSequence: lastSequence,
    });
    this.flushCount++;
    this.times.record(ports.clock.monoMs() - startMs);
    if (table !== undefined) this.flushedBytes += writtenBytesOf(table);
    await removeUnusedSoon(ports.disk, fileName("wal", memtable.walId));
  }
}
