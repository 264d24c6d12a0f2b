/** The finding about Redis databases whose writes are refused, or will be after an upgrade or a join. */
import type { Finding, Note } from "../../administration/findings.ts";
import { AFTER_UPGRADE, unchosenFinding } from "../../administration/unchosen-kind.ts";
import type { Exchange } from "../exchange/exchange.ts";
import type { CheckedNode } from "./rule-parts.ts";

interface Refusals {
  readonly findings: readonly Finding[];
  readonly notes: readonly Note[];
}

export async function refusedDatabases(
  exchange: Exchange,
  nodes: readonly CheckedNode[],
  memberCount: number,
): Promise<Refusals> {
  const isPending = exchange.services.kv.automaticKind?.isPending === true;
  const known = nodes.flatMap(({ unchosenDatabases = [] }) => unchosenDatabases);
  const refused = await (isPending ? refusedAfterUpgrade(exchange) : refusedAmong(exchange, known));
  if (refused.length === 0) return { findings: [], notes: [] };
  if (memberCount > 1)
    return { findings: [unchosenFinding(refused, isPending ? AFTER_UPGRADE : "")], notes: [] };
  const { severity: _, ...note } = unchosenFinding(refused, "once a second node joins");
  return { findings: [], notes: [{ ...note, code: "redis-writes-refused" }] };
}

/** Upstash clients may use any bucket, and older nodes do not report theirs, so all buckets count. */
export async function refusedAfterUpgrade(exchange: Exchange): Promise<readonly string[]> {
  const { automaticKind, buckets } = exchange.services.kv;
  if (automaticKind?.isPending !== true) return [];
  return refusedAmong(exchange, [...automaticKind.unchosenDatabases(), ...buckets.names()]);
}

async function refusedAmong(
  { services, grant }: Exchange,
  names: readonly string[],
): Promise<readonly string[]> {
  const visible = [...new Set(names)].filter((name) => grant?.allowsBucket(name) !== false);
  return (await services.kv.automaticKind?.refusedAmong(visible)) ?? [];
}
