/**
 * The id and the response bodies of each route, by method and path. Generated clients take their names from the ids
 * and the schemas, so neither may be renamed. `test/contract/openapi.test.ts` checks real responses against this table.
 */
import { z } from "zod";
import { PROBLEM_KINDS } from "../base/errors.ts";
import { ADMIN_SCHEMAS } from "./api/admin-schemas.ts";
import { KEY_SCHEMAS } from "./api/key-schemas.ts";
import { SIBLINGS_TYPE } from "./exchange/read-answer.ts";
import { type ResponseHeader, WRITE_RESPONSE_HEADERS } from "./exchange/response-headers.ts";
import { NDJSON_TYPE } from "./exchange/streams.ts";
import { DELETION, DELETION_PREVIEW } from "./keys/deletion-routes.ts";

export const SCHEMAS = {
  ...KEY_SCHEMAS,
  ...ADMIN_SCHEMAS,
  Deletion: DELETION,
  DeletionList: z.object({ deletions: z.array(DELETION) }),
  DeletionPreview: DELETION_PREVIEW,
};

/** The schema of each media type. The schema of NDJSON describes one line. */
export type Content = Readonly<Record<string, keyof typeof SCHEMAS>>;

export interface Operation {
  readonly id: string;
  /** By status. A successful status that is absent has no body. */
  readonly bodies: Readonly<Record<number, Content>>;
  /** Response headers besides those of the route and of the status. */
  readonly headers?: readonly ResponseHeader[];
}

const JSON_TYPE = "application/json";
const EVENTS: Content = { "text/event-stream": "EventStream" };
const BYTES: Content = { "application/octet-stream": "Bytes" };
const VALUE: Content = { "*/*": "Value" };
const ENVELOPE: Content = { [SIBLINGS_TYPE]: "Siblings", "multipart/mixed": "Bytes" };
const KEY_STATE = {
  200: { ...VALUE, ...ENVELOPE },
  300: { [JSON_TYPE]: "Siblings", "multipart/mixed": "Bytes" },
} as const;
const READ = {
  200: { ...KEY_STATE[200], [JSON_TYPE]: "ValueOrExplanation" },
  206: VALUE,
  300: KEY_STATE[300],
} as const;
const REDIS_REPLY: Content = { [JSON_TYPE]: "RedisReply" };
/** A command that fails has the status of its problem, and the body that clients of Upstash expect. */
const REDIS_ERRORS = Object.fromEntries(
  Object.values(PROBLEM_KINDS).map(({ status }) => [status, REDIS_REPLY]),
);
const REDIS = { ...REDIS_ERRORS, 200: { [JSON_TYPE]: "RedisReplies", ...EVENTS } } as const;

function json(id: string, schema: Content[string], status = 200): Operation {
  return { id, bodies: { [status]: { [JSON_TYPE]: schema } } };
}

function job(id: string): Operation {
  return json(id, "StartedJob", 202);
}

function empty(id: string): Operation {
  return { id, bodies: {} };
}

function ok(id: string, content: Content): Operation {
  return { id, bodies: { 200: content } };
}

