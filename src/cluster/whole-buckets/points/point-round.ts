/** Asks several nodes for their part in a recovery point, under one view, and remembers why some have not responded. */
import { HutchError, messageOf } from "../../../base/errors.ts";
import type { NodeId } from "../../../gossip/member.ts";
import { quorumOf } from "../../../quorum/parse-consistency.ts";
import type { ReplicaCount } from "../../local/buckets/replica-count.ts";
import type { LocalNode } from "../../local/node/local-node.ts";
import type { ClusterView } from "../../local/view/cluster-view.ts";
import { ask, isExpected, survey } from "../../peers/topics.ts";
import type { PointAnswers } from "./point-answers.ts";
import { POINT_QUESTION, type PointQuestion } from "./point-messages.ts";

const TIMEOUT_MS = 5000;
/** An error message explains this many nodes. */
const NAMED_NODES_MAX = 5;

export class PointRound {
  readonly node: LocalNode;
  readonly view: ClusterView;
  readonly #own: PointAnswers;
  readonly #failures = new Map<NodeId, string>();

  constructor(node: LocalNode, own: PointAnswers) {
    this.node = node;
    this.view = node.view;
    this.#own = own;
  }

  /** A node that fails is missing from the result. Throws `too-old`. */
  ask<Answer>(
    nodes: Iterable<NodeId>,
    questionFor: (node: NodeId) => PointQuestion,
    decode: (body: Uint8Array) => Answer,
  ): Promise<ReadonlyMap<NodeId, Answer>> {
    return survey([...nodes], async (node) => {
      try {
        return decode(await this.#call(node, questionFor(node)));
      } catch (thrown) {
        if (!isExpected(thrown)) throw thrown;
        if (thrown instanceof HutchError && thrown.code === "too-old")
          throw tooOld("replicas have been restored or rolled back since the previous one");
        this.#failures.set(node, messageOf(thrown));
        return undefined;
      }
    });
  }

  #call(node: NodeId, question: PointQuestion): Promise<Uint8Array> {
    const { id, cluster, work } = this.node;
    if (node === id) return work.inTime(this.#own.answer(question), TIMEOUT_MS);
    if (!this.view.isUp(node)) throw new HutchError("unavailable", "it is down");
    const body = POINT_QUESTION.encode(question);
    return ask(cluster.relay, node, { topic: "point", body }, TIMEOUT_MS, "client");
  }

  /** Whether these nodes intersect every quorum of every partition. */
  hasQuorums(heard: ReadonlyMap<NodeId, unknown>, copies: ReplicaCount): boolean {
    for (let partition = 0; partition < this.view.layout.q; partition++) {
      const owners = this.view.owners(partition, copies);
      if (owners.filter((owner) => heard.has(owner)).length < quorumOf(owners.length)) return false;
    }
    return true;
  }

  unavailable(): HutchError {
    const reasons = [...this.#failures]
      .slice(0, NAMED_NODES_MAX)
      .map(([node, reason]) => `${this.view.nameOf(node)}: ${reason}`);
    return new HutchError(
      "unavailable",
      `Cannot read all changes: too few replicas have responded (${reasons.join(", ")}); ` +
        "retry when a quorum of each partition is up",
    );
  }
}

export function tooOld(why: string): HutchError {
  return new HutchError("too-old", `Cannot add a recovery point: ${why}`);
}
