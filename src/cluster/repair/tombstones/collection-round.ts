/**
 * The two phases of garbage collection for records of one partition with the same replicas (`tombstone-collector.ts`).
 */
import { assert } from "../../../base/assert.ts";
import { deathOf } from "../../../causality/retention.ts";
import type { NodeId } from "../../../gossip/member.ts";
import type { NodeWith } from "../../local/node/local-node.ts";
import type { CollectAnswers } from "./collect-answers.ts";
import {
  type CollectItem,
  type CollectStep,
  type CollectVerdict,
  COLLECT,
  collectVerdicts,
} from "./collect-messages.ts";
import type { DeadGroup, DeadRecord } from "./collection-scan.ts";
import { hear } from "../../peers/topics.ts";

type NodeParts = NodeWith<"id" | "peers" | "view">;

const CALL_TIMEOUT_MS = 10_000;
/** States that are sent to one replica at once. */
const SENDS_AT_ONCE_MAX = 32;

/** The linked clusters of a bucket, as tombstone garbage collection sees them (`links/links.ts`). */
export interface OtherClusters {
  /**
   * The records that every linked cluster has released: all its replicas have held exactly this state for long, or have
   * dropped it. Empty if one of the clusters does not confirm.
   */
  doneWith(bucket: string, records: readonly DeadRecord[]): Promise<readonly DeadRecord[]>;
}

export class CollectionRound {
  private readonly node: NodeParts;
  private readonly own: CollectAnswers;
  private readonly partition: number;
  private readonly layoutVersion: number;
  private readonly others: readonly NodeId[];
  private readonly isOwner: boolean;
  private readonly linkedBucket: string | undefined;
  private readonly elsewhere: OtherClusters | undefined;

  /** @param elsewhere consulted before a record of a linked bucket is dropped */
  constructor(
    node: NodeParts,
    own: CollectAnswers,
    partition: number,
    { n, linkedBucket }: Omit<DeadGroup, "records">,
    elsewhere: OtherClusters | undefined,
  ) {
    this.node = node;
    this.own = own;
    this.partition = partition;
    this.layoutVersion = node.view.layout.version;
    const owners = node.view.holders(partition, n);
    this.others = owners.filter((other) => other !== node.id);
    this.isOwner = this.others.length < owners.length;
    this.linkedBucket = linkedBucket;
    this.elsewhere = elsewhere;
  }

  /** Returns the number of records that were dropped from all their replicas. */
  async collect(records: readonly DeadRecord[]): Promise<number> {
    const { id, view } = this.node;
    if (!this.isOwner || !this.others.every((node) => view.isServing(node))) return 0;
    const own = await this.ask(id, "compare", records);
    const candidates = records.filter((_, i) => own[i] === "equal");
    const agreed = await this.keepAgreed(candidates, (node, some) => this.ensure(node, some));
    const free = await this.releasedElsewhere(agreed);
    assert(
      free.every(({ record }) => deathOf(record) < Infinity),
      "no live value is collected",
    );
    const dropped = await this.keepAgreed(free, (node, some) => this.ask(node, "drop", some));
    const gone = await this.ask(id, "drop", dropped);
    return gone.filter((verdict) => verdict === "gone").length;
  }

  /** Returns no records if the other clusters cannot be consulted. */
  private async releasedElsewhere(records: readonly DeadRecord[]): Promise<readonly DeadRecord[]> {
    if (this.linkedBucket === undefined || records.length === 0) return records;
    return (await this.elsewhere?.doneWith(this.linkedBucket, records)) ?? [];
  }

  /** For another cluster: has every replica either held the state for long or dropped it? */
  async isDoneWith(items: readonly CollectItem[]): Promise<readonly boolean[]> {
    const { id, view } = this.node;
    const owners = this.isOwner ? [id, ...this.others] : this.others;
    if (!owners.every((node) => view.isServing(node))) return items.map(() => false);
    const answers = await Promise.all(owners.map((node) => this.ask(node, "compare", items)));
    return items.map((_, i) => allAgree(answers, i));
  }

  /** The records for which every other replica responds `equal` or `gone`. */
  private async keepAgreed(
    records: readonly DeadRecord[],
    ask: (node: NodeId, records: readonly DeadRecord[]) => Promise<readonly CollectVerdict[]>,
  ): Promise<readonly DeadRecord[]> {
    if (records.length === 0) return records;
    const answers = await Promise.all(this.others.map((node) => ask(node, records)));
    return records.filter((_, i) => allAgree(answers, i));
  }

  /** Phase 1 at one replica. Records that it lacks are sent to it once, and compared again. */
  private async ensure(
    node: NodeId,
    records: readonly DeadRecord[],
  ): Promise<readonly CollectVerdict[]> {
    const verdicts = [...(await this.ask(node, "compare", records))];
    const missing = records.filter((_, i) => verdicts[i] === "other");
    if (missing.length === 0) return verdicts;
    await this.send(node, missing);
    const again = await this.ask(node, "compare", missing);
    let at = 0;
    return verdicts.map((verdict) => (verdict === "other" ? again[at++]! : verdict));
  }

  /** Failures are ignored, because the next comparison reveals them. */
  private async send(node: NodeId, records: readonly DeadRecord[]): Promise<void> {
    for (let at = 0; at < records.length; at += SENDS_AT_ONCE_MAX)
      await Promise.allSettled(
        records.slice(at, at + SENDS_AT_ONCE_MAX).map(({ internalKey, record }) => {
          const how = { purpose: "repair", isConditional: false, side: undefined } as const;
          const message = { kind: "merge", internalKey, record, ...how } as const;
          return this.node.peers.call(node, message, CALL_TIMEOUT_MS, "repair");
        }),
      );
  }

  private async ask(
    node: NodeId,
    what: "compare" | "drop",
    items: readonly CollectItem[],
  ): Promise<readonly CollectVerdict[]> {
    const { partition, layoutVersion } = this;
    if (items.length === 0) return [];
    const step: CollectStep = this.linkedBucket === undefined ? what : `${what}-linked`;
    const request = { step, layoutVersion, partition, items };
    if (node === this.node.id) return this.own.verdicts(request);
    const question = { topic: "collect", body: COLLECT.encode(request) } as const;
    const answer = collectVerdicts(items.length);
    const { peers } = this.node;
    const verdicts = await hear(peers, node, question, answer, CALL_TIMEOUT_MS, "repair");
    return verdicts ?? items.map(() => "later");
  }
}

/** @param at the index of the record in each response */
function allAgree(answers: readonly (readonly CollectVerdict[])[], at: number): boolean {
  return answers.every((verdicts) => verdicts[at] === "equal" || verdicts[at] === "gone");
}
