/**
 * The write-ahead log with group commit.
 *
 *   append: the record goes into the pending group, the caller gets the group's promise
 *   commit: one at a time: write the group with one call, one fdatasync, settle its promise; what arrived meanwhile is
 *     the next group
 *
 * Invariants:
 * - at most one fdatasync is in flight; everything appended before it started is covered by it;
 * - `durableSequence` only grows, and only after the sync that covers it returned 0 (mode `os`: after the write);
 * - a group is settled only after every segment before its own is trimmed, synced and in the manifest too;
 * - a group is written only after the segment's blob is synced as far as the group refers to it;
 * - after a failed sync nothing is acknowledged any more: the outcome of what was waiting is unknown and stays so;
 * - a group whose *write* failed for lack of space leaves no trace: the file is truncated, `onRollback` removes the
 *   group from the memtable, and it was never acknowledged.
 *
 * A commit begins at the end of the event loop's turn, so the batches of one turn share a sync. A single writer gets
 * the latency of the disk, and many writers form large groups automatically. The usual delay of 1 or 2 ms lowers
 * throughput unless several nodes share a disk, even if it applies only while groups are large.
 *
 * Except in mode `os`, a read waits for the sync that covers its value, so no client sees a value that a power loss
 * undoes.
 */
import { assert } from "../../base/assert.ts";
import { ByteWriter } from "../../base/encoding/byte-writer.ts";
import { HutchError, messageOf } from "../../base/errors.ts";
import { Histogram } from "../../base/telemetry/metrics.ts";
import type { Clock, Timer } from "../../ports/clock.ts";
import { DiskError, type DiskFile } from "../../ports/disk.ts";
import type { LogBlob } from "../blobs/log-blob.ts";
import type { FsyncMode } from "../options.ts";
import { type WriteBatch, encodeBatch, encodedBatchBytes } from "../write-batch.ts";
import { beginRecord, endRecord, RECORD_HEADER_BYTES, RECORD_TYPES } from "./log-format.ts";
import { isFull, SegmentTail } from "./segment-tail.ts";

/** Buffers above this are released after use, so that one large batch does not stay in memory. */
const KEPT_BUFFER_BYTES = 4 * 1024 * 1024;
const GROUP_BYTES = 16 * 1024;
/** The number of checks within `syncStuckMs`. */
const STUCK_LOOKS = 10;
/** The content of every group whose bytes are in a segment: later batches belong to another one. */
const WRITTEN = new ByteWriter(0);

export interface LogSegment {
  readonly id: number;
  readonly salt: number;
  readonly file: DiskFile;
  /** Has the values that the records of this segment refer to. */
  readonly blob: LogBlob | undefined;
  /** Resolves when the segment is in the manifest and its name is durable. Nothing in it counts as durable before. */
  readonly registered: Promise<void>;
}

export interface WriteAheadLogOptions {
  readonly fsync: FsyncMode;
  readonly syncStuckMs: number;
  readonly clock: Clock;
  /** Entries above this sequence are gone, because of `cause`; called before their writers learn of it. */
  readonly onRollback: (sequenceMax: number, cause: DiskError) => void;
  /** The disk has failed; called once. */
  readonly onFailure: (error: HutchError) => void;
}

/** Batches that are written and synced together. */
class CommitGroup {
  content: ByteWriter;
  lastSequence = -1;
  /** Its records refer to nothing behind this offset of the segment's blob. */
  blobBytes = 0;
  /** The sync of its blob values has begun, so later batches belong to another group. */
  isSealed = false;
  readonly durable = Promise.withResolvers<void>();

  constructor(content: ByteWriter) {
    this.content = content;
    // Waiters have their own handlers; a group without waiters must not be unhandled.
    this.durable.promise.catch(() => undefined);
  }
}

