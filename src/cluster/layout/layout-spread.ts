/**
 * Spreads this node's layout state: at once to all nodes that are up or, in a large cluster, to some, which pass it on
 * by gossip. Each response carries the peer's own state.
 */
import { HutchError } from "../../base/errors.ts";
import type { NodeId } from "../../gossip/member.ts";
import type { LayoutState } from "../../ring/layout-state.ts";
import type { LocalNode } from "../node/local-node.ts";
import { ask } from "../peers/topics.ts";

const TELL_TIMEOUT_MS = 2000;
const TOLD_AT_ONCE_MAX = 32;

/** Merges the layout state of `node`. Resolves when it is durable and in use. */
export type LearnLayouts = (body: Uint8Array, node: NodeId) => Promise<void>;

export class LayoutSpread {
  private readonly node: LocalNode;
  private readonly learn: LearnLayouts;
  /** Nodes that gossip has reported as different, and that have not responded yet. */
  private readonly asked = new Set<NodeId>();
  private inFlight: Promise<boolean> | undefined;
  private hasUpdate = false;

  constructor(node: LocalNode, learn: LearnLayouts) {
    this.node = node;
    this.learn = learn;
  }

  /** Gossip has detected that `other` has a different layout state. */
  async differs(other: NodeId): Promise<void> {
    if (this.asked.has(other)) return;
    this.asked.add(other);
    await this.tellOne(other);
    this.asked.delete(other);
  }

  /** Returns true if another node has the state, or there is no other node. Never rejects. */
  tell(): Promise<boolean> {
    this.hasUpdate = true;
    this.inFlight ??= this.tellAll().finally(() => (this.inFlight = undefined));
    return this.inFlight;
  }

  /** Gives members a state that this node does not use yet. Rejects with `layout-conflict` if none has accepted it. */
  async entrust(state: LayoutState): Promise<void> {
    const answers = await Promise.all(this.targets().map((node) => this.tellOne(node, state)));
    if (answers.includes(true)) return;
    throw new HutchError(
      "layout-conflict",
      "Cannot apply the layout: this node is not a member yet, and no member has responded; want it " +
        "applied again, or at a member",
      { retry: "safe" },
    );
  }

  /** Changes that happen meanwhile are sent in another round. */
  private async tellAll(): Promise<boolean> {
    let isKnown = false;
    while (this.hasUpdate) {
      this.hasUpdate = false;
      const targets = this.targets();
      const answers = await Promise.all(targets.map((node) => this.tellOne(node)));
      // If no other node is up, this node may be the one behind a network partition, so that is no success.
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
   * Exchanges state with one of the nodes that seem down. A node that was removed while up is ignored by the others and
   * considers them down, so this is its only way to learn of the removal. A node that has left must also be heard
   * before it exits. Returns true if the node responded.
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
      // Gossip triggers a retry for as long as the states differ.
      return false;
    }
  }
}
