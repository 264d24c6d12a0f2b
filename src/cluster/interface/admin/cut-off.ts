/**
 * Decides whether this node is cut off, so that its clients are better served by another one.
 *
 * A node is in a minority if the members that it considers up are on fewer than half of the hosts, and also hold
 * fewer than half of the replicas. Either count alone would close the survivors of one large host or zone.
 *
 * Invariants:
 * - Of the two sides of a partition, at most one is cut off.
 * - Only membership counts. Failed requests do not, or an overload would close every node.
 */
import type { NodeId } from "../../../gossip/member.ts";
import type { NodeWith } from "../../local/node/local-node.ts";
import type { ClusterView } from "../../local/view/cluster-view.ts";

/** The verdict follows the view once that has been steady for this long. */
export const CUT_OFF_STEADY_MS = 2000;

type NodeParts = NodeWith<"clock" | "events" | "view">;

export class CutOff {
  readonly #node: NodeParts;
  #verdict = false;
  #isInMinority = false;
  #steadyAtMs = 0;

  constructor(node: NodeParts) {
    this.#node = node;
    node.events.viewChanged.on(() => this.#noteView());
    node.events.layoutsChanged.on(() => this.#noteView());
    this.#noteView();
  }

  get isCutOff(): boolean {
    if (this.#verdict === this.#isInMinority) return this.#verdict;
    if (this.#node.clock.monoMs() >= this.#steadyAtMs) this.#verdict = this.#isInMinority;
    return this.#verdict;
  }

  #noteView(): void {
    const isMinority = isInMinority(this.#node.view);
    if (isMinority === this.#isInMinority) return;
    this.#verdict = this.isCutOff;
    this.#isInMinority = isMinority;
    this.#steadyAtMs = this.#node.clock.monoMs() + CUT_OFF_STEADY_MS;
  }
}

function isInMinority(view: ClusterView): boolean {
  if (view.down.length === 0) return false;
  const { members, owners } = view.readLayout;
  const hostCount = (ids: readonly NodeId[]): number =>
    new Set(ids.map((id) => view.voters.of(id))).size;
  const all = members.map(({ id }) => id).filter((id) => view.planned.has(id));
  if (2 * hostCount(all.filter((id) => view.isUp(id))) >= hostCount(all)) return false;
  const areUp = members.map(({ id }) => view.isUp(id));
  return 2 * owners.filter((member) => areUp[member]).length < owners.length;
}