export class WriteAheadLog {
  /** Highest sequence that is as durable as the mode promises. */
  durableSequence: number;
  /** Highest sequence that an fdatasync has covered; what the records prove to a reader after a crash. */
  syncedSequence: number;
  /** Highest sequence that reached the file. */
  private writtenSequence: number;
  private readonly options: WriteAheadLogOptions;
  private segment: LogSegment;
  private tail: SegmentTail;
  /** Segments before the current one that hold bytes which are not synced yet. */
  private unsynced: LogSegment[] = [];
  private groups: CommitGroup[] = [];
  /** The buffer of a group that has been written, for the next one. */
  private spare: ByteWriter | undefined;
  private readonly control = new ByteWriter(RECORD_HEADER_BYTES);
  private isCommitting = false;
  private committing: CommitGroup | undefined;
  private failure: HutchError | undefined;
  /** The sync in flight. */
  private syncing: { looks: number; reject(error: Error): void } | undefined;
  private stuckTimer: Timer | undefined;
  private idle: (() => void)[] = [];
  /** See `Store.commitAfter`. */
  endOfTurn: () => Promise<void> | undefined = () => undefined;
  /** fdatasync calls that returned, for the metrics. */
  syncCount = 0;
  readonly times = { sync: new Histogram(), group: new Histogram() };

  constructor(segment: LogSegment, lastSequence: number, options: WriteAheadLogOptions) {
    this.segment = segment;
    this.tail = new SegmentTail(segment.file, options.fsync !== "os");
    this.durableSequence = lastSequence;
    this.syncedSequence = lastSequence;
    this.writtenSequence = lastSequence;
    this.options = options;
  }

  /** Bytes of the current segment, pending ones included. */
  get currentBytes(): number {
    let { bytes } = this.tail;
    for (const group of this.groups) bytes += group.content.length;
    return bytes;
  }

  /** Adds a batch whose first entry has `sequence`; settles when it is durable. */
  append(batch: WriteBatch, sequence: number): Promise<void> {
    assert(this.failure === undefined, "nothing is appended after a failure");
    const group = this.openGroup(RECORD_HEADER_BYTES + encodedBatchBytes(batch));
    const start = beginRecord(group.content);
    encodeBatch(group.content, batch);
    endRecord(
      group.content,
      start,
      RECORD_TYPES.batch,
      this.segment.salt,
      sequence,
      this.syncedSequence,
    );
    group.lastSequence = sequence + batch.count - 1;
    group.blobBytes = this.segment.blob?.bytes ?? 0;
    if (!this.isCommitting) void this.commitAll();
    return group.durable.promise;
  }

  /**
   * A promise that settles with the group that holds `sequence`, or `undefined` if that is already durable. It rejects
   * if the group hit a full disk.
   */
  whenDurable(sequence: number): Promise<void> | undefined {
    if (sequence <= this.durableSequence) return undefined;
    if (this.committing !== undefined && sequence <= this.committing.lastSequence)
      return this.committing.durable.promise;
    for (const group of this.groups)
      if (sequence <= group.lastSequence) return group.durable.promise;
    return rejected(this.failure ?? diskFull());
  }

  /**
   * Continues in `next`. What is pending goes to the old segment first, so that segments and memtables stay paired.
   * That blocks for the sync of their values in the blob. After a `DiskError` the log is still in the old segment.
   */
  rotate(next: LogSegment): void {
    const nextTail = new SegmentTail(next.file, this.options.fsync !== "os");
    this.segment.blob?.syncNow();
    for (const group of this.groups) if (!this.writeGroup(group)) break;
    if (this.failure === undefined) this.tail.trim();
    this.unsynced.push(this.segment);
    this.segment = next;
    this.tail = nextTail;
  }

  /** Waits until nothing is pending; then writes the closing record and closes the files. */
  async close(): Promise<void> {
    await this.drained();
    if (this.failure === undefined) await this.appendClose();
    this.stuckTimer?.cancel();
    for (const segment of [...this.unsynced, this.segment]) closeSegment(segment);
    this.unsynced = [];
  }

  private async appendClose(): Promise<void> {
    if (!this.appendControl(RECORD_TYPES.close)) return;
    try {
      this.tail.trim();
      await this.settleSegments(true);
      this.syncedSequence = this.writtenSequence;
    } catch (error) {
      this.fail(error, undefined);
    }
  }

