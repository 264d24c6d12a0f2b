/**
 * Tells the others what this node knows of layouts: at once to all that are up, in a large cluster to some, who tell
 * others by gossip. What they know better comes back with the answer.
 */
import { HutchError } from "../../base/errors.ts";
import type { NodeId } from "../../gossip/member.ts";
import type { LayoutState } from "../../ring/layout-state.ts";
import type { LocalNode } from "../node/local-node.ts";
import { ask } from "../peers/topics.ts";

const TELL_TIMEOUT_MS = 2000;
const TOLD_AT_ONCE_MAX = 32;

/** What `node` knows of layouts; settles when it is on disk and in use. */
export type LearnLayouts = (body: Uint8Array, node: NodeId) => Promise<void>;

export class LayoutSpread {
  private readonly node: LocalNode;
  private readonly learn: LearnLayouts;
  /** Nodes that gossip has told of, and that have not answered yet. */
  private readonly asked = new Set<NodeId>();
  private underWay: Promise<boolean> | undefined;
  private isNews = false;

  constructor(node: LocalNode, learn: LearnLayouts) {
    this.node = node;
    this.learn = learn;
  }

  /** Gossip has seen that `other` knows something else. */
  async differs(other: NodeId): Promise<void> {
    if (this.asked.has(other)) return;
    this.asked.add(other);
    await this.tellOne(other);
    this.asked.delete(other);
  }

  /** True when somebody knows it, or there is nobody else. Never rejects. */
  tell(): Promise<boolean> {
    this.isNews = true;
    this.underWay ??= this.tellAll().finally(() => (this.underWay = undefined));
    return this.underWay;
  }

  /** Gives members a state that this node does not use yet. Rejects with `layout-conflict` where none has taken it. */
  async entrust(state: LayoutState): Promise<void> {
    const answers = await Promise.all(this.targets().map((node) => this.tellOne(node, state)));
    if (answers.includes(true)) return;
    throw new HutchError(
      "layout-conflict",
      "Cannot apply the layout: this node is no member yet, and no member has answered; want it " +
        "applied again, or at a member",
      { retry: "safe" },
    );
  }

  /** News that come up meanwhile are told in another round. */
  private async tellAll(): Promise<boolean> {
    let isKnown = false;
    while (this.isNews) {
      this.isNews = false;
      const targets = this.targets();
      const answers = await Promise.all(targets.map((node) => this.tellOne(node)));
      // That nobody else is up proves nothing: it may be this node that is cut off.
      isKnown = this.node.view.others.length === 0 || answers.includes(true);
    }
    return isKnown;
  }

  private targets(): NodeId[] {
    const { view, random } = this.node;
    const up = view.others.filter((other) => view.isUp(other));
    if (up.length <= TOLD_AT_ONCE_MAX) return up;
    const first = random.u32() % up.length;
    return [...up.slice(first), ...up.slice(0, first)].slice(0, TOLD_AT_ONCE_MAX);
  }

  /**
   * Exchanges with one of those that seem to be down. A node that was removed while it was up hears nothing of the
   * others any more, takes them for down, and learns it in this way alone; one that has left has to be heard before it
   * ends. True when there was an answer.
   */
  async askOneDown(): Promise<boolean> {
    const { view, random } = this.node;
    const down = view.others.filter((other) => !view.isUp(other));
    const node = down[random.u32() % Math.max(1, down.length)];
    return node !== undefined && (await this.tellOne(node));
  }

  private async tellOne(node: NodeId, state = this.node.view.state): Promise<boolean> {
    const { peers } = this.node;
    try {
      const news = { topic: "layout", body: state.encode() } as const;
      await this.learn(await ask(peers, node, news, TELL_TIMEOUT_MS, "client"), node);
      return true;
    } catch {
      // Gossip tells it, for as long as it does not know.
      return false;
    }
  }
}
