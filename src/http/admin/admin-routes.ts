/** `/v1/admin`, `/healthz`, `/readyz`, `/metrics`: for the people and programs that look after a node. */
import { z } from "zod";
import { CLUSTER_HEADER } from "../../base/cluster-tag.ts";
import { HutchError } from "../../base/errors.ts";
import type { MetricsForm } from "../../base/telemetry/exposition.ts";
import { percentText } from "../../base/encoding/percent-text.ts";
import { BACKUP_KINDS } from "../../administration/backup-kinds.ts";
import type { Job, UpkeepKind } from "../../administration/reports.ts";
import {
  baseHeaders,
  bytesAnswer,
  emptyAnswer,
  eventHeaders,
  jsonAnswer,
} from "../exchange/answers.ts";
import type { Exchange } from "../exchange/exchange.ts";
import { passOn } from "../exchange/named-node.ts";
import { streamedAnswer } from "../exchange/streams.ts";
import { readJson } from "../exchange/json-body.ts";
import type { Route } from "../exchange/route.ts";
import { FACTS_PATH } from "../findings/cluster-findings.ts";
import { ownFacts, selfOf } from "../findings/node-facts.ts";
import { NODE_HEADERS } from "../request/header-schema.ts";
import { JSON_PROBLEMS, get, jsonBody, view } from "../exchange/route-rows.ts";
import { preferredType, requireType } from "../text/accept.ts";
import { keyMember } from "../text/problem.ts";
import { querySwitch, spelledNumber } from "../text/spelled.ts";
import { rfc3339 } from "../../base/text/dates.ts";
import { machineJobs } from "./machine-jobs.ts";
import { snapshotFileRoutes } from "./snapshot-file-routes.ts";

const JOBS = "/v1/admin/jobs/";
const SUSPECTS = "/v1/admin/suspects/";
const SNAPSHOTS = "/v1/admin/snapshots/";
const BACKUPS = "/v1/admin/backups/";
const OPENMETRICS = "application/openmetrics-text";
/** Not every collector reads OpenMetrics, so only those that request it get it. */
const METRICS_FORMS = {
  openmetrics: `${OPENMETRICS}; version=1.0.0; charset=utf-8`,
  plain: "text/plain; version=0.0.4; charset=utf-8",
} as const satisfies Record<MetricsForm, string>;

const SNAPSHOT_BODY = z.strictObject({
  name: z.string().optional().describe("1 to 63 of a-z, 0-9, . _ -; the current time by default"),
});
const BACKUP_QUERY = z.object({
  everyMs: spelledNumber(z.number().int().min(0))
    .optional()
    .describe(
      "for `point`: the period of its service; 0 retires the service, and records no point",
    ),
  fullFailing: querySwitch().optional().describe("the full backups of that service fail"),
});

const READY_QUERY = z.object({
  verbose: querySwitch()
    .optional()
    .describe("list the checks, and the reason if writes are refused"),
  quorum: querySwitch().optional().describe("also fail while the node is cut off from most others"),
});

