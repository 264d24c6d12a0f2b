/**
 * Linearizable reads, at any node. A read returns the version that a majority of the replicas holds without having
 * promised a later term. If they differ, or the value has expired by this node's clock, the leader confirms the state.
 */
import { type Waiter, promised, settle } from "../../../base/concurrency/waiter.ts";
import { EMPTY_BYTES, equalBytes } from "../../../base/bytes.ts";
import { attempt, HutchError } from "../../../base/errors.ts";
import { hasExpired } from "../../../causality/expired.ts";
import type { Dotted } from "../../../causality/record.ts";
import type { NodeId } from "../../../gossip/member.ts";
import { type OwnerSets, type Told, agreedOn, isMajority } from "../../../quorum/agreement.ts";
import type { KeyPlace } from "../../local/buckets/bucket-properties.ts";
import type { LocalNode } from "../../local/node/local-node.ts";
import { isDigested } from "../request/known-digest.ts";
import type { StrongOwners } from "./owners.ts";
import { type Tally, ROUND_MS_MAX, Round } from "./round.ts";
import { type Leader, holdersOf } from "./leader.ts";
import { type Promised, NO_PROMISE } from "../../local/replica/terms.ts";
import { type RequestSource, askLeaders } from "./leader-route.ts";
import type { ShownCopy, StrongCopy } from "./strong-copy.ts";
import {
  type ReplicaReply,
  type StrongQuestion,
  REPLICA_REPLY,
  STRONG_QUESTION,
  versionNameOf,
} from "./strong-messages.ts";

interface Shown extends Told {
  readonly single: Dotted | undefined;
}

export class StrongReads {
  readonly node: LocalNode;
  readonly copies: StrongCopy;
  private readonly owners: StrongOwners;
  private readonly leader: Leader;

  constructor(copies: StrongCopy, owners: StrongOwners, leader: Leader) {
    this.node = copies.node;
    this.copies = copies;
    this.owners = owners;
    this.leader = leader;
  }

  /** The committed state of the key; `undefined` if it was never written. */
  certain(place: KeyPlace, deadlineMonoMs: number): Promise<Dotted | undefined> {
    return promised((waiter) => this.begin(place, deadlineMonoMs, waiter));
  }

  /**
   * The committed state, if this node is the only replica in every layout and has nothing to wait for. It passes the
   * checks of a round, and its value is valid until the next `await`.
   */
  atOnce(place: KeyPlace): ShownCopy | undefined {
    const { node, copies } = this;
    for (const set of this.owners.setsOf(place))
      if (set.length !== 1 || set[0] !== node.id) return undefined;
    if (!copies.isCached(place)) return undefined;
    const own = attempt(HutchError, () => copies.show(place, true));
    if (own === undefined || own.durable !== undefined || !own.word.vouches) return undefined;
    return isUnexpired(node, own.single) ? own : undefined;
  }

  /** `certain` for a waiter. */
  begin(place: KeyPlace, deadlineMonoMs: number, waiter: Waiter<Dotted | undefined>): void {
    new MajorityRead(this, place, this.owners.setsOf(place), deadlineMonoMs, waiter).begin();
  }

  /** Has the leader confirm the state of the key. */
  async settle(
    place: KeyPlace,
    source: RequestSource,
    deadlineMonoMs: number,
  ): Promise<Dotted | undefined> {
    return askLeaders(this.copies, place, source, deadlineMonoMs, (node, timeoutMs, mustLead) =>
      node === this.node.id
        ? this.settleHere(place, deadlineMonoMs)
        : this.askLeader(place, node, mustLead, timeoutMs),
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
    const asked = holdersOf(this.owners.setsOf(place));
    const own = shownHere(this.copies, place, asked);
    const heard = await this.owners.ask(
      lookAt(place, own),
      asked,
      () => false,
      deadlineMonoMs,
      own,
    );
    let latest = NO_PROMISE;
    for (const { promised } of heard.values()) if (promised.term > latest.term) latest = promised;
    return latest;
  }
}

/**
 * Normally asks two of three replicas, this node first if it is one. The others are asked only if these differ. If a
 * majority has responded and one of the others stands aside, the leader decides sooner than that slow replica would.
 */
class MajorityRead implements Tally {
  readonly #reads: StrongReads;
  readonly #place: KeyPlace;
  readonly #sets: OwnerSets;
  readonly #deadlineMonoMs: number;
  readonly #waiter: Waiter<Dotted | undefined>;
  readonly #startedMs: number;
  readonly #candidates: readonly NodeId[];
  readonly #first: readonly NodeId[];
  readonly #answers: Shown[] = [];
  /** This node's copy in the current round. */
  #own: ShownCopy | undefined = undefined;
  /** The error of a malformed record, which is reported when its round has ended. */
  #failure: unknown = undefined;
  #hasAskedAll: boolean = false;

