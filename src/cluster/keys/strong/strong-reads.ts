/**
 * Linearizable reads, at any node. A read returns the version that a majority of the replicas holds without having
 * promised a later term. If they differ, or the value has expired by this node's clock, the leader confirms the state.
 */
import { EMPTY_BYTES } from "../../../base/bytes.ts";
import { attempt, HutchError } from "../../../base/errors.ts";
import { hasExpired } from "../../../causality/expired.ts";
import type { Dotted } from "../../../causality/record.ts";
import type { NodeId } from "../../../gossip/member.ts";
import { stateDigest } from "../../../kernels/kernels.ts";
import { type OwnerSets, type Told, agreedOn, isMajority } from "../../../quorum/agreement.ts";
import type { KeyPlace } from "../../local/buckets/bucket-properties.ts";
import type { NodeWith } from "../../local/node/local-node.ts";
import type { StrongOwners } from "./owners.ts";
import { type Heard, ROUND_MS_MAX } from "./round.ts";
import { type Leader, holdersOf } from "./leader.ts";
import { type Promised, NO_PROMISE } from "../../local/replica/terms.ts";
import { LeaderRoute, type RequestSource } from "./leader-route.ts";
import type { StrongCopy } from "./strong-copy.ts";
import {
  type DurableReply,
  type ReplicaReply,
  REPLICA_REPLY,
  STRONG_QUESTION,
} from "./strong-messages.ts";

type NodeParts = NodeWith<"id" | "clock" | "cluster" | "nowMs">;

interface Shown extends Told {
  readonly single: Dotted | undefined;
}

export class StrongReads {
  private readonly node: NodeParts;
  private readonly copies: StrongCopy;
  private readonly owners: StrongOwners;
  private readonly leader: Leader;

  constructor(copies: StrongCopy, owners: StrongOwners, leader: Leader) {
    this.node = copies.node;
    this.copies = copies;
    this.owners = owners;
    this.leader = leader;
  }

  /** The committed state of the key; `undefined` if it was never written. */
  async certain(place: KeyPlace, deadlineMonoMs: number): Promise<Dotted | undefined> {
    const agreed = await this.agreed(place, this.owners.setsOf(place), deadlineMonoMs);
    const isOver = agreed?.single !== undefined && this.isOver(agreed.single);
    if (agreed !== undefined && !isOver) return agreed.single;
    return this.settle(place, "client", deadlineMonoMs);
  }

  /** Has the leader confirm the state of the key. */
  async settle(
    place: KeyPlace,
    source: RequestSource,
    deadlineMonoMs: number,
  ): Promise<Dotted | undefined> {
    const route = new LeaderRoute(this.copies, place, source, deadlineMonoMs);
    return route.follow((node, timeoutMs) =>
      node === this.node.id
        ? this.settleHere(place, deadlineMonoMs)
        : this.askLeader(place, node, route.isPassedOn, timeoutMs),
    );
  }

  private async settleHere(place: KeyPlace, deadlineMonoMs: number): Promise<Dotted | undefined> {
    const sets = this.owners.setsOf(place);
    return (await this.leader.settle({ place, sets, deadlineMonoMs }))?.single;
  }

  private async askLeader(
    place: KeyPlace,
    node: NodeId,
    isPassedOn: boolean,
    timeoutMs: number,
  ): Promise<Dotted | undefined> {
    const { internalKey } = place;
    const question = STRONG_QUESTION.encode({ kind: "settle", isPassedOn, internalKey });
    const { record } = REPLICA_REPLY.decode(
      await this.owners.call(node, question, timeoutMs, "client"),
    );
    return record && this.copies.versionIn(place, record);
  }

  /** The latest promise among the replicas that respond, for diagnostics. */
  async promised(place: KeyPlace, deadlineMonoMs: number): Promise<Promised> {
    const sets = this.owners.setsOf(place);
    const heard = await this.look(place, holdersOf(sets), deadlineMonoMs);
    let latest = NO_PROMISE;
    for (const { promised } of heard.values()) if (promised.term > latest.term) latest = promised;
    return latest;
  }

  private isOver({ payload }: Dotted): boolean {
    return hasExpired(payload, this.node.nowMs());
  }

  /**
   * Normally asks two of three replicas, this node first if it is one. The others are asked only if these differ. If a
   * majority has responded and one of the others stands aside, the leader decides sooner than that slow replica would.
   */
  private async agreed(
    place: KeyPlace,
    sets: OwnerSets,
    deadlineMonoMs: number,
  ): Promise<Shown | undefined> {
    const { clock } = this.node;
    const { aside } = this.node.cluster;
    const startedMs = clock.monoMs();
    const candidates = this.node.cluster.health.quickestFirst(holdersOf(sets));
    const first = this.askedFirst(candidates, sets);
    const answers: Shown[] = [];
    for (const asked of [first, candidates.filter((node) => !first.includes(node))]) {
      if (asked.length === 0) break;
      if (answers.length === first.length && asked.some((node) => aside.has(node))) break;
      const heard = await this.look(place, asked, deadlineMonoMs);
      for (const [from, word] of heard) answers.push(this.shownIn(place, from, word));
      const agreed = agreedOn(sets, answers);
      if (agreed !== undefined)
        return clock.monoMs() - startedMs > ROUND_MS_MAX ? undefined : agreed;
    }
    return undefined;
  }

  /** During a layout change, a new replica may lack the key, so all are asked that do not stand aside. */
  private askedFirst(candidates: readonly NodeId[], sets: OwnerSets): readonly NodeId[] {
    if (sets.length === 1) return candidates.slice(0, (candidates.length >> 1) + 1);
    const isFit = (node: NodeId): boolean => !this.node.cluster.aside.has(node);
    return isMajority(sets, isFit) ? candidates.filter(isFit) : candidates;
  }

  /** A replica with the same version as this node does not send its record. */
  private async look(
    place: KeyPlace,
    asked: readonly NodeId[],
    deadlineMonoMs: number,
  ): Promise<Heard> {
    const { id } = this.node;
    const { internalKey } = place;
    const own = asked.includes(id) ? this.shownHere(place) : undefined;
    const record = own?.word.record;
    const knownDigest = record === undefined ? EMPTY_BYTES : stateDigest(record);
    const question = { kind: "look", internalKey, knownDigest } as const;
    const isEnough = (heard: Heard): boolean => heard.size === asked.length;
    const heard = await this.owners.ask(question, asked, isEnough, deadlineMonoMs, own);
    const whole = new Map<NodeId, ReplicaReply>();
    for (const [owner, word] of heard) whole.set(owner, word.isSame ? { ...word, record } : word);
    return whole;
  }

  /** Returns `undefined` if this node may not vote, or has lost the key. The other replicas must then suffice. */
  private shownHere(place: KeyPlace): DurableReply | undefined {
    return attempt(HutchError, () => this.copies.show(place));
  }

  private shownIn(place: KeyPlace, from: NodeId, { vouches, record }: ReplicaReply): Shown {
    const single = record && this.copies.versionIn(place, record);
    return { from, counter: single?.counter ?? 0, vouches, single };
  }
}
