/**
 * Findings about the network between the nodes. A bad link gets only the first explanation that fits: one of its ends
 * loses packets, its target cannot be called at its address, or the pair is broken. Distance is no finding.
 */
import type { Finding } from "../../administration/findings.ts";
import { uncallableRemedy } from "./down-causes.ts";
import { type CheckedNode, about, listed } from "./rule-parts.ts";

/** An anonymous knock cannot show this, because certificates are compared with the names in the layout. */
const RENAMED =
  " If the logs have `wrong-certificate`, a node has changed its name: restart it with the `node-id` under which it " +
  "joined, and a certificate for that name.";

export function networkFindings(nodes: readonly CheckedNode[]): Finding[] {
  const lossy = new Set(nodes.flatMap(({ network }) => network?.lossy ?? []));
  return [
    ...lossFindings(lossy),
    ...unreachableFindings(nodes, lossy),
    ...pairFindings(nodes, lossy),
  ];
}

export function farNodesOf(nodes: readonly CheckedNode[]): string[] {
  return [...new Set(nodes.flatMap(({ network }) => network?.far ?? []))];
}

function lossFindings(lossy: ReadonlySet<string>): Finding[] {
  const remedy =
    "Check the interface and the route there for drops. If `ping` works " +
    "and `ping -M do -s 1472` gets no reply, the MTU is wrong.";
  return about(
    [...lossy].map((name) => ({ name })),
    { code: "node-lossy", severity: "problem", remedy },
    (names) => `The links of ${names} stall or fail, as with packet loss or a wrong MTU.`,
  );
}

function unreachableFindings(nodes: readonly CheckedNode[], lossy: ReadonlySet<string>): Finding[] {
  const all = nodes
    .flatMap(({ name: caller, uncallable = [] }) =>
      uncallable.map((target) => ({ ...target, caller })),
    )
    .filter(({ name, caller }) => !lossy.has(name) && !lossy.has(caller));
  const hasTls = nodes.some(({ certificates }) =>
    certificates.some(({ setting }) => setting === "peer-cert"),
  );
  const callers = listed(all.map(({ caller }) => caller));
  const targets = listed(all.map(({ name, address }) => `${name} at ${address}`));
  return about(
    all,
    {
      code: "node-unreachable",
      severity: "problem",
      remedy:
        uncallableRemedy(new Set(all.map(({ name }) => name)), nodes) ??
        "Check that `advertise` of each such node resolves to its current address on the other nodes, " +
          "and that firewalls let TCP and UDP through on the peer port, in both directions." +
          (hasTls ? RENAMED : ""),
    },
    () => `Gossip arrives, but ${callers} cannot connect to the advertised address of ${targets}.`,
  );
}

/** A node that has not responded may just have died, so both ends must have been checked. */
function pairFindings(nodes: readonly CheckedNode[], lossy: ReadonlySet<string>): Finding[] {
  const sound = new Set(nodes.map(({ name }) => name)).difference(lossy);
  const pairs = nodes.flatMap(({ name, network, uncallable = [] }) =>
    (network?.failing ?? [])
      .filter((other) => sound.has(name) && sound.has(other))
      .filter((other) => !uncallable.some((target) => target.name === other))
      .map((other) => [name, other].sort()),
  );
  const remedy = "If neither is overloaded, check the routes, firewalls and MTU between them.";
  return about(
    pairs.flat().map((name) => ({ name })),
    { code: "pair-broken", severity: "problem", remedy },
    () =>
      `Calls keep failing between nodes that are up: ${listed(pairs.map((pair) => pair.join(" with ")))}.`,
  );
}
