/**
 * Rebalancing: hands partitions over to their new replicas during a layout change, and drops them afterwards (joint
 * quorum, complete handover).
 *
 *   run           Pushes the missing records of each local partition to each node that replicates it in the newest
 *                 layout but not in the read layout. If the replica set shrinks, it pushes to each remaining replica,
 *                 because the removed ones may have formed a write's quorum. All old replicas push, so the target gets
 *                 the union of their data. A node begins with the partitions of which it is the first live replica. By
 *                 the time it gets to the rest, other nodes have moved most of that data.
 *   dropForeign   Deletes the partitions that this node replicates in no active layout, and likewise single
 *                 buckets with a lower replication factor. Nothing is stored there until that is done, so leftovers
 *                 never mix with new data if the partition returns. Large partitions go by range, the rest by key.
 *
 * The bulk of the large partitions is shipped first (`shipments.ts`). A Merkle exchange then decides alone that a push
 * is complete. An interrupted push resumes, even after a restart. The exchanges begin only when this node has delivered
 * its hints, because a hint is data too, and its target may be about to leave.
 *
 * Absent members get no pushes. The other new replicas of their moving partitions get one from every old replica, so
 * that a majority has all data (passed over). `stranded-records.ts` sends the data that no push covers.
 *
 * The old replicas serve reads until all members that are not removed or absent have pushed their partitions, hold no
 * hint from before the change, and have caught up. Garage waits only for a majority of each partition's replicas, which
 * may finish without a sloppy write. A node that drops partitions takes a new incarnation, because it may get one back.
 * A leaving member closes each connection with its next response, and stays at least two seconds so that clients can
 * move.
 *
 * A partition is dropped by range if it has 1/32 of a table, unless the disk is full. One below 1/64 of a table is not
 * shipped.
 */
import { EMPTY_BYTES, prefixSuccessor } from "../../../base/bytes.ts";
import { messageOf } from "../../../base/errors.ts";
import type { NodeId } from "../../../gossip/member.ts";
import { bucketNameOf, bucketPrefix, internalKeyOf } from "../../../ring/partition.ts";
import { WriteBatch } from "../../../storage/store.ts";
import type { AntiEntropy } from "../../repair/anti-entropy/anti-entropy.ts";
import { holdsPartition } from "../../repair/anti-entropy/held-trees.ts";
import type { LocalNode } from "../../local/node/local-node.ts";
import { handOverTerms } from "../../keys/strong/hand-over-terms.ts";
import { forEachConcurrently } from "../../peers/pacing/for-each-concurrently.ts";
import type { ReplicaCount } from "../../local/buckets/replica-count.ts";
import type { KeyRange } from "../../local/keyspace/key-scan.ts";
import { PartitionScan, boundsIn, whenPageCached } from "../../local/keyspace/partition-scan.ts";
import type { ScannedEntry } from "../../peers/peer-messages.ts";
import { type Push, Shipments } from "../shipping/shipments.ts";
import { handOverAttempts } from "./hand-over-attempts.ts";
import { handoverPlan } from "./handover-plan.ts";
import { StrandedRecords } from "./stranded-records.ts";

/** Concurrent pushes. A push spends most of its time waiting for a remote disk. */
const PUSHES_MAX = 12;
/** A partition is dropped by range if it has this part of a table: 1 MiB by default. */
const RANGE_SHARE_MIN = 1 / 32;
const DROP_BYTES = 1024 * 1024;
const EVERYTHING: KeyRange = { lower: EMPTY_BYTES, upper: undefined };

export class Handover {
  /** The progress of the current layout change. */
  done = 0;
  total = 0;
  shipments: Shipments;
  /** The bytes that the Merkle exchanges of this layout change have sent, and all bytes of the earlier changes. */
  private exchangedBytes = 0;
  private earlierBytes = 0;
  private readonly node: LocalNode;
  private readonly antiEntropy: AntiEntropy;
  private readonly stranded: StrandedRecords;
  private hasDropped = false;
  /** The running drop has seen no key between the last partition that it read and this one. */
  private emptyBelow = 0;
  /** The hints that must be delivered before the handover for the version of `shipments`. */
  private hintsUpToMs = 0;
  private isStopped = false;

  constructor(node: LocalNode, antiEntropy: AntiEntropy) {
    this.node = node;
    this.antiEntropy = antiEntropy;
    this.stranded = new StrandedRecords(node);
    this.shipments = new Shipments(antiEntropy, 0);
  }

