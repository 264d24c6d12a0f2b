/**
 * Gives partitions to their new owners while the ring changes, and lets go of them afterwards (write to both layouts,
 * hand over from a quorum).
 *
 *   run           for each partition that this node holds, and each node that owns it in the newest layout and not yet
 *                 in the one that reads use (each that goes on owning it, where owners become fewer: a quorum of them
 *                 may have been the others): push what that node lacks. Every old owner does so, so what arrives is
 *                 what all of them have, not what one has. First those partitions of which this node is the first owner
 *                 that is up, then the rest: by then others have moved most of it
 *   dropForeign   what lies in partitions that this node owns in no active layout is deleted, in chunks, and so are
 *                 buckets with fewer copies than their partition. Until that is done nothing is stored there: what was
 *                 left over must not meet what comes when it comes back
 *
 * A push ships the bulk of a large partition (`ship-sender.ts`), and ends with an exchange of Merkle trees, which alone
 * decides that it is complete. One that was interrupted goes on where it was, also after a restart. It
 * begins only when this node keeps no hint for anybody: a hint is data, too, and its target may be about to go.
 */
import { EMPTY_BYTES, prefixSuccessor } from "../../base/bytes.ts";
import { messageOf } from "../../base/errors.ts";
import { Semaphore } from "../../base/semaphore.ts";
import type { NodeId } from "../../gossip/member.ts";
import { bucketNameOf, bucketPrefix, internalKeyOf } from "../../ring/partition.ts";
import { WriteBatch } from "../../storage/store.ts";
import type { AntiEntropy } from "../anti-entropy/anti-entropy.ts";
import { isSharedWith } from "../anti-entropy/held-trees.ts";
import type { LocalNode } from "../node/local-node.ts";
import { handOverTerms } from "../strong/hand-over-terms.ts";
import { forEachConcurrently } from "../pacing/for-each-concurrently.ts";
import { ownersIn } from "../view/cluster-view.ts";
import type { ReplicaCount } from "../buckets/replica-count.ts";
import type { KeyRange } from "../keyspace/key-scan.ts";
import { PartitionScan, whenPageCached } from "../keyspace/partition-scan.ts";
import type { ScannedEntry } from "../peers/peer-messages.ts";
import { ShipSender } from "./ship-sender.ts";

/** Pushes at once: most of a push is waiting for a disk elsewhere. */
const PUSHES_MAX = 12;
/** Of them, those that ship: each keeps a scan and the link busy, and a receiver takes no more. */
const SHIPMENTS_MAX = 3;
const DROP_KEYS = 256;
const DROP_BYTES = 1024 * 1024;
const EVERYTHING: KeyRange = { lower: EMPTY_BYTES, upper: undefined };

interface Push {
  readonly partition: number;
  readonly target: NodeId;
  /** This node is the first of its holders that is up. */
  readonly isFirst: boolean;
}

export class Handover {
  /** Of the change that is under way. */
  done = 0;
  total = 0;
  bytesSent = 0;
  /** Of all changes. */
  bytesSentEver = 0;
  private readonly node: LocalNode;
  private readonly antiEntropy: AntiEntropy;
  private readonly shipments = new Semaphore(SHIPMENTS_MAX);
  private hasDropped = false;
  /** Which hints have to be delivered before a version can be handed over to. */
  private awaited = { version: 0, hintsUpToMs: 0 };
  private isStopped = false;

  constructor(node: LocalNode, antiEntropy: AntiEntropy) {
    this.node = node;
    this.antiEntropy = antiEntropy;
  }

  stop(): void {
    this.isStopped = true;
  }

  /** True when all is with its new owners. False where it has to be tried again, or is not wanted any more. */
  async run(version: number, isWanted: () => boolean): Promise<boolean> {
    if (!this.node.amnesia.hasCaughtUp || !(await this.areHintsDelivered(version))) return false;
    const pushes = this.plan();
    this.total = pushes.length;
    this.done = 0;
    this.bytesSent = 0;
    const mayGoOn = (): boolean => isWanted() && !this.isStopped;
    for (const isFirst of [true, false]) {
      const open = pushes.filter((push) => push.isFirst === isFirst);
      if (!(await this.pushAll(open, mayGoOn))) return false;
    }
    return this.areHintsDelivered(version);
  }

