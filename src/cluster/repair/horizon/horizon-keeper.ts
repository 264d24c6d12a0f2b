/**
 * Advances the horizon (docs/decisions/tombstones.md). Every member responds to rounds, and the serving member with the
 * lowest id leads them. The survey of one round confirms the candidate of the round before.
 *
 * A round begins four times in `gc-delay`, and at least hourly.
 *
 * No round runs during a layout change, and a new layout voids the one in progress. Two leaders do no harm, and a node
 * drops a horizon that lies in its future. A single node needs no horizon.
 */
import { ageSeconds } from "../../../base/telemetry/counters.ts";
import type { Message } from "../../../base/encoding/message-table.ts";
import type { Metrics } from "../../../base/telemetry/metrics.ts";
import type { NodeId } from "../../../gossip/member.ts";
import { unattended } from "../../../ports/logger.ts";
import type { CollectionHeldUp } from "../../../administration/findings.ts";
import type { HorizonTimes } from "../../local/node/horizon.ts";
import type { LocalNode } from "../../local/node/local-node.ts";
import type { Mechanism } from "../../local/node/mechanism.ts";
import { Routine } from "../../peers/pacing/routine.ts";
import { type Topics, hear } from "../../peers/topics.ts";
import { HorizonAnswers, type PeerRepair, roundLayoutOf } from "./horizon-answers.ts";
import { HORIZON_QUESTION, type HorizonQuestion } from "./horizon-messages.ts";
import { HorizonRound } from "./horizon-round.ts";
import { checkDisk } from "./rollback-check.ts";

const ROUNDS_PER_DELAY = 4;
const ROUND_EVERY_MS_MAX = 3_600_000;
/** The longest pause before a member that has not finished a step is asked again. */
const STEP_EVERY_MS_MAX = 60_000;
const FIRST_STEP_MS = 1000;
const CALL_TIMEOUT_MS = 10_000;

/** All replicas had these writes at `repairedMs`, but a hint may still hold a value that one of the writes deleted. */
interface Unconfirmed {
  readonly times: HorizonTimes;
  readonly repairedMs: number;
}

export class HorizonKeeper implements Mechanism {
  readonly topics: Topics;
  readonly #node: LocalNode;
  readonly #answers: HorizonAnswers;
  readonly #steps: Routine;
  readonly #stepsPerRound: number;
  readonly #memberSinceMs: number;
  /** After a restart, one round follows the other until the horizon has passed this time. */
  #wantedMs = 0;
  /** The steps since the last round that this node has led. */
  #stepCount = 0;
  #round: HorizonRound | undefined;
  #unconfirmed: Unconfirmed | undefined;
  /** The member for which the last step has waited, if this node leads. */
  #awaited: NodeId | undefined;

  /** @param firstOwnedMs since when this node has held data, across its restarts */
  constructor(node: LocalNode, antiEntropy: PeerRepair, firstOwnedMs: number) {
    const { clock, config, logger } = node;
    this.#node = node;
    this.#answers = new HorizonAnswers(node, antiEntropy);
    this.topics = { horizon: (body) => this.#answers.answer(body) };
    const roundEveryMs = Math.min(ROUND_EVERY_MS_MAX, config.gcDelayMs / ROUNDS_PER_DELAY);
    this.#stepsPerRound = Math.ceil(roundEveryMs / STEP_EVERY_MS_MAX);
    this.#steps = new Routine(clock, roundEveryMs / this.#stepsPerRound, () =>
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
    const isLeader = !members.some((id) => id < node.id && view.isServing(id));
    const layoutVersion = isLeader && horizon.isAwaited ? roundLayoutOf(node) : 0;
    if (this.#round?.layoutVersion !== layoutVersion) this.#round = undefined;
    // While collection is held up, one round follows the other.
    const isLate = this.#heldUpMs > 0 || this.#sinceMs < this.#wantedMs;
    const isDue = ++this.#stepCount >= this.#stepsPerRound || isLate;
    if (layoutVersion === 0) this.#awaited = undefined;
    if (layoutVersion === 0 || (this.#round === undefined && !isDue)) return;
    const round = (this.#round ??= new HorizonRound(node, this.#ask));
    const isOver = await this.#advance(round);
    this.#awaited = isOver ? round.hintTarget : round.awaited;
    if (!isOver) return;
    this.#round = undefined;
    this.#stepCount = 0;
  }

  /** Returns true when the round is over. */
  async #advance(round: HorizonRound): Promise<boolean> {
    const node = this.#node;
    if (!(await round.survey())) return false;
    const earlier = this.#unconfirmed;
    if (earlier !== undefined && round.hintsMs > earlier.repairedMs)
      await node.time.horizon.learn(earlier.times);
    // A time that lies ahead was read from a clock that has been set back since.
    else if (earlier !== undefined && earlier.repairedMs <= node.nowMs()) return true;
    this.#unconfirmed = undefined;
    if (!(await round.repair())) return false;
    const times = { writesMs: round.candidateMs, earlierMs: node.time.horizon.times.writesMs };
    this.#unconfirmed = { times, repairedMs: node.nowMs() };
    return true;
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
    const member = this.#awaited ?? view.down[0] ?? [...view.state.absences.keys()][0];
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
