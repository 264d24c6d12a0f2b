/**
 * `/v1/cluster`: the node's view of the cluster, and layout changes (`layout`, `nodes/{id}/...`),
 * each staged, shown, applied.
 */
import { z } from "zod";
import { HutchError } from "../../base/errors.ts";
import { percentText } from "../../base/encoding/percent-text.ts";
import type { ChangeRequest, LayoutSummary, NodeChange } from "../../administration/reports.ts";
import type { ScaleQuestion } from "../../administration/scaling.ts";
import { jsonAnswer } from "../exchange/answers.ts";
import type { Exchange } from "../exchange/exchange.ts";
import { readJson } from "../exchange/json-body.ts";
import { checkBucket, checkKey } from "../exchange/key-path.ts";
import type { Route } from "../exchange/route.ts";
import { JSON_PROBLEMS, jsonBody, view } from "../exchange/route-rows.ts";
import { clusterFindings } from "../findings/cluster-findings.ts";
import { NODE_HEADERS } from "../request/header-schema.ts";
import { requireType } from "../text/accept.ts";
import { keyMember } from "../text/problem.ts";
import { querySwitch, spelledNumber, spelledSeconds, spelledSwitch } from "../text/spelled.ts";
import { jobAnswer } from "./admin-routes.ts";
import { transferRoutes } from "./transfer-routes.ts";

const LAYOUT = "/v1/cluster/layout";
const NODES = "/v1/cluster/nodes/";

/** The most nodes in one layout. */
const NODES_MAX = 1024;
const NAME_LENGTH_MAX = 255;
const WEIGHT_MAX = 1000;
const REQUESTS_MAX = 1e9;
const WINDOW_SECONDS_MIN = 30;
const WINDOW_SECONDS_MAX = 3600;
const WINDOW_SECONDS = 1800;
const CHANGE_SECONDS_MAX = 30 * 86_400;

const name = z.string().min(1).max(NAME_LENGTH_MAX);
/** The strings that `--dc`, `--rack` and `--host` take. */
const label = z.string().regex(/^[A-Za-z0-9][A-Za-z0-9._-]{0,62}$/);

const CHANGE = z
  .strictObject({
    id: name.describe("name or id of the node"),
    weight: spelledNumber(z.number().int().min(1).max(WEIGHT_MAX)).optional(),
    zone: z
      .strictObject({ dc: label.optional(), rack: label.optional(), host: label.optional() })
      .optional(),
    action: z.enum(["join", "leave", "remove", "replace", "none"]).optional(),
    with: name.optional().describe("for replace: the replacement node"),
  })
  .refine(
    ({ action, weight, zone }) =>
      (action === undefined) !== (weight === undefined && zone === undefined),
    "want either an action, or a weight or a zone",
  )
  .refine(
    (change) => (change.action === "replace") === (change.with !== undefined),
    'set "with" for the action replace, and only for it',
  );

const STAGE_BODY = z.strictObject({ changes: z.array(CHANGE).min(1).max(NODES_MAX) });

const APPLY_BODY = z.strictObject({
  version: z.number().int().min(1).describe("the version that the preview showed"),
  force: spelledSwitch().optional(),
});

const LEAVE_BODY = z.strictObject({ force: spelledSwitch().optional() });
const REPLACE_BODY = z.strictObject({
  with: name.describe("name or id of the node that takes its place"),
  force: spelledSwitch().optional(),
});
const FORCE_QUERY = z.object({
  force: querySwitch().optional().describe("1 overrides the safety checks"),
});
const count = spelledNumber(z.number().int().min(1).max(NODES_MAX)).optional();
const SCALE_QUERY = z.object({
  min: count.describe("minimum number of nodes, 1 by default"),
  max: count.describe("maximum number of nodes, 1024 by default"),
  perNode: spelledNumber(z.number().int().min(1).max(REQUESTS_MAX))
    .optional()
    .describe("target requests a second for each node, instead of its CPU load"),
  window: spelledSeconds(z.number().min(WINDOW_SECONDS_MIN).max(WINDOW_SECONDS_MAX))
    .optional()
    .describe("period of load to judge, 30s to 1h, 30m by default"),
  maxChangeTime: spelledSeconds(z.number().min(1).max(CHANGE_SECONDS_MAX))
    .optional()
    .describe("longest estimated rebalancing to recommend, 1s to 30d, 2h by default"),
});
const RING_QUERY = z.object({
  key: z.string().optional().describe("bucket/key"),
  compact: querySwitch()
    .optional()
    .describe("1 lists the nodes once, and the replicas as indexes into that list"),
});

