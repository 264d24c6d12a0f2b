/**
 * How a node finds its cluster when nobody is where the layouts say: members have started at other addresses since. The
 * seeds say where somebody is now.
 *
 *   nobody heard since the start for a while --> ask at every seed who is there
 *   --> the hello names a member --> greeting to it at that address
 *
 * The hello is believed for nothing but that a greeting may be worth a try: gossip does the rest. Rounds end for good
 * with the first word of any member, so they cost nothing where somebody is heard in time; there is no timer, gossip's
 * own ticks ask. A fork has no other way to find its members, so it asks at once and until it has found all of them.
 */
import { equalBytes } from "../../base/bytes.ts";
import { messageOf } from "../../base/errors.ts";
import type { NodeId } from "../../gossip/member.ts";
import type { PeerAddress } from "../../ports/transport.ts";
import type { LocalNode } from "../node/local-node.ts";
import type { PeerClient } from "../peers/peer-client.ts";
import { EMPTY_KNOCK } from "../peers/peer-knock.ts";

/** Nobody heard for so long, and for so many intervals: a node that is where it was has been heard by then. */
const SILENCE_MS_MIN = 5000;
const SILENCE_INTERVALS = 10;
/** Nobody looks for a node that no layout names: members that are where the layout says have answered it by then. */
const NEWCOMER_SILENCE_MS = 1000;
const ASK_TIMEOUT_MS = 1000;
/** Between the beginnings of two rounds; doubled with each. */
const PAUSE_MS_MIN = 2000;
const PAUSE_MS_MAX = 30_000;

export class SeedSearch {
  readonly #node: LocalNode;
  readonly #peers: PeerClient;
  readonly #greet: (node: NodeId, address: PeerAddress) => void;
  readonly #seeds: readonly PeerAddress[];
  #nextMs: number;
  #pauseMs = PAUSE_MS_MIN;
  #isAsking = false;

  /** @param greet a node, of this cluster as it says, may be met at an address */
  constructor(
    node: LocalNode,
    peers: PeerClient,
    greet: (node: NodeId, address: PeerAddress) => void,
  ) {
    const { seeds, self, gossipIntervalMs } = node.config;
    this.#node = node;
    this.#peers = peers;
    this.#greet = greet;
    this.#seeds = seeds.filter((seed) => seed !== self.peerAddress);
    const silenceMs = Math.max(SILENCE_MS_MIN, SILENCE_INTERVALS * gossipIntervalMs);
    // Where a layout names this node the others look for it as well.
    const isExpected = node.view.state.members.has(node.id);
    const waitMs = isExpected ? silenceMs : NEWCOMER_SILENCE_MS;
    this.#nextMs = node.clock.monoMs() + (node.identity.fork === undefined ? waitMs : 0);
  }

  /** Nobody has been heard yet; begins a round if one is due. */
  look(nowMs: number): void {
    if (nowMs < this.#nextMs || this.#isAsking || this.#seeds.length === 0) return;
    this.#nextMs = nowMs + this.#pauseMs;
    this.#pauseMs = Math.min(2 * this.#pauseMs, PAUSE_MS_MAX);
    void this.#askAll();
  }

  /** All, also when one has answered: two pairs that have found each other would look no further. */
  async #askAll(): Promise<void> {
    this.#isAsking = true;
    const answers = await Promise.all(this.#seeds.map((seed) => this.#ask(seed)));
    this.#isAsking = false;
    const answered = answers.filter((isMember) => isMember).length;
    this.#node.logger.info("looked_for_members", { seeds: answers.length, answered });
  }

  /** Is somebody else of this cluster there? */
  async #ask(address: PeerAddress): Promise<boolean> {
    const { logger, id, identity } = this.#node;
    try {
      const { hello } = await this.#peers.knock(address, EMPTY_KNOCK, ASK_TIMEOUT_MS);
      // A node without a cluster answers anybody.
      if (hello.nodeId === id || !equalBytes(hello.clusterId, identity.clusterId)) return false;
      this.#greet(hello.nodeId, address);
      return true;
    } catch (thrown) {
      // Nobody there, another cluster, or this very node under another name: the next round may find it changed.
      logger.debug("knock_failed", { address, reason: messageOf(thrown) });
      return false;
    }
  }
}
