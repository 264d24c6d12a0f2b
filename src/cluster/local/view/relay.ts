/**
 * The way around a broken pair: a request for a node that is alive, but whose link fails, goes through a third node.
 *
 *   origin --x-- target         The target serves the request as if it came from the origin.
 *       `- relay -'
 *
 * Invariants:
 * - A request is sent at most once. It takes the other way only if it was certainly not sent on the first.
 * - It passes at most one relay, and its time at the target ends before the origin stops waiting.
 *
 * The relay is used if the link cannot be opened, or has lost calls in two of ten seconds. An idle link is reopened
 * when gossip reaches its peer only indirectly. Leases and the promises to a new leader take the relay too, or the two
 * ends would follow different leaders. Replication that no quorum needs stays on the direct link, and shows when it has
 * healed. A relayed request names the process of its target.
 */
import { EMPTY_BYTES } from "../../../base/bytes.ts";
import { type Waiter, promised, settle } from "../../../base/concurrency/waiter.ts";
import { DecodeError, readSent } from "../../../base/encoding/byte-reader.ts";
import { HutchError, attempt } from "../../../base/errors.ts";
import { type NodeId, generationOf } from "../../../gossip/member.ts";
import type { Clock } from "../../../ports/clock.ts";
import { isStrongWrite } from "../../peers/forwarded-writes.ts";
import { FAILING_TAIL_MS } from "../../peers/health/link-delay.ts";
import type { StandAside } from "../../peers/health/stand-aside.ts";
import { failedReplyOf } from "../../peers/peer-failure.ts";
import {
  type Caller,
  PeerError,
  type PeerHandler,
  type PeerPriority,
  type PeerReply,
  type PeerRequest,
  type Peers,
} from "../../peers/peer-messages.ts";
import { VERSIONS } from "../../peers/peer-protocol.ts";
import {
  RELAYED_REPLY,
  RELAYED_REQUEST,
  RELAY_ANSWER,
  RELAY_QUESTION,
} from "../../peers/relay-messages.ts";
import type { ViewHolder } from "./view-holder.ts";

/** The members that one request considers as its relay. Without a fit one, it takes the direct link. */
const CANDIDATES_MAX = 8;
/** A relay gives up this long before the origin, whose link to it would otherwise count a timeout. */
const RETURN_MS = 20;

interface Parts {
  readonly views: ViewHolder;
  readonly aside: StandAside;
}

export class Relay implements Caller {
  /** The requests that this node has sent around a link. */
  sentCount = 0;
  readonly #clock: Clock;
  readonly #peers: Peers;
  readonly #cluster: Parts;
  /** Where the search for a relay begins. It differs between nodes, and moves on after a refusal. */
  #firstCandidate: number;

  constructor(clock: Clock, peers: Peers, cluster: Parts) {
    this.#clock = clock;
    this.#peers = peers;
    this.#cluster = cluster;
    this.#firstCandidate = Number.parseInt(cluster.views.view.self.slice(0, 4), 16);
  }

