/** The findings about who is a member: shared names, joins that wait, and automatic removals. */
import type { Finding, Namesakes } from "../../administration/findings.ts";
import { formatSpanMs } from "../../base/text/rounded.ts";
import { type CheckedNode, about, listed } from "./rule-parts.ts";

export function nameFindings(shared: readonly Namesakes[]): Finding[] {
  const members = shared[0]?.members ?? [];
  const renamed = members.find(({ newName }) => newName !== undefined);
  const remedy =
    `Restart the node at ${renamed?.peerAddress} with \`--node-id ${renamed?.newName}\` ` +
    "and its present data directory. Until then, commands that change the layout need the id in place of the name.";
  const ids = listed(members.map(({ id, peerAddress }) => `${id} at ${peerAddress}`));
  return about(
    shared,
    { code: "name-shared", severity: "problem", remedy },
    (_names, { name }) => `${members.length} members are called ${name}: ${ids}.`,
  );
}

export function formerClusterFindings(nodes: readonly CheckedNode[]): Finding[] {
  const remedy =
    "If it is obsolete, stop its nodes. Otherwise stop the writers here, run `hutch snapshot save DIRECTORY`, stop " +
    "these nodes, start them on their former data directories, and run `hutch snapshot restore DIRECTORY`.";
  return about(
    nodes.filter(({ expectedBy }) => expectedBy !== undefined),
    { code: "former-cluster", severity: "problem", remedy },
    (names, { expectedBy }) =>
      `Another cluster, with a node at ${expectedBy}, still has ${names} as members at the same addresses.`,
  );
}

export function joinFindings(nodes: readonly CheckedNode[]): Finding[] {
  const waiting = nodes.flatMap(({ waitingJoins = [] }) => waitingJoins);
  return about(
    waiting,
    { code: "join-waits", severity: "problem", remedy: `To let it in, ${waiting[0]?.remedy}.` },
    (names, { reason }) => `${names} cannot join yet. ${reason}.`,
  );
}

export function removalFindings(nodes: readonly CheckedNode[]): Finding[] {
  const down = nodes.flatMap(
    ({ removal }) => removal?.nodes.map((name) => ({ ...removal, name })) ?? [],
  );
  const without = nodes.filter(({ removeDeadAfterMs }) => removeDeadAfterMs === undefined);
  return [
    ...about(
      down.filter(({ obstacle }) => obstacle === ""),
      {
        code: "removal-pending",
        severity: "warning",
        remedy: "To keep a node, start it before then.",
      },
      (names, { leftMs }) => `${names} will be removed in ${formatSpanMs(leftMs)}.`,
    ),
    ...about(
      down.filter(({ obstacle }) => obstacle !== ""),
      {
        code: "removal-blocked",
        severity: "problem",
        remedy: "Resolve that, or start, replace or remove each node yourself.",
      },
      (names, { obstacle }) => `${names} cannot be removed automatically: ${obstacle}.`,
    ),
    ...about(
      without.length < nodes.length ? without : [],
      {
        code: "removal-setting-missing",
        severity: "warning",
        remedy: "Set `remove-dead-after` on every node, or on none.",
      },
      (names) => `Automatic removal needs all nodes, but is off on ${names}.`,
    ),
  ];
}

/** One finding for each removal, which may have taken several nodes of a host. */
export function pastRemovalFindings(nodes: readonly CheckedNode[], nowMs: number): Finding[] {
  const all = nodes.flatMap(({ pastRemovals = [] }) => pastRemovals);
  const distinct = new Map(all.map((removal) => [removal.name, removal])).values();
  return [...Map.groupBy(distinct, ({ atMs }) => atMs)].flatMap(([atMs, removed]) =>
    about(
      removed,
      {
        code: "removed-automatically",
        severity: "warning",
        remedy:
          "Check that the remaining nodes have enough capacity. " +
          "This is reported for a week, or until a node of the same name has joined.",
      },
      (names) =>
        `${names} ${removed.length === 1 ? "was" : "were"} removed automatically ` +
        `${formatSpanMs(Math.max(0, nowMs - atMs))} ago.`,
    ),
  );
}
