/**
 * Decides which nodes are sent this node's layout state, and when.
 *
 *   a new layout or staged change   Its author announces it to all nodes that are up.
 *   a step, in a small cluster      The node announces it likewise.
 *   a step, in a large cluster      The node reports it to the aggregator, which announces each completed phase.
 *
 * The aggregator only saves messages. Nodes may disagree on which node it is, and gossip still detects every
 * difference.
 */
import { HutchError } from "../../../base/errors.ts";
import { type NodeId, SMALL_CLUSTER_MAX } from "../../../gossip/member.ts";
import type { LayoutState } from "../../../ring/layout-state.ts";
import type { NodeWith } from "../../local/node/local-node.ts";
import type { ClusterView } from "../../local/view/cluster-view.ts";
import { isLarge, LayoutExchange, type Purpose } from "./layout-exchange.ts";
import { milestoneOf } from "./layout-summary.ts";

type NodeParts = NodeWith<"id" | "config" | "clock" | "peers" | "ports" | "view">;

/** During a change in a large cluster, a node follows up one difference from gossip in this many gossip intervals. */
const COMPARE_EVERY_INTERVALS = 10;
/** A refresh asks two members, because one of them may have been passed over too. */
const REFRESH_MEMBERS_MAX = 2;

/** Merges the layout state of `node`. Resolves when it is durable and in use. */
export type MergeLayouts = (theirs: LayoutState, node: NodeId) => Promise<void>;

/** The member with the lowest id that is up, and neither joins nor leaves. A small cluster has no aggregator. */
export function aggregatorOf(view: ClusterView): NodeId | undefined {
  if (!isLarge(view.state)) return undefined;
  const isFit = (id: NodeId): boolean =>
    (id === view.self || view.isUp(id)) && view.planned.has(id) && view.isStaying(id);
  return view.layouts[0]!.members.find(({ id }) => isFit(id))?.id;
}

/** The first layout has phases too, although it replaces none. */
function isBeingFounded({ newest, trackers }: LayoutState): boolean {
  return newest.version === 1 && trackers.behind("syncAck", 1).length > 0;
}

export class LayoutSpread {
  private readonly node: NodeParts;
  private readonly merge: MergeLayouts;
  private readonly exchange: LayoutExchange;
  /** Nodes that gossip has reported as different, and that have not responded yet. */
  private readonly asked = new Set<NodeId>();
  private inFlight: Promise<boolean> | undefined;
  private hasUpdate = false;
  /** The milestone of the last announcement that this node has sent or received. */
  private announced: string;
  /** The aggregator that has this node's latest step. */
  private reportedTo: NodeId | undefined;
  /** The time of the last announcement or comparison. */
  private comparedMs = -Infinity;

  constructor(node: NodeParts, merge: MergeLayouts) {
    this.node = node;
    this.merge = merge;
    this.exchange = new LayoutExchange(node, (...news) => this.learn(...news));
    this.announced = milestoneOf(node.view.state);
  }

  /** Handles the request of another node. Throws `DecodeError`. */
  answer(body: Uint8Array, from: NodeId): Promise<Uint8Array> {
    return this.exchange.answer(body, from);
  }

  private async learn(theirs: LayoutState, from: NodeId, purpose: Purpose): Promise<void> {
    const { node } = this;
    if (purpose === "announce") this.noteAnnounced(theirs);
    await this.merge(theirs, from);
    if (aggregatorOf(node.view) === node.id) this.announceMilestone();
  }

  private noteAnnounced(state: LayoutState): void {
    this.announced = milestoneOf(state);
    this.comparedMs = this.node.clock.monoMs();
  }

  private announceMilestone(): void {
    if (milestoneOf(this.node.view.state) !== this.announced) void this.tell();
  }

