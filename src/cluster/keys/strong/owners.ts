/** Sends a request to the replicas of a strong key, and waits until enough have responded. */
import type { NodeId } from "../../../gossip/member.ts";
import type { OwnerSets } from "../../../quorum/agreement.ts";
import type { KeyPlace } from "../../local/buckets/bucket-properties.ts";
import type { LocalNode } from "../../local/node/local-node.ts";
import type { PeerPriority } from "../../peers/peer-messages.ts";
import { ask } from "../../peers/topics.ts";
import { type Heard, ROUND_MS_MAX, Round } from "./round.ts";
import {
  type DurableReply,
  type KeptTerms,
  type StrongQuestion,
  KEPT_TERMS,
  STRONG_QUESTION,
} from "./strong-messages.ts";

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

  /** A `Round` for code that uses promises. */
  ask(
    question: StrongQuestion,
    owners: readonly NodeId[],
    isEnough: (heard: Heard) => boolean,
    deadlineMonoMs: number,
    own?: DurableReply,
  ): Promise<Heard> {
    return new Promise((ended) =>
      new Round(this.node, deadlineMonoMs, { isEnough, ended }).begin(question, owners, own),
    );
  }

  /** Rejects if there is no response, or a refusal. */
  call(
    owner: NodeId,
    body: Uint8Array,
    timeoutMs: number,
    priority: PeerPriority = "replica",
  ): Promise<Uint8Array> {
    return ask(this.node.cluster.relay, owner, { topic: "strong", body }, timeoutMs, priority);
  }

  async termsOf(owner: NodeId, question: StrongQuestion): Promise<KeptTerms> {
    return KEPT_TERMS.decode(
      await this.call(owner, STRONG_QUESTION.encode(question), ROUND_MS_MAX),
    );
  }
}
