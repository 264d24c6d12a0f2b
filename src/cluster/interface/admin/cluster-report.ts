/**
 * The cluster status for operators (docs/reference/rest.md): one `ClusterView` in readable form, with nodes under their
 * configured names.
 *
 * Replica placement and node states come from the local view and cost nothing. Figures that only each node knows (keys,
 * bytes, hints that it holds) are requested from all nodes. A node that does not respond in time is shown with
 * its last response, or with zeros, and is marked as `uncounted`, because the sums lack its hints. In a large cluster
 * these figures are reused for some seconds (`paced-survey.ts`).
 */

import { hex } from "../../../base/bytes.ts";
import { Semaphore } from "../../../base/concurrency/semaphore.ts";
import type { Member, NodeId } from "../../../gossip/member.ts";
import type {
  ClusterSummary,
  CompactRing,
  HeldForNode,
  KeyRoute,
  NodeSummary,
  RingPartition,
  RingSummary,
} from "../../../administration/reports.ts";
import { type LayoutMember, ownersOf } from "../../../ring/layout.ts";
import { ownedCounts } from "../../../ring/transfer-plan.ts";
import type { GossipService } from "../../membership/gossip-service.ts";
import { releaseOf } from "../../local/node/cluster-version.ts";
import type { LocalNode } from "../../local/node/local-node.ts";
import type { ClusterView } from "../../local/view/cluster-view.ts";
import type { CopyBytes } from "./layout-plan.ts";
import { SURVEY_REQUESTS_MAX, type SurveyTarget } from "./node-survey.ts";
import { PacedSurvey } from "./paced-survey.ts";
import type { Strain } from "./strain.ts";
import type { StatusReply } from "../../peers/peer-messages.ts";
import { survey } from "../../peers/topics.ts";
import { Imbalance } from "../../local/node/large-partitions.ts";
import type { LargeGroup, VersionState } from "../../../administration/findings.ts";
import { networkOf } from "./network-report.ts";

/** Short, because an operator waits for the slowest node. */
const STATUS_TIMEOUT_MS = 300;

/** Phi grows without bound after a node dies, and JSON cannot represent infinity. */
const PHI_SHOWN_MAX = 100;

type HintsFor = StatusReply["hints"][number];

export class ClusterReport {
  /** This node takes no new work. */
  isDraining = false;
  readonly #node: LocalNode;
  readonly #strain: Strain;
  readonly #gossip: GossipService;
  /** The last response of each node of the current view. */
  readonly #lastReplies = new Map<NodeId, StatusReply>();
  /** Concurrent callers share the running survey. */
  #survey: Promise<ReadonlyMap<NodeId, StatusReply>> | undefined;
  #nodes: Promise<readonly NodeSummary[]> | undefined;
  readonly #statuses: PacedSurvey<ReadonlyMap<NodeId, StatusReply>>;
  readonly #strains: PacedSurvey<Awaited<ReturnType<Strain["survey"]>>>;

  constructor(node: LocalNode, strain: Strain, gossip: GossipService) {
    this.#node = node;
    this.#strain = strain;
    this.#gossip = gossip;
    this.#statuses = new PacedSurvey(node.clock);
    this.#strains = new PacedSurvey(node.clock);
  }

  cluster(): ClusterSummary {
    const { config, identity, view, store } = this.#node;
    const { refusal } = store;
    const nodes = { up: 0, suspect: 0, down: 0 };
    for (const { id, member } of unsortedNodesOf(view)) {
      if (isGone(id, view)) continue;
      nodes[member === undefined ? "down" : COUNTED_AS[member.liveness]]++;
    }
    const { version, q } = view.layout;
    const serving = partitionStates(view).filter((isServing) => isServing).length;
    return {
      name: config.cluster,
      id: hex(identity.clusterId),
      layoutVersion: version,
      q,
      n: config.n,
      nodes,
      partitions: { serving, syncing: q - serving },
      ...(refusal !== "" && { closedToWrites: refusal }),
    };
  }

  nodes(): Promise<readonly NodeSummary[]> {
    this.#nodes ??= this.#describeNodes().finally(() => (this.#nodes = undefined));
    return this.#nodes;
  }