  /** Settles when every group so far is settled, however it ended. */
  drained(): Promise<void> {
    if (!this.isCommitting && this.groups.length === 0) return Promise.resolve();
    return new Promise((resolve) => this.idle.push(resolve));
  }

  /** Reserves `bytes` first, so that a failed allocation leaves no partial record. */
  private openGroup(bytes: number): CommitGroup {
    const last = this.groups[this.groups.length - 1];
    if (last?.isSealed === false && last.content !== WRITTEN && this.options.fsync !== "always") {
      last.content.reserve(bytes);
      return last;
    }
    const group = new CommitGroup(this.spare ?? new ByteWriter(GROUP_BYTES));
    group.content.reserve(bytes);
    this.spare = undefined;
    this.groups.push(group);
    return group;
  }

  /**
   * Begins in a later microtask: what the caller of `append` does next belongs to it, and so do the batches that arrive
   * in the same turn.
   */
  private async commitAll(): Promise<void> {
    this.isCommitting = true;
    await undefined;
    try {
      while (this.groups.length > 0 && this.failure === undefined) {
        await this.commitNext();
        // The writes of this turn would otherwise just miss the next sync, and wait for two.
        const turn = this.groups.length <= 1 ? this.endOfTurn() : undefined;
        if (turn !== undefined) await turn;
      }
    } catch (error) {
      // The sync of a blob has failed, or something unexpected. Without this the writers would wait for ever.
      this.fail(error, undefined);
    }
    this.isCommitting = false;
    if (this.failure === undefined && this.durableSequence === this.writtenSequence)
      this.appendMark();
    const idle = this.idle;
    this.idle = [];
    for (const resolve of idle) resolve();
  }

  private async commitNext(): Promise<void> {
    const group = this.groups[0]!;
    const startMs = this.options.clock.monoMs();
    const isSynced = this.options.fsync !== "os";
    if (this.awaitsBlob(group)) {
      group.isSealed = true;
      await this.syncOne(this.segment.blob!);
      // A rotation meanwhile may have hit a full disk, and rejected the group.
      if (this.groups[0] !== group) return;
    }
    if (!this.writeGroup(group)) return;
    this.groups.shift();
    this.committing = group;
    try {
      await this.settleSegments(isSynced);
      this.durableSequence = group.lastSequence;
      if (isSynced) this.syncedSequence = group.lastSequence;
      group.durable.resolve();
      this.times.group.record(this.options.clock.monoMs() - startMs);
    } catch (error) {
      this.fail(error, group);
    } finally {
      this.committing = undefined;
    }
  }

  /** A group that is not written yet belongs to the current segment. */
  private awaitsBlob({ content, blobBytes }: CommitGroup): boolean {
    return content.length > 0 && blobBytes > (this.segment.blob?.syncedBytes ?? 0);
  }

  /** False when the write failed and the pending groups were rejected. */
  private writeGroup(group: CommitGroup): boolean {
    const content = group.content;
    if (content.length === 0) return true;
    assert(!this.awaitsBlob(group), "a value is synced before its reference is written");
    try {
      this.tail.write(content.view());
    } catch (error) {
      this.writeFailed(error);
      return false;
    }
    this.writtenSequence = group.lastSequence;
    content.reset();
    if (content.buffer.length <= KEPT_BUFFER_BYTES) this.spare = content;
    group.content = WRITTEN;
    return true;
  }

  private writeFailed(error: unknown): void {
    if (!isFull(error) || !this.cutBack()) {
      this.fail(error, undefined);
      return;
    }
    this.options.onRollback(this.writtenSequence, error);
    const unwritten = this.groups.filter((group) => group.content.length > 0);
    this.groups = this.groups.filter((group) => group.content.length === 0);
    const full = diskFull(error);
    for (const group of unwritten) group.durable.reject(full);
  }

  /** Truncates a partly written group off the end of the file. */
  private cutBack(): boolean {
    try {
      this.tail.cutBack();
      return true;
    } catch {
      return false;
    }
  }

