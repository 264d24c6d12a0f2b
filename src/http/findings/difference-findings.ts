/** Compares what all nodes should have alike. */
import type { Finding } from "../../administration/findings.ts";
import { type CheckedNode, NAMES_SHOWN, about, listed, namesOf } from "./rule-parts.ts";

export function differenceFindings(nodes: readonly CheckedNode[]): Finding[] {
  const versions = groupsOf(nodes, ({ version }) => version);
  const tokens = groupsOf(nodes, (node) => node.tokens ?? "");
  // The order of the keys that only decrypt has no effect.
  const keys = groupsOf(nodes, ({ clusterKeys: [first = "", ...rest] }) =>
    [first, ...rest.sort()].join(),
  );
  const open = (value: string): string => (value === "" ? "no authentication" : "");
  return [
    ...about(
      outliersOf(versions),
      {
        code: "versions-differ",
        severity: "warning",
        remedy: "Finish the rolling upgrade, so that all nodes run one version.",
      },
      () => `The nodes run different versions: ${groupsText(versions, (version) => version)}.`,
    ),
    ...about(
      outliersOf(tokens),
      {
        code: "tokens-differ",
        severity: "problem",
        remedy: tokensRemedy(nodes.filter((node) => node.tokens === null)),
      },
      () =>
        "The nodes accept different tokens, so a revoked token may still work: " +
        `${groupsText(tokens, open)}.`,
    ),
    ...about(
      outliersOf(keys),
      {
        code: "cluster-keys-differ",
        severity: "warning",
        remedy:
          "Finish the current step of the key rotation on every node, and send SIGHUP to each. " +
          "`hutch keys list` shows the keys in a file.",
      },
      () => `The nodes have different cluster keys: ${groupsText(keys, () => "")}.`,
    ),
  ];
}

/** SIGHUP reloads only a file that the node was started with. */
function tokensRemedy(open: readonly CheckedNode[]): string {
  const reload = "Copy the current `auth-tokens` file to every node, and send SIGHUP to each.";
  if (open.length === 0) return reload;
  return (
    `${reload} Once all clients have tokens, restart ${listed(namesOf(open))} with \`--auth-tokens FILE\`, ` +
    "one node at a time."
  );
}

type Groups = readonly (readonly [value: string, nodes: readonly CheckedNode[]])[];

/** The largest group is first. */
export function groupsOf(
  nodes: readonly CheckedNode[],
  valueOf: (node: CheckedNode) => string,
): Groups {
  return [...Map.groupBy(nodes, valueOf)].sort(([, a], [, b]) => b.length - a.length);
}

/** The nodes outside of the largest group, or all nodes if no group is the largest. */
export function outliersOf(groups: Groups): CheckedNode[] {
  const isTie = groups[0]?.[1].length === groups[1]?.[1].length;
  return groups.slice(isTie ? 0 : 1).flatMap(([, nodes]) => nodes);
}

export function groupsText(groups: Groups, labelOf: (value: string) => string): string {
  const shown = groups.slice(0, NAMES_SHOWN).map(([value, nodes]) => {
    const label = labelOf(value);
    return listed(namesOf(nodes)) + (label === "" ? "" : ` (${label})`);
  });
  const rest = groups.length - shown.length;
  return [...shown, ...(rest > 0 ? [`${rest} more`] : [])].join(" versus ");
}