const OF_A_NODE: readonly Route[] = [
  adminView("/v1/admin/hints", "List the hints that wait for other nodes", async ({ services }) => {
    const { report } = services.admin;
    const [held, uncounted] = await Promise.all([report.hints(), report.uncounted()]);
    return {
      targets: held.map(({ oldestMs, ...sums }) => ({ ...sums, oldest: rfc3339(oldestMs) })),
      ...(uncounted.length > 0 && { uncounted }),
    };
  }),
  adminView(
    FACTS_PATH,
    "Show the facts about this node that findings are based on",
    async ({ services }) => {
      await services.others?.knock?.(true);
      return ownFacts(services);
    },
  ),
  adminView(
    "/v1/admin/settings",
    "Show the settings of this node, without secrets",
    ({ services }) => ({
      settings: selfOf(services).settings(),
    }),
  ),
  upkeepView("repair", "Show the progress of anti-entropy"),
  upkeepView("scrub", "Show the progress of the scrub"),
  adminView(
    "/v1/admin/suspects",
    "List the records that are held back because they could resurrect deleted keys",
    ({ services }) => ({
      suspects: services.admin
        .suspects()
        .map(({ key, ...rest }) => ({ ...rest, ...keyMember(key) })),
    }),
  ),
  {
    method: "POST",
    path: "/v1/admin/suspects/{id}/accept",
    role: "admin",
    summary: "Accept a record that is held back",
    answers: { 204: "the record is now stored normally" },
    problems: ["key-not-found"],
    handle: acceptSuspect,
  },
  adminView("/v1/admin/storage", "Show the state of the LSM tree", ({ services }) =>
    services.admin.storage(),
  ),
  adminView(
    "/v1/admin/jobs",
    "List the jobs of this node, or of its machine under `--cores`",
    machineJobs,
  ),
  {
    ...get("/v1/admin/jobs/{id}", "Show one job of any node", getJob),
    role: "admin",
    problems: ["no-such-job", "unavailable", "not-acceptable"],
  },
  work("repair", "Run anti-entropy with the other replicas now"),
  work("flush", "Flush the memtable to an SSTable"),
  work("compact", "Compact all levels, and garbage-collect the entries that are due"),
  work("scrub", "Verify the checksums of all SSTables and blobs"),
  work("drain", "Report the node as not ready, so that its clients move on"),
  {
    method: "POST",
    path: "/v1/admin/snapshot",
    role: "admin",
    summary: "Take a snapshot of this node's files",
    body: { ...jsonBody("its name", SNAPSHOT_BODY), isOptional: true },
    answers: { 202: "started; Location has the job" },
    problems: [...JSON_PROBLEMS, "bad-request", "snapshot-conflict", "disk-full"],
    handle: takeSnapshot,
  },
  adminView("/v1/admin/snapshots", "List the snapshots of this node", ({ services }) => {
    const snapshots = services.admin.snapshots.list().map(({ name, createdMs, tables, bytes }) => ({
      name,
      created: createdMs === 0 ? null : rfc3339(createdMs),
      tables,
      bytes,
    }));
    return { snapshots };
  }),
  {
    method: "DELETE",
    path: "/v1/admin/snapshots/{name}",
    role: "admin",
    summary: "Remove a snapshot of this node",
    answers: { 204: "removed" },
    problems: ["bad-request", "no-such-snapshot"],
    handle: removeSnapshot,
  },
  ...snapshotFileRoutes,
  {
    method: "POST",
    path: "/v1/admin/backups/{kind}",
    role: "admin",
    summary:
      "Record on this node that a backup of the kind `export`, `snapshot` or `point` has just succeeded",
    answers: { 204: "the time is stored, and the node's metrics show it" },
    problems: ["bad-request", "disk-full", "write-indeterminate"],
    query: BACKUP_QUERY,
    handle: recordBackup,
  },
  {
    method: "GET",
    path: "/v1/admin/live",
    role: "read",
    // Hot keys come from all buckets, so a token with scopes may not listen.
    checksScopes: false,
    summary: "Stream rates, latencies, repair and hot keys once a second, as server-sent events",
    answers: { 200: "events of the kind `sample`" },
    problems: ["not-acceptable", "overloaded", "shutting-down"],
    handle: getLive,
  },
  view(
    "/v1/admin/history",
    "List the rates, latencies, memory and pauses of the last 15 minutes",
    ({ services }) => ({ samples: services.history.samples }),
  ),
];

export const adminRoutes: readonly Route[] = OF_A_NODE.map((route) => ({
  ...route,
  headers: NODE_HEADERS,
}));

export const healthRoutes: readonly Route[] = [
  {
    ...get("/healthz", "Check that the process is up (liveness)", (exchange) =>
      healthAnswer(exchange, { status: "ok" }),
    ),
    role: "none",
    responseHeaders: [CLUSTER_HEADER],
  },
  {
    ...get("/readyz", "Check that the node can serve requests (readiness)", getReadiness),
    role: "none",
    query: READY_QUERY,
    responseHeaders: [CLUSTER_HEADER],
    problems: ["unavailable"],
  },
  {
    ...get(
      "/metrics",
      "Get the metrics as Prometheus text, or as OpenMetrics if Accept asks for it",
      getMetrics,
    ),
    role: "metrics",
    headers: NODE_HEADERS,
    checksScopes: true,
  },
];

function adminView(...row: Parameters<typeof view>): Route {
  return { ...view(...row), role: "admin" };
}

/** The status of one kind of maintenance, and its jobs. */
function upkeepView(kind: "repair" | "scrub", summary: string): Route {
  return adminView(`/v1/admin/${kind}`, summary, ({ services: { admin } }) => {
    const jobs = admin.jobs.list().filter((job) => job.kind === kind);
    return { ...admin[kind](), jobs };
  });
}

/** Fetches the job from the node that its id names, unless it is local. */
async function getJob(exchange: Exchange): Promise<Response> {
  requireType(exchange.header("accept"), ["application/json"]);
  const { path, services } = exchange;
  const id = path.slice(JOBS.length);
  const own = services.admin.jobs.get(id);
  if (own !== undefined) return jsonAnswer(exchange, own);
  const name = id.slice(id.indexOf(".") + 1);
  const answer = name === services.kv.nodeId ? undefined : await passOn(exchange, name);
  if (answer !== undefined) return answer;
  throw new HutchError("no-such-job", `Cannot find job "${id.slice(0, 64)}": none has that id`);
}

/** Starts a long job. The route takes no body. */
function work(kind: UpkeepKind, summary: string): Route {
  return {
    method: "POST",
    path: `/v1/admin/${kind}`,
    role: "admin",
    summary,
    answers: { 202: "started; Location has the job" },
    problems: [],
    handle: (exchange) => jobAnswer(exchange, exchange.services.admin.start(kind)),
  };
}

