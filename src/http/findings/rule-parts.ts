/** What the rules of the findings share: their input, and the wording of lists of nodes and of times. */
import type { Finding } from "../../administration/findings.ts";
import type { NodeFacts } from "../../administration/node-reports.ts";

export const HOUR_MS = 3_600_000;
export const DAY_MS = 24 * HOUR_MS;
/** A message lists this many names or groups, and counts the rest. */
export const NAMES_SHOWN = 4;
export const LOST_NODE_REMEDY =
  "If a node is lost for good, replace it with the command of the finding node-down, or run `hutch remove`.";

export type CheckedNode = NodeFacts & { readonly name: string };

export type Named = { readonly name: string };

/** One finding about these nodes, or none if there are none. */
export function about<Node extends Named>(
  nodes: readonly Node[],
  { code, severity, remedy }: Pick<Finding, "code" | "severity" | "remedy">,
  message: (names: string, first: Node) => string,
): Finding[] {
  const [first] = nodes;
  if (first === undefined) return [];
  const names = namesOf(nodes);
  return [{ code, severity, nodes: names, message: message(listed(names), first), remedy }];
}

export function namesOf(nodes: readonly Named[]): string[] {
  return [...new Set(nodes.map(({ name }) => name))];
}

/** `a, b and c`, or `a, b, c, d and 996 more`, without repetitions. */
export function listed(items: readonly string[]): string {
  const all = [...new Set(items)];
  const rest = all.length - NAMES_SHOWN;
  const shown = rest > 0 ? [...all.slice(0, NAMES_SHOWN), `${rest} more`] : all;
  const last = shown.pop() ?? "";
  return shown.length === 0 ? last : `${shown.join(", ")} and ${last}`;
}

export const SAME_TLS =
  "All nodes need `peer-cert`, `peer-key` and `peer-ca`, or none, and each `peer-ca` must hold the authorities of " +
  "all certificates, which must not have expired. Restart the nodes whose settings or files you change.";
