/** Collects the facts of all nodes, and applies the rules of `findings.ts` to them. */
import { utf8Text } from "../../base/bytes.ts";
import { attempt } from "../../base/errors.ts";
import type { FindingsReport } from "../../quorum/findings.ts";
import type { Exchange } from "../exchange/exchange.ts";
import { type CheckedNode, type UncheckedNode, findingsOf } from "./findings.ts";
import { NODE_FACTS, type NodeFacts, ownFacts } from "./node-facts.ts";

export const FACTS_PATH = "/v1/admin/facts";

export async function clusterFindings({ services, grant }: Exchange): Promise<FindingsReport> {
  const checked: CheckedNode[] = [{ ...ownFacts(services), name: services.kv.nodeId }];
  const unchecked: UncheckedNode[] = [];
  for (const node of (await services.others?.survey(FACTS_PATH)) ?? []) {
    const { name, outcome } = node;
    const facts = node.outcome === "responded" ? factsIn(node.body) : undefined;
    if (facts !== undefined) checked.push({ ...facts, name });
    else unchecked.push({ name, outcome: outcome === "responded" ? "silent" : outcome });
  }
  // A token with scopes learns nothing about other buckets.
  const visible = checked.map((node) => ({
    ...node,
    failingLinks: node.failingLinks.filter(({ bucket }) => grant?.allowsBucket(bucket) !== false),
  }));
  const { nodes } = services.admin.report.compactRing();
  return findingsOf(visible.sort(byName), unchecked, services.clock.wallMs(), nodes);
}

function factsIn(body: Uint8Array): NodeFacts | undefined {
  const json: unknown = attempt(SyntaxError, () => JSON.parse(utf8Text(body) ?? ""));
  return NODE_FACTS.safeParse(json).data;
}

/** The order is the same on every node, with n2 before n10. */
function byName({ name: a }: CheckedNode, { name: b }: CheckedNode): number {
  return a.length - b.length || Number(a > b) - Number(a < b);
}
