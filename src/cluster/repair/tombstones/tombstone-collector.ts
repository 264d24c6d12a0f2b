/**
 * Garbage collection of tombstones and expired values by all replicas together (the two phases are those of Garage's
 * `gc.rs`).
 *
 *   sweep     The first replica of a partition reads the blocks that are due, and finds the records that have been dead
 *             for longer than gc-delay.
 *   phase 1   Every replica in every active layout is asked whether it holds exactly this state. One that does not is
 *             sent the state and asked once more.
 *   phase 2   Every replica drops the state if it is unchanged, in one batch with the partition's GC floor. The
 *             collector itself goes last.
 *
 * Nothing is dropped before the tombstone is durable on all replicas, so none of them can resurrect the key. A state
 * from elsewhere that could is recognised by its age (provenance). A replica that is down, lagging or different
 * postpones the collection, which only costs disk space.
 *
 * If a collection is interrupted:
 *   before phase 2          nothing has happened
 *   within phase 2          some replicas have dropped the record, but not the collector. Its next sweep finds the
 *                           record again, gets `gone` from those replicas, and finishes. If a repair has restored the
 *                           record to them meanwhile, the collection starts over: the tombstone is like any other, and
 *                           all replicas are equal again
 *   the collector is lost   the next first replica does the same
 *
 * For a linked bucket, the other clusters are consulted between the phases (`OtherClusters`).
 *
 * Two collectors of one key do no harm. Only the first replica collects, because nothing can be collected anyway while
 * it is down.
 */
import { EMPTY_BYTES } from "../../../base/bytes.ts";
import { messageOf } from "../../../base/errors.ts";
import type { LocalNode } from "../../local/node/local-node.ts";
import { forEachConcurrently } from "../../peers/pacing/for-each-concurrently.ts";
import type { CollectAnswers } from "./collect-answers.ts";
import type { CollectItem } from "./collect-messages.ts";
import { CollectionRound, type OtherClusters } from "./collection-round.ts";
import type { CollectionDue } from "./collection-due.ts";
import { readDead } from "./collection-scan.ts";
import { Routine, sweepEveryMs } from "../../peers/pacing/routine.ts";

const LOOK_MS = 1000;
const FIRST_SWEEPS_MS_MAX = 60_000;
/** A sweep mostly waits for replicas and syncs, so this many partitions are swept at once. */
const SWEEPS_AT_ONCE = 8;

/** A dead state, as another cluster identifies it. */
export interface OfferedKey extends Pick<CollectItem, "newest" | "digest"> {
  readonly key: Uint8Array;
}

export interface Collected {
  /** Records that were dropped from all their replicas. */
  readonly collected: number;
  /** Records that are due but were kept, because a replica was down, lagging or different. */
  readonly postponed: number;
}

export class TombstoneCollector {
  /** For the metrics. */
  readonly counters = { collected: 0, postponed: 0, sweeps: 0, failedSweeps: 0 };
  private readonly node: LocalNode;
  private readonly due: CollectionDue;
  private readonly own: CollectAnswers;
  /** Consulted before a record of a linked bucket is dropped. Undefined if there are no other clusters. */
  others: OtherClusters | undefined = undefined;
  /** The interval between two sweeps of a partition is between half of this and all of it. */
  private readonly sweepEveryMs: number;
  /** The monotonic time before which a partition is not read again. */
  private readonly notBefore: Float64Array;
  readonly looks: Routine;
  /** One sweep at a time. */
  private sweeping: Promise<unknown> = Promise.resolve();

  /** @param own this node's own responses */
  constructor(node: LocalNode, due: CollectionDue, own: CollectAnswers) {
    this.node = node;
    this.due = due;
    this.own = own;
    this.sweepEveryMs = sweepEveryMs(node.config.gcDelayMs);
    this.looks = new Routine(node.clock, Math.min(LOOK_MS, this.sweepEveryMs), () => this.look());
    this.notBefore = new Float64Array(node.identity.q);
  }

  /** The first sweeps, which find older tombstones, come soon, because the process may not run for long. */
  start(): void {
    const { clock } = this.node;
    const { random } = this.node.ports;
    const withinMs = Math.min(this.sweepEveryMs, FIRST_SWEEPS_MS_MAX);
    for (let partition = 0; partition < this.notBefore.length; partition++)
      this.notBefore[partition] = clock.monoMs() + (withinMs * random.u32()) / 2 ** 32;
    this.looks.start();
  }

