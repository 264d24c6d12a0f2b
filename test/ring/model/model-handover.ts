/** Stands in for `Handover`: it follows the real plan, but a push or a drop only changes the holders of writes. */
import { handoverPlan } from "../../../src/cluster/membership/layout/handover-plan.ts";
import { type BucketName, BUCKETS } from "./machine.ts";
import type { ModelCluster } from "./model-cluster.ts";
import type { ModelNode } from "./model-node.ts";
import type { Write } from "./writes.ts";

const PUSH_MS = 60;

export class ModelHandover {
  readonly #cluster: ModelCluster;
  readonly #node: ModelNode;

  constructor(cluster: ModelCluster, node: ModelNode) {
    this.#cluster = cluster;
    this.#node = node;
  }

  async run(_version: number, isWanted: () => boolean): Promise<boolean> {
    const node = this.#node;
    await node.work(PUSH_MS);
    if (!this.#pushFormerReplicas()) return false;
    const pushes = BUCKETS.flatMap((bucket) =>
      handoverPlan(node.view, [node.copiesOf(bucket)]).map((push) => ({ ...push, bucket })),
    );
    for (const [target, own] of Map.groupBy(pushes, (push) => push.target)) {
      await node.work(PUSH_MS);
      if (!isWanted()) return false;
      if (!own.every(({ partition, bucket }) => this.#push(partition, bucket, target)))
        return false;
    }
    return true;
  }

  /** The model has no hints. */
  async giveUpHints(): Promise<boolean> {
    return true;
  }

  async dropForeign(): Promise<void> {
    const { view, id } = this.#node;
    this.#drop((partition, n) => !view.holders(partition, n).includes(id));
  }

  async dropLeftOver(acknowledged: number): Promise<void> {
    const { view } = this.#node;
    if (view.isChanging)
      this.#drop((partition, n) => view.isForeignUpTo(acknowledged, partition, n));
  }

  get #held(): Write[] {
    return this.#cluster.writes.heldBy(this.#node.id);
  }

  #push(partition: number, bucket: BucketName, target: string): boolean {
    if (!this.#cluster.accepts(this.#node, target, partition, bucket)) return false;
    for (const write of this.#cluster.writes.all)
      if (write.partition === partition && write.bucket === bucket)
        if (write.holders.has(this.#node.id)) write.holders.add(target);
    return true;
  }

  /** As `StrandedRecords.pushFormerReplicas`. */
  #pushFormerReplicas(): boolean {
    const node = this.#node;
    const { view, id } = node;
    const absence = view.state.absences.get(id);
    if (absence === undefined) return true;
    return this.#held.every(({ partition, bucket, holders }) => {
      const n = node.copiesOf(bucket);
      if (!absence.partitions.includes(partition)) return true;
      if (view.nextOwners(partition, n).includes(id)) return true;
      const stored = view
        .holders(partition, n)
        .filter((target) => this.#cluster.accepts(node, target, partition, bucket));
      for (const target of stored) holders.add(target);
      return view
        .ownerSets(partition, n)
        .map((set) => set.filter((owner) => view.planned.has(owner)))
        .every((set) => set.length === 0 || hasMajority(set, stored));
    });
  }

  #drop(isForeign: (partition: number, n: number) => boolean): void {
    for (const write of this.#held)
      if (isForeign(write.partition, this.#node.copiesOf(write.bucket)))
        this.#cluster.writes.drop(write, this.#node.machine);
  }
}

export function hasMajority(set: readonly string[], nodes: readonly string[]): boolean {
  return set.filter((id) => nodes.includes(id)).length * 2 > set.length;
}