  /**
   * Those that were kept when this was first asked. Writes that left later ones have their quorum among the new owners,
   * too: all nodes had acknowledged them.
   */
  private async areHintsDelivered(version: number): Promise<boolean> {
    const { hints } = this.node;
    if (this.awaited.version !== version) this.awaited = { version, hintsUpToMs: hints.newestMs };
    return !(await hints.holdsUpTo(this.awaited.hintsUpToMs));
  }

  private plan(): Push[] {
    const { view, id, copies } = this.node;
    const pushes = new Map<string, Push>();
    for (const n of copies.all())
      for (let partition = 0; partition < view.layout.q; partition++) {
        const holders = view.holders(partition, n);
        if (!holders.includes(id)) continue;
        const reading = view.owners(partition, n);
        const isFirst = reading.find((node) => view.isUp(node)) === id;
        const next = view.nextOwners(partition, n);
        const areFewer = next.length < reading.length;
        for (const target of next)
          if (target !== id && (areFewer || !reading.includes(target)))
            pushes.set(`${partition}/${target}`, { partition, target, isFirst });
      }
    return [...pushes.values()];
  }

  private async pushAll(pushes: readonly Push[], mayGoOn: () => boolean): Promise<boolean> {
    let isComplete = true;
    await forEachConcurrently(PUSHES_MAX, pushes, async (push) => {
      if (mayGoOn() && isComplete && !(await this.push(push, mayGoOn))) isComplete = false;
    });
    return isComplete && mayGoOn();
  }

  private async push({ partition, target }: Push, mayGoOn: () => boolean): Promise<boolean> {
    try {
      if (!(await this.ship(partition, target, mayGoOn))) return false;
      const { isComplete, bytesSent } = await this.antiEntropy.push(partition, target);
      if (isComplete) await handOverTerms(this.node, partition, target);
      this.bytesSent += bytesSent;
      this.bytesSentEver += bytesSent;
      if (isComplete) this.done++;
      else this.node.logger.debug("push_incomplete", { partition, target });
      return isComplete;
    } catch (thrown) {
      this.node.logger.info("handover_waits", { partition, target, reason: messageOf(thrown) });
      return false;
    }
  }

  /** The trees of which `target` is a new replica. False where that has to be tried again. */
  private async ship(partition: number, target: NodeId, mayGoOn: () => boolean): Promise<boolean> {
    const { view, copies } = this.node;
    for (const n of copies.all()) {
      const tree = { partition, n };
      if (!isSharedWith(this.node, target, tree) || view.owners(partition, n).includes(target))
        continue;
      const calls = this.antiEntropy.callsTo(target);
      const sender = new ShipSender(
        this.antiEntropy.side,
        calls,
        tree,
        view.layout.version,
        mayGoOn,
      );
      const hasEnded = await this.shipments.run(() => sender.run());
      this.bytesSent += calls.result.bytesSent;
      this.bytesSentEver += calls.result.bytesSent;
      if (!hasEnded || !mayGoOn()) return false;
    }
    return true;
  }

  /** Deletes what is this node's in no active layout. */
  dropForeign(): Promise<void> {
    const { view, id } = this.node;
    return this.dropAll((partition, n) => !view.holders(partition, n).includes(id));
  }

  /**
   * Deletes what lies where layouts that this node has not acknowledged yet make it an owner; there may be several,
   * after a full disk or an absence. To be called before the newest is acknowledged: what writers have stored there
   * meanwhile has its quorum among the old owners as well, who hand it over later.
   *
   * @param acknowledged the version up to which this has been done
   */
  dropLeftOver(acknowledged: number): Promise<void> {
    const { view, id } = this.node;
    const { layouts } = view;
    if (layouts.length === 1) return Promise.resolve();
    const older = layouts.filter(({ version }, at) => at === 0 || version <= acknowledged);
    return this.dropAll((partition, n) =>
      older.every((layout) => !ownersIn(layout, partition, n).includes(id)),
    );
  }

