/** What the checker of sole writers asks about a nemesis run. */
import type { Circumstances } from "../../../src/checkers/sole-writer.ts";
import type { Evidence } from "./judge.ts";
import { nameOf } from "./plan.ts";

/** The time that a node needs after a fault to serve again. */
const AFTERMATH_MS = 7000;

export function circumstancesOf(evidence: Evidence): Circumstances {
  const { disturbances, faults = [] } = evidence;
  const failures = [
    // A network fault names all nodes that it separates. A wrong clock fails no node.
    ...faults.flatMap(({ kind, nodes, ...span }) =>
      kind === "clock" ? [] : nodes.map((index) => ({ node: nameOf(index), ...span })),
    ),
    ...Object.entries(disturbances).flatMap(([node, spans]) =>
      spans.map((span) => ({ node, ...span })),
    ),
  ];
  return {
    wasWidespread: (fromMs, untilMs) => {
      const near = failures.filter(
        (own) => own.fromMs <= untilMs && own.toMs + AFTERMATH_MS >= fromMs,
      );
      return new Set(near.map(({ node }) => node)).size > 1;
    },
  };
}
