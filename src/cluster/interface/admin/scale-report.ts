/** Scaling advice: every member is asked for its load, and `scale/adviser.ts` decides. */
import type { NodeId } from "../../../gossip/member.ts";
import type { ScaleQuestion, ScaleSummary } from "../../../administration/scaling.ts";
import type { NodeWith } from "../../local/node/local-node.ts";
import { copiesIn } from "../../local/buckets/replica-count.ts";
import { hear, survey } from "../../peers/topics.ts";
import { majorityObstacle } from "../../membership/layout/removal-conditions.ts";
import { advise, type ClusterLoad, loadOf, SPAN_COUNT } from "../../membership/scale/adviser.ts";
import { SLOT_MS } from "../../membership/scale/load-history.ts";
import {
  LOAD_ANSWER,
  LOAD_QUESTION,
  type LoadAnswer,
  type LoadQuestion,
} from "../../membership/scale/load-message.ts";
import { weightsFor } from "../../membership/scale/weights.ts";
import type { OwnLoad } from "../../membership/scale/own-load.ts";
import { byName } from "./cluster-report.ts";
import { Imbalance } from "../../local/node/large-partitions.ts";

type NodeParts = NodeWith<"cluster" | "view" | "store" | "clock" | "buckets">;

/** Generous, because the response of a busy node matters most. */
const ANSWER_TIMEOUT_MS = 2000;

type Answers = ReadonlyMap<NodeId, LoadAnswer>;

interface Measured {
  readonly id: NodeId;
  readonly load: LoadAnswer;
}

/** The placeholder for a node that does not report its load. */
const UNKNOWN: LoadAnswer = {
  spans: [],
  bytes: 0,
  diskBytes: 0,
  memoryBytes: 0,
  hints: 0,
  settledSeconds: 0,
  idleCores: Infinity,
};

export class ScaleReport {
  private readonly node: NodeParts;
  private readonly own: OwnLoad | undefined;
  /** Concurrent callers with the same span length share one survey. */
  private readonly surveys = new Map<number, Promise<Answers>>();

  /** @param own undefined on a node that stays alone */
  constructor(node: NodeParts, own: OwnLoad | undefined) {
    this.node = node;
    this.own = own;
  }

  async summary(question: ScaleQuestion): Promise<ScaleSummary> {
    const spanSeconds = Math.max(1, Math.round(question.windowMs / SPAN_COUNT / SLOT_MS));
    const [answers, imbalance] = await Promise.all([
      this.ask(spanSeconds),
      Imbalance.of(this.node),
    ]);
    const { view } = this.node;
    const members = view.layout.members.map(({ id }) => ({ id, load: answers.get(id) ?? UNKNOWN }));
    const advice = advise(this.clusterOf(members, spanSeconds, imbalance), question);
    const known = members.filter(({ load }) => load !== UNKNOWN);
    const weights = weightsFor(known.map(({ load }) => load));
    const of = known.map(({ id, load }, at) => ({
      node: view.nameOf(id),
      load: loadOf(load, question),
      weight: weights[at]!,
    }));
    return { ...advice, of: of.sort((a, b) => byName(a.node, b.node)) };
  }

  private clusterOf(
    members: readonly Measured[],
    spanSeconds: number,
    imbalance: Imbalance,
  ): ClusterLoad {
    const { view } = this.node;
    const { copies } = this.node.cluster;
    const nodes = members.map(({ id, load }) => ({
      ...load,
      partitionBytes: imbalance.byNode.get(id)?.[0]?.excessBytes ?? 0,
    }));
    // A node that has just started has not seen the last change, and the others have.
    const settledSeconds = Math.max(...nodes.map((load) => load.settledSeconds));
    const machines = new Set(view.layout.members.map(({ peerAddress }) => machineOf(peerAddress)));
    const idleCores = Math.min(...nodes.map((load) => load.idleCores));
    const passable = this.passable();
    return {
      spanMs: spanSeconds * SLOT_MS,
      nodes,
      settledSpans: Math.floor(settledSeconds / spanSeconds),
      obstacle: this.obstacle(members.filter(({ id }) => !passable.includes(id))),
      shrinkObstacle: this.obstacle(members),
      hints: nodes.reduce((sum, { hints }) => sum + hints, 0),
      copies: Math.max(...copies.all().map((each) => copiesIn(view.layout, each))),
      isMachineFull: machines.size === 1 && idleCores < 1,
    };
  }

  /** The members that a join would pass over at once. Without its majorities, it would wait for them. */
  private passable(): readonly NodeId[] {
    const { view, cluster } = this.node;
    const { overdue } = cluster.downtimes;
    if (overdue.length === 0) return overdue;
    const factors = cluster.copies.all().map((each) => copiesIn(view.layout, each));
    return majorityObstacle(view.layouts, factors, (id) => view.isUp(id)) === "" ? overdue : [];
  }

  /** Why a layout change that needs these members may not begin now; "" if it may. */
  private obstacle(members: readonly Measured[]): string {
    const { view } = this.node;
    if (this.own === undefined) return "a node without --seeds stays alone";
    if (view.isChanging) return "the ring is changing";
    if (view.state.staged.size > 0) return "changes of the ring are staged";
    const away = members.find(({ id }) => !view.isServing(id));
    if (away !== undefined) return `${view.nameOf(away.id)} is not up and ready`;
    const silent = members.find(({ load }) => load === UNKNOWN);
    if (silent === undefined) return "";
    return `${view.nameOf(silent.id)} does not say how busy it is: it may be overloaded`;
  }

  private ask(spanSeconds: number): Promise<Answers> {
    return this.surveys.getOrInsertComputed(spanSeconds, () =>
      this.askAll({ spanSeconds, spanCount: SPAN_COUNT }).finally(() =>
        this.surveys.delete(spanSeconds),
      ),
    );
  }

  private askAll(question: LoadQuestion): Promise<Answers> {
    const { view } = this.node;
    const up = view.layout.members.map(({ id }) => id).filter((id) => view.isUp(id));
    return survey(up, (id) =>
      id === view.self ? this.own?.answer(question) : this.askOne(id, question),
    );
  }

  /** Returns `undefined` if the node is down or silent. */
  private askOne(id: NodeId, question: LoadQuestion): Promise<LoadAnswer | undefined> {
    const asked = { topic: "load", body: LOAD_QUESTION.encode(question) } as const;
    return hear(this.node.cluster.relay, id, asked, LOAD_ANSWER, ANSWER_TIMEOUT_MS, "client");
  }
}

/** `10.0.0.7:7101` and `[::1]:7101` without their ports. */
function machineOf(peerAddress: string): string {
  return peerAddress.slice(0, peerAddress.lastIndexOf(":"));
}
