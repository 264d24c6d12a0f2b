/** The findings about nodes that could not be checked. */
import type { Finding } from "../../administration/findings.ts";
import { type LossAdvice, downRemedy } from "./down-causes.ts";
import { type CheckedNode, about } from "./rule-parts.ts";

export interface UncheckedNode {
  readonly name: string;
  readonly outcome: "down" | "silent";
  readonly id: string;
  /** The command that starts it, where that is known. */
  readonly start?: string | undefined;
}

/** `hutch cluster` numbers its nodes. One with another name has joined by hand. */
export function startOf(name: string, startCommand: string | undefined): string | undefined {
  return /^n\d+$/.test(name) ? startCommand?.replace("--start NODE", `--start ${name}`) : undefined;
}

export function uncheckedFindings(
  nodes: readonly UncheckedNode[],
  checked: readonly CheckedNode[],
  lossAdvice: LossAdvice,
): Finding[] {
  const having = (wanted: UncheckedNode["outcome"]): UncheckedNode[] =>
    nodes.filter(({ outcome }) => outcome === wanted);
  const down = having("down");
  return [
    ...about(
      down,
      {
        code: "node-down",
        severity: "problem",
        remedy: downRemedy(down, checked, lossAdvice),
      },
      (names) => `${names} ${down.length === 1 ? "is" : "are"} down, and could not be checked.`,
    ),
    ...about(
      having("silent"),
      {
        code: "node-not-checked",
        severity: "warning",
        remedy: "Try again. If this persists, check the load, log and network.",
      },
      (names) => `${names} could not be checked: no valid report arrived in time.`,
    ),
  ];
}
