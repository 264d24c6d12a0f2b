/** What the checker of sole writers asks about a nemesis run. */
import { type Operation, placeOf } from "../../../src/checkers/history.ts";
import { type Circumstances, coordinatorOf } from "../../../src/checkers/sole-writer.ts";
import { STEADY_AFTER_MS } from "../../../src/cluster/local/node/steadiness.ts";
import type { Evidence } from "./judge.ts";
import { nameOf } from "./plan.ts";

/** The time that a node needs after a fault to serve again. */
const AFTERMATH_MS = 7000;

export function circumstancesOf(evidence: Evidence): Circumstances {
  const { history, explained, disturbances, faults = [] } = evidence;
  const firstReplicas = new Map(explained.map(([key, { owners }]) => [key, owners[0]!.node]));
  const firstOf = (write: Operation): string => firstReplicas.get(placeOf(write)) ?? "";
  // A history has no node ids. The first replica of a key coordinates most of its blind puts.
  const blindPuts = history.operations.filter(
    ({ kind, given, outcome }) => kind === "put" && given === undefined && outcome === "ok",
  );
  const idOf = (node: string): string | undefined =>
    commonest(blindPuts.filter((put) => firstOf(put) === node).map(coordinatorOf));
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
    wasSteadyFirst: (write) =>
      idOf(firstOf(write)) === coordinatorOf(write) &&
      (disturbances[firstOf(write)] ?? []).every(
        ({ fromMs, toMs }) => fromMs > write.startMs || toMs + STEADY_AFTER_MS / 2 < write.endMs,
      ),
  };
}

function commonest(ids: readonly string[]): string | undefined {
  return [...Map.groupBy(ids, (id) => id)].sort(([, a], [, b]) => b.length - a.length)[0]?.[0];
}
