/**
 * The leader's side of one round under one layout: the survey, and then the repair
 * (docs/internals/decisions/tombstones.md). Each step asks only the members that have not finished it, so a round
 * outlasts their outages.
 *
 * Invariant: no member begins its repair before all members have responded to the survey. A provisional round
 * treats the members that it skips as if they were removed.
 *
 * - Survey. Each member waits for its writes in flight, and reports its clock and the date of its oldest hint. The
 *   candidate is the least of these times, less an eighth of `gc-delay`, so a clock that is ahead cannot advance it. A
 *   hint counts as older by `request-timeout-max` and `drift-max`, because its write may have been assigned elsewhere.
 * - Repair. Each member raises its stored clock ceiling to the candidate, so that it assigns no earlier version. It
 *   then compares all its Merkle trees with the other replicas. That delivers the writes that have no hint, for example
 *   because it has expired or the coordinator has crashed. The repair follows the survey, because a hint may reach only
 *   one replica.
 * - Confirmation. The candidate becomes the horizon when a later survey finds no hint from before the end of the
 *   repair. Until that end, a replica without the tombstone could put the deleted value into a new hint.
 *
 * Imports, restores, states from linked clusters, tickets and strong writes may have versions before the horizon. They
 * need a quorum of primary replicas, so that the replicas' vote confirms them. Fallback nodes acknowledge only recent
 * imports, whose hints still hold the horizon back. If such a write is a tombstone, a hint with the deleted value may
 * outlive it, and is quarantined.
 */
import { assert } from "../../../base/assert.ts";
import type { Message } from "../../../base/encoding/message-table.ts";
import type { NodeId } from "../../../gossip/member.ts";
import type { HorizonTimes } from "../../local/node/horizon.ts";
import type { NodeWith } from "../../local/node/local-node.ts";
import { forEachConcurrently } from "../../peers/pacing/for-each-concurrently.ts";
import {
  type HorizonQuestion,
  REPAIR_ANSWER,
  SURVEY_ANSWER,
  type Surveyed,
} from "./horizon-messages.ts";

type NodeParts = NodeWith<"config" | "time" | "view" | "nowMs">;

/** Further members wait their turn, as in `syncing.ts`. */
const ASKED_AT_ONCE_MAX = 64;

/** Returns `undefined` if the member does not respond. */
export type AskMember = <Answer>(
  member: NodeId,
  question: HorizonQuestion,
  answer: Message<Answer>,
) => Promise<Answer | undefined>;

export class HorizonRound {
  readonly layoutVersion: number;
  /** The least clock of the members that have responded. */
  clocksMs = Infinity;
  /** The earliest time at which the write of an undelivered hint may have been made, and that hint's target. */
  hintsMs = Infinity;
  hintTarget: NodeId | undefined;
  readonly #node: NodeParts;
  readonly #ask: AskMember;
  readonly #skipped: readonly NodeId[];
  readonly #unsurveyed: Set<NodeId>;
  /** Each with the replica that it waits for, or with itself. */
  readonly #unrepaired = new Map<NodeId, NodeId>();
  /** The end of the survey, and the horizon at that time. */
  #surveyed: { readonly surveyedMs: number; readonly earlierMs: number } | undefined;

  constructor(node: NodeParts, ask: AskMember, skipped: readonly NodeId[]) {
    this.#node = node;
    this.#ask = ask;
    this.#skipped = skipped;
    this.layoutVersion = node.view.layout.version;
    this.#unsurveyed = new Set(node.view.planned.keys()).difference(new Set(skipped));
    for (const member of this.#unsurveyed) this.#unrepaired.set(member, member);
  }

  get candidateMs(): number {
    const leastMs = Math.min(this.clocksMs, this.hintsMs);
    return Math.max(0, Math.floor(leastMs - this.#node.time.horizon.graceMs));
  }

  /** A member that the current step waits for; one that is down, if there is one. */
  get awaited(): NodeId | undefined {
    const all = [...(this.#unsurveyed.size > 0 ? this.#unsurveyed : this.#unrepaired.values())];
    return all.find((member) => !this.#node.view.isUp(member)) ?? all[0];
  }

  /** Returns true when all members have responded. */
  async survey(): Promise<boolean> {
    const horizon = this.#node.time.horizon.times;
    const question = { kind: "survey", horizon, skipped: this.#skipped } as const;
    await forEachConcurrently(ASKED_AT_ONCE_MAX, [...this.#unsurveyed], async (member) => {
      const answer = await this.#ask(member, question, SURVEY_ANSWER);
      if (answer?.layoutVersion !== this.layoutVersion) return;
      this.#unsurveyed.delete(member);
      this.#count(answer);
    });
    return this.#unsurveyed.size === 0;
  }

  #count({ nowMs, oldestHint }: Surveyed): void {
    this.clocksMs = Math.min(this.clocksMs, nowMs);
    if (oldestHint === undefined) return;
    const { requestTimeoutMaxMs, driftMaxMs } = this.#node.config;
    // The write may have been made by another node with another clock, at the beginning of a long request.
    const writtenMs = Math.max(0, oldestHint.storedAtMs - requestTimeoutMaxMs - driftMaxMs);
    if (writtenMs >= this.hintsMs) return;
    this.hintsMs = writtenMs;
    this.hintTarget = oldestHint.target;
  }

  /** Returns the candidate when all replicas have all writes before it. */
  async repair(): Promise<HorizonTimes | undefined> {
    assert(this.#unsurveyed.size === 0, "the repair begins after the survey");
    const { layoutVersion, candidateMs } = this;
    const horizon = this.#node.time.horizon.times;
    this.#surveyed ??= { surveyedMs: this.#node.nowMs(), earlierMs: horizon.writesMs };
    const { surveyedMs, earlierMs } = this.#surveyed;
    const request = { horizon, layoutVersion, candidateMs, surveyedMs, skipped: this.#skipped };
    const question = { kind: "repair", ...request } as const;
    await forEachConcurrently(ASKED_AT_ONCE_MAX, [...this.#unrepaired.keys()], async (member) => {
      const answer = await this.#ask(member, question, REPAIR_ANSWER);
      if (answer?.isDone === true) this.#unrepaired.delete(member);
      else this.#unrepaired.set(member, answer?.lagging ?? member);
    });
    return this.#unrepaired.size === 0 ? { writesMs: candidateMs, earlierMs } : undefined;
  }
}
