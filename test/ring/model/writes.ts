/**
 * The acknowledged writes of the model, and the two invariants about them. A write is only the set of its holders. It
 * gets the smallest strict quorum, in one instant, and nothing repairs it.
 */
import { ownersIn } from "../../../src/cluster/local/view/cluster-view.ts";
import { type BucketName, BUCKETS, CHANGING, type Machine } from "./machine.ts";
import type { ModelCluster } from "./model-cluster.ts";
import { hasMajority } from "./model-handover.ts";
import type { ModelNode } from "./model-node.ts";

export interface Write {
  readonly partition: number;
  readonly bucket: BucketName;
  readonly holders: Set<string>;
  /**
   * With n = 1, a lost disk may cost the key (docs/reference/guarantees.md). It is then `forfeited`, unless a holder hears of
   * the removal before it has confirmed a layout without itself: that one has `kept` it, and must not drop it.
   */
  fate: "safe" | "forfeited" | "kept";
}

export class Writes {
  readonly all: Write[] = [];
  readonly #cluster: ModelCluster;

  constructor(cluster: ModelCluster) {
    this.#cluster = cluster;
  }

  heldBy(id: string): Write[] {
    return this.all.filter(({ holders }) => holders.has(id));
  }

  /** Does nothing without a quorum in each active layout. */
  write(node: ModelNode): void {
    const { dice } = this.#cluster;
    const { view } = node;
    const [partition, bucket] = [dice.below(view.layout.q), dice.pick(BUCKETS)];
    const n = node.copiesOf(bucket);
    const isQuorum = (ids: readonly string[]): boolean =>
      view.ownerSets(partition, n).every((set) => hasMajority(set, ids));
    let holders = view
      .holders(partition, n)
      .filter((id) => this.#cluster.accepts(node, id, partition, bucket));
    if (!view.isMember || !isQuorum(holders)) return;
    for (const spare of dice.shuffled(holders)) {
      const fewer = holders.filter((id) => id !== spare);
      if (isQuorum(fewer)) holders = fewer;
    }
    this.all.push({ partition, bucket, holders: new Set(holders), fate: "safe" });
  }

  /** Invariant 1. A replica that fences the reader, or does not replicate the key, is in none of its quorums. */
  checkReads(): void {
    const { machines, running } = this.#cluster;
    for (const reader of running.filter(({ view }) => view.isMember)) {
      const copies = { usual: reader.copiesOf("usual"), changing: reader.copiesOf(CHANGING) };
      for (const write of this.all) {
        const { partition, bucket, holders } = write;
        const owners = reader.view.owners(partition, copies[bucket]);
        let lackingCount = 0;
        for (const id of owners) if (!holders.has(id)) lackingCount++;
        if (lackingCount * 2 <= owners.length || write.fate !== "safe") continue;
        const lacking = owners.filter((id) => {
          const replica = machines.get(id)!.node;
          return !holders.has(id) && replica?.admits(reader) && replica.isOwner(partition, bucket);
        });
        if (!hasMajority(owners, lacking)) continue;
        const quorum = `${this.#names([reader.id])} reads from ${this.#names(lacking)}`;
        this.#cluster.fail(`a read misses a write: ${quorum}, ${this.#describe(write)}`);
      }
    }
  }

  /** Invariant 2. */
  drop(write: Write, { member }: Machine): void {
    if (write.holders.size === 1 && write.fate !== "forfeited")
      this.#cluster.fail(`the last copy is dropped: ${this.#describe(write)}`);
    write.holders.delete(member.id);
  }

  loseDisk({ member: { id } }: Machine): void {
    for (const write of this.all) {
      const isSole = (node: ModelNode): boolean =>
        node.view
          .ownerSets(write.partition, node.copiesOf(write.bucket))
          .some((set) => set.length === 1 && set[0] === id);
      if (this.#cluster.running.some(isSole)) write.fate = "forfeited";
      write.holders.delete(id);
    }
  }

  /** The node has just learned that a lost member is removed. */
  noteRemoval(node: ModelNode): void {
    const { trackers, absences } = node.view.state;
    if (absences.has(node.id)) return;
    const confirmed = trackers.newestAmong(trackers.of(node.id).syncAck);
    for (const write of this.heldBy(node.id)) {
      const owners = ownersIn(confirmed, write.partition, node.copiesOf(write.bucket));
      if (write.fate === "forfeited" && owners.includes(node.id)) write.fate = "kept";
    }
  }

  #describe({ bucket, partition, holders }: Write): string {
    return `partition ${partition} of "${bucket}" has it on ${this.#names([...holders])}`;
  }

  #names(ids: readonly string[]): string {
    return ids.map((id) => this.#cluster.machines.get(id)!.member.name).join();
  }
}
