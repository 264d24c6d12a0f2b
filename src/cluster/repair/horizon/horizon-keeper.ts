/**
 * Advances the horizon (docs/internals/decisions/tombstones.md). Every member responds to rounds, and the serving
 * member with the lowest id leads them.
 *
 * A round begins four times in `gc-delay`, and at least hourly.
 *
 * The leader runs two series of rounds. *Complete* rounds wait for every member, and so get through outages that end.
 * *Provisional* rounds skip the dead members, and so get through outages that end in a removal (`skipped-members.ts`).
 *
 * Two leaders do no harm, and a node drops a horizon that lies in its future. A single node needs no horizon.
 */
import { ageSeconds } from "../../../base/telemetry/counters.ts";
import type { Message } from "../../../base/encoding/message-table.ts";
import type { Metrics } from "../../../base/telemetry/metrics.ts";
import type { NodeId } from "../../../gossip/member.ts";
import { unattended } from "../../../ports/logger.ts";
import type { CollectionHeldUp } from "../../../administration/findings.ts";
import type { LocalNode } from "../../local/node/local-node.ts";
import type { Mechanism } from "../../local/node/mechanism.ts";
import { Routine } from "../../peers/pacing/routine.ts";
import { type Topics, hear } from "../../peers/topics.ts";
import { HorizonAnswers, type PeerRepair } from "./horizon-answers.ts";
import { HORIZON_QUESTION, type HorizonQuestion } from "./horizon-messages.ts";
import { checkDisk } from "./rollback-check.ts";
import { RoundSeries } from "./round-series.ts";
import { SkippedMembers } from "./skipped-members.ts";

const ROUNDS_PER_DELAY = 4;
const ROUND_EVERY_MS_MAX = 3_600_000;
/** The longest pause before a member that has not finished a step is asked again. */
const STEP_EVERY_MS_MAX = 60_000;
const FIRST_STEP_MS = 1000;
const CALL_TIMEOUT_MS = 10_000;

export class HorizonKeeper implements Mechanism {
  readonly topics: Topics;
  readonly #node: LocalNode;
  readonly #answers: HorizonAnswers;
  readonly #steps: Routine;
  readonly #complete: RoundSeries;
  readonly #provisional: RoundSeries;
  readonly #skipped: SkippedMembers;
  readonly #memberSinceMs: number;
  /** After a restart, one round follows the other until the horizon has passed this time. */
  #wantedMs = 0;

  /** @param firstOwnedMs since when this node has held data, across its restarts */
  constructor(node: LocalNode, antiEntropy: PeerRepair, firstOwnedMs: number) {
    const { clock, config, logger } = node;
    this.#node = node;
    this.#answers = new HorizonAnswers(node, antiEntropy);
    this.topics = { horizon: (body) => this.#answers.answer(body) };
    const roundEveryMs = Math.min(ROUND_EVERY_MS_MAX, config.gcDelayMs / ROUNDS_PER_DELAY);
    const stepsPerRound = Math.ceil(roundEveryMs / STEP_EVERY_MS_MAX);
    this.#skipped = new SkippedMembers(node);
    this.#complete = new RoundSeries(node, {
      ask: this.#ask,
      stepsPerRound,
      onConfirmed: ({ times }) => node.time.horizon.learn(times),
    });
    this.#provisional = new RoundSeries(node, {
      ask: this.#ask,
      stepsPerRound,
      onConfirmed: (result) => this.#skipped.add(result),
    });
    this.#steps = new Routine(clock, roundEveryMs / stepsPerRound, () =>
      unattended(logger, "horizon_round_failed", () => this.#step()),
    );
    this.#memberSinceMs = Math.min(firstOwnedMs, node.nowMs());
    // Rounds do not wait for a node before it has joined.
    let wasMember = node.view.isMember;
    node.events.layoutsChanged.on(() => {
      if (!wasMember) node.time.horizon.notePresence(node.nowMs());
      wasMember = node.view.isMember;
    });
    if (!wasMember) node.time.horizon.notePresence(node.nowMs());
  }

  /** A cluster may never run for as long as two regular rounds take. */
  start(): void {
    const wantedMs = this.#node.nowMs() - 2 * this.#node.time.horizon.graceMs;
    if (this.#sinceMs >= wantedMs) return this.#steps.start();
    this.#wantedMs = wantedMs;
    this.#steps.startSoon(FIRST_STEP_MS);
  }

  stop(): void {
    this.#steps.stop();
  }

  async #step(): Promise<void> {
    const node = this.#node;
    const { view } = node;
    const { horizon } = node.time;
    await horizon.dropIfAhead();
    if (horizon.isDiskInDoubt) await checkDisk(node);
    const members = [...view.planned.keys()];
    const isLeader = horizon.isAwaited && !members.some((id) => id < node.id && view.isServing(id));
    // While collection is held up, one round follows the other.
    const isLate = this.#heldUpMs > 0 || this.#sinceMs < this.#wantedMs;
    const due = this.#skipped.takeDue();
    if (due !== undefined) await horizon.learn(due);
    await this.#complete.step({ isLeader, isLate, skips: [] });
    const skips = this.#skipped.current();
    await this.#provisional.step({ isLeader: isLeader && skips.length > 0, isLate, skips });
  }

  readonly #ask = async <Answer>(
    member: NodeId,
    question: HorizonQuestion,
    answer: Message<Answer>,
  ): Promise<Answer | undefined> => {
    const { id, view, peers } = this.#node;
    const body = HORIZON_QUESTION.encode(question);
    if (this.#steps.isStopped) return undefined;
    if (member === id) return answer.decode(await this.#answers.answer(body));
    if (!view.isUp(member)) return undefined;
    return hear(peers, member, { topic: "horizon", body }, answer, CALL_TIMEOUT_MS, "repair");
  };

  /** Before the first round, the time of joining stands for the horizon, so that a restart hides no delay. */
  get #sinceMs(): number {
    return Math.min(this.#node.time.horizon.reachedMs || this.#memberSinceMs, this.#node.nowMs());
  }

  get #heldUpMs(): number {
    return this.#node.nowMs() - this.#node.config.gcDelayMs - this.#sinceMs;
  }

  /** Only the leader knows the exact cause. The other nodes name a member that is down, or a layout change. */
  heldUp(): CollectionHeldUp | undefined {
    const { view } = this.#node;
    const forMs = this.#heldUpMs;
    const member = this.#complete.awaited ?? view.down[0] ?? [...view.state.absences.keys()][0];
    if (forMs <= 0 || (member === undefined && !view.isChanging)) return undefined;
    return { forMs, by: member === undefined ? "" : view.nameOf(member) };
  }

  defineMetrics(metrics: Metrics): void {
    metrics.gauge(
      "hutch_horizon_age_seconds",
      "Age of the time before which all writes are known to have reached all replicas",
      () => ageSeconds(this.#sinceMs, this.#node.nowMs()),
    );
    metrics.gauges(
      "hutch_collection_held_up_seconds",
      "How long tombstones have been kept beyond gc-delay, by the member that holds up the horizon; empty for a " +
        "layout change",
      ["member"],
      () => {
        const held = this.heldUp();
        return held === undefined ? [] : [[[held.by], held.forMs / 1000]];
      },
    );
  }
}
