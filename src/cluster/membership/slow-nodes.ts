/**
 * Asks a node that is slow, far or lossy to stand aside (docs/internals/decisions/failures.md#slow-nodes).
 *
 *   a reply to a write is late     ask that node, with this node's own delay and that of its network
 *   a ping of gossip is lost       the same, so that the first writes after an idle time avoid a lossy node
 *   that node is much worse        it finishes its coordinated writes and grants a lease (`own-lease.ts`)
 *   while it stays so              the caller renews the lease
 *
 * Several nodes may stand aside. If all replicas of a key do, the first one coordinates
 * (`replicated/coordinate-put.ts`).
 */
import type { Metrics } from "../../base/telemetry/metrics.ts";
import { type NodeId, generationOf } from "../../gossip/member.ts";
import { unattended } from "../../ports/logger.ts";
import type { LocalNode } from "../local/node/local-node.ts";
import type { Mechanism } from "../local/node/mechanism.ts";
import { ECHO_WAIT_MS_MAX, LOSSY_TAIL_MS } from "../peers/health/aside-verdict.ts";
import type { OwnDelay } from "../peers/health/own-delay.ts";
import { type Topics, hear } from "../peers/topics.ts";
import {
  LEASE_ANSWER,
  LEASE_QUESTION,
  type LeaseAnswer,
  type LeaseQuestion,
} from "./aside-messages.ts";
import type { DatagramCalls } from "./datagram-calls.ts";
import { OwnLease } from "./own-lease.ts";
import { OwnNetwork } from "./own-network.ts";

/** The interval between two requests to one node. */
const ASK_EVERY_MS = 1000;
/** The lease of a node that is only far is renewed when this much of it is left, because a whole zone may have one. */
const FAR_RENEWAL_MS = 10_000;
const ASK_TIMEOUT_MS = 3000;
/** The wait before a datagram is repeated, by the cause that is known. A slow node would only get more work. */
const REPEAT_MS = { none: 300, slow: 1500, far: 500, lossy: 100 } as const;
/** The nodes without a lease that are asked at a time. A further one waits for its next late reply. */
export const ASKED_MAX = 16;
/** The requests to a node whose link stalls, but which grants no lease. The next late reply starts over. */
const FIRST_REQUESTS_MAX = 8;
/** The network is a reason for a lease for this long after a late write or a sign of loss. */
const LATE_FOR_MS = 10_000;
/** A node is asked for this long after a sign of loss, so that the echoes of both nodes can end. */
const SURVEY_MS = 3000;
/** After a sign of loss has led to no lease, lost pings are ignored for this long. Every network loses a few. */
const PINGS_IGNORED_MS = 60_000;
/** The caller shortens its lease by more than two clocks drift apart. */
const MARGIN_MS = 50;

interface Asked {
  /** When its reply to a write was last late. */
  lateMs: number;
  /** When it last lost a ping, or reported lost echoes without granting a lease. */
  lossMs: number;
}

export class SlowNodes implements Mechanism {
  readonly topics: Topics = {
    lease: (body, from) => this.#answer(body, from),
  };
  readonly #node: LocalNode;
  readonly #delay: OwnDelay;
  readonly #calls: DatagramCalls;
  readonly #network: OwnNetwork;
  readonly #lease: OwnLease;
  /** At most one for each member. */
  readonly #asked = new Map<NodeId, Asked>();
  #firstRequestCount = 0;
  #pingsIgnoredUntilMs = -Infinity;
  #isStopped = false;

  constructor(node: LocalNode, delay: OwnDelay, calls: DatagramCalls) {
    this.#node = node;
    this.#delay = delay;
    this.#calls = calls;
    this.#network = new OwnNetwork(node, calls, delay);
    this.#lease = new OwnLease(node, delay, this.#network);
    calls.answerers.lease = (body, from) => this.#answer(body, from);
    node.events.pingLost.on((peer) => this.#lostPing(peer));
  }

  async #answer(body: Uint8Array, from: NodeId): Promise<Uint8Array> {
    const granted = await this.#lease.grant(from, LEASE_QUESTION.decode(body));
    return LEASE_ANSWER.encode(granted);
  }

  stop(): void {
    this.#isStopped = true;
  }

  defineMetrics(metrics: Metrics): void {
    const { id } = this.#node;
    const { aside } = this.#node.cluster;
    metrics.gauge(
      "hutch_own_delay_seconds",
      "How long this node keeps work waiting for its event loop or its disk, in the second worst of ten seconds",
      () => this.#delay.ms / 1000,
    );
    metrics.gauge(
      "hutch_standing_aside",
      "1 while this node is so much slower than others that they coordinate its writes and lead its keys",
      () => Number(aside.isFaulty(id)),
    );
  }

  /** The peer's reply to a write was late or missing. */
  wasLate(peer: NodeId): void {
    this.#noteSign(peer, "lateMs");
  }

