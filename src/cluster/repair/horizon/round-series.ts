/**
 * The rounds that a leader runs one after the other. The survey of one confirms the candidate of the one before.
 *
 * No round runs during a layout change. A new layout voids the one in progress, and so do other skipped members.
 */
import type { NodeId } from "../../../gossip/member.ts";
import type { LocalNode } from "../../local/node/local-node.ts";
import { roundLayoutOf } from "./horizon-answers.ts";
import { type AskMember, HorizonRound } from "./horizon-round.ts";
import { type RoundResult, type Skip, isVoid } from "./skipped-members.ts";

/** All replicas had these writes at `repairedMs`, but a hint may still hold a value that one of the writes deleted. */
interface Unconfirmed extends RoundResult {
  readonly repairedMs: number;
}

interface SeriesParts {
  readonly ask: AskMember;
  readonly stepsPerRound: number;
  onConfirmed(result: RoundResult): Promise<void> | void;
}

interface Step {
  readonly isLeader: boolean;
  /** One round follows the other. */
  readonly isLate: boolean;
  readonly skips: readonly Skip[];
}

export class RoundSeries {
  /** The member for which the last step has waited, if this node leads. */
  awaited: NodeId | undefined;
  readonly #node: LocalNode;
  readonly #parts: SeriesParts;
  /** The steps since the last round. */
  #stepCount = 0;
  #round: HorizonRound | undefined;
  /** Those of the last step. */
  #skips: readonly Skip[] = [];
  #unconfirmed: Unconfirmed | undefined;

  constructor(node: LocalNode, parts: SeriesParts) {
    this.#node = node;
    this.#parts = parts;
  }

  async step({ isLeader, isLate, skips }: Step): Promise<void> {
    const { ask, stepsPerRound } = this.#parts;
    const skipped = skips.map(({ member }) => member);
    const layoutVersion = isLeader ? roundLayoutOf(this.#node, skipped) : 0;
    const areSame = new Set(skips).symmetricDifference(new Set(this.#skips)).size === 0;
    if (this.#round?.layoutVersion !== layoutVersion || !areSame) this.#round = undefined;
    this.#skips = skips;
    const isDue = ++this.#stepCount >= stepsPerRound || isLate;
    if (layoutVersion === 0) this.awaited = undefined;
    if (layoutVersion === 0 || (this.#round === undefined && !isDue)) return;
    const round = (this.#round ??= new HorizonRound(this.#node, ask, skipped));
    const isOver = await this.#advance(round, skips);
    this.awaited = isOver ? round.hintTarget : round.awaited;
    if (!isOver) return;
    this.#round = undefined;
    this.#stepCount = 0;
  }

  /** Returns true when the round is over. */
  async #advance(round: HorizonRound, skips: readonly Skip[]): Promise<boolean> {
    const node = this.#node;
    if (!(await round.survey())) return false;
    const earlier = isVoid(this.#unconfirmed?.skips ?? []) ? undefined : this.#unconfirmed;
    if (earlier !== undefined && round.hintsMs > earlier.repairedMs)
      await this.#parts.onConfirmed({ times: earlier.times, skips: [...earlier.skips, ...skips] });
    // A time that lies ahead was read from a clock that has been set back since.
    else if (earlier !== undefined && earlier.repairedMs <= node.nowMs()) return true;
    this.#unconfirmed = undefined;
    const times = await round.repair();
    if (times === undefined) return false;
    this.#unconfirmed = { times, skips, repairedMs: node.nowMs() };
    return true;
  }
}
