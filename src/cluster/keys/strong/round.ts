/**
 * One request to the replicas of a strong key, from its sending until enough of them have responded.
 *
 * Invariants:
 *   - The tally is told once, and its responses do not change afterwards.
 *   - A round that has ended holds nothing of its operation, however long the last replica takes.
 */
import { EMPTY_BYTES } from "../../../base/bytes.ts";
import { attempt } from "../../../base/errors.ts";
import { DecodeError } from "../../../base/encoding/byte-reader.ts";
import type { Waiter } from "../../../base/concurrency/waiter.ts";
import type { NodeId } from "../../../gossip/member.ts";
import { storedContentOf } from "../../../storage/store.ts";
import type { NodeWith } from "../../local/node/local-node.ts";
import type { Expiring } from "../../peers/pacing/deadlines.ts";
import type { PeerReply, StrongMessage } from "../../peers/peer-messages.ts";
import { timeoutForBytes, timeoutForReading } from "../../peers/transfer-time.ts";
import {
  type DurableReply,
  type ReplicaReply,
  type StrongQuestion,
  REPLICA_REPLY,
  STRONG_QUESTION,
} from "./strong-messages.ts";

type NodeParts = NodeWith<
  "id" | "config" | "clock" | "peers" | "events" | "buckets" | "work" | "cluster"
>;

/**
 * A replica's response is valid for this long. A replica that has lost its promises waits longer than this before it
 * responds again.
 */
export const ROUND_MS_MAX = 3000;

export type Heard = ReadonlyMap<NodeId, ReplicaReply>;

const NOTHING: Heard = new Map();

/** The operation that counts the responses of a round. No method throws. */
export interface Tally {
  /** A tally with this method keeps the responses and checks their age itself, and `heard` stays empty. */
  take?(owner: NodeId, word: ReplicaReply): void;
  isEnough(heard: Heard): boolean;
  /** Called when `isEnough` holds or no more can come. A round that took too long has no valid responses. */
  ended(heard: Heard): void;
}

export class Round implements Expiring {
  slot = -1;
  /** The end of the wait for the local disk. Requests to other nodes have their own timeouts. */
  deadlineMonoMs: number;
  readonly #node: NodeParts;
  readonly #startedMs: number;
  #heard: Map<NodeId, ReplicaReply> | undefined = undefined;
  #tally: Tally | undefined;
  #openCount = 0;
  /** The key of an `accept`, which is repaired later at each replica that does not respond. */
  #writtenKey: Uint8Array | undefined = undefined;

  constructor(
    node: NodeParts,
    deadlineMonoMs: number,
    tally: Tally,
    nowMs: number = node.clock.monoMs(),
  ) {
    this.#node = node;
    this.#startedMs = nowMs;
    this.deadlineMonoMs = Math.min(this.#startedMs + ROUND_MS_MAX, deadlineMonoMs);
    this.#tally = tally;
  }

  /**
   * Either throws or tells the tally, possibly before it returns.
   *
   * @param own this node's response, which counts if it is among the `owners`
   */
  begin(question: StrongQuestion, owners: readonly NodeId[], own: DurableReply | undefined): void {
    const { id, peers, cluster } = this.#node;
    const { deadlines, storing } = this.#node.work;
    const timeoutMs = Math.min(this.#attemptMsOf(question), this.deadlineMonoMs - this.#startedMs);
    const isOwnAsked = own !== undefined && timeoutMs > 0 && owners.includes(id);
    if (!isOwnAsked) own?.durable?.catch(() => undefined);
    if (timeoutMs <= 0) return this.#end();
    if (question.kind === "accept") this.#writtenKey = question.internalKey;
    const request = requestOf(question);
    // Accepts that a majority can spare keep measuring a broken link. Promises tell its other end of a new leader.
    const way = owners.length > 2 && question.kind === "accept" ? peers : cluster.relay;
    // No reply arrives before `send` has returned.
    for (const owner of owners) {
      if (owner === id) continue;
      this.#openCount++;
      way.send(owner, request, timeoutMs, "replica", new PeerVote(this, owner));
    }
    // The local disk may be slow or hang. A read then continues with the remaining replicas.
    if (question.kind === "look" && owners.length > 1)
      this.deadlineMonoMs = this.#startedMs + timeoutMs;
    if (own !== undefined) deadlines.add(this);
    if (isOwnAsked) {
      this.#openCount++;
      if (own.durable === undefined) this.count(id, own.word);
      else storing.add(own.durable, new OwnVote(this, id, own.word));
    } else if (this.#openCount === 0) this.#end();
  }

  #attemptMsOf(question: StrongQuestion): number {
    const { replicaTimeoutMs } = this.#node.config;
    if (question.kind === "accept")
      return timeoutForBytes(replicaTimeoutMs, question.record.length);
    if (question.kind !== "look" && question.kind !== "promise" && question.kind !== "compare")
      return replicaTimeoutMs;
    const { bucket } = this.#node.buckets.locate(question.internalKey);
    return timeoutForReading(replicaTimeoutMs, bucket.properties);
  }

  /** @param word `undefined` if the replica has failed, has refused, or has not responded */
  count(owner: NodeId, word: ReplicaReply | undefined): void {
    const internalKey = this.#writtenKey;
    if (word === undefined && internalKey !== undefined && owner !== this.#node.id)
      this.#node.events.unacknowledged.tell({ owner, internalKey });
    if (this.#tally === undefined) return;
    if (word !== undefined) {
      if (this.#tally.take !== undefined) this.#tally.take(owner, word);
      else (this.#heard ??= new Map()).set(owner, word);
    }
    if (--this.#openCount === 0 || this.#tally.isEnough(this.#heard ?? NOTHING)) this.#end();
  }

  expire(): void {
    this.#end();
  }

  #end(): void {
    const { clock } = this.#node;
    const { deadlines } = this.#node.work;
    const tally = this.#tally;
    this.#tally = undefined;
    deadlines.remove(this);
    tally?.ended(
      this.#heard === undefined || clock.monoMs() - this.#startedMs > ROUND_MS_MAX
        ? NOTHING
        : this.#heard,
    );
  }
}

function requestOf(question: StrongQuestion): StrongMessage {
  const request = { kind: "strong", body: STRONG_QUESTION.encode(question) } as const;
  if (question.kind !== "accept") return request;
  const content = storedContentOf(question.record);
  if (content === undefined) return request;
  return {
    ...request,
    content,
    bareBody: STRONG_QUESTION.encode({ ...question, record: EMPTY_BYTES }),
  };
}

class PeerVote implements Waiter<PeerReply> {
  readonly #round: Round;
  readonly #owner: NodeId;

  constructor(round: Round, owner: NodeId) {
    this.#round = round;
    this.#owner = owner;
  }

  resolve(reply: PeerReply): void {
    if (reply.kind !== "strong") return this.reject();
    const word = attempt(DecodeError, () => REPLICA_REPLY.decode(reply.body));
    this.#round.count(this.#owner, word);
  }

  reject(): void {
    this.#round.count(this.#owner, undefined);
  }
}

/** Waits for the local disk. */
class OwnVote implements Waiter<unknown> {
  readonly #round: Round;
  readonly #owner: NodeId;
  readonly #word: ReplicaReply;

  constructor(round: Round, owner: NodeId, word: ReplicaReply) {
    this.#round = round;
    this.#owner = owner;
    this.#word = word;
  }

  resolve(): void {
    this.#round.count(this.#owner, this.#word);
  }

  reject(): void {
    this.#round.count(this.#owner, undefined);
  }
}