  #lostPing(peer: NodeId): void {
    const { clock, cluster } = this.#node;
    // A node that keeps work waiting can prove no loss, and its questions would only add to the work of a slow host.
    if (this.#delay.ms >= ECHO_WAIT_MS_MAX) return;
    if (clock.monoMs() < this.#pingsIgnoredUntilMs && !cluster.aside.has(peer)) return;
    this.#noteSign(peer, "lossMs");
  }

  #noteSign(peer: NodeId, sign: "lateMs" | "lossMs"): void {
    const { clock, logger, view } = this.#node;
    const known = this.#asked.get(peer);
    if (known !== undefined) return void (known[sign] = clock.monoMs());
    if (this.#isStopped || this.#firstRequestCount >= ASKED_MAX || !view.isUp(peer)) return;
    const asked = { lateMs: -Infinity, lossMs: -Infinity, [sign]: clock.monoMs() };
    this.#asked.set(peer, asked);
    void unattended(logger, "slow_node_not_asked", () =>
      this.#holdLease(peer, asked).finally(() => this.#asked.delete(peer)),
    );
  }

  async #holdLease(peer: NodeId, asked: Asked): Promise<void> {
    const { clock, cluster } = this.#node;
    this.#firstRequestCount++;
    try {
      for (let count = 0; count < FIRST_REQUESTS_MAX && !this.#isStopped; count++) {
        await this.#ask(peer, asked);
        await clock.sleep(ASK_EVERY_MS);
        if (!this.#maySoonStandAside(peer, asked)) break;
      }
    } finally {
      this.#firstRequestCount--;
    }
    if (asked.lossMs > -Infinity && !cluster.aside.has(peer))
      this.#pingsIgnoredUntilMs = clock.monoMs() + PINGS_IGNORED_MS;
    while (!this.#isStopped) {
      const lease = cluster.aside.leaseOf(peer);
      if (lease === undefined) return;
      // A lease ages from its request on, however often that is repeated.
      const pause = clock.sleep(ASK_EVERY_MS);
      const isFresh = lease.untilMs - clock.monoMs() > FAR_RENEWAL_MS;
      if (lease.cause !== "far" || !isFresh) await this.#ask(peer, asked);
      await pause;
    }
  }

  /** A verdict on a network takes seconds, and writes that avoid a failing link prompt no further request. */
  #maySoonStandAside(peer: NodeId, { lossMs }: Asked): boolean {
    const { clock, cluster, peers, view } = this.#node;
    if (cluster.aside.has(peer) || !view.isUp(peer)) return false;
    if (clock.monoMs() - lossMs < SURVEY_MS) return true;
    return (peers.delayOf(peer)?.possible.tailMs ?? 0) >= LOSSY_TAIL_MS;
  }

  async #ask(peer: NodeId, asked: Asked): Promise<void> {
    const { clock, cluster } = this.#node;
    const generation = (): number => generationOf(this.#node.view.incarnationOf(peer));
    const askedGeneration = generation();
    const sentMs = clock.monoMs();
    const isSuspect = sentMs - Math.max(asked.lateMs, asked.lossMs) < LATE_FOR_MS;
    const granted = await this.#askByDatagram(peer, isSuspect);
    if (granted === undefined || generation() !== askedGeneration) return;
    const { leaseMs, losesPackets, cause, delayMs } = granted;
    if (isSuspect && losesPackets) {
      // A lease must not renew itself, or all of its holders would send echoes as long as any loss lasts.
      if (leaseMs === 0) asked.lossMs = clock.monoMs();
      this.#network.surveyLoss("whole");
    }
    cluster.aside.set(peer, { cause, delayMs, untilMs: sentMs + leaseMs - MARGIN_MS });
  }

  async #askByDatagram(peer: NodeId, isSuspect: boolean): Promise<LeaseAnswer | undefined> {
    const network = isSuspect ? await this.#network.possibleWithout(peer) : undefined;
    const link = this.#node.peers.delayOf(peer)?.proven;
    const { lossPercent } = this.#network;
    const question = LEASE_QUESTION.encode({ ownMs: this.#ownMs, network, lossPercent, link });
    const repeatMs = REPEAT_MS[this.#node.cluster.aside.causeOf(peer) ?? "none"];
    const direct = this.#calls
      .call(peer, question, ASK_TIMEOUT_MS, repeatMs)
      .then((answer) => answer && LEASE_ANSWER.decode(answer));
    const { relay } = this.#node.cluster;
    if (!relay.goesAround(peer)) return direct;
    // A broken pair passes no datagram, whereas a lossy node may respond to nothing else.
    const plain = LEASE_QUESTION.encode(withoutNetwork(this.#ownMs));
    const around = hear(
      relay,
      peer,
      { topic: "lease", body: plain },
      LEASE_ANSWER,
      ASK_TIMEOUT_MS,
      "client",
    );
    return (await Promise.race([direct, around])) ?? direct;
  }

  /** A node that stands aside for its network has little to do, and would make the busy ones look slow. */
  get #ownMs(): number {
    const lease = this.#node.cluster.aside.leaseOf(this.#node.id);
    return Math.max(this.#delay.recentMs, lease?.cause === "slow" ? 0 : (lease?.delayMs ?? 0));
  }
}

/** Such a question gets a lease that exists, or one for slowness, and blames no link. */
function withoutNetwork(ownMs: number): LeaseQuestion {
  return { ownMs, network: undefined, lossPercent: undefined, link: undefined };
}
