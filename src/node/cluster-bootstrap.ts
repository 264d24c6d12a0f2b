/**
 * Turns a data directory and an address into a node of a cluster. The peer server starts before there is a cluster,
 * because the cluster is formed through it, and before the store is open, because the cluster's id is in the store's
 * files.
 *
 *   a joining node gets a response at any time (`formation.ts`)
 *   a request for the time gets one once the store is open (`clock-check.ts`)
 *   all other requests go to the cluster node, once it exists
 */
import { HutchError } from "../base/errors.ts";
import { hex } from "../base/bytes.ts";
import type { Metrics } from "../base/telemetry/metrics.ts";
import { Stages } from "../base/concurrency/stages.ts";
import { type Waiter, settle } from "../base/concurrency/waiter.ts";
import { ClockCheck } from "../cluster/local/clocks/clock-check.ts";
import { notePresenceAtStart } from "../cluster/repair/horizon/rollback-check.ts";
import { ClusterNode } from "../cluster/cluster-node.ts";
import { definePeerTimes } from "../cluster/peers/peer-times.ts";
import { Formation, checkNewcomer } from "../cluster/membership/formation.ts";
import type { FormedCluster } from "../cluster/membership/join-messages.ts";
import { OriginalCheck } from "../cluster/membership/original-check.ts";
import { OwnLoad } from "../cluster/membership/scale/own-load.ts";
import { LocalNode } from "../cluster/local/node/local-node.ts";
import type { NodeConfig } from "../cluster/local/node/node-config.ts";
import { PeerClient } from "../cluster/peers/peer-client.ts";
import type {
  PeerHandler,
  PeerReply,
  PeerRequest,
  Sender,
} from "../cluster/peers/peer-messages.ts";
import { type Hello, VERSIONS } from "../cluster/peers/peer-protocol.ts";
import { NO_CLUSTER } from "../cluster/peers/peer-refusal.ts";
import { PeerServer } from "../cluster/peers/peer-server.ts";
import { traceAnswer } from "../cluster/peers/peer-trace.ts";
import type { ClusterView } from "../cluster/local/view/cluster-view.ts";
import { firstView } from "../cluster/local/view/first-view.ts";
import { ViewHolder } from "../cluster/local/view/view-holder.ts";
import type { Config } from "../config.ts";
import { type NodeId, REFUTATIONS } from "../gossip/member.ts";
import { nodeConfigOf } from "./node-config.ts";
import type { NodePorts } from "./node-ports.ts";
import { unattended } from "../ports/logger.ts";
import type { DatagramCounters, PeerPorts } from "../ports/transport.ts";
import { assignLayout } from "../ring/assignment.ts";
import { LayoutState } from "../ring/layout-state.ts";
import { lastAliveMs } from "../storage/alive-mark.ts";
import type { DataDirectory } from "../storage/data-directory.ts";
import type { Store } from "../storage/store.ts";

export class ClusterBootstrap implements PeerHandler {
  readonly #ports: NodePorts;
  readonly #links: PeerPorts;
  readonly #directory: DataDirectory;
  readonly #own: NodeConfig;
  readonly #peers: PeerClient;
  readonly #server: PeerServer;
  readonly #formation: Formation;
  #views: ViewHolder | undefined;
  #clocks: ClockCheck | undefined;
  #cluster: ClusterNode | undefined;
  /** The directory is a copy, and its original may still be running. */
  #isUnchecked: boolean;

