/** A node of a cluster: constructs its mechanisms in dependency order, and routes peer requests to them. */
import type { Metrics } from "../base/telemetry/metrics.ts";
import type { Waiter } from "../base/concurrency/waiter.ts";
import type { PeerPorts } from "../ports/transport.ts";
import { OtherNodes } from "./interface/admin/other-nodes.ts";
import { Strain } from "./interface/admin/strain.ts";
import { SharedCursors } from "./whole-buckets/listing/shared-cursors.ts";
import { SharedScripts } from "./whole-buckets/broadcast/shared-scripts.ts";
import { AntiEntropy } from "./repair/anti-entropy/anti-entropy.ts";
import { missedTopics } from "./repair/anti-entropy/missed-writes.ts";
import type { ClockCheck } from "./local/clocks/clock-check.ts";
import { ClientRequests } from "./interface/clients/client-requests.ts";
import { HintedHandoff } from "./repair/handoff/hinted-handoff.ts";
import { Healer } from "./repair/healing/healer.ts";
import { Restorer } from "./repair/healing/restorer.ts";
import { HorizonKeeper } from "./repair/horizon/horizon-keeper.ts";
import { AutomaticRemoval } from "./membership/layout/automatic-removal.ts";
import type { JoinAdmission } from "./membership/layout/join-admission.ts";
import type { LayoutManager } from "./membership/layout/layout-manager.ts";
import { LAYOUT, saveLayouts } from "./membership/layout/layout-store.ts";
import { RingChange } from "./membership/layout/ring-change.ts";
import type { TransferMeter } from "./membership/layout/transfer-meter.ts";
import { WriteLease } from "./membership/layout/write-lease.ts";
import { Links } from "./links/links.ts";
import { NodeMembership } from "./membership/node-membership.ts";
import { BUCKETS } from "./local/buckets/bucket-properties.ts";
import { healBucketTable } from "./whole-buckets/bucket-changes/bucket-recovery.ts";
import { BucketExchange } from "./local/node/bucket-exchange.ts";
import type { LocalNode } from "./local/node/local-node.ts";
import { MechanismList } from "./local/node/mechanism.ts";
import { NodePeerHandler } from "./peer-handler.ts";
import type { PeerClient } from "./peers/peer-client.ts";
import type { PeerReply, PeerRequest, Sender } from "./peers/peer-messages.ts";
import type { OwnLoad } from "./membership/scale/own-load.ts";
import { Tombstones } from "./repair/tombstones/tombstones.ts";
import type { ClusterView } from "./local/view/cluster-view.ts";
import { SharedChannels } from "./whole-buckets/broadcast/shared-channels.ts";

export class ClusterNode {
  readonly local: LocalNode;
  /** No other node can join, so the layout never changes. */
  readonly staysAlone: boolean;
  readonly clocks: ClockCheck;
  readonly tombstones: Tombstones;
  readonly antiEntropy: AntiEntropy;
  readonly horizon: HorizonKeeper;
  readonly ring: RingChange;
  readonly removal: AutomaticRemoval;
  readonly membership: NodeMembership;
  readonly clients: ClientRequests;
  readonly links: Links;
  readonly healer: Healer;
  readonly load: OwnLoad;
  readonly others: OtherNodes;
  readonly strain: Strain;
  readonly cursors: SharedCursors;
  readonly scripts: SharedScripts;
  readonly channels: SharedChannels;
  readonly mechanisms: MechanismList;
  private readonly peers: PeerClient;
  private readonly handler: NodePeerHandler;

  constructor(
    node: LocalNode,
    peers: PeerClient,
    { datagrams, staysAlone = false }: PeerPorts,
    load: OwnLoad,
    clocks: ClockCheck,
  ) {
    this.staysAlone = staysAlone;
    this.clocks = clocks;
    this.local = node;
    this.peers = peers;
    this.load = load;
    this.tombstones = new Tombstones(node);
    const antiEntropy = (this.antiEntropy = new AntiEntropy(node, this.tombstones));
    const handoff = new HintedHandoff(node, antiEntropy);
    this.horizon = new HorizonKeeper(node, antiEntropy, this.tombstones.facts.firstOwnedMs);
    const buckets = new BucketExchange(node);
    const { layouts } = (this.ring = new RingChange(node, antiEntropy, buckets));
    this.removal = new AutomaticRemoval(node, peers, layouts);
    const membership = new NodeMembership(
      node,
      peers,
      datagrams,
      antiEntropy,
      layouts,
      buckets,
      clocks,
    );
    const [{ guard }, { trees }] = [membership, antiEntropy];
    node.work.stages.checkPause = () => guard.check();
    const lease = new WriteLease(node);
    const changeable = staysAlone ? undefined : layouts;
    const clients = new ClientRequests(node, buckets, guard, changeable, lease, trees);
    this.links = new Links(node, clients, this.tombstones);
    node.data.state.afterDamage(LAYOUT, () => saveLayouts(node.store, layouts.current));
    node.data.state.afterDamage(BUCKETS, () => healBucketTable(node, buckets));
    this.healer = new Healer(node, new Restorer(node, antiEntropy));
    this.others = new OtherNodes(node, membership);
    this.strain = new Strain(node, membership.delay);
    this.cursors = new SharedCursors(node);
    this.scripts = new SharedScripts(node);
    this.channels = new SharedChannels(node);
    this.membership = membership;
    this.clients = clients;
    this.mechanisms = new MechanismList([
      clocks,
      clients,
      buckets,
      membership,
      membership.slowNodes,
      handoff,
      antiEntropy,
      this.horizon,
      this.tombstones,
      this.links,
      this.healer,
      this.ring,
      this.removal,
      lease,
      load,
      this.others,
      this.strain,
      this.cursors,
      this.scripts,
      { topics: missedTopics(node, antiEntropy.answers, clients.feed.clock) },
      // `node.ts` stops the channels and defines their metrics.
      { topics: this.channels.topics },
    ]);
    this.handler = new NodePeerHandler(node, clients, handoff, membership, this.mechanisms.topics);
  }

  get view(): ClusterView {
    return this.local.view;
  }

  get transferMeter(): TransferMeter {
    return this.ring.meter;
  }

  get joins(): JoinAdmission {
    return this.ring.joining.admission;
  }

  get layouts(): LayoutManager {
    return this.ring.layouts;
  }

  /** Call this after the last write. All state is durable when it resolves. */
  async close(): Promise<void> {
    await this.handler.linger();
    await this.mechanisms.close();
    this.peers.close();
  }

  defineMetrics(metrics: Metrics): void {
    this.peers.defineMetrics(metrics);
    this.local.work.defineMetrics(metrics);
    this.mechanisms.defineMetrics(metrics);
  }

  /** As in `PeerHandler`. */
  handle(request: PeerRequest, sender: Sender, budgetMs: number, waiter: Waiter<PeerReply>): void {
    this.ring.admit(request, sender.node);
    if (request.kind === "relay")
      return this.local.cluster.relay.receive(request.body, budgetMs, this, waiter);
    const answer =
      request.kind === "merge" && request.ticket !== undefined
        ? this.clients.replicated.early.beforeAnswer(request.ticket, sender.node, waiter)
        : waiter;
    this.handler.handle(request, sender, budgetMs, this.ring.fenced(request, sender.node, answer));
  }
}