const CHANGE_PROBLEMS = [...JSON_PROBLEMS, "layout-conflict", "unavailable"] as const;
/** The problems of the routes that create a layout version. */
const VERSION_PROBLEMS = [...CHANGE_PROBLEMS, "would-underreplicate", "node-alive"] as const;
const LAYOUT_CHANGE = {
  method: "POST",
  role: "admin",
  body: jsonBody("the changes", STAGE_BODY),
  answers: { 200: "the layout, the staged changes and the data that they would move" },
  problems: CHANGE_PROBLEMS,
} as const;
const NEW_VERSION = {
  method: "POST",
  role: "admin",
  query: FORCE_QUERY,
  answers: { 202: "agreed; Location has the job that follows it" },
} as const;

const NODES_SUMMARY =
  "List the nodes; a slow one has `slow` and `delayMs`, an overloaded one `refusedLastMinute`";

export const clusterRoutes: readonly Route[] = [
  {
    ...openView(
      "/v1/cluster",
      "Show a summary of the cluster; `closedToWrites` says why the node refuses writes",
      ({ services }) => services.admin.report.cluster(),
    ),
    headers: NODE_HEADERS,
  },
  openView("/v1/cluster/nodes", NODES_SUMMARY, async ({ services }) => ({
    nodes: await services.admin.report.nodes(),
  })),
  openView(
    "/v1/cluster/findings",
    "Check all nodes, and list what is wrong with a remedy for each finding",
    clusterFindings,
  ),
  {
    ...openView("/v1/cluster/ring", "Show the replicas of the partitions, or of one key", ringOf),
    query: RING_QUERY,
  },
  openView(
    LAYOUT,
    "Show the layout, the staged changes and the progress of rebalancing",
    ({ services }) => services.admin.layout.show(),
  ),
  {
    ...LAYOUT_CHANGE,
    path: `${LAYOUT}/preview`,
    summary: "Preview the data that changes would move, without staging them",
    data: { target: "nodes", writes: "never", tolerates: ["consistency", "dry-run"] },
    handle: async (exchange) => {
      const changes = await changesOf(exchange);
      return jsonAnswer(exchange, await exchange.services.admin.layout.preview(changes));
    },
  },
  {
    ...LAYOUT_CHANGE,
    path: `${LAYOUT}/stage`,
    summary: "Stage layout changes",
    handle: async (exchange) => {
      const changes = await changesOf(exchange);
      return told(exchange, "layout_stage", await exchange.services.admin.layout.stage(changes));
    },
  },
  {
    ...NEW_VERSION,
    path: `${LAYOUT}/apply`,
    summary: "Apply the staged changes as the next layout version",
    body: jsonBody("which version", APPLY_BODY),
    problems: VERSION_PROBLEMS,
    handle: applyLayout,
  },
  {
    method: "POST",
    path: `${LAYOUT}/revert`,
    role: "admin",
    summary: "Discard the staged changes; if there are none, revert the change in progress",
    answers: LAYOUT_CHANGE.answers,
    problems: ["layout-conflict", "unavailable"],
    // The route takes no body.
    handle: async (exchange) =>
      told(exchange, "layout_revert", await exchange.services.admin.layout.revert()),
  },
  nodeChange("leave", "Decommission a running node", LEAVE_BODY),
  nodeChange("remove", "Remove a permanently failed node", LEAVE_BODY),
  nodeChange("replace", "Replace a permanently failed node", REPLACE_BODY),
  {
    ...openView("/v1/cluster/scale", "Recommend a number of nodes, with the reason", (exchange) =>
      exchange.services.admin.scale.summary(questionOf(exchange)),
    ),
    query: SCALE_QUERY,
  },
  ...transferRoutes,
  openView(
    "/v1/token",
    "Show the name, roles and scopes of the request's own token",
    ({ grant }) => grant?.holder ?? {},
  ),
];