  /** In the current layout change. */
  get bytesSent(): number {
    return this.shipments.bytesSent + this.exchangedBytes;
  }

  get bytesSentEver(): number {
    return this.earlierBytes + this.bytesSent;
  }

  stop(): void {
    this.isStopped = true;
  }

  /** Returns true when the new replicas have all data, and false if the handover must be retried or is obsolete. */
  async run(version: number, isWanted: () => boolean): Promise<boolean> {
    if (!this.isServing) return false;
    if (this.shipments.version !== version) this.begin(version);
    const mayContinue = (): boolean => isWanted() && !this.isStopped;
    const isShipped = await this.shipments.run(this.plan(), mayContinue);
    const unawaited = this.stranded.unawaitedTargets();
    if (!isShipped || !this.isServing || !(await this.areHintsDelivered(unawaited))) return false;
    if (!(await this.stranded.copyHintsFor(unawaited, mayContinue))) return false;
    if (!(await this.stranded.pushFormerReplicas(mayContinue))) return false;
    const pushes = this.plan();
    this.node.cluster.owedPartitions.clear();
    this.total = pushes.length;
    this.done = 0;
    for (const isFirst of [true, false]) {
      const open = pushes.filter((push) => push.isFirst === isFirst);
      if (!(await this.pushAll(open, mayContinue))) return false;
    }
    return this.areHintsDelivered(unawaited);
  }

  /** Repeats the pushes on which reads have relied since `run`. Returns false if this must be retried. */
  async pushOwed(isWanted: () => boolean): Promise<boolean> {
    if (!this.isServing) return false;
    const { owedPartitions } = this.node.cluster;
    const pushes = this.plan().filter(({ partition }) => owedPartitions.has(partition));
    owedPartitions.clear();
    this.done = this.total - pushes.length;
    if (await this.pushAll(pushes, () => isWanted() && !this.isStopped)) return true;
    for (const { partition } of pushes) owedPartitions.add(partition);
    return false;
  }

  /** A node that leaves was a fallback node until reads moved. Returns false if this must be retried. */
  giveUpHints(): Promise<boolean> {
    return this.stranded.copyLastHints(() => !this.isStopped);
  }

  private get isServing(): boolean {
    return this.node.data.state.phase === "serving";
  }

  private begin(version: number): void {
    this.earlierBytes = this.bytesSentEver;
    this.exchangedBytes = this.done = 0;
    this.total = this.plan().length;
    this.shipments = new Shipments(this.antiEntropy, version);
    this.hintsUpToMs = this.node.data.hints.newestMs;
  }

  /**
   * Covers the hints that existed when the handover began. Later writes also have a quorum among the new
   * replicas or their fallback nodes, because all nodes had acknowledged the layout.
   */
  private async areHintsDelivered(unawaited: ReadonlySet<NodeId>): Promise<boolean> {
    return !(await this.node.data.hints.holdsUpTo(this.hintsUpToMs, unawaited));
  }

  private plan(): Push[] {
    return handoverPlan(this.node.view, this.node.cluster.copies.all());
  }

  private async pushAll(pushes: readonly Push[], mayContinue: () => boolean): Promise<boolean> {
    let isComplete = true;
    await forEachConcurrently(PUSHES_MAX, pushes, async (push) => {
      if (mayContinue() && isComplete && !(await this.push(push))) isComplete = false;
    });
    return isComplete && mayContinue();
  }

  private async push({ partition, target }: Push): Promise<boolean> {
    try {
      const { isComplete, bytesSent } = await this.antiEntropy.push(partition, target);
      if (isComplete) await handOverTerms(this.node, partition, target);
      if (isComplete) await handOverAttempts(this.node, partition, target);
      this.exchangedBytes += bytesSent;
      if (isComplete) this.done++;
      else this.node.logger.debug("push_incomplete", { partition, target });
      return isComplete;
    } catch (thrown) {
      this.node.store.reportDamage(thrown);
      this.node.logger.info("handover_waits", { partition, target, reason: messageOf(thrown) });
      return false;
    }
  }

  /** Deletes the data that this node replicates in no active layout. */
  dropForeign(): Promise<void> {
    const { view, id } = this.node;
    // A later layout may arrive meanwhile. What it gives back is left to `dropLeftOver`, and what it takes has not been
    // handed over yet.
    return this.dropAll((partition, n) =>
      [view, this.node.view].every((each) => !each.holders(partition, n).includes(id)),
    );
  }

