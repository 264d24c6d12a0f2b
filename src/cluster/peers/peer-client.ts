/**
 * The client side of peer requests. It keeps one link per peer, which the first call opens and a later call reopens.
 * `peer-link.ts` handles the requests on a link.
 *
 * This layer never retries, because retries belong to one layer above it. Every call ends with a reply, or with a
 * `PeerError` that says whether the peer may have received it. While calls are pending, one timer checks all deadlines
 * every `EXPIRE_EVERY_MS`.
 *
 * In a large cluster, a link that has been idle for `LINK_IDLE_MS` is closed, unless it is among the `LINKS_KEPT` most
 * recently used. The peer sees an ordinary end of the link, and what this node has learned about the peer is kept.
 */
import { defineCounters } from "../../base/telemetry/counters.ts";
import type { Stages } from "../../base/concurrency/stages.ts";
import { type Waiter, promised, rejectLater } from "../../base/concurrency/waiter.ts";
import { definePeerTimes } from "./peer-times.ts";
import type { Metrics } from "../../base/telemetry/metrics.ts";
import type { MemberChange } from "../../gossip/effects.ts";
import { type Member, type NodeId, generationOf } from "../../gossip/member.ts";
import type { Timer } from "../../ports/clock.ts";
import type { Tracer } from "../../ports/tracer.ts";
import type { PeerAddress } from "../../ports/transport.ts";
import type { ClockRefusal, ConnectionPorts } from "./peer-connection.ts";
import type { DelayRange } from "./health/link-delay.ts";
import { FlushTurn } from "./peer-flush.ts";
import { knock, type KnockAnswer } from "./peer-knock.ts";
import {
  type LinkContext,
  newPeerTimes,
  PeerCounters,
  PeerLink,
  tellReplies,
} from "./peer-link.ts";
import {
  type KnockMessage,
  PeerError,
  type PeerPriority,
  type PeerReply,
  type PeerRequest,
  type Peers,
} from "./peer-messages.ts";
import type { VersionRange } from "./peer-protocol.ts";
import { traceCall } from "./peer-trace.ts";

const EXPIRE_EVERY_MS = 10;
/**
 * A refused connection shows that the peer is down for this long. Attempts start only on demand, so the refusal of an
 * idle link may be older than the peer's process. Under traffic, the next attempt follows within 2 s.
 */
const REFUSAL_MS_MAX = 4000;
/** A link that was opened or has brought a reply this recently needs no check. */
const UNCHECKED_MS_MAX = 3000;
/** The check runs at the same interval, so a link closes after one to two such periods without a request. */
export const LINK_IDLE_MS = 60_000;
/** So a request in a small cluster never waits for a handshake because of an idle period. */
export const LINKS_KEPT = 16;
/** Closing a link takes about 0.1 ms, so further idle links are closed after a pause. */
const CLOSED_AT_ONCE_MAX = 32;
const CLOSE_PAUSE_MS = 10;

export interface PeerClientOptions extends ConnectionPorts {
  readonly stages: Stages;
  /** Without a tracer, nothing is traced. */
  readonly tracer?: Tracer;
}

export class PeerClient implements Peers {
  readonly counters = new PeerCounters();
  readonly times = newPeerTimes();
  /** As in `LinkContext`. */
  onLate: (node: NodeId) => void = () => undefined;
  /** As in `ConnectionPorts`. */
  slowness: () => number = () => 1;
  /** Requests outside the links use the same options. */
  readonly options: PeerClientOptions;
  private readonly context: LinkContext;
  /** Bounded by the nodes that have an address. */
  private readonly links = new Map<NodeId, PeerLink>();
  /** Contains every link that has a pending call. */
  private readonly busy = new Set<PeerLink>();
  private timer: Timer | undefined;
  private idleTimer: Timer | undefined;
  private isClosed = false;

  constructor(options: PeerClientOptions) {
    const { counters, times } = this;
    this.options = options;
    this.context = {
      ...options,
      counters,
      times,
      onLate: (node) => this.onLate(node),
      slowness: () => this.slowness(),
      turn: new FlushTurn(options.clock, options.stages),
      replied: options.stages.define("reply", tellReplies),
    };
  }

  call(
    node: NodeId,
    request: PeerRequest,
    timeoutMs: number,
    priority: PeerPriority,
  ): Promise<PeerReply> {
    return promised((waiter) => this.send(node, request, timeoutMs, priority, waiter));
  }