/** A view for every token: it either shows no user data, or checks the token's scopes itself. */
function openView(...row: Parameters<typeof view>): Route {
  return { ...view(...row), checksScopes: true };
}

function nodeChange(
  action: NodeChange["action"],
  summary: string,
  schema: typeof LEAVE_BODY | typeof REPLACE_BODY,
): Route {
  const isOptional = schema === LEAVE_BODY;
  return {
    ...NEW_VERSION,
    path: `${NODES}{id}/${action}`,
    summary,
    body: { ...jsonBody(isOptional ? "how" : "the new node", schema), isOptional },
    problems: [...VERSION_PROBLEMS, "no-such-route"],
    handle: async (exchange) => {
      const nothing = isOptional ? "{}" : "";
      const { force, ...successor } = await readJson(exchange, schema, "bad-request", nothing);
      const change = { id: nodeOf(exchange, action), action, ...successor };
      const isForced = force === true || exchange.query.flag("force");
      const { layout } = exchange.services.admin;
      return jobAnswer(exchange, await layout.changeNode(change, { isForced }));
    },
  };
}

/** The whole ring, or the position of one key. */
function ringOf(exchange: Exchange): object {
  const { admin } = exchange.services;
  const named = exchange.query.bytes("key", "bad-key");
  if (named === undefined)
    return exchange.query.flag("compact") ? admin.report.compactRing() : admin.report.ring();
  const slash = named.indexOf(0x2f);
  if (slash < 0) throw new HutchError("bad-key", "Cannot find the key's place: want bucket/key");
  // A byte that is invalid in a bucket name stays invalid after this conversion.
  const bucket = checkBucket(String.fromCharCode(...named.subarray(0, Math.min(slash, 64))));
  const key = checkKey(named.slice(slash + 1));
  exchange.grant?.requirePrefix(bucket, key);
  return { ...keyMember(key), ...admin.report.route(bucket, key) };
}

function questionOf({ query }: Exchange): ScaleQuestion {
  const texts = query.names().map((name) => [name, query.text(name)] as const);
  const asked = SCALE_QUERY.parse(Object.fromEntries(texts)); // it was looked at before
  const { min = 1, max = NODES_MAX, perNode = 0, window = WINDOW_SECONDS } = asked;
  const limit = asked.maxChangeTime !== undefined && { changeMsMax: asked.maxChangeTime * 1000 };
  if (min <= max) return { min, max, perNode, windowMs: window * 1000, ...limit };
  throw new HutchError("bad-request", `Cannot advise from ${min} to ${max} nodes: want min <= max`);
}

async function changesOf(exchange: Exchange): Promise<readonly ChangeRequest[]> {
  requireType(exchange.header("accept"), ["application/json"]);
  const { changes } = await readJson(exchange, STAGE_BODY);
  return changes;
}

async function applyLayout(exchange: Exchange): Promise<Response> {
  const { version, force } = await readJson(exchange, APPLY_BODY);
  const isForced = force === true || exchange.query.flag("force");
  return jobAnswer(exchange, await exchange.services.admin.layout.apply(version, { isForced }));
}

/** The node in the path, between the collection and the action. */
function nodeOf({ path }: Exchange, action: string): string {
  const text = percentText(path.slice(NODES.length, -`/${action}`.length));
  if (text !== undefined) return text;
  throw new HutchError("bad-request", `Cannot ${action} a node: its name is not UTF-8`);
}

function told(exchange: Exchange, action: string, layout: LayoutSummary): Response {
  const { logger } = exchange.services;
  logger.info("admin_action", { kind: action, version: layout.version, requestId: exchange.id });
  return jsonAnswer(exchange, layout);
}