  /** Gossip has detected that `other` has a different layout state. */
  async differs(other: NodeId): Promise<void> {
    const { view, clock, config } = this.node;
    // Within a phase all states differ, because each node knows only its own step.
    // So do they while many joins are being staged.
    const isExpected =
      (isLarge(view.state) && (view.isChanging || isBeingFounded(view.state))) ||
      view.state.staged.size > SMALL_CLUSTER_MAX;
    const dueMs = this.comparedMs + COMPARE_EVERY_INTERVALS * config.gossipIntervalMs;
    if (this.asked.has(other) || (isExpected && clock.monoMs() < dueMs)) return;
    this.comparedMs = clock.monoMs();
    this.asked.add(other);
    await this.send(other, "compare");
    this.asked.delete(other);
  }

  /** Learns the layouts that members have applied without this node, before gossip shows them. Never rejects. */
  async refresh(): Promise<void> {
    const { view } = this.node;
    const asked = view.following.filter((other) => view.isUp(other)).slice(0, REFRESH_MEMBERS_MAX);
    await Promise.all(asked.map((other) => this.send(other, "compare")));
  }

  /** Makes a step of this node known. The step must be durable. Never rejects. */
  async report(): Promise<void> {
    const { view, id } = this.node;
    const aggregator = aggregatorOf(view);
    this.reportedTo = aggregator;
    if (aggregator === id) return this.announceMilestone();
    if (aggregator === undefined) return void (await this.tell());
    if (!(await this.send(aggregator, "report"))) this.reportedTo = undefined;
  }

  /**
   * Repeats a report that has failed, or whose aggregator has changed. A leaving node keeps reporting, because the
   * announcement that removes it goes only to members.
   */
  async reportAgain(): Promise<void> {
    const { view } = this.node;
    const aggregator = aggregatorOf(view);
    if (aggregator === undefined || !view.isChanging) return;
    if (aggregator !== this.reportedTo || view.isLeaving) await this.report();
  }

  /** Announces the state. Returns true if another node has it, or there is no other node. Never rejects. */
  tell(): Promise<boolean> {
    this.hasUpdate = true;
    this.noteAnnounced(this.node.view.state);
    this.inFlight ??= this.tellAll().finally(() => (this.inFlight = undefined));
    return this.inFlight;
  }

  /** Gives members a state that this node does not use yet. Rejects with `layout-conflict` if none has accepted it. */
  async entrust(state: LayoutState): Promise<void> {
    if (await this.announce(state)) return;
    throw new HutchError(
      "layout-conflict",
      "Cannot apply the layout: this node is not a member yet, and no member has responded; apply it " +
        "again, or apply it on a member",
      { retry: "safe" },
    );
  }

  /** Changes that happen meanwhile are sent in another round. */
  private async tellAll(): Promise<boolean> {
    let isKnown = false;
    while (this.hasUpdate) {
      this.hasUpdate = false;
      const hasResponse = await this.announce(this.node.view.state);
      // If no other node is up, this node may be the one behind a network partition, so that is no success.
      isKnown = this.node.view.others.length === 0 || hasResponse;
    }
    return isKnown;
  }

  /** Returns true if any node has responded. */
  private async announce(state: LayoutState): Promise<boolean> {
    const { view } = this.node;
    const up = view.others.filter((other) => view.isUp(other));
    const answers = await Promise.all(up.map((to) => this.exchange.send(to, state, "announce")));
    return answers.includes(true);
  }

  /**
   * Exchanges state with one of the nodes that seem down. A node that was removed while up is ignored by the others and
   * considers them down, so this is its only way to learn of the removal. A node that has left must also be heard
   * before it exits. Returns true if the node responded.
   */
  async askOneDown(): Promise<boolean> {
    const { view } = this.node;
    const { random } = this.node.ports;
    const { down } = view;
    const node = down[random.u32() % Math.max(1, down.length)];
    return node !== undefined && (await this.send(node, "compare"));
  }

  private send(other: NodeId, purpose: Purpose): Promise<boolean> {
    return this.exchange.send(other, this.node.view.state, purpose);
  }
}
