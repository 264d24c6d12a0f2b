/**
 * The nodes that ask to replace a member which is up. Such a node waits, and takes the member's place as soon as that
 * is down, even for a restart. That may be wanted, but `--replace` may also name the wrong member, so it is reported.
 */
import type { EarlyReplacement } from "../../../administration/findings.ts";
import { HutchError } from "../../../base/errors.ts";
import type { NodeId } from "../../../gossip/member.ts";
import type { LayoutMember } from "../../../ring/layout.ts";
import type { NodeWith } from "../../local/node/local-node.ts";
import { selectorOf } from "./namesakes.ts";

type NodeParts = NodeWith<"clock" | "view">;

/** A waiting node asks every second. */
const FORGET_AFTER_MS = 5000;
/** Further nodes are refused alike, but not reported. */
const REMEMBERED_MAX = 16;

interface Request {
  readonly name: string;
  readonly replaced: NodeId;
  readonly askedMs: number;
}

export class EarlyReplacements {
  readonly #node: NodeParts;
  readonly #requests = new Map<NodeId, Request>();

  constructor(node: NodeParts) {
    this.#node = node;
  }

  /** Notes the request, and returns the error that the waiting node logs. */
  refuse({ id, name }: LayoutMember, replaced: NodeId): HutchError {
    const { clock, view } = this.#node;
    this.#forgetOld();
    if (this.#requests.size < REMEMBERED_MAX || this.#requests.has(id))
      this.#requests.set(id, { name, replaced, askedMs: clock.monoMs() });
    return new HutchError(
      "node-alive",
      `Cannot replace node "${selectorOf(view, replaced)}": it is up; if --replace names the wrong member, stop ` +
        "this node now, because it takes that member's place as soon as the member is down, even for a restart",
      { retry: "safe", data: { isPostponed: true } },
    );
  }

  waiting(): EarlyReplacement[] {
    this.#forgetOld();
    return [...this.#requests.values()].map(({ name, replaced }) => ({
      name,
      replaces: selectorOf(this.#node.view, replaced),
    }));
  }

  #forgetOld(): void {
    const { clock, view } = this.#node;
    for (const [id, { replaced, askedMs }] of this.#requests)
      if (clock.monoMs() - askedMs > FORGET_AFTER_MS || !view.isUp(replaced))
        this.#requests.delete(id);
  }
}
