/**
 * Wires up this node's membership: gossip, and the events that decide whether it may serve.
 *
 *   gossip reports nodes with different state            exchange of buckets or layouts
 *   the node was declared down, paused or isolated       syncing
 *   the node stops, or first serves after a restart      the waits of `node/restart-waits.ts`
 *   another process has this node's id                   the earlier process exits
 *   another cluster misses this lone node                it exits (`lost-directory-guard.ts`)
 */
import { defineCounters } from "../../base/telemetry/counters.ts";
import type { Mechanism } from "../local/node/mechanism.ts";
import type { Topics } from "../peers/topics.ts";
import { type Metrics, type Sample, shownOf } from "../../base/telemetry/metrics.ts";
import type { MemberChange } from "../../gossip/effects.ts";
import { type NodeId, generationOf } from "../../gossip/member.ts";
import { unattended } from "../../ports/logger.ts";
import type { Datagrams } from "../../ports/transport.ts";
import type { AntiEntropy } from "../repair/anti-entropy/anti-entropy.ts";
import type { LayoutManager } from "./layout/layout-manager.ts";
import type { BucketExchange } from "../local/node/bucket-exchange.ts";
import type { ClockCheck } from "../local/clocks/clock-check.ts";
import type { LocalNode } from "../local/node/local-node.ts";
import { LINKS_KEPT, type PeerClient } from "../peers/peer-client.ts";
import { AddressSurvey } from "./address-survey.ts";
import { DuplicateNodeGuard } from "./duplicate-node-guard.ts";
import { GossipService } from "./gossip-service.ts";
import { LostDirectoryGuard } from "./lost-directory-guard.ts";
import { MemberLives } from "./member-lives.ts";
import { BEAT_MS, PauseGuard } from "./pause-guard.ts";
import { Syncing } from "./syncing.ts";
import { OwnDelay } from "../peers/health/own-delay.ts";
import { SlowNodes } from "./slow-nodes.ts";

/** The cap on the reported phi. Above it a node is certainly silent, and infinity cannot be plotted. */
const PHI_SHOWN_MAX = 1000;
/** Half of the time for which a syncing node waits for the response. */
const CALL_BACK_MS = 500;
/** A node of a larger cluster leaves the news of its return to gossip, because each member responds with a table. */
const TOLD_MEMBERS_MAX = 64;
const LIVENESSES = ["alive", "suspect", "down"] as const;

export class NodeMembership implements Mechanism {
  readonly topics: Topics = {
    members: async (body, from) => {
      const table = this.gossip.answerExchange(body, from);
      await this.node.work.restart.untilNoneSkips(from);
      return table;
    },
  };
  readonly guard: PauseGuard;
  readonly gossip: GossipService;
  readonly syncing: Syncing;
  readonly duplicates: DuplicateNodeGuard;
  readonly lostDirectory: LostDirectoryGuard;
  readonly addresses: AddressSurvey;
  readonly delay: OwnDelay;
  readonly slowNodes: SlowNodes;
  readonly lives: MemberLives;
  private readonly node: LocalNode;
  private readonly peers: PeerClient;
  private hasServed = false;

  constructor(
    node: LocalNode,
    peers: PeerClient,
    datagrams: Datagrams,
    antiEntropy: AntiEntropy,
    layouts: LayoutManager,
    buckets: BucketExchange,
    clocks: ClockCheck,
  ) {
    const { clock, events } = node;
    this.node = node;
    this.peers = peers;
    this.delay = new OwnDelay(clock, node.store);
    this.guard = new PauseGuard(
      clock,
      (gapMs, hasSlept) => this.paused(gapMs, hasSlept),
      (lateMs) => {
        this.delay.beat(lateMs);
        this.gossip.membership.noteTimer(BEAT_MS, lateMs);
        node.cluster.steadiness.beat(node.view, node.cluster.aside.has(node.id));
      },
      node.parameters.thresholdFactor,
    );
    this.gossip = new GossipService(node, peers, datagrams, this.guard);
    this.slowNodes = new SlowNodes(node, this.delay, this.gossip.calls);
    peers.onLate = (peer) => this.slowNodes.wasLate(peer);
    peers.slowness = () => this.gossip.membership.slowness;
    this.syncing = new Syncing(node, peers, antiEntropy, this.gossip, clocks);
    this.duplicates = new DuplicateNodeGuard(node, peers, this.gossip);
    this.lostDirectory = new LostDirectoryGuard(node, peers.options);
    this.addresses = new AddressSurvey(node, peers);
    this.lives = new MemberLives(node);
    events.staleState.on(({ holder, topic }) =>
      topic === "buckets" ? buckets.differs(holder) : layouts.differs(holder),
    );
    events.bucketsChanged.on(() => this.tellBuckets());
    events.viewChanged.on((changes) => {
      for (const change of changes)
        if (change.id !== node.id && beginsToServe(change))
          node.work.restart.noteServing(change.id);
    });
    node.data.state.serves.on(
      () => void unattended(node.logger, "return_not_told", () => this.tellReturn()),
    );
  }

  /** Starts gossip. The node is syncing until the other nodes have been asked. */
  start(): void {
    this.tellBuckets();
    this.gossip.start();
    this.guard.start();
    this.syncing.start();
  }

  async close(): Promise<void> {
    this.guard.stop();
  }

