/** A member's part in a round: it reports its oldest hint, and sends the other replicas all records that they lack. */
import { hlcOfWallMs } from "../../../causality/hlc.ts";
import type { NodeId } from "../../../gossip/member.ts";
import type { AntiEntropy } from "../anti-entropy/anti-entropy.ts";
import { replicaPeers } from "../anti-entropy/held-trees.ts";
import type { LocalNode } from "../../local/node/local-node.ts";
import {
  HORIZON_QUESTION,
  REPAIR_ANSWER,
  type RepairRequest,
  type Repaired,
  SURVEY_ANSWER,
  type Surveyed,
  TELL_ANSWER,
} from "./horizon-messages.ts";
import { adoptHorizon } from "./rollback-check.ts";

export type PeerRepair = Pick<AntiEntropy, "pushAll">;

/** The progress of this node in one round. A retry of the request continues it. */
interface Repair {
  readonly surveyedMs: number;
  /** The replicas that may still lack records. */
  readonly lagging: Set<NodeId>;
  pass: Promise<void> | undefined;
}

/**
 * The layout version under which this node takes part in a round, or 0. During a layout change, and while a member is
 * passed over, data is also on nodes that are not its replicas.
 *
 * @param skipped the members that the round goes on without, which have to be down
 */
export function roundLayoutOf({ view, id, time }: LocalNode, skipped: readonly NodeId[]): number {
  const isSettled =
    !view.isChanging &&
    view.state.absences.keys().every((member) => skipped.includes(member)) &&
    !skipped.some((member) => view.isUp(member));
  return isSettled && view.isServing(id) && !time.trusted.isWrong ? view.layout.version : 0;
}

export class HorizonAnswers {
  readonly #node: LocalNode;
  readonly #antiEntropy: PeerRepair;
  /** The latest round of each series. */
  readonly #repairs: Partial<Record<"complete" | "provisional", Repair>> = {};

  constructor(node: LocalNode, antiEntropy: PeerRepair) {
    this.#node = node;
    this.#antiEntropy = antiEntropy;
  }

  /** Handles the topic `horizon`. */
  async answer(body: Uint8Array): Promise<Uint8Array> {
    const question = HORIZON_QUESTION.decode(body);
    if (question.kind === "tell") return TELL_ANSWER.encode(this.#node.time.horizon.times);
    await adoptHorizon(this.#node, question.horizon);
    return question.kind === "survey"
      ? SURVEY_ANSWER.encode(await this.#survey(question.skipped))
      : REPAIR_ANSWER.encode(await this.#repaired(question));
  }

  /** A write that began before `nowMs` has ended, so each of its acknowledged copies is at a replica or in a hint. */
  async #survey(skipped: readonly NodeId[]): Promise<Surveyed> {
    const node = this.#node;
    const nowMs = node.nowMs();
    await node.work.writes.olderEnded();
    return {
      layoutVersion: roundLayoutOf(node, skipped),
      nowMs,
      oldestHint: node.data.hints.oldest(),
    };
  }

  async #repaired(request: RepairRequest): Promise<Repaired> {
    const { layoutVersion, candidateMs, surveyedMs, skipped } = request;
    const node = this.#node;
    const takesPart = (): boolean => roundLayoutOf(node, skipped) === layoutVersion;
    if (!takesPart()) return { isDone: false, lagging: undefined };
    const { clock, writer } = node.data.replica;
    clock.last = Math.max(clock.last, hlcOfWallMs(candidateMs));
    await writer.saveClock();
    node.time.horizon.notePresence(candidateMs);
    const series = skipped.length === 0 ? "complete" : "provisional";
    if (this.#repairs[series]?.surveyedMs !== surveyedMs) {
      const lagging = new Set(replicaPeers(node)).difference(new Set(skipped));
      this.#repairs[series] = { surveyedMs, lagging, pass: undefined };
    }
    const repair = this.#repairs[series]!; // set above
    await (repair.pass ??= this.#push(repair.lagging).finally(() => (repair.pass = undefined)));
    const [lagging] = repair.lagging;
    return { isDone: lagging === undefined && takesPart(), lagging };
  }

  async #push(lagging: Set<NodeId>): Promise<void> {
    for (const peer of [...lagging])
      if (this.#node.view.isServing(peer) && (await this.#antiEntropy.pushAll(peer)))
        lagging.delete(peer);
  }
}