  /**
   * Deletes leftover data in partitions that this node gains in layouts which it has not acknowledged yet. There may be
   * several such layouts after a full disk or downtime. Call this before acknowledging the newest: writes stored there
   * meanwhile also have a quorum among the old replicas, which hand them over later (`LocalNode.isOwner`).
   *
   * @param acknowledged the version up to which this has been done
   */
  dropLeftOver(acknowledged: number): Promise<void> {
    const { view } = this.node;
    if (view.layouts.length === 1) return Promise.resolve();
    return this.dropAll((partition, n) => view.isForeignUpTo(acknowledged, partition, n));
  }

  private async dropAll(isForeign: (partition: number, n: ReplicaCount) => boolean): Promise<void> {
    const { clock, identity, store } = this.node;
    const { copies, leftOver } = this.node.cluster;
    const { replica } = this.node.data;
    // A shipped SSTable that became visible after the drop would survive it.
    const installing = store.ingestion.whenVisible(store.lastSequence);
    if (installing !== undefined) await installing;
    const large: number[] = [];
    this.emptyBelow = 0;
    for (let partition = 0; partition < identity.q && !this.isStopped; partition++) {
      // An empty partition never waits for the disk. Its work is not charged, so clients do not delay a layout change.
      if (partition > 0 && partition % this.node.parameters.dropTurnPartitions === 0)
        await clock.sleep(0);
      const foreign = copies.all().filter((n) => isForeign(partition, n));
      if (foreign.length === 0) continue;
      if (foreign.length < copies.all().length) {
        await this.dropBuckets(partition, (bucket) => foreign.includes(copies.copiesOf(bucket)));
        continue;
      }
      // In this turn, so that no write of a later layout arrives before the drop.
      leftOver.begin(partition);
      if (this.isLarge(partition) && (await this.nextBucket(partition, EMPTY_BYTES)) !== undefined)
        large.push(partition);
      else await this.dropPartition(partition);
    }
    if (large.length > 0 && !this.isStopped) await this.dropRanges(large);
    // An earlier attempt may have failed in a bucket that this one has not met, because damage took its last keys.
    if (!this.isStopped) leftOver.endAll();
    // If dropped keys return, writes to them need a new actor.
    if (this.hasDropped) replica.name.renew();
    this.hasDropped = false;
  }

  /** A drop by range needs a little disk space before it frees any. */
  private isLarge(partition: number): boolean {
    const { store } = this.node;
    if (partition < this.emptyBelow || !store.hasRoomFor("delete")) return false;
    return (
      store.ranges.bytesIn(boundsIn(partition)) >= store.ingestion.tableBytes * RANGE_SHARE_MIN
    );
  }

  /** The partitions go together, so that an SSTable with several of them is rewritten once. */
  private async dropRanges(partitions: readonly number[]): Promise<void> {
    const { store, logger } = this.node;
    for (const partition of partitions) this.antiEntropy.trees.forget(partition);
    this.hasDropped = true;
    const ranges = partitions.map((partition) => boundsIn(partition));
    try {
      if (!(await store.ranges.drop(ranges, () => !this.isStopped)))
        logger.warn("partitions_dropped_by_key", { reason: "no disk space or descriptor is left" });
    } finally {
      for (const partition of partitions) this.renewTrees(partition);
    }
    this.emptyBelow = 0;
    // This finds whatever is left, and ends each drop.
    for (const partition of partitions) if (!this.isStopped) await this.dropPartition(partition);
  }

  /**
   * The trees do not see the deletes of a whole partition. A later layout may give it back during its drop, and have
   * them built from records that are about to go. So they are forgotten before the first delete, and renewed here.
   */
  private renewTrees(partition: number): void {
    if (this.isStopped) return;
    this.antiEntropy.trees.forget(partition);
    if (holdsPartition(this.node, partition)) this.antiEntropy.trees.hold(partition);
  }

  private async dropPartition(partition: number): Promise<void> {
    const { trees } = this.antiEntropy;
    let isForgotten = false;
    if (partition >= this.emptyBelow)
      await this.dropPages(partition, EVERYTHING, (records) => {
        if (!isForgotten) trees.forget(partition);
        isForgotten = true;
        const batch = new WriteBatch();
        for (const { key } of records) batch.delete(key);
        return this.node.store.apply(batch);
      });
    if (this.isStopped) return;
    if (isForgotten) this.renewTrees(partition);
    this.node.cluster.leftOver.end(partition);
  }