/** Responds with the location at which a job can be followed. */
export function jobAnswer(exchange: Exchange, { id, kind }: Job): Response {
  exchange.services.logger.info("admin_action", { kind, job: id, requestId: exchange.id });
  return jsonAnswer(exchange, { id }, 202, { Location: JOBS + id });
}

async function acceptSuspect(exchange: Exchange): Promise<Response> {
  const { admin, logger } = exchange.services;
  const suspect = exchange.path.slice(SUSPECTS.length, -"/accept".length);
  await admin.acceptSuspect(suspect);
  logger.info("admin_action", { kind: "accept", suspect, requestId: exchange.id });
  return emptyAnswer(exchange, 204);
}

async function takeSnapshot(exchange: Exchange): Promise<Response> {
  const { admin, logger, clock } = exchange.services;
  const body = await readJson(exchange, SNAPSHOT_BODY, "bad-request", "{}");
  const name = body.name ?? nameOfInstant(clock.wallMs());
  const { id } = admin.snapshots.take(name);
  const fields = { kind: "snapshot", job: id, snapshot: name, requestId: exchange.id };
  logger.info("admin_action", fields);
  return jsonAnswer(exchange, { id, name }, 202, { Location: JOBS + id });
}

/** `2026-11-22t02-03-04.567z`. */
function nameOfInstant(wallMs: number): string {
  return rfc3339(wallMs).toLowerCase().replaceAll(":", "-");
}

async function removeSnapshot(exchange: Exchange): Promise<Response> {
  const { admin, logger } = exchange.services;
  const snapshot = percentText(exchange.path.slice(SNAPSHOTS.length));
  if (snapshot === undefined)
    throw new HutchError("bad-request", "Cannot remove a snapshot: its name is not UTF-8");
  await admin.snapshots.remove(snapshot);
  logger.info("admin_action", { kind: "snapshot_remove", snapshot, requestId: exchange.id });
  return emptyAnswer(exchange, 204);
}

async function recordBackup(exchange: Exchange): Promise<Response> {
  const { admin, logger } = exchange.services;
  const given = exchange.path.slice(BACKUPS.length);
  const backup = BACKUP_KINDS.find((kind) => kind === given);
  if (backup === undefined)
    throw new HutchError(
      "bad-request",
      `Cannot record a backup of the kind "${given.slice(0, 64)}": want ${BACKUP_KINDS.join(" or ")}`,
    );
  const every = backup === "point" ? exchange.query.text("everyMs") : undefined;
  const isFullFailing = exchange.query.flag("fullFailing");
  await admin.backups.recordSuccess(
    backup,
    every ? { everyMs: Number(every), isFullFailing } : undefined,
  );
  logger.info("admin_action", { kind: "backup_record", backup, requestId: exchange.id });
  return emptyAnswer(exchange, 204);
}

/** Streams the node's live samples once a second, while the client listens. */
function getLive(exchange: Exchange): Response | Promise<Response> {
  const type = requireType(exchange.header("accept"), ["text/event-stream"]);
  const headers = eventHeaders(exchange, type);
  if (exchange.request.method === "HEAD") return new Response(null, { headers });
  const { live, listeners } = exchange.services;
  const events = live.events(() => exchange.mayGoOn());
  return streamedAnswer(exchange, listeners, events, { headers });
}

function getReadiness(exchange: Exchange): Response {
  const { query, services } = exchange;
  const { isReady, checks } = services.admin.readiness();
  // Here a parameter without a value means true: `/readyz?verbose`, as in Kubernetes.
  const isSet = (name: string): boolean => query.text(name) === "" || query.flag(name);
  const shown = isSet("verbose") ? { checks } : {};
  if (isSet("quorum") && services.admin.trouble === "cut-off")
    throw new HutchError(
      "unavailable",
      "Cannot serve quorums: this node is cut off from most others; use another node",
      { data: shown },
    );
  if (!isReady) {
    const failing = Object.entries(checks).filter(([, state]) => state !== "ok");
    throw new HutchError(
      "unavailable",
      `Cannot serve yet: ${failing.map(([name, state]) => `${name} is ${state}`).join(", ")}`,
      { data: shown },
    );
  }
  return healthAnswer(exchange, { status: "ready", ...shown });
}

function healthAnswer(exchange: Exchange, body: object): Response {
  return jsonAnswer(exchange, body, 200, { [CLUSTER_HEADER]: exchange.services.clusterTag() });
}

function getMetrics(exchange: Exchange): Response {
  const type = preferredType(exchange.header("accept"), ["text/plain", OPENMETRICS]);
  const form = type === OPENMETRICS ? "openmetrics" : "plain";
  return bytesAnswer(exchange, 200, exchange.services.admin.metrics(form), {
    "Content-Type": METRICS_FORMS[form],
    ...baseHeaders(exchange),
  });
}
