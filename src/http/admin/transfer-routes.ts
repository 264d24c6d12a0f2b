/** The routes about incomplete replicas: the progress of transfers, their limit, and whether a node can stop. */
import { z } from "zod";
import type { SurveyedNode } from "../../administration/findings.ts";
import { NODE_TRANSFER, type NodeTransfer, REACH } from "../../administration/node-reports.ts";
import type {
  Estimate,
  LimitChange,
  Progress,
  StopVerdict,
  TransferSummary,
} from "../../administration/reports.ts";
import {
  type ReplicaHealth,
  TRANSFER_LIMIT_MAX,
  TRANSFER_LIMIT_MIN,
  secondsLeftOf,
} from "../../administration/transfers.ts";
import { EMPTY_BYTES, utf8, utf8Text } from "../../base/bytes.ts";
import { attempt } from "../../base/errors.ts";
import { jsonAnswer } from "../exchange/answers.ts";
import type { Exchange } from "../exchange/exchange.ts";
import { readJson } from "../exchange/json-body.ts";
import type { Route } from "../exchange/route.ts";
import { JSON_PROBLEMS, jsonBody, view } from "../exchange/route-rows.ts";
import { NODE_HEADERS } from "../request/header-schema.ts";
import { spelledSize } from "../text/spelled.ts";

const OF_NODE = "/v1/admin/transfer";
const OF_CLUSTER = "/v1/cluster/transfer";
const REACH_PATH = "/v1/admin/reach";

const LIMIT_BODY = z.strictObject({
  bytesPerSecond: spelledSize(z.number().int().min(0).max(TRANSFER_LIMIT_MAX))
    .refine(
      (bytes) => bytes === 0 || bytes >= TRANSFER_LIMIT_MIN,
      "want 0 for no limit, or at least 1MiB",
    )
    .describe("0 for no limit, or at least 1MiB"),
});
const STOP_QUERY = z.object({
  nodes: z
    .string()
    .optional()
    .describe("names with commas; by default this node, or its machine under `--cores`"),
});
const SET_LIMIT = {
  method: "POST",
  role: "admin",
  body: jsonBody("the limit", LIMIT_BODY),
  problems: [...JSON_PROBLEMS, "bad-request"],
} as const;

export const transferRoutes: readonly Route[] = [
  {
    ...view(OF_CLUSTER, "Show the progress of rebalancing and of nodes that catch up", summaryOf),
    // It shows no user data.
    checksScopes: true,
  },
  {
    ...SET_LIMIT,
    path: `${OF_CLUSTER}/limit`,
    summary: "Limit the rate of rebalancing on all nodes, until each restarts",
    answers: { 200: "the nodes that have applied the limit, and those that have not confirmed it" },
    handle: async (exchange) => jsonAnswer(exchange, await limitAll(exchange)),
  },
  {
    ...view(
      "/v1/cluster/can-stop",
      "Check whether all partitions keep their quorums without a node; `canStop` has the result",
      verdictOf,
    ),
    query: STOP_QUERY,
  },
  {
    ...view(
      REACH_PATH,
      "List the replicas that this node cannot call, but needs once some nodes stop",
      async (exchange) => ({
        unreached: await exchange.services.admin.transfers
          .stopCheck(stoppingIn(exchange))
          .unreached(),
      }),
    ),
    role: "admin",
    headers: NODE_HEADERS,
    query: STOP_QUERY,
  },
  {
    ...view(OF_NODE, "Show this node's part in rebalancing, and its catch-up", ({ services }) =>
      services.admin.transfers.own(),
    ),
    role: "admin",
    headers: NODE_HEADERS,
  },
  {
    ...SET_LIMIT,
    path: `${OF_NODE}/limit`,
    summary: "Limit the rate of rebalancing on this node, until it restarts",
    headers: NODE_HEADERS,
    answers: { 200: "the limit is applied" },
    handle: async (exchange) => jsonAnswer(exchange, await limitOwn(exchange)),
  },
];

