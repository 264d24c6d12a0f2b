/**
 * The table of all routes: method, path, role, cost, what goes in, what comes out.
 *
 * The router, the HTTP 405 response, the OpenAPI document and the test that every route has a role
 * are all made from it. The routes of single keys come first, because the router asks in this
 * order.
 */
import { z } from "zod";
import { adminRoutes, healthRoutes } from "./admin/admin-routes.ts";
import { clusterRoutes } from "./admin/cluster-routes.ts";
import { pointRoutes } from "./keys/point-routes.ts";
import { backupRoutes } from "./keys/backup-routes.ts";
import { BATCH_BODY, postBatch } from "./keys/batch-routes.ts";
import { bucketRoutes } from "./admin/bucket-routes.ts";
import {
  BATCH_HEADERS,
  IMPORT_HEADERS,
  PATCH_HEADERS,
  READ_HEADERS,
  PUT_HEADERS,
  WRITE_HEADERS,
} from "./request/header-schema.ts";
import {
  onKey,
  onKey64,
  patchKey,
  postKey,
  getKey,
  removeKey,
  writeKey,
} from "./keys/kv-routes.ts";
import { CHANGE_BODY } from "./keys/change-body.ts";
import { deletionRoutes } from "./keys/deletion-routes.ts";
import { LIST_QUERY, listKeys } from "./keys/list-routes.ts";
import { linkRoutes } from "./admin/link-routes.ts";
import { openApiRoute } from "./openapi-route.ts";
import { READ_RESPONSE_HEADERS, WRITE_RESPONSE_HEADERS } from "./exchange/response-headers.ts";
import type { Route } from "./exchange/route.ts";
import {
  BUCKET_READ,
  JSON_PROBLEMS,
  KEY_DELETE,
  KEY_PROBLEMS,
  KEY_WRITE,
  PUT_ANSWERS,
  VALUE_BODY,
  WRITE_PROBLEMS,
  jsonBody,
} from "./exchange/route-rows.ts";
import { uiRoutes } from "./admin/ui-routes.ts";
import { redisRoutes } from "./keys/redis-routes.ts";
import { touchRoutes } from "./keys/touch-routes.ts";
import { unstorageRoutes } from "./keys/unstorage-routes.ts";
import { WATCH_HEADERS, WATCH_QUERY, watchBucket } from "./keys/watch-routes.ts";
import { EXPORT_QUERY, IMPORT_QUERY, exportBucket, importBucket } from "./keys/transfer-routes.ts";

const READ_PROBLEMS = [
  ...KEY_PROBLEMS,
  "key-not-found",
  "not-acceptable",
  "range-not-satisfiable",
  "data-corrupt",
  "absence-unproven",
  "session-unsatisfied",
  "read-timeout",
] as const;
const READ_ANSWERS = {
  200: "the value",
  206: "the requested byte range",
  300: "several siblings",
  304: "not modified",
};
const READ_QUERY_PARAMETERS = z.object({
  explain: z
    .string()
    .optional()
    .describe("1 returns the state of each replica instead of the value"),
  resolve: z.string().optional().describe("`lww` returns only the newest sibling"),
  dot: z.string().optional().describe("returns the sibling with this dot"),
  tombstones: z.string().optional().describe("`drop` hides tombstones that are siblings of values"),
});

const WRITE = {
  role: "write",
  cost: { kind: "write" },
  data: KEY_WRITE,
  headers: WRITE_HEADERS,
  responseHeaders: WRITE_RESPONSE_HEADERS,
  problems: WRITE_PROBLEMS,
} as const;

/** Under both paths that a key has; `summary64` is for the one with the key in base64url. */
const ONE_KEY = [
  {
    method: "GET",
    role: "read",
    cost: { kind: "read" },
    data: { target: "key", writes: "never" },
    summary: "Read a key",
    summary64: "Read a key given in base64url",
    headers: READ_HEADERS,
    parameters: READ_QUERY_PARAMETERS,
    answers: READ_ANSWERS,
    responseHeaders: READ_RESPONSE_HEADERS,
    problems: READ_PROBLEMS,
    handle: getKey,
  },
  {
    method: "PUT",
    summary: "Write a key",
    summary64: "Write a key given in base64url",
    ...WRITE,
    headers: PUT_HEADERS,
    body: VALUE_BODY,
    answers: PUT_ANSWERS,
    problems: [...WRITE_PROBLEMS, "wrong-type"],
    handle: writeKey,
  },
  {
    method: "PATCH",
    role: "write",
    cost: { kind: "write", mayBeHeavy: true },
    data: KEY_WRITE,
    summary: "Update a counter, set or map (a CRDT; plain JSON in a strong bucket or a cache)",
    summary64: "Update a counter, set or map whose key is given in base64url",
    headers: PATCH_HEADERS,
    responseHeaders: WRITE_RESPONSE_HEADERS,
    body: jsonBody("the change", CHANGE_BODY),
    answers: { 200: "the updated value", 204: "updated, with `return=minimal` or an empty result" },
    problems: [...WRITE_PROBLEMS, ...JSON_PROBLEMS, "wrong-type", "not-implemented"],
    handle: patchKey,
  },
  {
    method: "DELETE",
    summary: "Delete a key",
    summary64: "Delete a key given in base64url",
    ...WRITE,
    data: KEY_DELETE,
    problems: WRITE_PROBLEMS.filter(
      (code) => code !== "quota-exceeded" && code !== "no-such-bucket",
    ),
    answers: { 204: "deleted, or already absent" },
    handle: removeKey,
  },
] as const;

