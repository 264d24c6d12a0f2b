/**
 * Stops a node that has founded a cluster of its own because its data directory was missing. Without other seeds, it
 * cannot know of its former cluster at its start. But that cluster still sends datagrams to its address.
 *
 *   a datagram of another cluster --> knock at its sender --> that cluster has this node's name at this node's address
 *                                                         --> the node stops
 *
 * Anyone can send a datagram, so only the response to the node's own knock counts. A node that has ever had another
 * member keeps running, because its cluster may be the wanted one. It logs an error, and `hutch doctor` has a finding.
 */
import { equalBytes } from "../../base/bytes.ts";
import { HutchError, messageOf } from "../../base/errors.ts";
import { hostOfAddress, numericHost } from "../../base/machine/this-machine.ts";
import type { PeerAddress } from "../../ports/transport.ts";
import type { NodeWith } from "../local/node/local-node.ts";
import type { ConnectionPorts } from "../peers/peer-connection.ts";
import { knockAnonymously } from "../peers/peer-knock.ts";
import { VERSIONS } from "../peers/peer-protocol.ts";
import { hasCluster } from "../peers/peer-refusal.ts";
import { askToJoin } from "./join-messages.ts";
import { initAdvice } from "./layout/replacement-advice.ts";

type NodeParts = NodeWith<"identity" | "config" | "clock" | "logger" | "events" | "view">;

const KNOCK_TIMEOUT_MS = 1000;
/** The pause after a knock, which doubles each time. Datagrams in between prompt none. */
const PAUSE_MS_MIN = 500;
const PAUSE_MS_MAX = 10_000;
/** The finding ends this long after the other cluster has stopped. */
const REMEMBERED_MS = 60_000;

export class LostDirectoryGuard {
  readonly #node: NodeParts;
  readonly #ports: ConnectionPorts;
  /** Infinite while a knock runs. */
  #nextMs = -Infinity;
  #pauseMs = PAUSE_MS_MIN;
  #last: { readonly address: PeerAddress; readonly atMs: number } | undefined;

  constructor(node: NodeParts, ports: ConnectionPorts) {
    this.#node = node;
    // A cluster of one has raised its version, and the former cluster may be in the middle of an upgrade.
    this.#ports = { ...ports, hello: () => ({ ...ports.hello(), versions: VERSIONS }) };
    node.events.foreignDatagram.on((from) => {
      if (node.clock.monoMs() >= this.#nextMs) void this.#check(from);
    });
  }

  /** The address of a node of another cluster that has lately had this node as a member. */
  get expectedBy(): PeerAddress | undefined {
    const ageMs = this.#node.clock.monoMs() - (this.#last?.atMs ?? -Infinity);
    return ageMs < REMEMBERED_MS ? this.#last?.address : undefined;
  }

  #wasAlwaysAlone(): boolean {
    const { members, removed } = this.#node.view.state;
    return members.size === 1 && removed.size === 0;
  }

  async #check(address: PeerAddress): Promise<void> {
    const { clock, events, logger } = this.#node;
    this.#nextMs = Infinity;
    try {
      if (await this.#isListedAt(address)) {
        if (this.#wasAlwaysAlone()) return events.failed.tell(this.#refusal(address));
        if (this.expectedBy === undefined)
          logger.error("expected_by_another_cluster", { address, want: "see `hutch doctor`" });
        this.#last = { address, atMs: clock.monoMs() };
      }
    } catch (thrown) {
      // A later datagram prompts the next knock.
      logger.debug("knock_failed", { address, reason: messageOf(thrown) });
    }
    this.#nextMs = clock.monoMs() + this.#pauseMs;
    this.#pauseMs = Math.min(2 * this.#pauseMs, PAUSE_MS_MAX);
  }

  /** Is the node at the address of another cluster, which has a member with this node's name and address? */
  async #isListedAt(address: PeerAddress): Promise<boolean> {
    const { self: member } = this.#node.config;
    // A node without a cluster would take a request to join for that of a founding member.
    const { hello } = await knockAnonymously(this.#ports, address, KNOCK_TIMEOUT_MS);
    if (!hasCluster(hello) || equalBytes(hello.clusterId, this.#node.identity.clusterId))
      return false;
    // The successor of its namesake is sent the layouts. The request stages nothing.
    const { of, namesakeAddress } = await askToJoin(
      (message) => knockAnonymously(this.#ports, address, KNOCK_TIMEOUT_MS, { message }),
      { member, replaces: member.name, isClaiming: false },
    );
    if (of.kind === "fresh") return false;
    const namesake = of.layouts.newest.members.find(({ name }) => name === member.name);
    if (namesake === undefined) return false;
    return numeric(namesakeAddress || namesake.peerAddress) === numeric(member.peerAddress);
  }

  #refusal(seed: PeerAddress): HutchError {
    const { name, peerAddress } = this.#node.config.self;
    return new HutchError(
      "data-refused",
      `Cannot go on as a cluster of one: the node at ${seed} is of another cluster, which has a ` +
        `member "${name}" at ${peerAddress}. Start this node with that member's data directory; ` +
        "is its volume mounted? If that is lost for good, move this directory away, and start " +
        `the node with \`--seeds ${seed} --replace ${name}\`; ${initAdvice(name)}. ` +
        "Writes since this directory was made are only in it",
    );
  }
}

function numeric(address: PeerAddress): PeerAddress {
  const host = hostOfAddress(address);
  return numericHost(host) + address.slice(host.length);
}