  /** A bucket's keys are contiguous in a partition, so each bucket is visited once. */
  private async dropBuckets(
    partition: number,
    isForeign: (bucket: string) => boolean,
  ): Promise<void> {
    const { clock } = this.node;
    const { pace } = this.node.work;
    const { leftOver } = this.node.cluster;
    let lower = EVERYTHING.lower;
    for (;;) {
      const startMs = clock.monoMs();
      const found = await this.nextBucket(partition, lower);
      if (found === undefined || this.isStopped) return;
      // The pages of the drop take their own rests.
      const workMs = clock.monoMs() - startMs;
      const { name, range } = found;
      if (isForeign(name)) {
        leftOver.begin(partition, name);
        await this.dropPages(partition, range, (records) => dropRecords(this.node, records));
        if (this.isStopped) return;
        leftOver.end(partition, name);
      }
      lower = range.upper;
      await pace.rest(workMs, 0);
    }
  }

  /** The first bucket with a key from `lower` on. */
  private async nextBucket(partition: number, lower: Uint8Array): Promise<BucketRange | undefined> {
    const range = { lower, upper: undefined };
    using scan = new PartitionScan(this.node.store, [partition], range, false);
    if (!(await scan.hasKey())) return undefined;
    const name = bucketNameOf(scan.key);
    const start = internalKeyOf(partition, bucketPrefix(name), EMPTY_BYTES);
    return { name, range: { lower: start, upper: prefixSuccessor(start)! } }; // it ends with 0x00
  }

  /** Deletes all records of the range, unless the node stops. */
  private async dropPages(
    partition: number,
    range: KeyRange,
    drop: (records: readonly ScannedEntry[]) => Promise<void>,
  ): Promise<void> {
    const { store, clock } = this.node;
    const { pace } = this.node.work;
    // Each page resumes where the last one ended, so that it does not rescan the entries deleted so far.
    for (let lower: Uint8Array | undefined = range.lower; lower !== undefined;) {
      const rest = { lower, upper: range.upper };
      await whenPageCached(store, partition, rest, this.node.parameters.dropPageKeys, DROP_BYTES);
      // Like garbage collection, a drop frees space, so it goes on however little is left.
      if (store.hasRoomFor("delete")) await store.admit("delete");
      const startMs = clock.monoMs();
      const page = this.read(partition, rest);
      const { records } = page;
      lower = page.next;
      // After a stop, the rest is dropped at the next start.
      if (records.length === 0 && lower === undefined) break;
      if (this.isStopped) return;
      this.hasDropped ||= records.length > 0;
      const durable = records.length > 0 ? drop(records) : undefined;
      // Counts the work on the page and its batch, but not the wait for the disk.
      const workMs = clock.monoMs() - startMs;
      await durable;
      await pace.rest(workMs, page.bytes);
    }
  }

  /** Reads one page of the range, to which nothing is written meanwhile. */
  private read(partition: number, range: KeyRange): DropPage {
    const { dropPageKeys } = this.node.parameters;
    const records: ScannedEntry[] = [];
    using scan = new PartitionScan(this.node.store, [partition], range, false);
    let bytes = 0;
    for (; scan.isInPage && records.length < dropPageKeys && bytes < DROP_BYTES; scan.next()) {
      records.push({ key: scan.key.slice(), record: scan.value.slice() });
      bytes += scan.value.length;
    }
    const next = scan.position;
    if (next === undefined) this.emptyBelow = scan.nextUsedPartition;
    return { records, bytes, next };
  }
}

/** Deletes records that this node no longer replicates. Call it in the turn in which they were read. */
export function dropRecords(node: LocalNode, records: readonly ScannedEntry[]): Promise<void> {
  const { writer } = node.data.replica;
  const batch = new WriteBatch();
  const places = records.map(({ key, record }) => {
    const place = node.buckets.locate(key);
    writer.drop(batch, place, record);
    return place;
  });
  return writer.apply(batch, places);
}

interface DropPage {
  readonly records: readonly ScannedEntry[];
  readonly bytes: number;
  /** The key at which the next page begins; `undefined` after the last page. */
  readonly next: Uint8Array | undefined;
}

interface BucketRange {
  readonly name: string;
  readonly range: { readonly lower: Uint8Array; readonly upper: Uint8Array };
}
