/**
 * The nodes that a client knows, and the choice of one for each attempt.
 *
 *   replicas of the key that are up -> other nodes that are up, in turn -> suspect nodes -> nodes that are down
 *
 * Among the nodes that are up, only those with the lowest handicap count (`node-path.ts`).
 *
 * Health (`node-health.ts`) is a preference, never a ban. Probes are started by the calls that pass over a node, so an
 * idle client has no timer.
 */

import type { CallQueue } from "./call-queue.ts";
import { NodeHealth } from "./node-health.ts";
import { NodePath } from "./node-path.ts";
import { type Cohort, NodeProgress } from "./node-progress.ts";

/** Nodes beyond the given addresses come from the ring; more would be a ring that no cluster has. */
const NODES_MAX = 1024;
/** The least time between two probes of nodes that are up. Further nodes wait for their turn. */
const PROBE_GAP_MS = 50;

export interface PoolNode {
  url: string;
  /** Whether the caller gave this address. The cluster's reports do not change it. */
  readonly isGiven: boolean;
  /** The name from `X-Node`; "" until the node has responded. */
  id: string;
  /** The cluster whose ring has named this address (`cluster-tag.ts`). */
  cluster?: string;
  /** Several nodes have responded at this address, so it is a load balancer. */
  isBalancer: boolean;
  /** Whether its last response has announced batches. */
  takesBatches?: boolean;
  /** Whether its last response has said that it checks no tokens. */
  areTokensOff?: boolean;
  readonly health: NodeHealth;
  readonly path: NodePath;
  readonly progress: NodeProgress;
  /** By the kind of call. */
  readonly queues: Record<string, CallQueue>;
}

/** `sticky`: the one that responded last; `spread`: each one in turn. */
export type PoolOrder = "sticky" | "spread";

export class NodePool {
  #nodes: PoolNode[];
  readonly #order: PoolOrder;
  readonly #probe: ((node: PoolNode) => void) | undefined;
  #next = 0;
  #probedAtMs = -Infinity;
  #probedIndex = 0;

  /** @param probe checks a node in the background; without it, a single call tries the node */
  constructor(
    urls: readonly string[],
    order: PoolOrder,
    firstIndex = 0,
    probe?: (node: PoolNode) => void,
  ) {
    this.#nodes = urls.map((url) => newNode(url, true));
    this.#order = order;
    this.#next = firstIndex;
    this.#probe = probe;
  }

  get nodes(): readonly PoolNode[] {
    return this.#nodes;
  }

  get size(): number {
    return this.#nodes.length;
  }

  get firstUrl(): string {
    return this.#nodes[0]!.url;
  }

  /** No node that has responded is without batches. */
  get takesBatches(): boolean {
    return this.#nodes.every((node) => node.takesBatches !== false);
  }

  /** A node has said so, and no node that has responded has failed to. */
  get areTokensOff(): boolean {
    const said = this.#nodes.map((node) => node.areTokensOff);
    return said.includes(true) && !said.includes(false);
  }