  constructor(
    reads: StrongReads,
    place: KeyPlace,
    sets: OwnerSets,
    deadlineMonoMs: number,
    waiter: Waiter<Dotted | undefined>,
  ) {
    const { clock, cluster } = reads.node;
    this.#reads = reads;
    this.#place = place;
    this.#sets = sets;
    this.#deadlineMonoMs = deadlineMonoMs;
    this.#waiter = waiter;
    this.#startedMs = clock.monoMs();
    this.#candidates = cluster.health.quickestFirst(holdersOf(sets), this.#startedMs);
    this.#first = this.#askedFirst(this.#candidates, sets);
  }

  begin(): void {
    this.#ask(this.#first, this.#startedMs);
  }

  /** During a layout change, a new replica may lack the key, so all are asked that do not stand aside. */
  #askedFirst(candidates: readonly NodeId[], sets: OwnerSets): readonly NodeId[] {
    if (sets.length === 1) return candidates.slice(0, (candidates.length >> 1) + 1);
    const isFit = (node: NodeId): boolean => !this.#reads.node.cluster.aside.has(node);
    return isMajority(sets, isFit) ? candidates.filter(isFit) : candidates;
  }

  #ask(asked: readonly NodeId[], nowMs?: number): void {
    const { node, copies } = this.#reads;
    const own = shownHere(copies, this.#place, asked);
    this.#own = own;
    new Round(node, this.#deadlineMonoMs, this, nowMs).begin(lookAt(this.#place, own), asked, own);
  }

  /** A round waits for all replicas that it has asked. */
  isEnough(): boolean {
    return false;
  }

  ended(): void {
    if (this.#failure !== undefined) return this.#waiter.reject(this.#failure);
    let agreed: Shown | undefined;
    try {
      agreed = agreedOn(this.#sets, this.#answers);
      if (agreed === undefined) return this.#askOthers();
      if (!this.#isCurrent(agreed)) return this.#askLeader();
    } catch (thrown) {
      return this.#waiter.reject(thrown);
    }
    this.#waiter.resolve(agreed.single);
  }

  take(from: NodeId, word: ReplicaReply): void {
    try {
      const single = this.#versionIn(word);
      this.#answers.push({ from, counter: single?.counter ?? 0, vouches: word.vouches, single });
    } catch (thrown) {
      this.#failure = thrown;
    }
  }

  /** A record that equals this node's is not decoded again. */
  #versionIn({ isSame, record }: ReplicaReply): Dotted | undefined {
    const known = this.#own?.word.record;
    if (isSame || record === known || (record && known && equalBytes(record, known)))
      return this.#own?.single;
    return record && this.#reads.copies.versionIn(this.#place, record);
  }

  /** The responses are still valid, and the value has not expired. */
  #isCurrent({ single }: Shown): boolean {
    const { node } = this.#reads;
    if (node.clock.monoMs() - this.#startedMs > ROUND_MS_MAX) return false;
    return isUnexpired(node, single);
  }

  #askOthers(): void {
    const { aside } = this.#reads.node.cluster;
    const first = this.#first;
    const others = this.#candidates.filter((node) => !first.includes(node));
    const isSlow = this.#answers.length === first.length && others.some((node) => aside.has(node));
    if (this.#hasAskedAll || others.length === 0 || isSlow) return this.#askLeader();
    this.#hasAskedAll = true;
    this.#ask(others);
  }

  #askLeader(): void {
    settle(this.#waiter, this.#reads.settle(this.#place, "client", this.#deadlineMonoMs));
  }
}

function isUnexpired(node: LocalNode, single: Dotted | undefined): boolean {
  if (single === undefined || single.payload.expiresAtMs === 0) return true;
  return !hasExpired(single.payload, node.nowMs());
}

/** Returns `undefined` if this node is not asked, may not vote, or has lost the key. The others must then suffice. */
function shownHere(
  copies: StrongCopy,
  place: KeyPlace,
  asked: readonly NodeId[],
): ShownCopy | undefined {
  return asked.includes(copies.node.id) ? attempt(HutchError, () => copies.show(place)) : undefined;
}

function lookAt({ internalKey }: KeyPlace, own: ShownCopy | undefined): StrongQuestion {
  // A short record is simply sent.
  const known = isDigested(own?.word.record) ? own.single : undefined;
  return { kind: "look", internalKey, knownVersion: known ? versionNameOf(known) : EMPTY_BYTES };
}
