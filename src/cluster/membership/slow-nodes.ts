/**
 * Asks a slow node to stand aside, and handles that request (docs/decisions/failures.md#slow-nodes).
 *
 *   a reply to a write is late     ask that node, with this node's own delay (`own-delay.ts`)
 *   its delay is much longer       it finishes its coordinated writes and grants a lease (`health/stand-aside.ts`)
 *   while it stays slow            the caller renews the lease
 *
 * Several nodes may stand aside. If all replicas of a key do, the first one coordinates
 * (`replicated/coordinate-put.ts`).
 */
import { EMPTY_BYTES } from "../../base/bytes.ts";
import type { Metrics } from "../../base/telemetry/metrics.ts";
import { flag, message, struct, varint } from "../../base/encoding/message-table.ts";
import type { NodeId } from "../../gossip/member.ts";
import { unattended } from "../../ports/logger.ts";
import type { LocalNode } from "../local/node/local-node.ts";
import type { Mechanism } from "../local/node/mechanism.ts";
import { type Topics, hear } from "../peers/topics.ts";
import { IDEMPOTENCY_WINDOW_MS } from "../local/replica/idempotency.ts";
import type { OwnDelay } from "../peers/health/own-delay.ts";

/** A node is slow if its delay is at least `SLOW_MS` and at least `SLOW_RATIO` times the caller's. */
export const SLOW_MS = 20;
const SLOW_RATIO = 4;
const LEASE_MS = 15_000;
/** The interval between two requests to one node. */
const ASK_EVERY_MS = 1000;
const ASK_TIMEOUT_MS = 3000;
/**
 * A very slow node often has its circuit breaker open. The request is then retried, this often and at this interval.
 */
const TRIES_MAX = 30;
const RETRY_MS = 100;
/** Nodes that are being asked, or have been within `ASK_EVERY_MS`. A further one waits for its next late reply. */
const ASKED_MAX = 16;
const DRAIN_MS_MAX = 1000;
/** The caller shortens its lease by more than two clocks drift apart. */
const MARGIN_MS = 50;
const FORMAT = 1;

export const ASIDE_QUESTION = message(struct({ delayMs: varint }), FORMAT);
/** `leaseMs` is 0 for a node that does not stand aside. */
export const ASIDE_ANSWER = message(struct({ leaseMs: varint, hasDoubts: flag }), FORMAT);

export class SlowNodes implements Mechanism {
  readonly topics: Topics = {
    aside: (body, from) => this.#answer(from, ASIDE_QUESTION.decode(body).delayMs),
    revoke: async (_, from) => this.#stopSparing(from),
  };
  readonly #node: LocalNode;
  readonly #delay: OwnDelay;
  readonly #asked = new Set<NodeId>();
  /** Those of them that have sent a revocation since the last request. It may have overtaken the response. */
  readonly #revoked = new Set<NodeId>();
  #isStopped = false;

  constructor(node: LocalNode, delay: OwnDelay) {
    this.#node = node;
    this.#delay = delay;
    // The store remembers the attempts from before a restart, but not how they ended.
    if (!node.store.isNew) node.cluster.aside.noteDoubt();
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
      () => Number(aside.has(id)),
    );
  }

  /** The peer's reply to a write was late or missing. */
  wasLate(peer: NodeId): void {
    if (this.#isStopped || this.#asked.has(peer) || this.#asked.size >= ASKED_MAX) return;
    this.#asked.add(peer);
    void unattended(this.#node.logger, "slow_node_not_asked", async () => {
      try {
        let isAside = true;
        while (isAside && !this.#isStopped) {
          isAside = await this.#ask(peer);
          await this.#node.clock.sleep(ASK_EVERY_MS);
        }
      } finally {
        this.#asked.delete(peer);
        this.#revoked.delete(peer);
      }
    });
  }

  /** Returns whether the peer stands aside. */
  async #ask(peer: NodeId): Promise<boolean> {
    const { clock, peers, view } = this.#node;
    const { aside } = this.#node.cluster;
    for (let tries = 0; tries < TRIES_MAX && view.isUp(peer) && !this.#isStopped; tries++) {
      if (tries > 0) await clock.sleep(RETRY_MS);
      if (!peers.isReachable(peer)) continue;
      this.#revoked.delete(peer);
      const sentMs = clock.monoMs();
      const body = ASIDE_QUESTION.encode({ delayMs: Math.round(this.#delay.recentMs) });
      const answer = await hear(
        peers,
        peer,
        { topic: "aside", body },
        ASIDE_ANSWER,
        ASK_TIMEOUT_MS,
        "client",
      );
      if (answer !== undefined)
        aside.set(peer, {
          untilMs: sentMs + answer.leaseMs - MARGIN_MS,
          hasDoubts: answer.hasDoubts || this.#revoked.has(peer),
          askedMs: sentMs,
        });
      break;
    }
    return aside.has(peer);
  }

  #stopSparing(peer: NodeId): Uint8Array {
    const { aside } = this.#node.cluster;
    const lease = aside.leaseOf(peer);
    if (lease !== undefined) aside.set(peer, { ...lease, hasDoubts: true });
    if (this.#asked.has(peer)) this.#revoked.add(peer);
    return EMPTY_BYTES;
  }

  /** A caller that is not much faster gets the remainder of the lease that another node obtained. */
  async #answer(caller: NodeId, callerDelayMs: number): Promise<Uint8Array> {
    const { clock, id } = this.#node;
    const { aside } = this.#node.cluster;
    const isSlow = this.#delay.ms >= Math.max(SLOW_MS, SLOW_RATIO * callerDelayMs);
    if (isSlow) {
      if (!aside.has(id)) this.#stepAside();
      aside.set(id, { untilMs: clock.monoMs() + LEASE_MS, hasDoubts: false });
    }
    await aside.draining;
    const nowMs = clock.monoMs();
    const untilMs = aside.leaseOf(id)?.untilMs ?? nowMs;
    const hasDoubts = aside.hasDoubtsWithin(IDEMPOTENCY_WINDOW_MS);
    if (!hasDoubts && untilMs > nowMs) aside.spareUntil(caller, untilMs);
    return ASIDE_ANSWER.encode({ leaseMs: Math.floor(untilMs - nowMs), hasDoubts });
  }

  #stepAside(): void {
    const { clock, logger } = this.#node;
    const { aside } = this.#node.cluster;
    const { writes } = this.#node.work;
    logger.warn("standing_aside", { delayMs: Math.round(this.#delay.ms) });
    aside.drainUntil(Promise.race([writes.olderEnded(), clock.sleep(DRAIN_MS_MAX)]));
  }
}
