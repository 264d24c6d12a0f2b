/** What this node has measured of the network, for findings and for the list of nodes. It sends no message. */
import type { NetworkFacts } from "../../../administration/findings.ts";
import type { NodeSummary } from "../../../administration/reports.ts";
import type { NodeId } from "../../../gossip/member.ts";
import type { NodeWith } from "../../local/node/local-node.ts";
import { FAILING_TAIL_MS } from "../../peers/health/link-delay.ts";

type NodeParts = NodeWith<"peers" | "cluster" | "view">;

/** The length of each list. A node names itself first, so further nodes still appear in their own facts. */
const NAMED_MAX = 16;

export function networkFacts({ peers, cluster: { aside }, view }: NodeParts): NetworkFacts {
  const up = [view.self, ...view.others].filter((node) => view.isUp(node));
  const named = (isMeant: (node: NodeId) => boolean): string[] =>
    up
      .filter(isMeant)
      .slice(0, NAMED_MAX)
      .map((node) => view.nameOf(node));
  const isWell = (node: NodeId): boolean => view.isServing(node) && !aside.isFaulty(node);
  const losesCalls = (node: NodeId): boolean =>
    (peers.delayOf(node)?.proven.tailMs ?? 0) >= FAILING_TAIL_MS;
  return {
    // A node to which no link opens at all has a lease too, but leaves service (`health/broken-links.ts`).
    lossy: named((node) => view.isServing(node) && aside.causeOf(node) === "lossy"),
    far: named((node) => aside.causeOf(node) === "far"),
    failing: isWell(view.self) ? named((node) => isWell(node) && losesCalls(node)) : [],
  };
}

export function networkOf(
  { peers, cluster }: NodeParts,
  node: NodeId,
): Pick<NodeSummary, "link" | "network"> {
  const { distanceMs = 0, tailMs = 0 } = peers.delayOf(node)?.proven ?? {};
  const cause = cluster.aside.causeOf(node);
  return {
    ...(distanceMs + tailMs > 0 && {
      link: { distanceMs: tenths(distanceMs), tailMs: tenths(Math.max(distanceMs, tailMs)) },
    }),
    ...((cause === "far" || cause === "lossy") && { network: cause }),
  };
}

const tenths = (ms: number): number => Math.round(10 * ms) / 10;
