/**
 * A node that starts from a copied data directory checks that its original is not running before it announces itself.
 * Otherwise `DuplicateNodeGuard` would let the later start win, and the copy would end the original.
 *
 * The copy knocks at every stored address and seed under its own node id with incarnation 0, which is earlier than any
 * start, so no node of any version takes the question for a restart.
 *
 *   the original answers                      the copy ends at once
 *   a member believes that the node is up     ask again: the original has moved, or it died a moment ago and the
 *                                             failure detector has not noticed yet. The copy ends if this lasts
 *   no node objects                           the copy starts and takes the place of the original
 *
 * An original behind a network partition cannot be told from a dead one. Only a fork (`fork-cluster`) is safe then.
 */
import { equalBytes } from "../../base/bytes.ts";
import { HutchError, messageOf } from "../../base/errors.ts";
import { formatDurationMs } from "../../base/text/spellings.ts";
import type { NodeId } from "../../gossip/member.ts";
import type { PeerAddress } from "../../ports/transport.ts";
import type { NodeConfig } from "../local/node/node-config.ts";
import type { ConnectionPorts } from "../peers/peer-connection.ts";
import { ANONYMOUS, EMPTY_KNOCK, knock } from "../peers/peer-knock.ts";
import type { Hello } from "../peers/peer-protocol.ts";
import { refuseOtherVersion } from "../peers/peer-refusal.ts";
import { isDuplicateRefusal } from "./duplicate-node-guard.ts";

const ASK_TIMEOUT_MS = 1000;
/** Members suspect a dead node within a few gossip intervals, so a node that stays up for this many is running. */
const WAIT_INTERVALS_MAX = 30;
const WAIT_MS_MIN = 10_000;
const PAUSE_MS_MAX = 250;

/** The evidence about the original from the process at one address. */
type Evidence = "is-original" | "sees-original" | "none";

export class OriginalCheck {
  readonly #config: NodeConfig;
  readonly #ports: ConnectionPorts;

  constructor(config: NodeConfig, ports: ConnectionPorts) {
    this.#config = config;
    this.#ports = ports;
  }

  /**
   * Resolves when no process at `addresses` is the original or believes that it is up. The caller must refuse incoming
   * links meanwhile, because the addresses may lead to this very process.
   *
   * @throws HutchError `duplicate-node-id`, and `data-refused` if a process has no version in common with this one
   */
  async refuseLivingOriginal(addresses: readonly PeerAddress[]): Promise<void> {
    const { clock, logger } = this.#ports;
    const { gossipIntervalMs } = this.#config;
    const waitMs = Math.max(WAIT_MS_MIN, WAIT_INTERVALS_MAX * gossipIntervalMs);
    const deadlineMs = clock.monoMs() + waitMs;
    for (let round = 0; ; round++) {
      const isLast = clock.monoMs() >= deadlineMs;
      const answers = await Promise.all(addresses.map((address) => this.#ask(address)));
      const original = addresses[answers.indexOf("is-original")];
      if (original !== undefined) throw this.#refusal(`its original is running at ${original}`);
      const witness = addresses[answers.indexOf("sees-original")];
      if (witness === undefined) return;
      if (isLast)
        throw this.#refusal(
          `the node at ${witness} has seen its original running for ${formatDurationMs(waitMs)}`,
        );
      if (round === 0) logger.info("waiting_for_original", { witness, waitMs });
      await clock.sleep(Math.min(gossipIntervalMs, PAUSE_MS_MAX));
    }
  }

  async #ask(address: PeerAddress): Promise<Evidence> {
    try {
      if (this.#isOriginal(await this.#helloAt(address, this.#config.self.id)))
        return "is-original";
      return "none";
    } catch (thrown) {
      refuseOtherVersion(thrown, address);
      if (isDuplicateRefusal(thrown)) return this.#identify(address);
      this.#ports.logger.debug("knock_failed", { address, reason: messageOf(thrown) });
      return "none";
    }
  }

  /** The original and other members send the same refusal, so an anonymous knock tells them apart. */
  async #identify(address: PeerAddress): Promise<Evidence> {
    try {
      if (this.#isOriginal(await this.#helloAt(address, ANONYMOUS))) return "is-original";
    } catch (thrown) {
      this.#ports.logger.debug("knock_failed", { address, reason: messageOf(thrown) });
    }
    return "sees-original";
  }

  async #helloAt(address: PeerAddress, nodeId: NodeId): Promise<Hello> {
    const hello = (): Hello => ({ ...this.#ports.hello(), nodeId, incarnation: 0 });
    return (await knock({ ...this.#ports, hello }, address, EMPTY_KNOCK, ASK_TIMEOUT_MS)).hello;
  }

  #isOriginal({ nodeId, clusterId }: Hello): boolean {
    return nodeId === this.#config.self.id && equalBytes(clusterId, this.#ports.hello().clusterId);
  }

  #refusal(reason: string): HutchError {
    return new HutchError(
      "duplicate-node-id",
      `Cannot start a copy of node "${this.#config.self.name}": ${reason}; stop the original to ` +
        "restore the node, or start all copies with --fork-cluster NAME to run them as a " +
        "separate cluster",
    );
  }
}