  /** Collects everything that is due now. */
  run(): Promise<Collected> {
    return this.sweepAll(() => true);
  }

  private look(): Promise<Collected> {
    return this.sweepAll((partition) => this.notBefore[partition]! <= this.node.clock.monoMs());
  }

  /** Never rejects. */
  private sweepAll(isTime: (partition: number) => boolean): Promise<Collected> {
    const turn = this.sweeping.then(async () => {
      const { collected, postponed } = this.counters;
      await this.sweepDue(isTime);
      const now = this.counters;
      return { collected: now.collected - collected, postponed: now.postponed - postponed };
    });
    this.sweeping = turn;
    return turn;
  }

  private async sweepDue(isTime: (partition: number) => boolean): Promise<void> {
    const isWanted = (partition: number): boolean => this.isDue(partition) && isTime(partition);
    const partitions = [...this.node.view.held(1)].filter(isWanted);
    await forEachConcurrently(SWEEPS_AT_ONCE, partitions, async (partition) => {
      if (!this.looks.isStopped && this.isDue(partition)) await this.trySweep(partition);
    });
  }

  /** Only the first replica in the read layout collects. */
  private isDue(partition: number): boolean {
    const { id, view } = this.node;
    const isFirst = view.preferredAt(partition, 0) === id;
    return this.due.at(partition) <= this.node.nowMs() && view.isServing(id) && isFirst;
  }

  private async trySweep(partition: number): Promise<void> {
    const { due, node } = this;
    const share = 1 - node.ports.random.u32() / 2 ** 33;
    this.notBefore[partition] = node.clock.monoMs() + share * this.sweepEveryMs;
    this.counters.sweeps++;
    due.begin(partition);
    try {
      await this.sweep(partition);
    } catch (thrown) {
      due.note(partition, 0);
      node.store.reportDamage(thrown);
      this.counters.failedSweeps++;
      if (!this.looks.isStopped)
        node.logger.warn("collection_failed", { partition, reason: messageOf(thrown) });
    }
  }

  /** Tells another cluster, for each offered state of a linked bucket, whether this cluster allows its collection. */
  async isDoneWith(name: string, offered: readonly OfferedKey[]): Promise<readonly boolean[]> {
    const { node } = this;
    const bucket = node.buckets.get(name);
    const places = offered.map(({ key }) => node.buckets.placeOf(bucket, key));
    const words = offered.map(() => false);
    for (const partition of new Set(places.map((place) => place.partition))) {
      const own = [...places.keys()].filter((at) => places[at]!.partition === partition);
      const items = own.map((at) => {
        const { newest, digest } = offered[at]!;
        return { internalKey: places[at]!.internalKey, newest, digest };
      });
      const group = { n: node.view.copiesOf(bucket), linkedBucket: name };
      const round = new CollectionRound(node, this.own, partition, group, this.others);
      const said = await round.isDoneWith(items);
      own.forEach((at, i) => (words[at] = said[i]!)); // one for each item
    }
    return words;
  }

  private async sweep(partition: number): Promise<void> {
    const { node, own, others, counters } = this;
    const { clock } = node;
    const { pace } = node.work;
    let hasLeft = false;
    let lower: Uint8Array | undefined = EMPTY_BYTES;
    while (lower !== undefined && !this.looks.isStopped) {
      const startMs = clock.monoMs();
      const page = await readDead(node, this.due, partition, lower);
      const workMs = clock.monoMs() - startMs;
      let collectedCount = 0;
      for (const group of page.groups) {
        const round = new CollectionRound(node, own, partition, group, others);
        const collected = await round.collect(group.records);
        collectedCount += collected;
        counters.collected += collected;
        counters.postponed += group.records.length - collected;
        if (collected < group.records.length) hasLeft = true;
      }
      lower = page.next;
      if (collectedCount > 0 && this.due.credit >= collectedCount)
        this.due.credit -= collectedCount;
      else await pace.rest(workMs, page.bytes);
    }
    // Records remain, so the partition is due again at its next turn.
    if (lower !== undefined || hasLeft) this.due.note(partition, 0);
  }
}
