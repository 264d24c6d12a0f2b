/**
 * The write path: a batch goes to the write-ahead log and the active memtable in one synchronous step, and becomes
 * durable later.
 *
 * - An applied batch is visible to reads at once, so a caller that reads, merges and applies without an `await` in
 *   between needs no lock. It is acknowledged only when the log says that it is durable.
 * - One log segment belongs to one memtable. When either is full, both are continued by new ones; the memtable waits,
 *   frozen, for its flush and the segment lives until the flushed table is in the manifest.
 * - A segment that follows one with many large values has a blob. Large values are then written only there, and the
 *   log and the memtable get references (docs/internals/decisions/storage.md#blobs).
 *
 * A memtable is full at a random 75 to 100 % of its size, or all replicas would flush at once.
 */
import { HutchError, messageOf } from "../base/errors.ts";
import { hashKey } from "../kernels/kernels.ts";
import { DiskError } from "../ports/disk.ts";
import { REFERENCE_BYTES_MAX } from "./blobs/blob.ts";
import { LogBlob } from "./blobs/log-blob.ts";
import { isPassing, toFailure } from "./failure.ts";
import type { Flusher } from "./flusher.ts";
import { PUT_ENTRY } from "./iterators/entry-iterator.ts";
import { type LogOwner, encodeLogHeader } from "./log/log-format.ts";
import { type LogSegment, WriteAheadLog } from "./log/write-ahead-log.ts";
import { EXPECTED_ENTRY_BYTES, Memtable, memtableCapacity } from "./memory/memtable.ts";
import { FROZEN_MEMTABLES_MAX, type StoreOptions } from "./options.ts";
import type { SpaceGuard } from "./space-guard.ts";
import type { ViewOwner } from "./store-view.ts";
import type { TableSet } from "./table-set.ts";
import { type WriteBatch, encodedBatchBytes } from "./write-batch.ts";
import { fileName } from "./file-names.ts";
import { removeUnused } from "./remove-unused.ts";

/** A start fails after so many attempts to list its segment. A running store tries until it is closed. */
const START_ATTEMPTS_MAX = 60;
const REGISTER_RETRY_MS = 1000;
/** Large values of this share of `memtableBytes` in one segment give the next segment a blob. */
const STREAM_SHARE = 1 / 16;

export class WritePath {
  lastSequence: number;
  /** The keys and values of all batches since the start. */
  writtenBytes = 0;
  readonly log: WriteAheadLog;
  /** See `Store.onRollback`. */
  readonly rollbackListeners: (() => void)[] = [];
  /** Why the manifest cannot list a log segment yet, by its id. New writes are refused meanwhile. */
  private readonly unlisted = new Map<number, unknown>();
  private readonly tables: TableSet;
  private readonly options: StoreOptions;
  private readonly views: ViewOwner;
  private readonly owner: LogOwner;
  private readonly flusher: Flusher;
  private readonly space: SpaceGuard;
  private readonly hash = new Uint32Array(4);
  private segment: LogSegment;
  /** A segment whose memtable could not be allocated, kept for the next attempt. */
  private spare: LogSegment | undefined;
  /** The last error of a full disk, and the last sequence number before it. */
  private refused: { readonly cause: DiskError; readonly sequence: number } | undefined;

  /** Makes the segment of the first memtable; await `registered` before serving. */
  constructor(
    tables: TableSet,
    owner: LogOwner,
    flusher: Flusher,
    space: SpaceGuard,
    lastSequence: number,
  ) {
    const { ports, options, views, failStop } = tables;
    this.tables = tables;
    this.options = options;
    this.views = views;
    this.owner = owner;
    this.flusher = flusher;
    this.space = space;
    this.lastSequence = lastSequence;
    this.segment = this.newSegment(
      views.current.active.walId,
      lastSequence,
      false,
      START_ATTEMPTS_MAX,
    );
    this.log = new WriteAheadLog(this.segment, lastSequence, {
      fsync: options.fsync,
      syncStuckMs: options.syncStuckMs,
      clock: ports.clock,
      onRollback: (sequenceMax, cause) => this.rollback(sequenceMax, cause),
      onFailure: (error) => failStop.fail(error),
    });
  }

  get registered(): Promise<void> {
    return this.segment.registered;
  }

  /** Why the last write hit a full disk; `undefined` if it succeeded. */
  get lastRefusal(): DiskError | undefined {
    const { refused } = this;
    return refused !== undefined && this.log.durableSequence <= refused.sequence
      ? refused.cause
      : undefined;
  }

  /** Why the log cannot acknowledge anything; "" if it can. */
  get obstacle(): string {
    return this.unlisted.size === 0 ? "" : messageOf(this.unlisted.values().next().value);
  }

  get isMemtableFull(): boolean {
    const { memtableBytes, walSegmentBytes, flushJitter = 0 } = this.options;
    // The salt is a random u32 for each segment.
    const share = 1 - (flushJitter * this.segment.salt) / 2 ** 32;
    return (
      this.views.current.active.usedBytes >= share * memtableBytes ||
      this.log.currentBytes >= share * walSegmentBytes
    );
  }

