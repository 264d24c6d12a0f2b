/** Sends a request to the replicas of a strong key, and waits until enough have responded. */
import type { NodeId } from "../../gossip/member.ts";
import type { OwnerSets } from "../../quorum/agreement.ts";
import type { KeyPlace } from "../buckets/bucket-properties.ts";
import { timeoutForBytes, timeoutForReading } from "../peers/transfer-time.ts";
import type { LocalNode } from "../node/local-node.ts";
import { ask } from "../peers/topics.ts";
import {
  type KeptTerms,
  type ReplicaReply,
  type StrongQuestion,
  KEPT_TERMS,
  REPLICA_REPLY,
  STRONG_QUESTION,
} from "./strong-messages.ts";

/**
 * A replica's response is valid for this long. A replica that has lost its promises waits longer than this before it
 * responds again.
 */
export const ROUND_MS_MAX = 3000;

export type Heard = ReadonlyMap<NodeId, ReplicaReply>;

const NOTHING: Heard = new Map();

export class StrongOwners {
  private readonly node: LocalNode;

  constructor(node: LocalNode) {
    this.node = node;
  }

  /** The replicas of the key in each active layout. */
  setsOf({ bucket, partition }: KeyPlace): OwnerSets {
    const { view } = this.node;
    return view.ownerSets(partition, view.copiesOf(bucket));
  }

  /**
   * Returns the responses of `owners` as soon as `isEnough` holds or no more can come. Returns none if the round took
   * too long for them to be valid.
   *
   * @param own this node's own response, if it is asked too
   * @param missed called for each other replica that does not respond, even after the round has ended
   */
  async ask(
    question: StrongQuestion,
    owners: readonly NodeId[],
    isEnough: (heard: Heard) => boolean,
    deadlineMonoMs: number,
    own?: Promise<ReplicaReply>,
    missed?: (owner: NodeId) => void,
  ): Promise<Heard> {
    const { clock, deadlines, id } = this.node;
    own?.catch(() => undefined); // it may fail after the round has ended
    const startedMs = clock.monoMs();
    const leftMs = Math.min(ROUND_MS_MAX, deadlineMonoMs - startedMs);
    const timeoutMs = Math.min(this.attemptMsOf(question), leftMs);
    if (timeoutMs <= 0) return NOTHING;
    const heard = new Map<NodeId, ReplicaReply>();
    const body = STRONG_QUESTION.encode(question);
    const words = owners.flatMap((owner) => {
      if (owner !== id) return [{ owner, word: this.wordOf(owner, body, timeoutMs) }];
      return own === undefined ? [] : [{ owner, word: own }];
    });
    let cancelAlarm: (() => void) | undefined;
    await new Promise<void>((resolve) => {
      // The local disk may be slow or hang. A read then continues with the remaining replicas.
      const ownMs = question.kind === "look" && owners.length > 1 ? timeoutMs : leftMs;
      if (own !== undefined) cancelAlarm = deadlines.alarm(startedMs + ownMs, resolve);
      let open = words.length;
      const ended = (): void => {
        open--;
        if (open === 0 || isEnough(heard)) resolve();
      };
      for (const { owner, word } of words)
        word.then(
          (said) => {
            heard.set(owner, said);
            ended();
          },
          () => {
            if (owner !== id) missed?.(owner);
            ended();
          },
        );
      if (open === 0) resolve();
    });
    cancelAlarm?.();
    return clock.monoMs() - startedMs > ROUND_MS_MAX ? NOTHING : new Map(heard);
  }

  private attemptMsOf(question: StrongQuestion): number {
    const { replicaTimeoutMs } = this.node.config;
    if (question.kind === "accept")
      return timeoutForBytes(replicaTimeoutMs, question.record.length);
    if (question.kind !== "look" && question.kind !== "promise") return replicaTimeoutMs;
    const { bucket } = this.node.locate(question.internalKey);
    return timeoutForReading(replicaTimeoutMs, bucket.properties);
  }

  private async wordOf(owner: NodeId, body: Uint8Array, timeoutMs: number): Promise<ReplicaReply> {
    return REPLICA_REPLY.decode(await this.call(owner, body, timeoutMs));
  }

  /** Rejects if there is no response, or a refusal. */
  call(owner: NodeId, body: Uint8Array, timeoutMs: number): Promise<Uint8Array> {
    return ask(this.node.peers, owner, { topic: "strong", body }, timeoutMs, "replica");
  }

  async termsOf(owner: NodeId, question: StrongQuestion): Promise<KeptTerms> {
    return KEPT_TERMS.decode(
      await this.call(owner, STRONG_QUESTION.encode(question), ROUND_MS_MAX),
    );
  }
}
