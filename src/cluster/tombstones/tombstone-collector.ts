/**
 * Collection of deletions and expired values by all owners together (the two phases are those of Garage's `gc.rs`).
 *
 *   sweep     the first owner of a partition reads those of its blocks that are due, and finds what has been dead for
 *             longer than gc-delay
 *   phase 1   every owner in every active layout: do you hold exactly this? An owner that does not gets the state and
 *             is asked once more
 *   phase 2   every owner drops it if it is still that, in one batch with the floor of its partition; the collector
 *             itself comes last
 *
 * Nothing is dropped before all owners have the deletion on disk, so none of them can bring back what it had deleted,
 * and a state from elsewhere that could is known by its age (provenance). An owner that is down, behind, or of another
 * opinion means: later. Nothing is lost by that but room.
 *
 * Where it may break off:
 *   before phase 2          nothing has happened
 *   within phase 2          some owners have dropped it and some have not, the collector among these: the next sweep
 *                           finds it again, hears `gone` from those who did, and ends it. If a repair has given it back
 *                           to them meanwhile, the sweep begins anew: a deletion that comes back is a deletion like any
 *                           other, and all owners are equal again
 *   the collector is lost   the next first owner does the same
 *
 * What other clusters have as well they are asked about between the phases (`OtherClusters`).
 *
 * Two collectors of one key do no harm. Only the first owner collects, because while it is down nothing can be
 * collected anyway.
 */
import { EMPTY_BYTES } from "../../base/bytes.ts";
import { messageOf } from "../../base/errors.ts";
import type { LocalNode } from "../node/local-node.ts";
import type { CollectAnswers } from "./collect-answers.ts";
import type { CollectItem } from "./collect-messages.ts";
import { CollectionRound, type OtherClusters } from "./collection-round.ts";
import type { CollectionDue } from "./collection-due.ts";
import { readDead } from "./collection-scan.ts";
import { Routine, sweepEveryMs } from "../pacing/routine.ts";
import type { QuietMark } from "./quiet-mark.ts";

const LOOK_MS = 1000;

/** A state that is dead, as another cluster names it. */
export interface OfferedKey extends Pick<CollectItem, "newest" | "digest"> {
  readonly key: Uint8Array;
}

export interface Collected {
  /** Records that are gone from all their owners. */
  readonly collected: number;
  /** Records that are due and stay for now: an owner was away, behind, or of another opinion. */
  readonly postponed: number;
}

export class TombstoneCollector {
  /** For the metrics. */
  readonly counters = { collected: 0, postponed: 0, sweeps: 0, failedSweeps: 0 };
  private readonly node: LocalNode;
  private readonly due: CollectionDue;
  private readonly own: CollectAnswers;
  private readonly quiet: QuietMark;
  /** Asked before anything of a linked bucket is forgotten; left out where there are none. */
  others: OtherClusters | undefined = undefined;
  /** A partition is read no more often. */
  private readonly sweepEveryMs: number;
  /** Unix ms before which a partition is not read again. */
  private readonly notBefore: Float64Array;
  readonly looks: Routine;
  /** One sweep at a time. */
  private sweeping: Promise<unknown> = Promise.resolve();

  /** @param own what this node itself answers */
  constructor(node: LocalNode, due: CollectionDue, own: CollectAnswers, quiet: QuietMark) {
    this.node = node;
    this.due = due;
    this.own = own;
    this.quiet = quiet;
    this.sweepEveryMs = sweepEveryMs(node.config.gcDelayMs);
    this.looks = new Routine(node.clock, Math.min(LOOK_MS, this.sweepEveryMs), () => this.look());
    this.notBefore = new Float64Array(node.identity.q);
  }

  /**
   * What was left by the last life is looked for one partition after another, spread over the time between two sweeps.
   */
  start(): void {
    const nowMs = this.node.nowMs();
    for (let partition = 0; partition < this.notBefore.length; partition++)
      this.notBefore[partition] = nowMs + (this.sweepEveryMs * this.node.random.u32()) / 2 ** 32;
    this.looks.start();
  }

  /** Collects whatever is due now. */
  run(): Promise<Collected> {
    return this.sweepAll(() => true);
  }

  private look(): Promise<Collected> {
    this.quiet.note().catch((thrown: unknown) => this.node.store.reportDamage(thrown));
    return this.sweepAll((partition) => this.notBefore[partition]! <= this.node.nowMs());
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
    for (let partition = 0; partition < this.notBefore.length && !this.looks.isStopped; partition++)
      if (this.isDue(partition) && isTime(partition)) await this.trySweep(partition);
  }

  /** Of the owners only the first collects: in the layout that reads use. */
  private isDue(partition: number): boolean {
    const { id, view } = this.node;
    const isFirst = view.walk(partition)[0] === id;
    return this.due.at(partition) <= this.node.nowMs() && view.isServing(id) && isFirst;
  }

  private async trySweep(partition: number): Promise<void> {
    const { due, node } = this;
    this.notBefore[partition] = node.nowMs() + this.sweepEveryMs;
    this.counters.sweeps++;
    due.begin(partition);
    try {
      await this.sweep(partition);
    } catch (thrown) {
      due.note(partition, node.nowMs());
      node.store.reportDamage(thrown);
      this.counters.failedSweeps++;
      if (!this.looks.isStopped)
        node.logger.warn("collection_failed", { partition, reason: messageOf(thrown) });
    }
  }

  /** Another cluster wants to forget states of a bucket that both have: may it, as far as we are concerned? */
  async isDoneWith(name: string, offered: readonly OfferedKey[]): Promise<readonly boolean[]> {
    const { node } = this;
    const bucket = node.buckets.get(name);
    const places = offered.map(({ key }) => node.placeOf(bucket, key));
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
    const { pace, clock } = node;
    let hasLeft = false;
    let lower: Uint8Array | undefined = EMPTY_BYTES;
    while (lower !== undefined && !this.looks.isStopped) {
      const startMs = clock.monoMs();
      const page = await readDead(node, this.due, partition, lower);
      const workMs = clock.monoMs() - startMs;
      for (const group of page.groups) {
        const round = new CollectionRound(node, own, partition, group, others);
        const collected = await round.collect(group.records);
        counters.collected += collected;
        counters.postponed += group.records.length - collected;
        if (collected < group.records.length) hasLeft = true;
      }
      lower = page.next;
      await pace.rest(workMs, page.bytes);
    }
    // Not finished, or not all of it: there is something to do the next time that it is this partition's turn.
    if (lower !== undefined || hasLeft) this.due.note(partition, node.nowMs());
  }
}