const keyRoutes: readonly Route[] = [
  ...ONE_KEY.map(({ summary64: _, handle, ...row }) => ({
    ...row,
    path: "/v1/kv/{bucket}/{key}",
    handle: onKey(row.method, handle),
  })),
  ...ONE_KEY.map(({ summary64: summary, handle, ...row }) => ({
    ...row,
    path: "/v1/kv64/{bucket}/{key}",
    summary,
    handle: onKey64(row.method, handle),
  })),
  {
    method: "POST",
    path: "/v1/kv/{bucket}",
    summary: "Write a value under a generated key",
    ...WRITE,
    headers: PUT_HEADERS,
    data: KEY_WRITE,
    parameters: z.object({
      prefix: z.string().optional().describe("the text that the key begins with"),
    }),
    body: VALUE_BODY,
    answers: { 201: "written; Location has the key" },
    handle: postKey,
  },
];

const manyKeysRoutes: readonly Route[] = [
  {
    method: "GET",
    path: "/v1/kv/{bucket}",
    role: "read",
    cost: { kind: "list", mayBeHeavy: true },
    summary: "List keys in byte order",
    data: BUCKET_READ,
    query: LIST_QUERY,
    answers: { 200: "a page of JSON, or a stream of NDJSON" },
    problems: ["bad-bucket", "bad-cursor", "not-acceptable", "unavailable", "overloaded"],
    handle: listKeys,
  },
  {
    method: "POST",
    path: "/v1/batch",
    role: "write",
    cost: { kind: "batch", mayBeHeavy: true },
    checksScopes: true,
    summary: "Run a batch of independent operations, not atomically",
    data: { target: "named", writes: "sometimes" },
    headers: BATCH_HEADERS,
    body: jsonBody("the operations", BATCH_BODY),
    answers: { 200: "a result per operation, in their order" },
    problems: [...JSON_PROBLEMS, "bad-key", "bad-bucket", "bad-consistency", "key-too-long"],
    handle: postBatch,
  },
  {
    method: "GET",
    path: "/v1/export/{bucket}",
    role: "read",
    cost: { kind: "stream" },
    summary: "Export all keys with their version vectors",
    isAudited: true,
    data: BUCKET_READ,
    query: EXPORT_QUERY,
    answers: { 200: "a stream of NDJSON" },
    problems: ["bad-bucket", "not-acceptable", "unavailable", "overloaded"],
    handle: exportBucket,
  },
  {
    method: "POST",
    path: "/v1/import/{bucket}",
    role: "write",
    cost: { kind: "batch", mayBeHeavy: true, inFlightMs: 4 },
    summary: "Import records, or merge exported ones",
    data: { target: "range", writes: "always" },
    headers: IMPORT_HEADERS,
    query: IMPORT_QUERY,
    body: {
      mediaType: "application/x-ndjson",
      description: "NDJSON, a JSON array, CSV or an export, optionally gzipped",
    },
    answers: { 200: "the number of imported records, and the lines that failed" },
    problems: [
      "bad-bucket",
      "no-such-bucket",
      "body-timeout",
      "unsupported-media-type",
      "unsupported-encoding",
      "unavailable",
    ],
    handle: importBucket,
  },
  ...pointRoutes,
  ...backupRoutes,
  ...deletionRoutes,
  {
    method: "GET",
    path: "/v1/watch/{bucket}",
    role: "read",
    // It has no `cost`: thousands may wait for a slow node as they open, and would hold all slots of admission.
    summary: "Stream the changes of a bucket, from now or from an earlier time",
    data: BUCKET_READ,
    headers: WATCH_HEADERS,
    query: WATCH_QUERY,
    answers: {
      200: "server-sent events or NDJSON until the client disconnects; empty ones are keep-alives",
    },
    problems: [
      "bad-bucket",
      "not-acceptable",
      "too-old",
      "not-implemented",
      "unavailable",
      "overloaded",
    ],
    handle: watchBucket,
  },
];

const DOCUMENTED: readonly Route[] = [
  ...keyRoutes,
  ...touchRoutes,
  ...manyKeysRoutes,
  ...redisRoutes,
  ...unstorageRoutes,
  ...bucketRoutes,
  ...clusterRoutes,
  ...linkRoutes,
  ...adminRoutes,
  ...healthRoutes,
  ...uiRoutes,
];

export const ROUTES: readonly Route[] = [...DOCUMENTED, openApiRoute(DOCUMENTED)];
