/**
 * The only path by which a key's record changes on this node: one atomic batch with all parts of the change, under the
 * key lock.
 *
 *   record      put, or deleted when its tombstone is garbage-collected
 *   side        the record of an `Idempotency-Key`, with the receipt of a conditional write
 *   hints       added by the caller
 *   bucket      its name, at its first record
 *   clock       its ceiling, when a tick has passed it
 *   tree        the partition's Merkle tree is notified of the record before and after
 *
 * A full disk rolls a batch back, and the in-memory state is rolled back with it.
 */
import { JointWait } from "../../../base/concurrency/joint-wait.ts";
import type { Actor } from "../../../causality/actor.ts";
import { HybridClock } from "../../../causality/hlc.ts";
import type { Record } from "../../../causality/record.ts";
import type { Logger } from "../../../ports/logger.ts";
import { WriteBatch, type Store } from "../../../storage/store.ts";
import type { Bucket, Buckets, KeyPlace } from "../buckets/bucket-properties.ts";
import { ClockCeiling } from "./clock-ceiling.ts";
import type { ViewHolder } from "../view/view-holder.ts";
import type { SideEntry } from "../../peers/peer-messages.ts";
import type { StoredSide } from "./rival-writes.ts";
import type { WriteStamps } from "./write-stamps.ts";

/** Is notified of every change of a record before it is applied. */
export interface RecordObserver {
  /** `before` and `after` are views, valid during the call; `undefined` for no record. May add to `batch`. */
  changing(
    batch: WriteBatch,
    partition: number,
    n: number,
    internalKey: Uint8Array,
    before: Uint8Array | undefined,
    after: Uint8Array | undefined,
    bucket: Bucket,
  ): void;
  /** `batch` is complete, and is the next that the store applies. May add to it. */
  applying?(batch: WriteBatch): void;
  /** A batch with such a change was rolled back. Omitted by observers to which that does no harm. */
  takenBack?(partition: number): void;
  /** An SSTable of records for new keys has become visible. `diedAtMs` is the least `deathOf` of them. */
  installed?(partition: number, diedAtMs: number): void;
}

/** The optional parts of a write besides its record. The defaults are those of a single node. */
export interface WritePlan {
  /** The actor that assigns the dot, if it is not the replica's. A fallback node has its own (`fallback-actor.ts`). */
  readonly actor?: Actor | undefined;
  /** The base state, if it is not the replica's. The result is then stored as a hint, not under its key. */
  readonly before?: Record | undefined;
  /**
   * Adds to the write's own batch, so that all of it becomes durable together. The plan may keep the bytes.
   */
  addTo?(batch: WriteBatch, encoded: Uint8Array, side: SideEntry | undefined): void;
}

export class RecordWriter {
  /** Mechanisms that must follow every change register here. */
  readonly observers: RecordObserver[] = [];
  readonly store: Store;
  /** The node's hybrid logical clock. Its ceiling on disk never falls behind it. */
  readonly clock: HybridClock;
  readonly views: ViewHolder;
  /** The number of times that the store has rolled back. */
  rollbackCount = 0;
  /** Called as soon as a write under the replica's own actor is rolled back, so before the next dot is assigned. */
  onOwnDotLost: () => void = () => undefined;
  /** The sequence number of the last such write. */
  private ownDotSequence = 0;
  private readonly buckets: Buckets;
  private readonly stamps: WriteStamps;
  private readonly ceiling: ClockCeiling;
  private readonly unsettled = new JointWait<readonly KeyPlace[]>(
    () => undefined,
    (changed) => this.takenBack(changed),
  );

  /** Starts the clock at the ceiling that was stored before the restart. */
  constructor(
    store: Store,
    buckets: Buckets,
    views: ViewHolder,
    stamps: WriteStamps,
    logger: Logger,
  ) {
    this.store = store;
    this.buckets = buckets;
    this.views = views;
    this.stamps = stamps;
    this.ceiling = new ClockCeiling(store, logger);
    this.clock = new HybridClock(this.ceiling.stored);
    store.onRollback(() => this.rolledBack());
  }

  private rolledBack(): void {
    this.rollbackCount++;
    this.ceiling.takenBack(0);
    if (this.ownDotSequence <= this.store.lastSequence) return;
    this.ownDotSequence = 0;
    this.onOwnDotLost();
  }

