/** The finding about Redis databases whose writes are refused, or will be after a join. */
import type { Finding, Note } from "../../administration/findings.ts";
import { unchosenFinding } from "../../administration/unchosen-kind.ts";
import type { Exchange } from "../exchange/exchange.ts";
import type { CheckedNode } from "./rule-parts.ts";

interface Refusals {
  readonly findings: readonly Finding[];
  readonly notes: readonly Note[];
}

export async function refusedDatabases(
  { services, grant }: Exchange,
  nodes: readonly CheckedNode[],
  memberCount: number,
): Promise<Refusals> {
  const known = nodes.flatMap(({ unchosenDatabases = [] }) => unchosenDatabases);
  const visible = [...new Set(known)].filter((name) => grant?.allowsBucket(name) !== false);
  const refused = (await services.kv.automaticKind?.refusedAmong(visible)) ?? [];
  if (refused.length === 0) return { findings: [], notes: [] };
  if (memberCount > 1) return { findings: [unchosenFinding(refused, "")], notes: [] };
  const { severity: _, ...note } = unchosenFinding(refused, "once a second node joins");
  return { findings: [], notes: [{ ...note, code: "redis-writes-refused" }] };
}
