/**
 * Finds the cluster through the seeds when no member is at its address in the layouts, because the members have
 * restarted at other addresses.
 *
 *   no member heard for a while after start, or half of the members down  --> knock at every seed
 *   --> the hello names a member --> greeting to it at that address
 *
 * The hello only prompts a greeting, and gossip does the rest. A node that sees a majority does not search, so
 * a healthy cluster pays nothing. The search has no timer: gossip's ticks drive it. A fork has no other way to find its
 * members, so it searches at once and until it has found all of them.
 */
import { equalBytes } from "../../base/bytes.ts";
import { messageOf } from "../../base/errors.ts";
import type { NodeId } from "../../gossip/member.ts";
import type { PeerAddress } from "../../ports/transport.ts";
import type { NodeWith } from "../local/node/local-node.ts";
import type { PeerClient } from "../peers/peer-client.ts";
import { EMPTY_KNOCK } from "../peers/peer-knock.ts";

type NodeParts = NodeWith<"id" | "identity" | "config" | "clock" | "logger" | "view">;

/** The silence before a search, in ms and in gossip intervals. A member at its old address has been heard by then. */
const SILENCE_MS_MIN = 5000;
const SILENCE_INTERVALS = 10;
/** No member looks for a node that is in no layout. Members at their known addresses have responded to it by then. */
const NEWCOMER_SILENCE_MS = 1000;
const ASK_TIMEOUT_MS = 1000;
/** The interval between the starts of two rounds, which doubles each time. */
const PAUSE_MS_MIN = 2000;
const PAUSE_MS_MAX = 30_000;

export class SeedSearch {
  readonly #node: NodeParts;
  readonly #peers: PeerClient;
  readonly #greet: (node: NodeId, address: PeerAddress) => void;
  readonly #seeds: readonly PeerAddress[];
  /** The end of the silence after the start. */
  readonly #firstMs: number;
  #nextMs = -Infinity;
  #pauseMs = PAUSE_MS_MIN;
  #isAsking = false;

  /** @param greet called with a node that claims to be of this cluster, and its address */
  constructor(
    node: NodeParts,
    peers: PeerClient,
    greet: (node: NodeId, address: PeerAddress) => void,
  ) {
    const { seeds, self, gossipIntervalMs } = node.config;
    this.#node = node;
    this.#peers = peers;
    this.#greet = greet;
    this.#seeds = seeds.filter((seed) => seed !== self.peerAddress);
    const silenceMs = Math.max(SILENCE_MS_MIN, SILENCE_INTERVALS * gossipIntervalMs);
    // If a layout includes this node, the other members look for it too.
    const isExpected = node.view.state.members.has(node.id);
    const waitMs = isExpected ? silenceMs : NEWCOMER_SILENCE_MS;
    this.#firstMs = node.clock.monoMs() + (node.identity.fork === undefined ? waitMs : 0);
  }

  /** Call this while no member has been heard. Starts a round if one is due. */
  look(nowMs: number): void {
    if (nowMs >= this.#firstMs) this.lookNow(nowMs);
  }

  /** Call this while nothing is searched for. The next search begins with short pauses again. */
  rest(): void {
    this.#pauseMs = PAUSE_MS_MIN;
  }

  /** As `look`, without the silence after the start. */
  lookNow(nowMs: number): void {
    if (nowMs < this.#nextMs || this.#isAsking || this.#seeds.length === 0) return;
    this.#nextMs = nowMs + this.#pauseMs;
    this.#pauseMs = Math.min(2 * this.#pauseMs, PAUSE_MS_MAX);
    void this.#askAll();
  }

  /** Asks all seeds, even after one has responded. Otherwise two pairs that found each other would stay separate. */
  async #askAll(): Promise<void> {
    this.#isAsking = true;
    const answers = await Promise.all(this.#seeds.map((seed) => this.#ask(seed)));
    this.#isAsking = false;
    const answered = answers.filter((isMember) => isMember).length;
    this.#node.logger.info("looked_for_members", { seeds: answers.length, answered });
  }

  /** Is another member of this cluster at the address? */
  async #ask(address: PeerAddress): Promise<boolean> {
    const { logger, id, identity } = this.#node;
    try {
      const { hello } = await this.#peers.knock(address, EMPTY_KNOCK, ASK_TIMEOUT_MS);
      // A node without a cluster responds to any caller.
      if (hello.nodeId === id || !equalBytes(hello.clusterId, identity.clusterId)) return false;
      this.#greet(hello.nodeId, address);
      return true;
    } catch (thrown) {
      // No node, another cluster, or this very node under another name. The next round retries.
      logger.debug("knock_failed", { address, reason: messageOf(thrown) });
      return false;
    }
  }
}