  send(
    node: NodeId,
    request: PeerRequest,
    timeoutMs: number,
    priority: PeerPriority,
    waiter: Waiter<PeerReply>,
  ): void {
    const traced = traceCall(this.options.tracer, request, node, waiter);
    try {
      this.busyLinkTo(node).send(traced?.request ?? request, timeoutMs, priority, traced ?? waiter);
    } catch (thrown) {
      rejectLater(traced ?? waiter, thrown);
    }
  }

  /** The link for a call, whose deadlines are watched from now on. Throws `PeerError`. */
  private busyLinkTo(node: NodeId): PeerLink {
    if (this.isClosed) throw new PeerError("not-sent", "closed", node);
    const link = this.links.get(node) ?? this.addLink(node);
    if (link === undefined) {
      this.counters.unreachable++;
      throw new PeerError("not-sent", "unreachable", node);
    }
    this.timer ??= this.options.clock.after(EXPIRE_EVERY_MS, () => this.expire());
    if (!link.isBusy) this.busy.add(link);
    if (this.links.size > LINKS_KEPT) this.watchIdle();
    return link;
  }

  private addLink(node: NodeId): PeerLink | undefined {
    if (this.options.addressOf(node) === undefined) return undefined;
    // With more links, `closeIdle` does this, so that connecting to all members takes linear time.
    if (this.links.size <= LINKS_KEPT) this.forgetDeparted();
    const link = new PeerLink(node, this.context);
    this.links.set(node, link);
    return link;
  }

  /** Drops the links of nodes that have left, once their last requests are done. */
  private forgetDeparted(): void {
    for (const [id, { isBusy }] of this.links)
      if (!isBusy && this.options.addressOf(id) === undefined) this.forget(id);
  }

  private watchIdle(delayMs: number = LINK_IDLE_MS): void {
    this.idleTimer ??= this.options.clock.after(delayMs, () => this.closeIdle());
  }

  private closeIdle(): void {
    this.idleTimer = undefined;
    this.forgetDeparted();
    const idleSinceMs = this.options.clock.monoMs() - LINK_IDLE_MS;
    const open = [...this.links.values()].filter(({ connection }) => connection.isOpen);
    const surplus = open.sort((a, b) => b.lastCallMs - a.lastCallMs).slice(LINKS_KEPT);
    const idle = surplus.filter((link) => !link.isBusy && link.lastCallMs <= idleSinceMs);
    if (idle.length > CLOSED_AT_ONCE_MAX) this.watchIdle(CLOSE_PAUSE_MS);
    else if (idle.length < surplus.length) this.watchIdle();
    for (const link of idle.slice(0, CLOSED_AT_ONCE_MAX)) link.connection.drop("idle");
  }

  private expire(): void {
    this.timer = undefined;
    const nowMs = this.options.clock.monoMs();
    for (const link of [...this.busy]) {
      if (link.isBusy) link.expire(nowMs);
      if (!link.isBusy) this.busy.delete(link);
    }
    if (this.busy.size > 0 && !this.isClosed)
      this.timer ??= this.options.clock.after(EXPIRE_EVERY_MS, () => this.expire());
  }

  isConnected(node: NodeId): boolean {
    return this.links.get(node)?.connection.isOpen === true;
  }

  isReachable(node: NodeId): boolean {
    const link = this.links.get(node);
    if (link === undefined) return this.options.addressOf(node) !== undefined;
    return link.isReachable;
  }

  /** True if the last attempt to open a link has failed. Calling it keeps the attempts going. */
  cannotCall(node: NodeId): boolean {
    const connection = this.links.get(node)?.connection;
    if (connection?.hasFailed !== true || this.isClosed) return false;
    connection.poke(this.options.clock.monoMs());
    return true;
  }

  /** Opens a link anew unless it is in use, because only traffic shows that a firewall has cut it. */
  checkIdleLink(node: NodeId): void {
    const link = this.isClosed ? undefined : (this.links.get(node) ?? this.addLink(node));
    if (link === undefined || link.isBusy) return;
    const nowMs = this.options.clock.monoMs();
    if (nowMs - Math.max(link.lastHeardMs, link.connection.dialedMs) < UNCHECKED_MS_MAX) return;
    if (this.links.size > LINKS_KEPT) this.watchIdle();
    link.connection.drop("idle");
    link.connection.poke(nowMs);
  }