  /**
   * Written data is durable once its segments are synced and in the manifest. Full segments are closed.
   *
   * @param isSynced false in mode `os`, except at close
   */
  private async settleSegments(isSynced: boolean): Promise<void> {
    // Taken now: a rotation during the waits below continues in a segment that this group is not in.
    const { file, registered } = this.segment;
    for (const segment of this.unsynced.splice(0)) {
      if (isSynced) await this.syncOne(segment.file);
      await segment.registered;
      closeSegment(segment);
    }
    if (isSynced) await this.syncOne(file);
    await registered;
  }

  private syncOne(file: Pick<DiskFile, "sync">): Promise<void> {
    const { clock } = this.options;
    const startMs = clock.monoMs();
    return new Promise((resolve, reject) => {
      this.syncing = { looks: 0, reject };
      this.lookSoon();
      file.sync().then(
        () => {
          this.syncing = undefined;
          this.syncCount++;
          this.times.sync.record(clock.monoMs() - startMs);
          resolve();
        },
        (error: unknown) => {
          this.syncing = undefined;
          reject(error as Error);
        },
      );
    });
  }

  /**
   * One timer watches all syncs, and is off while there is none. A timer per sync would cost more than the rest of the
   * sync path.
   */
  private lookSoon(): void {
    const { clock, syncStuckMs } = this.options;
    this.stuckTimer ??= clock.after(syncStuckMs / STUCK_LOOKS, () => this.lookForStuck());
  }

  /**
   * Counts checks rather than elapsed time, because a paused process sees the disk's response only after its timers.
   * The first check may come at any time after the sync has begun.
   */
  private lookForStuck(): void {
    const { syncing } = this;
    this.stuckTimer = undefined;
    if (syncing === undefined) return;
    syncing.looks++;
    if (syncing.looks <= STUCK_LOOKS) return this.lookSoon();
    const { syncStuckMs } = this.options;
    syncing.reject(
      new HutchError(
        "disk-stuck",
        `Cannot sync the log: no response from the disk within ${syncStuckMs} ms`,
      ),
    );
  }

  private fail(cause: unknown, group: CommitGroup | undefined): void {
    const isStuck = cause instanceof HutchError && cause.code === "disk-stuck";
    this.failure = isStuck
      ? cause
      : new HutchError("io-error", `Cannot write to the log: ${messageOf(cause)}; the node stops`, {
          cause,
        });
    const unknown = new HutchError(
      "write-indeterminate",
      "Cannot tell whether the write is on disk: the log could not be synced",
      {
        cause,
      },
    );
    group?.durable.reject(unknown);
    for (const waiting of this.groups) waiting.durable.reject(unknown);
    this.groups = [];
    this.options.onFailure(this.failure);
  }

  /** Proves, to a reader after a crash, that all before it was synced. Not synced itself: losing it loses nothing. */
  private appendMark(): void {
    if (this.options.fsync !== "os") this.appendControl(RECORD_TYPES.mark);
  }

  /** Returns false if the write fails. A full disk is harmless, and any other error fails the log. */
  private appendControl(type: number): boolean {
    const writer = this.control;
    writer.reset();
    endRecord(
      writer,
      beginRecord(writer),
      type,
      this.segment.salt,
      this.writtenSequence + 1,
      this.syncedSequence,
    );
    try {
      this.tail.write(writer.view());
      return true;
    } catch (error) {
      const isSpace = error instanceof DiskError && error.kind === "no-space";
      if (!isSpace || !this.cutBack()) this.fail(error, undefined);
      return false;
    }
  }
}

function closeSegment({ file, blob }: LogSegment): void {
  file.close();
  blob?.close();
}

const diskFull = (cause?: unknown): HutchError =>
  new HutchError("disk-full", "Cannot write to the log: no space left on the disk", { cause });

/** A rejected promise that needs no handler. */
function rejected(error: HutchError): Promise<void> {
  const promise = Promise.reject<void>(error);
  promise.catch(() => undefined);
  return promise;
}
