/**
 * Wires up tombstone garbage collection and the protection against resurrection: the per-partition metadata, the
 * replica's merge gate, the collector, and the handlers of their peer requests.
 */
import { defineCounters } from "../../../base/telemetry/counters.ts";
import type { Mechanism } from "../../local/node/mechanism.ts";
import type { Topics } from "../../peers/topics.ts";
import type { Metrics } from "../../../base/telemetry/metrics.ts";
import { unattended } from "../../../ports/logger.ts";
import type { Layout } from "../../../ring/layout.ts";
import { replicaRank } from "../../../ring/preference-list.ts";
import type { CopiesByBucket } from "../../local/view/bucket-copies.ts";
import { areSameLayouts } from "../../local/view/ownerships.ts";
import type { LocalNode } from "../../local/node/local-node.ts";
import { CollectAnswers } from "./collect-answers.ts";
import { CollectionDue } from "./collection-due.ts";
import { ExpirySweep } from "./expiry-sweep.ts";
import { ACCOUNTED, FACTS, NO_RANK, PartitionFacts } from "./partition-facts.ts";
import { QuietMark } from "./quiet-mark.ts";
import { Suspects } from "./suspects.ts";
import { TombstoneCollector } from "./tombstone-collector.ts";

export class Tombstones implements Mechanism {
  readonly facts: PartitionFacts;
  readonly suspects: Suspects;
  readonly collector: TombstoneCollector;
  readonly expiries: ExpirySweep;
  readonly topics: Topics;
  private readonly node: LocalNode;
  private copiesVersion: number;
  private copies: CopiesByBucket;
  /** The layouts for which `facts` has this node's ranks. */
  private ranked: readonly Layout[] = [];

  constructor(node: LocalNode) {
    const { identity, config, events } = node;
    const { replica, state } = node.data;
    this.node = node;
    this.copiesVersion = node.cluster.copies.version();
    this.copies = node.cluster.copies.unusual();
    this.facts = new PartitionFacts(node);
    this.suspects = new Suspects(node, this.facts);
    const due = new CollectionDue(identity.q, config.gcDelayMs);
    const quiet = new QuietMark(node);
    const answers = new CollectAnswers(node, this.facts, quiet);
    this.collector = new TombstoneCollector(node, due, answers);
    this.expiries = new ExpirySweep(node, quiet);
    this.topics = {
      collect: (body) => answers.answer(body),
      held: (body) => this.suspects.answer(body),
    };
    replica.gate = this.suspects;
    replica.writer.observers.push(due, this.expiries);
    events.bucketsChanged.on(() => this.copiesMayDiffer());
    events.layoutsChanged.on(() => {
      this.tellOwnership();
      this.copiesMayDiffer();
    });
    state.afterDamage(FACTS, () => this.facts.rewrite());
    state.afterDamage(ACCOUNTED, () => this.facts.rewrite());
    state.stopsVouching.on((partitions) => {
      this.facts.resetOwnedSince(partitions);
      state.save(this.facts);
    });
  }

  start(): void {
    this.tellOwnership();
    this.suspects.sweeps.start();
    this.collector.start();
    this.expiries.looks.start();
  }

  stop(): void {
    this.suspects.sweeps.stop();
    this.collector.looks.stop();
    this.expiries.looks.stop();
  }

  /** After a change of the replication factor, this node may replicate keys that only other nodes have held so far. */
  private copiesMayDiffer(): void {
    const { copies } = this.node.cluster;
    const { state } = this.node.data;
    const version = copies.version();
    if (version === this.copiesVersion) return;
    this.copiesVersion = version;
    const gained = copies.gainedSince(this.copies);
    this.copies = copies.unusual();
    if (gained.length > 0) state.lost("copies-changed", gained);
  }

  private tellOwnership(): void {
    // If the write fails, the next change retries it, and the stored facts are conservative until then.
    void unattended(this.node.logger, "partition_facts_not_saved", () => this.ownershipChanged());
  }

  defineMetrics(metrics: Metrics): void {
    const { collector, suspects } = this;
    const about = "States that may be deleted ones";
    defineCounters(
      metrics,
      "collect",
      "Garbage collection of tombstones",
      () => collector.counters,
    );
    defineCounters(
      metrics,
      "trim",
      "Trimming of expired values",
      () => this.expiries.trimmer.counters,
    );
    defineCounters(
      metrics,
      "trim",
      "Trimmed records for other replicas",
      () => this.expiries.trimmed.counters,
    );
    defineCounters(metrics, "suspect", about, () => suspects.counters);
    metrics.gauge(
      "hutch_suspects_held",
      "Keys whose states are held back as possibly deleted",
      () => suspects.quarantine.held.count,
    );
  }

  /** Records which partitions this node holds, and since when. Resolves when that is durable. */
  ownershipChanged(): Promise<void> {
    const { layouts, self } = this.node.view;
    if (areSameLayouts(layouts, this.ranked)) return this.facts.saved();
    this.ranked = layouts;
    return this.facts.setRanks((partition) => {
      const ranks = layouts.map((layout) => replicaRank(layout, partition, self));
      const held = ranks.filter((rank) => rank >= 0);
      return Math.min(NO_RANK, ...held);
    });
  }
}
