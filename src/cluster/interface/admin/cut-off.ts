/**
 * Decides whether this node is cut off, so that its clients are better served by another one: it has been in a
 * minority (`minority.ts`) for a while.
 *
 * Invariants:
 * - Of the two sides of a partition, at most one is cut off.
 * - Only membership counts. Failed requests do not, or an overload would close every node.
 */
import type { NodeWith } from "../../local/node/local-node.ts";
import { isInMinority } from "../../local/view/minority.ts";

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