  private async dropAll(isForeign: (partition: number, n: ReplicaCount) => boolean): Promise<void> {
    const { copies, identity, replica, store } = this.node;
    // A shipped table that appeared behind the drop would stay.
    const installing = store.ingestion.whenVisible(store.lastSequence);
    if (installing !== undefined) await installing;
    for (let partition = 0; partition < identity.q && !this.isStopped; partition++) {
      const foreign = copies.all().filter((n) => isForeign(partition, n));
      if (foreign.length === 0) continue;
      if (foreign.length === copies.all().length) await this.dropPartition(partition);
      else await this.dropBuckets(partition, (bucket) => foreign.includes(copies.copiesOf(bucket)));
    }
    // What comes back of it and is minted on needs another name.
    if (this.hasDropped) replica.name.renew();
    this.hasDropped = false;
  }

  private async dropPartition(partition: number): Promise<void> {
    let isForgotten = false;
    await this.dropAs(undefined, partition, EVERYTHING, (records) => {
      if (!isForgotten) this.antiEntropy.trees.forget(partition);
      isForgotten = true;
      const batch = new WriteBatch();
      for (const { key } of records) batch.delete(key);
      return this.node.store.apply(batch);
    });
  }

  /** Buckets follow each other in a partition; each is looked at once. */
  private async dropBuckets(
    partition: number,
    isForeign: (bucket: string) => boolean,
  ): Promise<void> {
    const { clock, pace } = this.node;
    let lower = EVERYTHING.lower;
    for (;;) {
      const startMs = clock.monoMs();
      const found = await this.nextBucket(partition, lower);
      if (found === undefined || this.isStopped) return;
      const { name, range } = found;
      if (isForeign(name))
        await this.dropAs(name, partition, range, (records) => dropRecords(this.node, records));
      lower = range.upper;
      await pace.rest(clock.monoMs() - startMs, 0);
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

  private async dropAs(
    bucket: string | undefined,
    partition: number,
    range: KeyRange,
    drop: (records: readonly ScannedEntry[]) => Promise<void>,
  ): Promise<void> {
    const { store, clock, pace, leftOver } = this.node;
    leftOver.begin(partition, bucket);
    // Each page begins where the last one ended, and not before all the deletions so far.
    for (let lower: Uint8Array | undefined = range.lower; lower !== undefined;) {
      const rest = { lower, upper: range.upper };
      await whenPageCached(store, partition, rest, DROP_KEYS, DROP_BYTES);
      await store.admit("delete");
      const startMs = clock.monoMs();
      const page = this.read(partition, rest);
      const { records } = page;
      lower = page.next;
      // What is left after a stop waits for the next life.
      if (records.length === 0 && lower === undefined) break;
      if (this.isStopped) return;
      this.hasDropped ||= records.length > 0;
      const durable = records.length > 0 ? drop(records) : undefined;
      // The page and its batch; what the disk takes is nobody's time.
      const workMs = clock.monoMs() - startMs;
      await durable;
      await pace.rest(workMs, page.bytes);
    }
    leftOver.end(partition, bucket);
  }

  /** A page of what is there. Nothing is stored there meanwhile. */
  private read(partition: number, range: KeyRange): DropPage {
    const records: ScannedEntry[] = [];
    using scan = new PartitionScan(this.node.store, [partition], range, false);
    let bytes = 0;
    for (; scan.isInPage && records.length < DROP_KEYS && bytes < DROP_BYTES; scan.next()) {
      records.push({ key: scan.key.slice(), record: scan.value.slice() });
      bytes += scan.value.length;
    }
    return { records, bytes, next: scan.position };
  }
}

/** Deletes records that are not this node's any more, in the turn in which they were read. */
export function dropRecords(node: LocalNode, records: readonly ScannedEntry[]): Promise<void> {
  const { writer } = node.replica;
  const batch = new WriteBatch();
  const places = records.map(({ key, record }) => {
    const place = node.locate(key);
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
