/** Asks the owners of strong keys, and waits until enough have answered. */
import type { NodeId } from "../../gossip/member.ts";
import type { Timer } from "../../ports/clock.ts";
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
 * What an owner said is believed for so long. An owner that has forgotten what it promised waits for longer than that
 * before it speaks again.
 */
export const ROUND_MS_MAX = 3000;

export type Heard = ReadonlyMap<NodeId, ReplicaReply>;

const NOTHING: Heard = new Map();

export class StrongOwners {
  private readonly node: LocalNode;

  constructor(node: LocalNode) {
    this.node = node;
  }

  /** In each active layout. */
  setsOf({ bucket, partition }: KeyPlace): OwnerSets {
    const { view } = this.node;
    return view.ownerSets(partition, view.copiesOf(bucket));
  }

  /**
   * What `owners` say, as soon as `isEnough`, or when nobody else will answer. Nothing where that took too long to be
   * believed.
   *
   * @param own what this node says itself, if it is asked, too
   * @param missed hears of each other owner that does not answer, also later
   */
  async ask(
    question: StrongQuestion,
    owners: readonly NodeId[],
    isEnough: (heard: Heard) => boolean,
    deadlineMonoMs: number,
    own?: Promise<ReplicaReply>,
    missed?: (owner: NodeId) => void,
  ): Promise<Heard> {
    const { clock, id } = this.node;
    own?.catch(() => undefined); // it may fail when nobody waits for it any more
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
    let timer: Timer | undefined;
    await new Promise<void>((resolve) => {
      // Our own disk may be slow, or hang: then a read goes on to the owners that are left.
      const ownMs = question.kind === "look" && owners.length > 1 ? timeoutMs : leftMs;
      if (own !== undefined) timer = clock.after(ownMs, resolve);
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
    timer?.cancel();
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

  /** Rejects where there is no answer, or a refusal. */
  call(owner: NodeId, body: Uint8Array, timeoutMs: number): Promise<Uint8Array> {
    return ask(this.node.peers, owner, { topic: "strong", body }, timeoutMs, "replica");
  }

  async termsOf(owner: NodeId, question: StrongQuestion): Promise<KeptTerms> {
    return KEPT_TERMS.decode(
      await this.call(owner, STRONG_QUESTION.encode(question), ROUND_MS_MAX),
    );
  }
}