  send(
    target: NodeId,
    request: PeerRequest,
    timeoutMs: number,
    priority: PeerPriority,
    waiter: Waiter<PeerReply>,
  ): void {
    const relay = this.#isSound(target) ? undefined : this.#relayTo(target);
    if (relay === undefined) this.#peers.send(target, request, timeoutMs, priority, waiter);
    else settle(waiter, this.#callThrough(relay, target, request, timeoutMs, priority));
  }

  call(
    target: NodeId,
    request: PeerRequest,
    timeoutMs: number,
    priority: PeerPriority,
  ): Promise<PeerReply> {
    if (this.#isSound(target)) return this.#peers.call(target, request, timeoutMs, priority);
    return promised((waiter) => this.send(target, request, timeoutMs, priority, waiter));
  }

  /** Whether a third node could be asked. Only that node knows whether it reaches the target. */
  hasWayTo(target: NodeId): boolean {
    return this.#relayTo(target) !== undefined;
  }

  /** Whether a request would take a relay now. */
  goesAround(target: NodeId): boolean {
    return !this.#isSound(target) && this.hasWayTo(target);
  }

  #isSound(node: NodeId): boolean {
    const peers = this.#peers;
    return peers.isReachable(node) && (peers.delayOf(node)?.proven.tailMs ?? 0) < FAILING_TAIL_MS;
  }

  #relayTo(target: NodeId): NodeId | undefined {
    if (!this.#takesPart(target)) return undefined;
    const { others } = this.#cluster.views.view;
    for (let at = 0; at < Math.min(others.length, CANDIDATES_MAX); at++) {
      const node = others[(this.#firstCandidate + at) % others.length]!;
      if (node !== target && this.#takesPart(node) && this.#isSound(node)) return node;
    }
    return undefined;
  }

  /** No way to or through a node that loses packets is better than the direct one. */
  #takesPart(node: NodeId): boolean {
    const { views, aside } = this.#cluster;
    if (views.view.members.get(node)?.liveness !== "alive") return false;
    return !this.#peers.isConnectionRefused(node) && !aside.isLossy(node);
  }

  async #callThrough(
    relay: NodeId,
    target: NodeId,
    request: PeerRequest,
    timeoutMs: number,
    priority: PeerPriority,
  ): Promise<PeerReply> {
    const { views } = this.#cluster;
    const untilMs = this.#clock.monoMs() + timeoutMs;
    // The data of a request need not outlive its `send`.
    const encoded = RELAYED_REQUEST.encode(request);
    const body = RELAY_QUESTION.encode({
      origin: views.view.self,
      target,
      generation: generationOf(views.view.incarnationOf(target)),
      version: VERSIONS.min,
      request: encoded,
    });
    this.sentCount++;
    // A leader that stands aside passes no write on, so without its lease this node would depose its successor.
    const isStrong =
      request.kind === "coordinate" ? isStrongWrite(request.request) : request.kind === "strong";
    if (isStrong) this.#peers.onLate?.(target);
    const outcome = outcomeOf(await this.#hand(relay, body, timeoutMs, priority));
    if (typeof outcome !== "string") return outcome;
    // The fault may be the target's, and the direct link sees no late write while requests go around it.
    this.#peers.onLate?.(target);
    if (outcome === "unknown") throw new PeerError("unknown", "timeout", target);
    this.#firstCandidate++;
    if (!this.#peers.isReachable(target)) throw new PeerError("not-sent", "unreachable", target);
    const leftMs = untilMs - this.#clock.monoMs();
    return this.#peers.call(target, RELAYED_REQUEST.decode(encoded), leftMs, priority);
  }

  /** One hop of the way. */
  async #hand(
    node: NodeId,
    body: Uint8Array,
    timeoutMs: number,
    priority: PeerPriority,
  ): Promise<PeerReply> {
    try {
      return await this.#peers.call(node, { kind: "relay", body }, timeoutMs, priority);
    } catch (thrown) {
      if (!(thrown instanceof PeerError)) throw thrown;
      return answerOf(thrown.outcome);
    }
  }

  /** Passes an envelope on, or has `handler` serve its request if this node is the target. */
  receive(body: Uint8Array, budgetMs: number, handler: PeerHandler, to: Waiter<PeerReply>): void {
    const { view } = this.#cluster.views;
    const { origin, target, generation, request } = readSent(() => RELAY_QUESTION.decode(body));
    const isKnown =
      view.members.has(origin) && generation === generationOf(view.incarnationOf(target));
    if (!isKnown || (target !== view.self && !this.#isSound(target)))
      return to.resolve(answerOf("not-sent"));
    if (target !== view.self) {
      // A link subtracts from a budget only the delay beyond its distance.
      const wayMs = RETURN_MS + (this.#peers.delayOf(origin)?.proven.distanceMs ?? 0);
      return settle(to, this.#hand(target, body, budgetMs - wayMs, "client"));
    }
    const resolve = (reply: PeerReply): void =>
      to.resolve(answerOf("replied", RELAYED_REPLY.encode(reply)));
    const reject = (thrown: unknown): void =>
      thrown instanceof HutchError ? resolve(failedReplyOf(thrown)) : to.reject(thrown);
    try {
      const sender = { node: origin, certified: undefined };
      const opened = readSent(() => RELAYED_REQUEST.decode(request));
      handler.handle(opened, sender, budgetMs, { resolve, reject });
    } catch (thrown) {
      reject(thrown);
    }
  }
}

function answerOf(
  outcome: "replied" | PeerError["outcome"],
  reply: Uint8Array = EMPTY_BYTES,
): PeerReply {
  return { kind: "relay", body: RELAY_ANSWER.encode({ outcome, reply }) };
}

/** A link may replace a reply by a refusal, so only an envelope can say that a request was not sent. */
function outcomeOf(answer: PeerReply): PeerReply | PeerError["outcome"] {
  if (answer.kind !== "relay") return "unknown";
  const opened = attempt(DecodeError, () => {
    const { outcome, reply } = RELAY_ANSWER.decode(answer.body);
    return outcome === "replied" ? RELAYED_REPLY.decode(reply) : outcome;
  });
  return opened ?? "unknown";
}
