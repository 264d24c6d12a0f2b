/**
 * Measures the packet loss of this node's network, by echoes to a few neighbours. TCP hides a loss of some percent
 * behind quick retransmissions, and stalls too seldom for the calls to prove it. Each such stall can still fail writes.
 *
 * A survey runs only on demand, after a late write or a lost ping, and its cost does not grow with the cluster.
 */
import { EMPTY_BYTES } from "../../base/bytes.ts";
import type { NodeId } from "../../gossip/member.ts";
import { unattended } from "../../ports/logger.ts";
import type { LocalNode } from "../local/node/local-node.ts";
import { ECHO_WAIT_MS_MAX } from "../peers/health/aside-verdict.ts";
import type { OwnDelay } from "../peers/health/own-delay.ts";
import type { DatagramCalls } from "./datagram-calls.ts";

export const SURVEYED_MAX = 3;
/** The echoes to each neighbour leave in bursts that no socket's buffer notices. */
const BURST_ECHOES = 32;
const BURST_EVERY_MS = 50;
/** 256 echoes tell a loss of 5 % from one of 1 %. */
const BURSTS = 8;
/** At 5 %, one survey in 700 loses none of these. */
const FIRST_BURSTS = 2;
const ECHO_TIMEOUT_MS = 400;
/** A lack of processor time shows within this time after the first late write, and echoes would make it worse. */
const SETTLE_MS = 500;
const SURVEY_EVERY_MS = 3000;
const VALID_MS = 2 * SURVEY_EVERY_MS;

export class OwnLoss {
  readonly #node: LocalNode;
  readonly #calls: DatagramCalls;
  readonly #delay: OwnDelay;
  #result: { readonly percent: number; readonly untilMs: number } | undefined;
  #isSurveying = false;
  /** When the last survey began, and the last one that sent all of its bursts. */
  readonly #beganMs = { any: -Infinity, whole: -Infinity };

  constructor(node: LocalNode, calls: DatagramCalls, delay: OwnDelay) {
    this.#delay = delay;
    this.#node = node;
    this.#calls = calls;
  }

  /** The lost round trips to the best neighbour; `undefined` without a recent whole survey. */
  get percent(): number | undefined {
    const { percent, untilMs = 0 } = this.#result ?? {};
    return this.#node.clock.monoMs() < untilMs ? percent : undefined;
  }

  /**
   * Begins a survey if one is due.
   *
   * @param extent `any` ends early if the quickest neighbour has lost nothing
   */
  survey(extent: "any" | "whole", neighbours: () => readonly NodeId[]): void {
    const { clock, logger } = this.#node;
    if (this.#isSurveying || clock.monoMs() - this.#beganMs[extent] < SURVEY_EVERY_MS) return;
    this.#isSurveying = true;
    this.#beganMs.any = clock.monoMs();
    void unattended(logger, "loss_not_measured", () =>
      this.#measure(neighbours(), extent === "whole").finally(() => (this.#isSurveying = false)),
    );
  }

  async #measure(neighbours: readonly NodeId[], isWhole: boolean): Promise<void> {
    if (!isWhole) await this.#node.clock.sleep(SETTLE_MS);
    const quickest = await this.#firstToRespond(neighbours);
    if (quickest === undefined || this.#isBusy) return;
    if (!isWhole && (await this.#countLost(quickest, FIRST_BURSTS)) === 0) return;
    if (this.#isBusy) return;
    this.#beganMs.whole = this.#beganMs.any;
    const lost = await Promise.all(neighbours.map((node) => this.#countLost(node, BURSTS)));
    const percent = (100 * Math.min(...lost)) / (BURSTS * BURST_ECHOES);
    this.#result = { percent, untilMs: this.#node.clock.monoMs() + VALID_MS };
  }

  /** A neighbour that is short of processor time responds last, and so gets no burst. */
  async #firstToRespond(neighbours: readonly NodeId[]): Promise<NodeId | undefined> {
    if (neighbours.length === 0) return undefined;
    const echo = async (node: NodeId): Promise<NodeId | undefined> =>
      (await this.#calls.call(node, EMPTY_BYTES, ECHO_TIMEOUT_MS, ECHO_TIMEOUT_MS / 2)) && node;
    return Promise.race(neighbours.map(echo));
  }

  get #isBusy(): boolean {
    return this.#delay.recentMs >= ECHO_WAIT_MS_MAX;
  }

  async #countLost(neighbour: NodeId, bursts: number): Promise<number> {
    const echoes: Promise<Uint8Array | undefined>[] = [];
    for (let burst = 0; burst < bursts; burst++) {
      if (burst > 0) await this.#node.clock.sleep(BURST_EVERY_MS);
      for (let at = 0; at < BURST_ECHOES; at++)
        echoes.push(this.#calls.echo(neighbour, ECHO_TIMEOUT_MS));
    }
    return (await Promise.all(echoes)).filter((echo) => echo === undefined).length;
  }
}