  defineMetrics(metrics: Metrics): void {
    const { gossip, syncing } = this;
    defineCounters(metrics, "gossip", "Gossip", () => gossip.membership.counters);
    metrics.gauge(
      "hutch_local_health",
      "Lifeguard's local health, 0 is well",
      () => gossip.membership.health,
    );
    metrics.gauge(
      "hutch_syncing",
      "1 while this node fetches missed writes from other replicas and serves no reads on its own",
      () => Number(syncing.isSyncing),
    );
    defineMemberMetrics(metrics, this.node, gossip);
  }

  /**
   * False for a syncing member that this node cannot call, because it would miss all further writes. In a large cluster
   * only a link that has failed is tried, so that a start does not open a link from every node.
   */
  async mayServe(member: NodeId): Promise<boolean> {
    const { node, peers } = this;
    const { planned, state } = node.view;
    if (!planned.has(member)) return true;
    const isFenced = state.isStale(member);
    if (planned.size > LINKS_KEPT && !isFenced && !peers.cannotCall(member)) return true;
    return peers.callBack(member, CALL_BACK_MS);
  }

  /** Tells the other nodes to send no more requests to this one, once its writes have ended. */
  stop(): Promise<void> {
    this.syncing.stop();
    return this.gossip.stop(this.node.work.restart.stop());
  }

  /** Any member may be sending the writes of this node's keys to the next replica. */
  private async tellReturn(): Promise<void> {
    const { logger, store, view, work } = this.node;
    const isRestart = !this.hasServed && !store.isNew;
    this.hasServed = true;
    if (!isRestart || view.others.length === 0 || view.planned.size > TOLD_MEMBERS_MAX) return;
    const up = view.others.filter((member) => view.isUp(member));
    await work.restart.beginReturn(up.map((member) => this.gossip.push(member)));
    if (!work.restart.isReturnConfirmed) logger.info("return_not_confirmed");
  }

  private tellBuckets(): void {
    this.gossip.setSelf({ bucketsHash: this.node.buckets.hash });
  }

  /** The links stay open, because reopening all of them could cause the next pause (fresh answers). */
  private paused(gapMs: number, hasSlept: boolean): void {
    this.node.logger.warn("paused", { ms: Math.round(gapMs) });
    this.gossip.notePause();
    this.syncing.enter("paused");
    this.node.time.pauseCount++;
    if (hasSlept) {
      this.peers.dropAllLinks();
      this.node.events.slept.tell();
    } else this.peers.abandonCalls();
    this.node.events.paused.tell(gapMs);
  }
}

function beginsToServe({ before, after }: MemberChange): boolean {
  if (before === undefined || after?.record.phase !== "serving") return false;
  const { phase, incarnation } = before.record;
  return (
    phase !== "serving" || generationOf(incarnation) !== generationOf(after.record.incarnation)
  );
}

/** Metrics of the other members, by name. A family has at most `SERIES_MAX` series, so down nodes come first. */
function defineMemberMetrics(metrics: Metrics, node: LocalNode, gossip: GossipService): void {
  const perPeer = (read: (id: NodeId) => number) => (): Sample[] =>
    shownOf(othersOf(node), (id) => Number(!node.view.isUp(id))).map((id) => [
      [node.view.nameOf(id)],
      read(id),
    ]);
  metrics.gauges(
    "hutch_peer_phi",
    "How suspicious the silence of another node is (phi accrual): 1 is nothing, 8 is one " +
      "chance in a hundred million; at most 1000 is shown",
    ["peer"],
    perPeer((id) => Math.min(gossip.phiOf(id), PHI_SHOWN_MAX)),
  );
  metrics.gauges(
    "hutch_peer_up",
    "Whether this node takes another one for up",
    ["peer"],
    perPeer((id) => Number(node.view.isUp(id))),
  );
  metrics.gauges(
    "hutch_peer_latency_mean_seconds",
    "Mean time of reads from another node, as this node weighs whom to ask",
    ["peer"],
    perPeer((id) => node.peers.latencyMeanMs(id) / 1000),
  );
  defineNetworkMetrics(metrics, node);
  metrics.gauges(
    "hutch_members",
    "Other members by what this node takes them for",
    ["liveness"],
    () => {
      const states = othersOf(node).map((id) => node.view.members.get(id)?.liveness ?? "down");
      return LIVENESSES.map((liveness) => [
        [liveness],
        states.filter((state) => state === liveness).length,
      ]);
    },
  );
}

/** Only measured links have a series, and the worst ones come first. */
function defineNetworkMetrics(metrics: Metrics, node: LocalNode): void {
  const perLink = (figure: "distanceMs" | "tailMs") => (): Sample[] => {
    const msOf = (id: NodeId): number => node.peers.delayOf(id)?.proven[figure] ?? 0;
    const measured = othersOf(node).filter((id) => msOf(id) > 0);
    return shownOf(measured, msOf).map((id) => [[node.view.nameOf(id)], msOf(id) / 1000]);
  };
  metrics.gauges(
    "hutch_peer_distance_seconds",
    "The shortest recent round trip of each link in use",
    ["peer"],
    perLink("distanceMs"),
  );
  metrics.gauges(
    "hutch_peer_tail_seconds",
    "The longest round trip in a typical second of each link in use; packet loss raises it",
    ["peer"],
    perLink("tailMs"),
  );
  metrics.count(
    "hutch_peer_relayed",
    "Requests that this node has sent through a third node, because the direct link fails",
    () => node.cluster.relay.sentCount,
  );
}

function othersOf({ view }: LocalNode): NodeId[] {
  return [...view.layout.members].map(({ id }) => id).filter((id) => id !== view.self);
}