  /**
   * The node for the next attempt.
   *
   * @param owners the ids of the replicas, best first
   * @param tried nodes of earlier attempts; where that is all of them, they come again
   */
  pick(owners: readonly string[], tried: readonly PoolNode[], nowMs: number): PoolNode {
    const nodes = this.#nodes;
    if (nodes.length === 1) return nodes[0]!;
    this.#probeNextPath(nowMs);
    const isPreferred = this.#preference(tried);
    const isFit = (node: PoolNode): boolean =>
      !tried.includes(node) &&
      (node.health.state === "up" ? isPreferred(node) : this.#isTried(node, tried, nowMs));
    for (const owner of owners) {
      const node = nodes.find(({ id }) => id === owner);
      if (node && isFit(node)) return node;
    }
    const start = this.#next;
    // A node that was tried may have been dropped since.
    const hasTriedAll = tried.length >= nodes.length && nodes.every((node) => tried.includes(node));
    if (this.#order === "spread" && (tried.length === 0 || hasTriedAll))
      this.#next = (start + 1) % nodes.length;
    if (isFit(nodes[start]!)) return nodes[start]!;
    const left = [...nodes.slice(start), ...nodes.slice(0, start)].filter(
      (node) => hasTriedAll || !tried.includes(node),
    );
    const inState = (state: string): PoolNode | undefined =>
      left.find(({ health }) => health.state === state);
    return left.find(isFit) ?? inState("up") ?? inState("suspect") ?? left[0]!;
  }

  /** Returns the test for the lowest handicap among the nodes that are up and not tried. */
  #preference(tried: readonly PoolNode[]): (node: PoolNode) => boolean {
    const fresh = this.#nodes.filter((node) => node.health.state === "up" && !tried.includes(node));
    const nearestMs = fresh.reduce((ms, { path }) => Math.min(ms, path.distanceMs), Infinity);
    const lowest = fresh.reduce(
      (low, { path }) => Math.min(low, path.handicap(nearestMs)),
      Infinity,
    );
    return ({ path }) => path.handicap(nearestMs) === lowest;
  }

  #probeNextPath(nowMs: number): void {
    if (!this.#probe || nowMs < this.#probedAtMs + PROBE_GAP_MS) return;
    this.#probedAtMs = nowMs;
    for (let left = this.size; left > 0; left--) {
      this.#probedIndex = (this.#probedIndex + 1) % this.size;
      const node = this.#nodes[this.#probedIndex]!;
      if (node.health.state === "up" && node.path.takeProbe(nowMs)) return this.#probe(node);
    }
  }

  /** Notes what a node says of its peer links. Without probes, only the trial of a node that is down ends a verdict. */
  reported(node: PoolNode, trouble: string | null, nowMs: number): void {
    if (node.isBalancer || this.size === 1) return;
    if (this.#probe) node.path.reported(trouble);
    else if (trouble === "cut-off") node.health.failed(nowMs);
  }

  /** Notes a call that has taken as long as one with a lost packet, or that lacked replicas. */
  stalled(node: PoolNode, startMs: number, nowMs: number): void {
    if (!this.#probe) return;
    const others = this.#nodes.filter((other) => other !== node && other.health.state === "up");
    node.path.stalled(
      startMs,
      nowMs,
      others.map(({ path }) => path),
    );
  }

  /** Begins the trial of a node that is not up, if one is due. Returns true if the call has to make it. */
  #isTried(node: PoolNode, tried: readonly PoolNode[], nowMs: number): boolean {
    if (!this.#probe) return tried.length === 0 && node.health.takeTrial(nowMs);
    if (node.health.takeTrial(nowMs)) this.#probe(node);
    return false;
  }

  /** Whether a node is up that the call has not tried. */
  hasFresh(tried: readonly PoolNode[]): boolean {
    return this.#nodes.some((node) => node.health.state === "up" && !tried.includes(node));
  }

  answered(node: PoolNode, id: string | null, nowMs: number): void {
    node.health.responded(nowMs);
    node.isBalancer ||= id !== null && node.id !== "" && id !== node.id;
    if (id !== null) node.id = id;
    if (this.#order === "sticky") this.#next = this.#nodes.indexOf(node);
  }

  /** Notes that a piece of a long response has arrived. */
  received(node: PoolNode, cohort: Cohort, nowMs: number): void {
    node.health.heardMs = node.progress.receivedMs = nowMs;
    cohort.moved(nowMs);
  }

  /** Marks a node that has not responded to any request for longer than usual. */
  wasSilent(node: PoolNode, nowMs: number): void {
    if (node.health.state !== "up") return;
    node.health.wasSilent(nowMs);
    if (node.health.takeTrial(nowMs)) this.#probe?.(node);
  }

  /** Marks a node whose response was truncated. */
  brokeOff(id: string, nowMs: number): void {
    this.#nodes.find((each) => each.id === id)?.health.failed(nowMs);
  }

  /**
   * True where its address is a given one, or one that responded; false for one that has moved or
   * is gone.
   */
  knows(id: string): boolean {
    const node = this.#nodes.find((each) => each.id === id);
    return !!node && (node.isGiven || node.health.state === "up");
  }

  /**
   * A node that the cluster names and that has responded. One whose id is known keeps the address
   * that was given for it.
   */
  learn(id: string, url: string, cluster: string): void {
    const known = this.#nodes.find((node) => node.id === id || node.url === url);
    if (!known) {
      if (this.#nodes.length < NODES_MAX) this.#nodes.push({ ...newNode(url, false), id, cluster });
      return;
    }
    known.id = id;
    known.cluster = cluster;
    if (!known.isGiven) known.url = url;
  }

  /** Drops an address from the ring if a probe has met a node of another cluster there. */
  probed(node: PoolNode, cluster: string | undefined): void {
    if (cluster && cluster !== node.cluster) this.forget((each) => each === node);
  }

  /** Drops addresses that come from the ring. */
  forget(isGone: (node: PoolNode) => boolean): void {
    this.#nodes = this.#nodes.filter((node) => node.isGiven || !isGone(node));
    this.#next %= this.size;
  }
}

function newNode(url: string, isGiven: boolean): PoolNode {
  return {
    url: url.replace(/\/+$/, ""),
    isGiven,
    id: "",
    isBalancer: false,
    health: new NodeHealth(),
    path: new NodePath(),
    progress: new NodeProgress(),
    queues: {},
  };
}