  /** Large values take half of the active memtable (docs/internals/decisions/load.md#uploads). */
  get isBlobFull(): boolean {
    return this.views.current.active.largeValueBytes >= this.options.memtableBytes / 2;
  }

  /**
   * The segment's blob, while it takes values. It grows to `walSegmentBytes` only while flushes lag; further values
   * then fill the memtable, which slows their writers down.
   */
  private get openBlob(): LogBlob | undefined {
    return this.blobBytes < this.options.walSegmentBytes ? this.segment.blob : undefined;
  }

  /** The values of hot keys stay in the memtable: a read needs no decompression, and only the last one is flushed. */
  private blobFor({ keys, values }: WriteBatch): LogBlob | undefined {
    const { openBlob, hash } = this;
    if (openBlob === undefined) return undefined;
    for (let i = 0; i < keys.length; i++) {
      if (values[i]!.length < this.options.blobValueBytes) continue;
      hashKey(keys[i]!, 0, keys[i]!.length, hash);
      if (!this.views.current.active.isOverwritten(keys[i]!, hash[0]!)) return openBlob;
    }
    return undefined;
  }

  /** The current log segment with its blob. */
  get segmentBytes(): number {
    return this.log.currentBytes + this.blobBytes;
  }

  private get blobBytes(): number {
    return this.segment.blob?.bytes ?? 0;
  }

  /** Whether the next segment gets a blob. Mode `os` has no sync that could order a value before its reference. */
  private get wantsBlob(): boolean {
    const { memtableBytes, fsync } = this.options;
    const bytes = this.views.current.active.largeValueBytes + this.blobBytes;
    return bytes >= memtableBytes * STREAM_SHARE && fsync !== "os";
  }

  /** A full blob is flushed early only by an idle flusher, so it never makes a small write wait. */
  get isFreezeDue(): boolean {
    if (this.isMemtableFull) return true;
    if (this.views.current.frozen.length > 0) return false;
    if (this.isBlobFull || this.blobBytes >= this.options.memtableBytes) return true;
    return this.segment.blob === undefined && this.wantsBlob;
  }

  /** See `Store.apply`. Throws `disk-full` when a full memtable cannot be continued, or a blob cannot grow. */
  apply(applied: WriteBatch): Promise<void> {
    if (this.unlisted.size > 0) throw this.refusal(this.unlisted.values().next().value);
    const bytes = this.blobFor(applied)?.separatedBytes(applied) ?? encodedBatchBytes(applied);
    if (!this.views.current.active.hasRoomFor(applied.count, bytes))
      // The next segment may or may not have a blob, and a reference can be longer than a tiny value.
      this.makeRoom(
        applied.count,
        encodedBatchBytes(applied) + applied.count * REFERENCE_BYTES_MAX,
      );
    const batch = this.separate(applied);
    const active = this.views.current.active;
    active.reserveKeys(batch.count); // before the log has it: from there on nothing may fail
    const sequence = this.lastSequence + 1;
    const durable = this.log.append(batch, sequence);
    const { hash } = this;
    const { blobValueBytes } = this.options;
    for (let i = 0; i < batch.count; i++) {
      const key = batch.keys[i]!;
      hashKey(key, 0, key.length, hash);
      active.put(batch.kinds[i]!, key, batch.values[i]!, sequence + i, hash[0]!);
      const valueBytes = batch.values[i]!.length;
      if (valueBytes >= blobValueBytes && batch.kinds[i] === PUT_ENTRY)
        active.largeValueBytes += valueBytes;
    }
    this.lastSequence += batch.count;
    const writtenBytes = batch === applied ? bytes : encodedBatchBytes(applied);
    this.writtenBytes += writtenBytes;
    this.space.noteWritten(writtenBytes);
    if (this.isFreezeDue) this.tryFreeze();
    return durable;
  }

  /** The batch as the log and the memtable get it. */
  private separate(batch: WriteBatch): WriteBatch {
    try {
      return this.blobFor(batch)?.separate(batch) ?? batch;
    } catch (error) {
      throw this.refusal(error, "write to the blob");
    }
  }

  /** A full disk may roll back the state that this batch was merged on. This batch must then fail too. */
  private makeRoom(entryCount: number, bytes: number): void {
    const before = this.lastSequence;
    this.freeze(entryCount, bytes);
    this.tables.failStop.refuseStopped(); // a pending write may have failed the log
    if (this.lastSequence !== before)
      throw new HutchError("disk-full", "Cannot write to the log: no space left on the disk");
  }

  /** Continues in a new segment and memtable, with room for a batch of that size. */
  freeze(entryCount: number, bytes: number): void {
    const next = (this.spare ??= this.nextSegment());
    // Allocated before the log rotates, so that segment and memtable stay unchanged if that fails.
    const capacityBytes = memtableCapacity(this.options, entryCount, bytes);
    const memtable = new Memtable(
      capacityBytes,
      next.id,
      this.tables.ports.clock.monoMs(),
      this.views.usedArena.take(),
      this.expectedKeys(capacityBytes),
    );
    memtable.blob = next.blob;
    try {
      this.log.rotate(next);
    } catch (error) {
      throw this.refusal(error);
    }
    this.spare = undefined;
    const before = this.segment;
    this.segment = next;
    const { active, frozen } = this.views.current;
    this.views.swap({ ...this.views.current, active: memtable, frozen: [active, ...frozen] });
    const { lastSequence } = this;
    this.flusher.add({ memtable: active, lastSequence, registered: before.registered });
  }

