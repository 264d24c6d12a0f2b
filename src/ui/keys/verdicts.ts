/** Classifies the nodes in an `explain` response: which agree, which differ, and which do not respond. */
import type { ExplainAnswer, ExplainedReplica } from "../../administration/reports.ts";
import { commonest } from "../ring/arcs.ts";

/** A node's state, compared with that of most replicas. */
export type Verdict = "same" | "other" | "nothing" | "silent";

export const VERDICT_WORDS: Readonly<Record<Verdict, string>> = {
  same: "in sync",
  other: "differs",
  nothing: "no data",
  silent: "no response",
};
export const VERDICT_SIGNS: Readonly<Record<Verdict, string>> = {
  same: "✓",
  other: "≠",
  nothing: "–",
  silent: "✕",
};

/** The most common state among the responding replicas. On a tie, the earlier replica wins. */
function commonHash({ owners }: ExplainAnswer): string {
  const known = owners.filter(({ reachable, stateHash }) => reachable && stateHash !== "");
  return commonest(known.map(({ stateHash }) => stateHash));
}

export function verdictOf(node: ExplainedReplica, common: string): Verdict {
  if (!node.reachable) return "silent";
  if (node.stateHash === "") return "nothing";
  return node.stateHash === common ? "same" : "other";
}

export interface JudgedNode extends ExplainedReplica {
  readonly verdict: Verdict;
  /** 1 for the first replica; 0 for a fallback node. */
  readonly place: number;
}

export function judgedNodes(explanation: ExplainAnswer): readonly JudgedNode[] {
  const common = commonHash(explanation);
  const judged = (node: ExplainedReplica, place: number): JudgedNode => ({
    ...node,
    place,
    verdict: verdictOf(node, common),
  });
  return [
    ...explanation.owners.map((node, index) => judged(node, index + 1)),
    ...explanation.fallbacks.map((node) => judged(node, 0)),
  ];
}

/** Summarises the health of the key in one sentence. */
export function summaryOf(explanation: ExplainAnswer): string {
  const hasAny = explanation.owners.some(({ dots }) => dots.length > 0);
  if (explanation.equal) return hasAny ? "All replicas agree." : "No replica has the key.";
  const silent = explanation.owners.filter(({ reachable }) => !reachable);
  if (silent.length === 0)
    return "The replicas differ; read repair and anti-entropy make them equal.";
  const names = silent.map(({ node }) => node).join(", ");
  const verb = silent.length === 1 ? "does" : "do";
  const keeps =
    explanation.fallbacks.length > 0 ? " A fallback node takes the writes meanwhile." : "";
  return `${names} ${verb} not respond.${keeps}`;
}

/** Enough of a dot to tell it from its neighbours: `b5e2…01.…7024`. */
export function shortDot(dot: string): string {
  const [actor = "", counter = ""] = dot.split(".");
  const shortActor = actor.length > 8 ? `${actor.slice(0, 4)}…${actor.slice(-2)}` : actor;
  return `${shortActor}.${counter.length > 6 ? `…${counter.slice(-4)}` : counter}`;
}