export const OPERATIONS: Readonly<Record<string, Operation>> = {
  "GET /v1/kv/{bucket}/{key}": { id: "getKey", bodies: READ },
  "PUT /v1/kv/{bucket}/{key}": { id: "putKey", bodies: KEY_STATE },
  "PATCH /v1/kv/{bucket}/{key}": { id: "patchKey", bodies: { 200: KEY_STATE[200] } },
  "DELETE /v1/kv/{bucket}/{key}": empty("deleteKey"),
  "POST /v1/touch/{bucket}/{key}": { id: "touchKey", bodies: KEY_STATE },
  "POST /v1/touch64/{bucket}/{key}": { id: "touchKey64", bodies: KEY_STATE },
  "GET /v1/kv64/{bucket}/{key}": { id: "getKey64", bodies: READ },
  "PUT /v1/kv64/{bucket}/{key}": { id: "putKey64", bodies: KEY_STATE },
  "PATCH /v1/kv64/{bucket}/{key}": { id: "patchKey64", bodies: { 200: KEY_STATE[200] } },
  "DELETE /v1/kv64/{bucket}/{key}": empty("deleteKey64"),
  "POST /v1/kv/{bucket}": empty("createKey"),
  "GET /v1/kv/{bucket}": ok("listKeys", { [JSON_TYPE]: "Listing", [NDJSON_TYPE]: "ListingLine" }),
  "POST /v1/batch": json("runBatch", "BatchResults"),
  "POST /v1/deletions/{bucket}": {
    id: "deletePrefix",
    bodies: { 200: { [JSON_TYPE]: "DeletionPreview" }, 202: { [JSON_TYPE]: "Deletion" } },
  },
  "GET /v1/deletions/{bucket}": json("listDeletions", "DeletionList"),
  "GET /v1/deletions/{bucket}/{id}": json("getDeletion", "Deletion"),
  "DELETE /v1/deletions/{bucket}/{id}": json("cancelDeletion", "Deletion"),
  "GET /v1/export/{bucket}": ok("exportBucket", { [NDJSON_TYPE]: "ExportLine" }),
  "POST /v1/import/{bucket}": {
    ...json("importBucket", "ImportReport"),
    headers: ["X-Conflict-Dropped"],
  },
  "POST /v1/backup": json("beginRecoveryPoint", "PointMarker"),
  "POST /v1/backup/{bucket}": ok("saveChangedKeys", BYTES),
  "GET /v1/backup/{bucket}": ok("saveKey", BYTES),
  "POST /v1/restore/{bucket}": json("restoreKeys", "RestoreReport"),
  "GET /v1/watch/{bucket}": ok("watchBucket", { ...EVENTS, [NDJSON_TYPE]: "WatchLine" }),

  "POST /redis/{bucket}": { id: "runRedisCommand", bodies: { ...REDIS_ERRORS, 200: REDIS_REPLY } },
  "POST /redis/{bucket}/{key}": { id: "postRedisPath", bodies: REDIS },
  "GET /redis/{bucket}/{key}": { id: "getRedisPath", bodies: REDIS },
  "GET /unstorage/{bucket}/{key}": { ...ok("getUnstorageItem", VALUE), headers: ["Last-Modified"] },
  "PUT /unstorage/{bucket}/{key}": {
    id: "putUnstorageItem",
    bodies: KEY_STATE,
    headers: WRITE_RESPONSE_HEADERS,
  },
  "DELETE /unstorage/{bucket}/{key}": {
    ...empty("deleteUnstorageItem"),
    headers: WRITE_RESPONSE_HEADERS,
  },

  "GET /v1/buckets": json("listBuckets", "BucketList"),
  "GET /v1/caches": json("listCaches", "CacheList"),
  "GET /v1/buckets/{bucket}": json("getBucket", "BucketProperties"),
  "PUT /v1/buckets/{bucket}": json("putBucket", "BucketProperties"),
  "PATCH /v1/buckets/{bucket}": json("patchBucket", "BucketProperties"),
  "PATCH /v1/restore/{bucket}": json("restoreBucket", "BucketProperties"),
  "DELETE /v1/buckets/{bucket}": empty("deleteBucket"),

  "GET /v1/cluster": json("getCluster", "Cluster"),
  "GET /v1/cluster/nodes": json("listNodes", "NodeList"),
  "GET /v1/cluster/ring": json("getRing", "RingOrKeyRoute"),
  "GET /v1/cluster/layout": json("getLayout", "Layout"),
  "POST /v1/cluster/layout/preview": json("previewLayout", "Layout"),
  "POST /v1/cluster/layout/stage": json("stageLayout", "Layout"),
  "POST /v1/cluster/layout/apply": job("applyLayout"),
  "POST /v1/cluster/layout/revert": json("revertLayout", "Layout"),
  "POST /v1/cluster/nodes/{id}/leave": job("decommissionNode"),
  "POST /v1/cluster/nodes/{id}/remove": job("removeNode"),
  "POST /v1/cluster/nodes/{id}/replace": job("replaceNode"),
  "GET /v1/cluster/scale": json("getScaleAdvice", "ScaleAdvice"),
  "GET /v1/cluster/findings": json("listFindings", "Findings"),
  "GET /v1/cluster/transfer": json("getTransfer", "Transfer"),
  "POST /v1/cluster/transfer/limit": json("limitTransfers", "TransferLimit"),
  "GET /v1/cluster/can-stop": json("checkStop", "StopVerdict"),
  "GET /v1/links": json("listLinks", "LinkList"),
  "POST /v1/links/{bucket}": ok("sendLinkMessage", { "application/vnd.hutch.link": "Bytes" }),

  "GET /v1/admin/facts": json("getNodeFacts", "NodeFacts"),
  "GET /v1/admin/settings": json("getSettings", "Settings"),
  "GET /v1/admin/reach": json("checkReach", "Reach"),
  "GET /v1/admin/transfer": json("getNodeTransfer", "NodeTransfer"),
  "POST /v1/admin/transfer/limit": json("limitNodeTransfers", "TransferLimit"),
  "GET /v1/admin/hints": json("listHints", "HintList"),
  "GET /v1/admin/repair": json("getRepair", "Repair"),
  "GET /v1/admin/scrub": json("getScrub", "Scrub"),
  "GET /v1/admin/suspects": json("listSuspects", "SuspectList"),
  "POST /v1/admin/suspects/{id}/accept": empty("acceptSuspect"),
  "GET /v1/admin/storage": json("getStorage", "Storage"),
  "GET /v1/admin/jobs": json("listJobs", "JobList"),
  "GET /v1/admin/jobs/{id}": json("getJob", "Job"),
  "POST /v1/admin/repair": job("startRepair"),
  "POST /v1/admin/flush": job("startFlush"),
  "POST /v1/admin/compact": job("startCompaction"),
  "POST /v1/admin/scrub": job("startScrub"),
  "POST /v1/admin/drain": job("startDrain"),
  "POST /v1/admin/snapshot": json("takeSnapshot", "StartedSnapshot", 202),
  "GET /v1/admin/snapshots": json("listSnapshots", "SnapshotList"),
  "DELETE /v1/admin/snapshots/{name}": empty("deleteSnapshot"),
  "GET /v1/admin/snapshots/{name}/files": json("listSnapshotFiles", "SnapshotFileList"),
  "GET /v1/admin/snapshots/{name}/files/{file}/digest": json("getSnapshotFileDigest", "FileDigest"),
  "GET /v1/admin/snapshots/{name}/files/{file}": ok("readSnapshotFile", BYTES),
  "POST /v1/admin/backups/{kind}": empty("recordBackup"),
  "GET /v1/admin/history": json("getHistory", "History"),
  "GET /v1/admin/live": ok("streamLiveSamples", EVENTS),

  "GET /v1/token": json("getToken", "TokenHolder"),
  "GET /healthz": json("getHealth", "Health"),
  "GET /readyz": json("getReadiness", "Readiness"),
  "GET /metrics": ok("getMetrics", {
    "text/plain": "Text",
    "application/openmetrics-text": "Text",
  }),
  "GET /": ok("getIntroduction", { "text/plain": "Text" }),
  "GET /ui": { ...ok("getDashboard", { "text/html": "Text" }), headers: ["ETag"] },
  "GET /ui/": empty("redirectToDashboard"),
  "GET /ui/{file}": { ...ok("getDashboardFile", { "*/*": "Bytes" }), headers: ["ETag"] },
  "GET /v1/openapi.json": json("getOpenApiDocument", "OpenApiDocument"),
};