  /** The next memtable is expected to fill like this one. An index for small keys would take 8 MiB. */
  private expectedKeys(capacityBytes: number): number {
    const { keyCount, usedBytes } = this.views.current.active;
    if (this.isBlobFull || this.wantsBlob) return keyCount;
    return capacityBytes * Math.min(keyCount / usedBytes, 1 / EXPECTED_ENTRY_BYTES);
  }

  /** Freezing is postponed if the disk refuses a new segment, or too many memtables wait for their flush. */
  tryFreeze(): void {
    if (this.views.current.frozen.length >= FROZEN_MEMTABLES_MAX) return;
    try {
      this.freeze(0, 0);
    } catch (error) {
      this.tables.warnings.warn("memtable_not_continued", { reason: messageOf(error) });
    }
  }

  private nextSegment(): LogSegment {
    try {
      const id = this.tables.manifest.reserveFileIds(1);
      return this.newSegment(id, this.log.syncedSequence, this.wantsBlob);
    } catch (error) {
      throw this.refusal(error);
    }
  }

  /** A lack of disk space or descriptors is transient. Any other failure to create or write a file stops the store. */
  private refusal(error: unknown, action = "start a new log segment"): unknown {
    if (!(error instanceof DiskError)) return error;
    const options = { retry: "safe", cause: error } as const;
    if (error.kind === "too-many-files")
      return new HutchError(
        "overloaded",
        `Cannot ${action}: no file descriptor is left, nothing was written`,
        options,
      );
    if (error.kind === "no-space" || error.kind === "read-only") {
      this.diskFull(error);
      return new HutchError(
        "disk-full",
        `Cannot ${action}: the disk is full, nothing was written`,
        options,
      );
    }
    const failure = toFailure(error);
    this.tables.failStop.fail(failure);
    return failure;
  }

  /**
   * A new log segment. The file and its header are made at once, so that writing can go on; `registered` settles when
   * the header is synced, the name is on disk and the manifest lists the segment, in this order, and nothing is
   * acknowledged before that.
   */
  private newSegment(
    id: number,
    syncedSequence: number,
    wantsBlob: boolean,
    attemptsMax = Infinity,
  ): LogSegment {
    const { disk, random } = this.tables.ports;
    const salt = random.u32();
    const name = fileName("wal", id);
    const file = disk.create(name);
    let blob: LogBlob | undefined;
    try {
      file.append(encodeLogHeader("wal", id, this.owner, 0, syncedSequence, salt));
      if (wantsBlob) blob = this.newBlob(id);
    } catch (error) {
      file.close();
      removeUnused(disk, name);
      throw error;
    }
    const registered = file.sync().then(() => this.register(id, blob !== undefined, attemptsMax));
    registered.catch((error: unknown) => this.tables.failStop.fail(error));
    return { id, salt, file, blob, registered };
  }

  /** Without disk space or descriptors for a blob, large values go through the log. */
  private newBlob(id: number): LogBlob | undefined {
    const { ports, blobs } = this.tables;
    try {
      const blob = new LogBlob(ports, this.options, blobs.reader, id);
      blobs.holdForMemtable(id);
      return blob;
    } catch (error) {
      if (!isPassing(error)) throw error;
      return undefined;
    }
  }

  /** A full disk is waited out. The writes in the segment are not acknowledged until then. */
  private async register(id: number, hasBlob: boolean, attemptsMax: number): Promise<void> {
    const { ports, manifest, failStop } = this.tables;
    for (let attempt = 1; ; attempt++) {
      try {
        await ports.disk.syncDirectorySoon("");
        await manifest.append({ addedWalIds: [id], blobWalIds: hasBlob ? [id] : [] });
        this.unlisted.delete(id);
        return;
      } catch (error) {
        const hasStopped = failStop.isClosing || failStop.failure !== undefined;
        if (!isPassing(error) || hasStopped || attempt === attemptsMax) throw error;
        if (attempt === 1) {
          ports.logger.warn("segment_not_registered_yet", { reason: messageOf(error) });
          this.space.useSpareRoom();
        } else this.unlisted.set(id, error);
        await ports.clock.sleep(REGISTER_RETRY_MS);
      }
    }
  }

  private rollback(sequenceMax: number, cause: DiskError): void {
    this.views.current.active.rollback(sequenceMax);
    const hasEntries = sequenceMax < this.lastSequence;
    this.lastSequence = sequenceMax;
    this.diskFull(cause);
    if (hasEntries) for (const listener of this.rollbackListeners) listener();
  }

  private diskFull(cause: DiskError): void {
    this.refused = { cause, sequence: this.lastSequence };
    this.space.check();
  }
}
