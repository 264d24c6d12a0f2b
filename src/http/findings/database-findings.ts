/** The findings about Redis writes that are refused, or will be after a join. */
import type { Finding, Note } from "../../administration/findings.ts";
import { unchosenFinding } from "../../administration/unchosen-kind.ts";
import type { Exchange } from "../exchange/exchange.ts";
import { type CheckedNode, about, listed } from "./rule-parts.ts";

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
  const refused = await services.kv.automaticKind.refusedAmong(visible);
  if (refused.length === 0) return { findings: [], notes: [] };
  if (memberCount > 1) return { findings: [unchosenFinding(refused, "")], notes: [] };
  const { severity: _, ...note } = unchosenFinding(refused, "once a second node joins");
  return { findings: [], notes: [{ ...note, code: "redis-writes-refused" }] };
}

export function crossSlotFindings(nodes: readonly CheckedNode[]): Finding[] {
  const refusals = nodes.flatMap(({ crossSlots = [] }) =>
    crossSlots.map(({ bucket, commands }) => `\`${commands}\` in bucket ${bucket}`),
  );
  return about(
    nodes.filter(({ crossSlots = [] }) => crossSlots.length > 0),
    {
      code: "redis-multi-key-refused",
      severity: "warning",
      remedy:
        "Their application may hide that error. Write one key at a time, or set redis-multi-key=split on every " +
        "node to change each key separately. That setting does not help a script (EVAL).",
    },
    () => `Redis writes of several keys got CROSSSLOT in the last hour: ${listed(refusals)}.`,
  );
}