/** A cluster in which nothing moves is not surveyed. */
async function summaryOf(exchange: Exchange): Promise<TransferSummary> {
  const { admin, others } = exchange.services;
  const { isLayoutChanging } = admin.transfers;
  const { partitions, layoutVersion } = admin.report.cluster();
  const isMoving = isLayoutChanging || admin.transfers.recovering().length > 0;
  const surveyed = isMoving && others !== undefined ? await others.survey(OF_NODE) : [];
  const reports = isMoving ? reportsOf(exchange, surveyed) : new Map<string, NodeTransfer>();
  const all = [...reports.values()];
  const parts = all.flatMap(({ handover }) =>
    handover?.version === layoutVersion ? handover : [],
  );
  const limits = all.map((each) => each.limitBytesPerSecond).filter((limit) => limit > 0);
  const handover = {
    bytes: sumOf(parts.map(({ bytes }) => bytes)),
    exchanges: sumOf(parts.map(({ exchanges }) => exchanges)),
    limitBytesPerSecond: limits.length === 0 ? 0 : Math.min(...limits),
  };
  return {
    incompletePartitions: partitions.syncing,
    ...(isLayoutChanging && { handover }),
    catchUps: [...reports].flatMap(([node, { catchUp }]) =>
      catchUp === undefined ? [] : { node, ...sumOf([catchUp]) },
    ),
    uncounted: surveyed
      .filter(({ name, outcome }) => outcome !== "down" && !reports.has(name))
      .map(({ name }) => name),
  };
}

/** The valid reports by name, including that of this node. */
function reportsOf(
  { services }: Exchange,
  surveyed: readonly SurveyedNode[],
): Map<string, NodeTransfer> {
  const reports = new Map([[services.kv.nodeId, services.admin.transfers.own()]]);
  for (const node of surveyed) {
    const { data } = NODE_TRANSFER.safeParse(jsonOf(node));
    if (data !== undefined) reports.set(node.name, data);
  }
  return reports;
}

function jsonOf(node: SurveyedNode): unknown {
  if (node.outcome !== "responded") return undefined;
  return attempt(SyntaxError, () => JSON.parse(utf8Text(node.body) ?? ""));
}

function sumOf(parts: readonly Progress[]): Estimate {
  const sum = { done: 0, total: 0, perSecond: 0 };
  for (const { done, total, perSecond } of parts) {
    sum.done += done;
    sum.total += total;
    sum.perSecond += perSecond;
  }
  return { ...sum, secondsLeft: secondsLeftOf(sum) };
}

async function limitOwn(exchange: Exchange): Promise<LimitChange> {
  const { admin, kv, logger } = exchange.services;
  const { bytesPerSecond } = await readJson(exchange, LIMIT_BODY);
  admin.transfers.limit(bytesPerSecond);
  logger.info("admin_action", { kind: "transfer_limit", bytesPerSecond, requestId: exchange.id });
  return { bytesPerSecond, applied: [kv.nodeId], unconfirmed: [] };
}

async function limitAll(exchange: Exchange): Promise<LimitChange> {
  const { bytesPerSecond, applied } = await limitOwn(exchange);
  const request = {
    method: "POST",
    target: `${OF_NODE}/limit`,
    headers: [{ name: "content-type", value: "application/json" }],
    body: utf8(JSON.stringify({ bytesPerSecond })),
  };
  const told = (await exchange.services.others?.sendToEach(request)) ?? [];
  const confirmed = told.filter(({ outcome }) => outcome === "responded");
  return {
    bytesPerSecond,
    applied: [...applied, ...confirmed.map(({ name }) => name)],
    unconfirmed: told.flatMap(({ name, outcome }) =>
      outcome === "responded" ? [] : { node: name, reason: outcome },
    ),
  };
}

function stoppingIn({ services, query }: Exchange): readonly string[] {
  return (
    query.text("nodes")?.split(",") ?? [services.kv.nodeId, ...(services.neighbours?.() ?? [])]
  );
}

async function verdictOf(exchange: Exchange): Promise<StopVerdict> {
  const { services } = exchange;
  const names = stoppingIn(exchange);
  const check = services.admin.transfers.stopCheck(names);
  const askNeighbours = async (
    target: string,
    further: readonly string[] = [],
  ): Promise<readonly SurveyedNode[]> =>
    services.others?.sendToEach(
      { method: "GET", target, headers: [], body: EMPTY_BYTES },
      check.neighbours().union(new Set(further)),
    ) ?? [];
  const [surveyed, probed, unreached] = await Promise.all([
    // A stopping node that never votes takes no vote away.
    askNeighbours(OF_NODE, names),
    askNeighbours(`${REACH_PATH}?nodes=${[...new Set(names)].map(encodeURIComponent).join()}`),
    check.unreached(),
  ]);
  const heard = new Map<string, ReplicaHealth>(reportsOf(exchange, surveyed));
  const { nodeId } = services.kv;
  heard.set(nodeId, { ...services.admin.transfers.own(), unreached });
  for (const node of probed) {
    const [health, reach] = [heard.get(node.name), REACH.safeParse(jsonOf(node)).data];
    if (health !== undefined && reach !== undefined) heard.set(node.name, { ...health, ...reach });
    else heard.delete(node.name);
  }
  return check.verdict(heard);
}