  async #describeNodes(): Promise<readonly NodeSummary[]> {
    const { view } = this.#node;
    const replies = await this.#ask();
    // A second timeout would only bring a silent node nearer to an open circuit breaker.
    const strainOf = await this.#strains.run(replies.size, () =>
      this.#strain.survey([...replies.keys()]),
    );
    const partitions = ownedCounts(view.layout);
    const hintsFor = sumByTarget([...replies.values()]);
    return nodesOf(view).map((node) => {
      const status = replies.get(node.id) ?? this.#lastReplies.get(node.id);
      const isLeaving = this.isDraining && node.id === view.self;
      return {
        ...describe(node),
        state: isLeaving ? ("leaving" as const) : stateOf(node, view),
        phi: node.id === view.self ? 0 : shownPhi(this.#gossip.phiOf(node.id)),
        incarnation: status?.dataIncarnation ?? 0,
        partitions: partitions.get(node.id) ?? 0,
        keys: status?.keys ?? 0,
        bytes: status?.bytes ?? 0,
        hintsFor: hintsFor.get(node.id)?.count ?? 0,
        ...(!replies.has(node.id) && !isGone(node.id, view) && { uncounted: true as const }),
        ...(view.isUp(node.id) && strainOf(node.id)),
        ...(view.isUp(node.id) && networkOf(this.#node, node.id)),
      };
    });
  }

  ring(): RingSummary {
    const { view } = this.#node;
    const { version, q } = view.layout;
    const isServing = partitionStates(view);
    const partitions = Array.from({ length: q }, (_, partition) => ({
      partition,
      owners: ownersOf(view.layout, partition).map((id) => view.nameOf(id)),
      state: isServing[partition] === true ? "serving" : "syncing",
      ...receiversOf(view, partition),
    }));
    return { layoutVersion: version, q, partitions };
  }

  version(): VersionState {
    const { clusterVersion, view } = this.#node;
    return {
      current: releaseOf(clusterVersion.current),
      target: releaseOf(clusterVersion.target),
      heldBackBy: clusterVersion.heldBackBy.map((member) => view.nameOf(member)),
    };
  }

  compactRing(): CompactRing {
    const { view } = this.#node;
    const { version, q, n, members, owners } = view.layout;
    const counts = ownedCounts(view.layout);
    const nodes = members.map((planned) => {
      const node = { id: planned.id, member: view.members.get(planned.id), planned };
      const { id, address } = describe(node);
      return { id, address, state: stateOf(node, view), partitions: counts.get(planned.id) ?? 0 };
    });
    return { layoutVersion: version, q, n, nodes, replicas: Array.from(owners) };
  }

  /** Preference list of a key. */
  route(bucketName: string, key: Uint8Array): KeyRoute {
    const { view } = this.#node;
    const bucket = this.#node.buckets.served(bucketName);
    const { partition } = this.#node.buckets.placeOf(bucket, key);
    const names = view.walk(partition).map((id) => view.nameOf(id));
    const copies = view.effectiveN(view.copiesOf(bucket));
    return { partition, owners: names.slice(0, copies), fallbacks: names.slice(copies) };
  }

  /** The average size of a partition replica on each node. A node that has never responded gets the cluster's mean. */
  async copyBytes(): Promise<CopyBytes> {
    const [imbalance] = await Promise.all([Imbalance.of(this.#node), this.#ask()]);
    const copies = ownedCounts(this.#node.view.layout);
    const known = [...this.#lastReplies]
      .filter(([id]) => (copies.get(id) ?? 0) > 0)
      .map(([id, reply]) => [id, imbalance.evenBytesOf(id, reply.bytes)] as const);
    const bytes = known.reduce((sum, [, even]) => sum + even, 0);
    const count = known.reduce((sum, [id]) => sum + copies.get(id)!, 0);
    const mean = count === 0 ? 0 : bytes / count;
    const own = new Map(known.map(([id, even]) => [id, even / copies.get(id)!]));
    return (node, partition) => (own.get(node) ?? mean) + imbalance.excessIn(partition);
  }

  /** The main group of each node's largest partition. Where every node has all keys, no group unbalances them. */
  async largeGroups(): Promise<readonly LargeGroup[]> {
    const { view } = this.#node;
    if (view.layout.members.length <= view.layout.n) return [];
    const { byNode } = await Imbalance.of(this.#node);
    const found = [...byNode].flatMap(([id, [largest]]) =>
      largest?.bucket ? { id, ...largest } : [],
    );
    if (found.length > 0) await this.#ask();
    return found.map(({ id, bucket, group, excessBytes: bytes }) => {
      const share = bytes / Math.max(bytes, this.#lastReplies.get(id)?.bytes ?? Infinity);
      return { node: view.nameOf(id), bucket, group, bytes, share };
    });
  }

  /** The hints that the responding nodes hold, by target. */
  async hints(): Promise<readonly HeldForNode[]> {
    const { view } = this.#node;
    const sums = [...sumByTarget([...(await this.#ask()).values()]).values()];
    return sums
      .map(({ target, ...sum }) => ({ node: view.nameOf(target), ...sum }))
      .sort((a, b) => byName(a.node, b.node));
  }

  /** The nodes that have not left and do not respond, whether they are up or down. */
  async uncounted(): Promise<readonly string[]> {
    const replies = await this.#ask();
    const others = otherNodesOf(this.#node.view);
    return others.filter(({ id }) => !replies.has(id)).map(({ name }) => name);
  }

  /** The responses of all nodes that respond, including this one. */
  #ask(): Promise<ReadonlyMap<NodeId, StatusReply>> {
    this.#survey ??= this.#statuses
      .run(this.#node.view.members.size, () => this.#askAll())
      .finally(() => (this.#survey = undefined));
    return this.#survey;
  }

  async #askAll(): Promise<ReadonlyMap<NodeId, StatusReply>> {
    const { view } = this.#node;
    const known = new Set(unsortedNodesOf(view).map(({ id }) => id));
    for (const id of this.#lastReplies.keys()) if (!known.has(id)) this.#lastReplies.delete(id);
    const up = [...known].filter((id) => view.isUp(id));
    const turns = new Semaphore(SURVEY_REQUESTS_MAX);
    const replies = await survey(up, (id) =>
      id === view.self ? this.#node.data.status() : turns.run(() => this.#askOne(id)),
    );
    for (const [id, reply] of replies) this.#lastReplies.set(id, reply);
    return replies;
  }

  async #askOne(node: NodeId): Promise<StatusReply | undefined> {
    try {
      const request = { kind: "status" } as const;
      const timeoutMs = STATUS_TIMEOUT_MS * this.#node.parameters.thresholdFactor;
      const reply = await this.#node.cluster.relay.call(node, request, timeoutMs, "client");
      return reply.kind === "status" ? reply : undefined;
    } catch {
      // The cause is logged elsewhere. Here the node is just shown with its last response.
      return undefined;
    }
  }
}

const COUNTED_AS = { alive: "up", suspect: "suspect", down: "down" } as const;

/** A node of the layout, of gossip, or of both. */
interface KnownNode {
  readonly id: NodeId;
  readonly member: Member | undefined;
  readonly planned: LayoutMember | undefined;
}

function unsortedNodesOf(view: ClusterView): KnownNode[] {
  const { planned } = view;
  const ids = new Set([...planned.keys(), ...view.members.keys()]);
  return [...ids].map((id) => ({ id, member: view.members.get(id), planned: planned.get(id) }));
}

/** All nodes, n2 before n10. */
function nodesOf(view: ClusterView): KnownNode[] {
  return unsortedNodesOf(view).sort(
    (a, b) => byName(view.nameOf(a.id), view.nameOf(b.id)) || (a.id < b.id ? -1 : 1),
  );
}

/** All nodes but this one and those that have left. */
export function otherNodesOf(view: ClusterView): SurveyTarget[] {
  return nodesOf(view)
    .filter(({ id }) => id !== view.self && !isGone(id, view))
    .map((node) => ({
      id: node.id,
      name: view.nameOf(node.id),
      isDown: stateOf(node, view) === "down",
    }));
}

/** Natural order, n2 before n10: by the text before the last number, then by that number. */
export function byName(one: string, other: string): number {
  const [, oneStem = "", oneNumber] = NAME_PARTS.exec(one) ?? [];
  const [, otherStem = "", otherNumber] = NAME_PARTS.exec(other) ?? [];
  if (oneStem !== otherStem) return oneStem < otherStem ? -1 : 1;
  return Number(oneNumber) - Number(otherNumber);
}

const NAME_PARTS = /^(.*?)(\d*)$/;

/** Gossip is more current than the layout, but only the layout knows nodes that were silent since the start. */
function describe({ id, member, planned }: KnownNode) {
  const source = member?.record ?? planned;
  return {
    id: source?.name ?? id,
    address: member?.record.clientAddress ?? "",
    peerAddress: source?.peerAddress ?? "",
    zone: source?.zone ?? { dc: "", rack: "", host: "" },
    weight: source?.weight ?? 0,
  };
}

function stateOf({ id, member, planned }: KnownNode, view: ClusterView): NodeSummary["state"] {
  if (isGone(id, view)) return "left";
  if (member === undefined) return "down";
  if (member.liveness !== "alive") return member.liveness;
  const { phase } = member.record;
  if (phase === "leaving" || phase === "left") return phase;
  // This includes phases of later versions: the node is alive, but this one does not rely on it.
  if (phase !== "serving") return "syncing";
  // A member that is still handing over the partitions that the newest layout assigns to others.
  return planned !== undefined && !view.isStaying(id) ? "leaving" : "up";
}

/** The node has announced that it left, or the others have declared it lost. */
function isGone(node: NodeId, { members, state }: ClusterView): boolean {
  return members.get(node)?.record.phase === "left" || state.removed.has(node);
}

function shownPhi(phi: number): number {
  return Math.round(Math.min(phi, PHI_SHOWN_MAX) * 100) / 100;
}

/**
 * Per partition: whether all its replicas are up and serving. The read layout counts too, because it keeps a lost
 * replica until the new one is complete. This is a plain loop, because it runs once a second over up to 65,536
 * partitions.
 */
function partitionStates(view: ClusterView): boolean[] {
  const states = new Array<boolean>(view.layout.q).fill(true);
  for (const { q, n, owners, members } of new Set([view.readLayout, view.layout])) {
    const isServing = members.map(({ id }) => isCompleteReplica(id, view));
    for (let index = 0; index < q * n; index++)
      if (isServing[owners[index]!] !== true) states[Math.floor(index / n)] = false;
  }
  return states;
}

function receiversOf(view: ClusterView, partition: number): Pick<RingPartition, "receiving"> {
  if (view.readLayout === view.layout) return {};
  const read = ownersOf(view.readLayout, partition);
  const added = ownersOf(view.layout, partition).filter((id) => !read.includes(id));
  return added.length === 0 ? {} : { receiving: added.map((id) => view.nameOf(id)) };
}

/** The node serves, and has not been declared lost. */
export function isCompleteReplica(node: NodeId, view: ClusterView): boolean {
  return view.isServing(node) && !view.state.removed.has(node);
}

/** Also names a lost member that only an older layout still knows. */
export function nameInLayouts(node: NodeId, view: ClusterView): string {
  const name = view.nameOf(node);
  if (name !== node) return name;
  return view.layouts[0]!.members.find(({ id }) => id === node)?.name ?? name;
}

function sumByTarget(replies: readonly StatusReply[]): ReadonlyMap<NodeId, HintsFor> {
  const sums = new Map<NodeId, HintsFor>();
  for (const { target, count, bytes, oldestMs } of replies.flatMap(({ hints }) => hints)) {
    if (count === 0) continue;
    const sum = sums.get(target);
    sums.set(target, {
      target,
      count: count + (sum?.count ?? 0),
      bytes: bytes + (sum?.bytes ?? 0),
      oldestMs: Math.min(oldestMs, sum?.oldestMs ?? oldestMs),
    });
  }
  return sums;
}
