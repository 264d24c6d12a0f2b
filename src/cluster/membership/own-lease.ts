/** This node's side of standing aside: it judges itself against a caller, finishes its writes, and grants a lease. */
import type { NodeId } from "../../gossip/member.ts";
import type { LocalNode } from "../local/node/local-node.ts";
import {
  type AsideVerdict,
  ECHO_WAIT_MS_MAX,
  LOSS_PERCENT_MIN,
  verdictOn,
} from "../peers/health/aside-verdict.ts";
import type { OwnDelay } from "../peers/health/own-delay.ts";
import type { LeaseAnswer, LeaseQuestion } from "./aside-messages.ts";
import type { OwnNetwork } from "./own-network.ts";

const LEASE_MS = 15_000;
const DRAIN_MS_MAX = 1000;

export class OwnLease {
  readonly #node: LocalNode;
  readonly #delay: OwnDelay;
  readonly #network: OwnNetwork;

  constructor(node: LocalNode, delay: OwnDelay, network: OwnNetwork) {
    this.#node = node;
    this.#delay = delay;
    this.#network = network;
  }

  /** A caller that is not much better gets the remainder of the lease that another node obtained. */
  async grant(caller: NodeId, question: LeaseQuestion): Promise<LeaseAnswer> {
    const { clock, id } = this.#node;
    const { aside } = this.#node.cluster;
    if (question.link !== undefined) this.#network.noteReport(caller, question.link);
    const { proven: network, lossPercent } = this.#network;
    const own = { ownMs: this.#delay.ms, network, lossPercent };
    if (question.network !== undefined && question.ownMs < ECHO_WAIT_MS_MAX)
      this.#network.surveyLoss("any");
    const isAside = (aside.causeOf(id) ?? "slow") !== "slow";
    const verdict = verdictOn(own, question, isAside, this.#node.parameters.thresholdFactor);
    if (verdict !== undefined) this.#standAside(verdict);
    await aside.draining;
    const nowMs = clock.monoMs();
    const { untilMs = nowMs, cause = "slow", delayMs = 0 } = aside.leaseOf(id) ?? {};
    const losesPackets = 2 * (lossPercent ?? 0) >= LOSS_PERCENT_MIN;
    return { leaseMs: Math.floor(untilMs - nowMs), cause, delayMs, losesPackets };
  }

  #standAside(verdict: AsideVerdict): void {
    const { clock, id, logger, work } = this.#node;
    const { aside } = this.#node.cluster;
    const lease = aside.leaseOf(id);
    const { cause } = verdict;
    // A brief wait for the disk prolongs the lease of a bad network, but does not replace its cause.
    const isMinor = cause === "slow" && 2 * verdict.delayMs < (this.#network.proven?.tailMs ?? 0);
    if (isMinor && lease !== undefined)
      return aside.set(id, { ...lease, untilMs: clock.monoMs() + LEASE_MS });
    if (aside.causeOf(id) !== cause) {
      const fields = { delayMs: Math.round(verdict.delayMs), cause };
      logger[cause === "far" ? "info" : "warn"]("standing_aside", fields);
    }
    if (lease === undefined)
      aside.drainUntil(Promise.race([work.writes.olderEnded(), clock.sleep(DRAIN_MS_MAX)]));
    aside.set(id, { untilMs: clock.monoMs() + LEASE_MS, ...verdict });
  }
}