  constructor(config: Config, ports: NodePorts, links: PeerPorts, directory: DataDirectory) {
    this.#ports = ports;
    this.#links = links;
    this.#directory = directory;
    this.#isUnchecked = directory.isCopied;
    this.#own = nodeConfigOf(config, directory.identity.nodeId);
    const { clock, logger, scheduleFlush } = ports;
    const stages = new Stages(clock, scheduleFlush ?? ((run) => void clock.sleep(0).then(run)));
    const { transport } = links;
    const hello = (): Hello => this.#hello();
    const nameOf = (node: NodeId): string | undefined =>
      (this.#views?.view.state.members.get(node) ?? this.#cluster?.joins.newcomerOf(node))?.name;
    const addressOf = (node: NodeId): string | undefined =>
      this.#views?.view.addressOf(node) ?? this.#cluster?.joins.newcomerOf(node)?.peerAddress;
    this.#peers = new PeerClient({ ...ports, stages, transport, hello, addressOf, nameOf });
    this.#formation = new Formation(this.#own, directory, this.#peers);
    this.#server = new PeerServer({
      transport,
      clock,
      logger,
      handler: this,
      compression: ports.compression,
      hello,
      nameOf,
      isDuplicate: (node, incarnation) =>
        this.#cluster?.membership.duplicates.isDuplicate(node, incarnation) ?? false,
      isRemoved: (node) => this.#cluster?.layouts.isRemoved(node) ?? false,
      onKnock: (theirs) => this.#cluster?.membership.addresses.noteKnock(theirs),
      isHidden: () => this.#isUnchecked,
      onInbound: () => this.#cluster?.membership.guard.check(),
      stages,
    });
  }

  /** The cluster id is all zero until there is one. */
  #hello(): Hello {
    const { clusterId, nodeId, isFormed, generation, peerVersionMin } = this.#directory.identity;
    const id = hex(nodeId);
    return {
      versions: { min: peerVersionMin, max: this.#versionMax },
      purpose: "member",
      clusterId: isFormed ? clusterId : NO_CLUSTER,
      clusterName: this.#own.cluster,
      nodeId: id,
      incarnation: this.#cluster?.view.incarnationOf(id) ?? generation * REFUTATIONS,
    };
  }

  get #versionMax(): number {
    return this.#ports.parameters?.announcedVersion ?? VERSIONS.max;
  }

  handle(request: PeerRequest, sender: Sender, budgetMs: number, waiter: Waiter<PeerReply>): void {
    checkNewcomer(request, sender.certified);
    const traced = traceAnswer(this.#ports.tracer, request, sender.node, waiter);
    try {
      if (this.#cluster === undefined || request.kind === "knock")
        settle(traced ?? waiter, this.#answerEarly(request, sender));
      else this.#cluster.handle(traced?.request ?? request, sender, budgetMs, traced ?? waiter);
    } catch (thrown) {
      (traced ?? waiter).reject(thrown);
    }
  }

  /** Serves the requests that need no running node. */
  #answerEarly(request: PeerRequest, sender: Sender): PeerReply | Promise<PeerReply> {
    if (request.kind === "knock") return this.#formation.answer(request);
    if (request.kind === "clock" && this.#clocks !== undefined)
      return this.#clocks
        .answer(request.body, sender.node)
        .then((body) => ({ kind: "clock", body }));
    throw new HutchError("unavailable", "Cannot respond yet: the node is starting");
  }

  /** Finds or founds the cluster of a fresh node. Returns `undefined` for a node that already has one. */
  async findCluster(): Promise<FormedCluster | undefined> {
    if (this.#directory.identity.isFormed) return undefined;
    const formed = await this.#formation.find(this.#ports.onSeedsMissing);
    this.#directory.form({ ...formed, q: formed.layouts.newest.q });
    this.#directory.refusePeersBefore(formed.version);
    return formed;
  }

  /**
   * Must resolve before a copy sends or answers any hello. A copy of a single node contacts no other node, so it may
   * run beside its original.
   *
   * @throws HutchError `duplicate-node-id`
   */
  async refuseLivingOriginal(stored: LayoutState | undefined): Promise<void> {
    if (!this.#isUnchecked) return;
    const isSingle = stored?.members.size === 1 && !this.hasLostOthers(stored);
    if (!isSingle) {
      const check = new OriginalCheck(this.#own, this.#peers.options);
      await check.refuseLivingOriginal(this.#knownAddresses(stored));
    }
    this.#isUnchecked = false;
  }

  /** Returns the seeds and the addresses in the layouts. In a fork those would lead to the original cluster. */
  #knownAddresses(layouts: LayoutState | undefined): readonly string[] {
    const addresses = new Set(this.#own.seeds);
    if (layouts !== undefined && this.#directory.identity.fork === undefined)
      for (const { peerAddress } of layouts.members.values()) addresses.add(peerAddress);
    return [...addresses];
  }

  /** Did this node have peers that `stored` no longer knows? */
  hasLostOthers(stored: LayoutState): boolean {
    const { layoutVersion, hasOthers } = this.#directory.identity;
    return hasOthers && stored.members.size <= 1 && stored.newest.version < layoutVersion;
  }

  /**
   * For a node that stopped between storing its cluster's id and its layouts, a node that has lost its layouts, and a
   * single node.
   */
  async findLayouts(): Promise<LayoutState> {
    const { identity } = this.#directory;
    const { seeds, n, self } = this.#own;
    if (seeds.length === 0 && identity.hasOthers)
      throw new HutchError(
        "data-refused",
        "Cannot start: the list of the cluster's other nodes is lost with what was damaged; pass " +
          "--seeds with the peer address of another node",
      );
    if (seeds.length === 0) {
      this.#directory.refusePeersBefore(this.#versionMax);
      return LayoutState.first(assignLayout({ version: 1, q: identity.q, n, members: [self] }));
    }
    const { clusterId, layouts } = await this.#formation.find();
    if (hex(clusterId) !== hex(identity.clusterId))
      throw new HutchError(
        "data-refused",
        "Cannot join: the seeds are of another cluster than the data directory",
      );
    return layouts;
  }

  /**
   * Call this once the layouts are durable. From now on this node is part of the cluster, and responds to joining
   * nodes.
   */
  async enter(store: Store, layouts: LayoutState, metrics: Metrics): Promise<ClusterNode> {
    const config = this.#own;
    const directory = this.#directory;
    const peers = this.#peers;
    const incarnation = directory.identity.generation * REFUTATIONS;
    const views = new ViewHolder(
      firstView(layouts, config.self, config.clientAddress, incarnation),
    );
    this.#views = views;
    const { stages } = peers.options;
    const local = new LocalNode({ ...this.#ports, stages, store, config, directory, views, peers });
    local.events.viewChanged.on((changes) => peers.membersChanged(changes));
    this.#formation.formed(local);
    notePresenceAtStart(local, lastAliveMs(this.#ports.disk));
    // No mechanism exists yet, so none can take a timestamp from a wrong clock.
    this.#clocks = new ClockCheck(local, peers);
    // A fork knows only the addresses of the original cluster yet, and compares once its members have met.
    if (directory.identity.fork === undefined) await this.#clocks.compare();
    local.time.trusted.isInUse = true;
    const cluster = new ClusterNode(
      local,
      peers,
      this.#links,
      new OwnLoad(local, this.#ports, metrics),
      this.#clocks,
    );
    this.#cluster = cluster;
    local.events.slept.on(() => this.#server.dropAllLinks());
    local.events.paused.on(() => this.#server.dropQueued());
    local.events.versionRaised.on(() => this.#dropOlderLinks(local.view));
    const noteCluster = (): void => {
      const { newest, members } = cluster.layouts.current;
      directory.noteCluster({
        layoutVersion: newest.version,
        hasOthers: members.size > 1,
      });
    };
    noteCluster();
    local.events.viewChanged.on(noteCluster);
    return cluster;
  }

  /**
   * A node that is joining, or has just gone back, may have opened a link before the cluster version rose. One that has
   * left keeps its links, over which it learns that.
   */
  #dropOlderLinks({ state }: ClusterView): void {
    const isOlder = (node: NodeId, version: number): boolean =>
      version < this.#directory.identity.peerVersionMin && !state.removed.has(node);
    this.#server.dropLinks(isOlder);
    this.#peers.dropLinks(isOlder);
  }

  defineMetrics(metrics: Metrics): void {
    const { counters } = this.#server;
    definePeerTimes(
      metrics,
      "hutch_peer_server",
      "Time to serve a request from another node: read (as a replica), merge (as a replica), hint " +
        "(as a fallback), coordinate (a whole write), and others",
      this.#server.times,
    );
    const define = (name: string, help: string, read: () => number): void =>
      metrics.count(`hutch_peer_server_${name}`, `Received from other nodes: ${help}`, read);
    define("requests", "requests", () => counters.requests);
    define(
      "refused_links",
      "refused connections from untrusted peers",
      () => counters.refusedLinks,
    );
    define("bad_frames", "malformed messages", () => counters.badFrames);
    define("expired", "requests whose deadline had passed", () => counters.expired);
    define("overloaded", "requests refused as too many", () => counters.overloaded);
    const { datagrams } = this.#links;
    const count = (name: keyof DatagramCounters, help: string): void =>
      metrics.count(`hutch_gossip_datagrams_${name}`, help, () => datagrams.counters[name]);
    count("sent", "Datagrams of gossip sent");
    count("received", "Datagrams of gossip received");
    count("failed", "Datagrams of gossip that the system did not take");
    this.#links.defineMetrics?.(metrics);
  }

  close(): void {
    this.#server.close();
    this.#links.datagrams.close();
    const { transport } = this.#links;
    void unattended(this.#ports.logger, "transport_close_failed", () => transport.close());
  }
}
