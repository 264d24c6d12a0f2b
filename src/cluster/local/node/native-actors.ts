/** Distinguishes the versions that this cluster has assigned from those that came with a backup or an import. */
import { type Actor, joinActor, nodeOf } from "../../../causality/actor.ts";
import { isInitial, isInitialOf } from "../../../causality/initial-parts.ts";
import { clusterWideNode } from "../../../causality/timeline.ts";
import type { NodeWith } from "./local-node.ts";

type NodeParts = NodeWith<"ports" | "data" | "view">;

export class NativeActors {
  readonly #node: NodeParts;
  readonly #timeline: string;
  readonly #rewriter: string;
  readonly #copier: string;

  constructor(node: NodeParts) {
    this.#node = node;
    this.#timeline = clusterWideNode("timeline", node.data.originId);
    this.#rewriter = clusterWideNode("rewriter", node.data.originId);
    this.#copier = clusterWideNode("copier", node.data.originId);
  }

  has(actor: Actor): boolean {
    const id = nodeOf(actor);
    const { members, removed } = this.#node.view.state;
    if (isInitial({ actor })) {
      const writers = [...members.keys(), ...removed.keys(), this.#rewriter];
      if (writers.some((writer) => isInitialOf(actor, writer))) return true;
    }
    return members.has(id) || removed.has(id) || id === this.#timeline || id === this.#rewriter;
  }

  /** An unused actor for saved values that become new writes of this cluster. */
  newRewriter(): Actor {
    return joinActor(this.#rewriter, this.#node.ports.random.u32());
  }

  /** An unused actor for a restored large value, which still counts as a value of its backup. */
  newCopier(): Actor {
    return joinActor(this.#copier, this.#node.ports.random.u32());
  }
}