  /** Tries to open a link now. Returns true if the node's current process has accepted this node's latest one. */
  async callBack(node: NodeId, timeoutMs: number): Promise<boolean> {
    const { clock } = this.options;
    const link = this.isClosed ? undefined : (this.links.get(node) ?? this.addLink(node));
    if (link === undefined) return false;
    const { connection } = link;
    const hasOpened = (): boolean => connection.peerVersions !== undefined && !connection.hasFailed;
    if (hasOpened()) return true;
    if (this.links.size > LINKS_KEPT) this.watchIdle();
    const endMs = clock.monoMs() + timeoutMs;
    connection.hurry(clock.monoMs());
    while (connection.isConnecting && clock.monoMs() < endMs) await clock.sleep(EXPIRE_EVERY_MS);
    return hasOpened();
  }

  isConnectionRefused(node: NodeId): boolean {
    const connection = this.links.get(node)?.connection;
    if (connection?.isRefused !== true) return false;
    return this.options.clock.monoMs() - connection.dialedMs < REFUSAL_MS_MAX;
  }

  clockRefusalOf(node: NodeId): ClockRefusal | undefined {
    return this.links.get(node)?.connection.clockRefusal;
  }

  versionsOf(node: NodeId): VersionRange | undefined {
    return this.links.get(node)?.connection.peerVersions;
  }

  latencyP95Ms(node: NodeId): number | undefined {
    return this.links.get(node)?.latency.p95Ms(this.options.clock.monoMs());
  }

  latencyMeanMs(node: NodeId, nowMs = this.options.clock.monoMs()): number {
    return this.links.get(node)?.latency.meanMs(nowMs) ?? 0;
  }

  delayOf(node: NodeId, nowMs = this.options.clock.monoMs()): DelayRange | undefined {
    return this.links.get(node)?.delay.rangeAt(nowMs);
  }

  /**
   * Asks a node, of which only the address is known, for admission to its cluster. The request uses its own link, which
   * ends with the response.
   */
  knock(address: PeerAddress, message: KnockMessage, timeoutMs: number): Promise<KnockAnswer> {
    return knock(this.context, address, message, timeoutMs);
  }

  /** A returning node is tried at once. A link to its earlier process is dropped, even if it looks open. */
  membersChanged(changes: readonly MemberChange[]): void {
    for (const { id, before, after } of changes) {
      // A member with incarnation 0 is only named by the layout, and has not been heard yet.
      const wasUp =
        before !== undefined && before.liveness !== "down" && before.record.incarnation > 0;
      if (isNewLife(before, after)) this.forget(id);
      else if (after?.liveness === "alive" && !wasUp) this.links.get(id)?.retryNow();
    }
  }

  /** Closes the link to the node. The next link starts with fresh state. */
  forget(node: NodeId): void {
    this.links.get(node)?.close();
    this.links.delete(node);
  }

  dropLinks(isUnwanted: (node: NodeId, version: number) => boolean): void {
    for (const [node, { connection }] of this.links)
      if (connection.isOpen && isUnwanted(node, connection.version)) this.forget(node);
  }

  /** After a pause of this node, requests in flight have unknown outcomes, and their timeouts are no peer's fault. */
  abandonCalls(): void {
    for (const link of this.links.values()) link.abandonCalls();
  }

  /** As `abandonCalls`, and closes the links. */
  dropAllLinks(): void {
    for (const { connection, breaker, delay } of this.links.values()) {
      connection.drop("this node was paused");
      breaker.reset();
      delay.reset();
    }
  }

  defineMetrics(metrics: Metrics): void {
    const { counters } = this;
    defineCounters(metrics, "peer", "Requests to other nodes", () => {
      const { waitingBytes: _, ...counts } = counters;
      return counts;
    });
    definePeerTimes(
      metrics,
      "hutch_peer_call",
      "Time of a request to another node until its reply, or until its time was up: read (a " +
        "replica), merge (to a replica), hint (to a fallback node), coordinate (a whole " +
        "write), and others",
      this.times,
    );
    metrics.gauge(
      "hutch_peer_waiting_bytes",
      "Requests to other nodes that wait for their links",
      () => counters.waitingBytes,
    );
  }

  close(): void {
    this.isClosed = true;
    this.timer?.cancel();
    this.timer = undefined;
    this.idleTimer?.cancel();
    this.context.turn.close();
    for (const link of this.links.values()) link.close();
  }
}

function isNewLife(before: Member | undefined, after: Member | undefined): boolean {
  if (before === undefined || after === undefined || before.record.incarnation === 0) return false;
  return generationOf(after.record.incarnation) > generationOf(before.record.incarnation);
}