  /** Replaces the stored record `before` with `after`. Resolves when it is durable. A merge has no plan. */
  write(
    place: KeyPlace,
    before: Uint8Array | undefined,
    after: Uint8Array,
    side: StoredSide | undefined,
    plan?: WritePlan,
  ): Promise<void> {
    const batch = new WriteBatch();
    if (plan?.before === undefined) this.put(batch, place, before, after);
    else this.list(batch, place.bucket, after);
    if (side !== undefined) batch.put(side.key, side.value);
    if (side?.receipt !== undefined) batch.put(side.receipt.key, side.receipt.value);
    plan?.addTo?.(batch, after, side);
    return this.apply(batch, [place], plan !== undefined && plan.actor === undefined);
  }

  /** Adds one record to a batch for `apply`. */
  put(batch: WriteBatch, place: KeyPlace, before: Uint8Array | undefined, after: Uint8Array): void {
    batch.put(place.internalKey, after);
    this.tell(batch, place, before, after);
    this.list(batch, place.bucket, after);
  }

  private tell(
    batch: WriteBatch,
    { bucket, partition, internalKey }: KeyPlace,
    before: Uint8Array | undefined,
    after: Uint8Array | undefined,
  ): void {
    // The write may have waited since it looked up its bucket, and a tree has to follow the present n.
    const copies = this.views.view.copiesOf(this.buckets.get(bucket.name));
    for (let i = 0; i < this.observers.length; i++)
      this.observers[i]!.changing(batch, partition, copies, internalKey, before, after, bucket);
  }

  /** Adds the name of a bucket that is not listed yet to the batch of one of its records. */
  list(batch: WriteBatch, bucket: Bucket, record: Uint8Array): void {
    if (!bucket.isListed) this.buckets.listIn(batch, bucket, record);
  }

  /** Adds the removal of one record to a batch for `apply`. */
  drop(batch: WriteBatch, place: KeyPlace, before: Uint8Array): void {
    batch.delete(place.internalKey);
    this.tell(batch, place, before, undefined);
  }

  /** Applies a batch from `put` and `drop`. There must be no `await` between reading the old records and this call. */
  apply(batch: WriteBatch, changed: readonly KeyPlace[], hasOwnDot = false): Promise<void> {
    const { ceiling, stamps, rollbackCount } = this;
    const ceilingBefore = ceiling.stored;
    ceiling.raiseIn(batch, this.clock.last);
    let durable: Promise<void>;
    try {
      for (let i = 0; i < this.observers.length; i++) this.observers[i]!.applying?.(batch);
      durable = this.store.apply(batch);
    } catch (thrown) {
      ceiling.takenBack(ceilingBefore);
      this.takenBack(changed);
      throw thrown;
    }
    // The store may roll a batch back before `apply` returns, when it starts the next log segment.
    if (hasOwnDot && this.rollbackCount !== rollbackCount) this.onOwnDotLost();
    else if (hasOwnDot) this.ownDotSequence = this.store.lastSequence;
    for (const { fingerprint } of changed) stamps.written(fingerprint);
    if (ceiling.stored !== ceilingBefore) durable.catch(() => ceiling.takenBack(ceilingBefore));
    this.unsettled.add(durable, changed);
    return durable;
  }

  /** To be called in the turn in which an SSTable of shipped records becomes visible. */
  installed(partition: number, diedAtMs: number): void {
    this.stamps.allWritten();
    for (const observer of this.observers) observer.installed?.(partition, diedAtMs);
  }

  private takenBack(changed: readonly KeyPlace[]): void {
    for (const { bucket, partition } of changed) {
      if (!bucket.isListed) this.buckets.forget(bucket);
      for (const observer of this.observers) observer.takenBack?.(partition);
    }
  }

  /** Resolves when a restart can no longer set the clock below its present time. */
  async saveClock(): Promise<void> {
    const { ceiling, clock, store } = this;
    if (clock.last > ceiling.stored) await this.apply(new WriteBatch(), []);
    else await store.whenDurable(store.lastSequence);
  }

  /** Rewrites the clock's ceiling after it was lost or the clock was set back. Resolves when it is durable. */
  rewriteCeiling(): Promise<void> {
    return this.ceiling.rewrite(this.store, this.clock.last);
  }
}
