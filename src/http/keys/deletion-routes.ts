/**
 * `/v1/deletions/{bucket}`: begins, follows and cancels deletions by prefix.
 *
 * A job's id ends with the name of its node, so any node can forward a request about it. The node that the client has
 * reached checks the token against the job's prefix.
 */
import { z } from "zod";
import { EMPTY_BYTES, base64url, fromBase64url, utf8, utf8Text } from "../../base/bytes.ts";
import { rfc3339 } from "../../base/text/dates.ts";
import { HutchError } from "../../base/errors.ts";
import { wallMsOfHlc } from "../../causality/hlc.ts";
import type { PassedAnswer } from "../../administration/reports.ts";
import { DELETION_STATES, type PrefixDeletion } from "../../administration/prefix-deletion.ts";
import { jsonAnswer } from "../exchange/answers.ts";
import type { Exchange } from "../exchange/exchange.ts";
import { bucketOf, checkKey } from "../exchange/key-path.ts";
import { BUCKET_READ, BUCKET_WRITE, NAMED_WRITE } from "../exchange/route-rows.ts";
import type { Route } from "../exchange/route.ts";
import { NODE_HEADERS } from "../request/header-schema.ts";
import { keyMember } from "../text/problem.ts";
import { spelledSwitch } from "../text/spelled.ts";

const PATH = "/v1/deletions/";
const JOB_ID = /^[0-9a-f]{16}\.(.+)$/;
const KEYS = z.array(z.object({ key: z.string().optional(), keyB64: z.string().optional() }));

export const DELETION = z.object({
  id: z.string(),
  bucket: z.string(),
  prefix: z.string().optional(),
  prefixB64: z.string().optional().describe("in place of a prefix that is not UTF-8"),
  startedAt: z.string(),
  state: z.enum(DELETION_STATES),
  waitingFor: z
    .array(z.string())
    .optional()
    .describe("of a waiting job: the members that may hold hints; empty during its late pass"),
  deleted: z.number().int(),
  kept: z.number().int().describe("keys that were written after the start"),
  failed: z.number().int(),
  failedKeys: KEYS.describe("the first keys that could not be deleted"),
  problem: z.string().describe("why the job has failed, or empty"),
});
type DeletionJson = z.infer<typeof DELETION>;

export const DELETION_PREVIEW = z.object({
  count: z.number().int(),
  exact: z.boolean().describe("false if there are more keys than were counted"),
  sample: KEYS,
});

export const deletionRoutes: readonly Route[] = [
  {
    method: "POST",
    path: "/v1/deletions/{bucket}",
    role: "write",
    isAudited: true,
    data: BUCKET_WRITE,
    summary: "Begin a job that deletes all keys with a prefix",
    query: z.object({
      prefix: z.string().optional().describe("deletes the keys that start with these bytes"),
      all: spelledSwitch().optional().describe("deletes all keys, in place of a prefix"),
      "dry-run": spelledSwitch().optional().describe("count, and delete nothing"),
    }),
    answers: { 200: "a dry run: a bounded count and the first keys", 202: "the job" },
    problems: [
      "bad-bucket",
      "key-too-long",
      "read-only",
      "not-implemented",
      "unavailable",
      "overloaded",
    ],
    handle: beginDeletion,
  },
  {
    method: "GET",
    path: "/v1/deletions/{bucket}",
    role: "write",
    data: BUCKET_READ,
    summary: "List the deletions by prefix that one node remembers",
    headers: NODE_HEADERS,
    answers: { 200: "the jobs, oldest first" },
    problems: ["bad-bucket", "not-implemented", "unavailable"],
    handle: listDeletions,
  },
  {
    method: "GET",
    path: "/v1/deletions/{bucket}/{id}",
    role: "write",
    data: BUCKET_READ,
    summary: "Get the progress of a deletion by prefix",
    headers: NODE_HEADERS,
    answers: { 200: "the job" },
    problems: ["bad-bucket", "no-such-job", "not-implemented", "unavailable"],
    handle: async (exchange) => jsonAnswer(exchange, await allowedJob(exchange)),
  },
  {
    method: "DELETE",
    path: "/v1/deletions/{bucket}/{id}",
    role: "write",
    isAudited: true,
    data: NAMED_WRITE,
    summary: "Cancel a deletion by prefix",
    headers: NODE_HEADERS,
    answers: { 200: "the job, which has ended" },
    problems: ["bad-bucket", "no-such-job", "not-implemented", "unavailable"],
    handle: cancelDeletion,
  },
];

async function beginDeletion(exchange: Exchange): Promise<Response> {
  const bucket = bucketOf(exchange, PATH);
  const prefix = prefixOf(exchange);
  exchange.grant?.requirePrefix(bucket, prefix);
  const { deletions } = exchange.services.kv;
  if (exchange.query.flag("dry-run")) {
    // The response shows keys.
    exchange.grant?.requireRole("read");
    const { count, isExact, sample } = await deletions.preview(bucket, prefix);
    return jsonAnswer(exchange, { count, exact: isExact, sample: sample.map(keyMember) });
  }
  const job = await deletions.begin(bucket, prefix);
  return jsonAnswer(exchange, jobJson(job), 202, { Location: `${PATH}${bucket}/${job.id}` });
}

/** An empty prefix is often an unset variable, so it counts only as `all`. */
function prefixOf({ query }: Exchange): Uint8Array {
  const prefix = query.bytes("prefix") ?? EMPTY_BYTES;
  const isEmpty = prefix.length === 0;
  if (isEmpty === query.flag("all")) return isEmpty ? prefix : checkKey(prefix);
  throw new HutchError(
    "bad-request",
    "Cannot delete by prefix: want either a prefix that is not empty, or all=1 for the whole bucket",
  );
}

function listDeletions(exchange: Exchange): Response {
  const bucket = bucketOf(exchange, PATH);
  const jobs = exchange.services.kv.deletions
    .all()
    .filter((job) => job.bucket === bucket)
    .filter(({ prefix }) => exchange.grant?.allowsPrefix(bucket, prefix) ?? true);
  return jsonAnswer(exchange, { deletions: jobs.map(jobJson) });
}

async function cancelDeletion(exchange: Exchange): Promise<Response> {
  const { id } = await allowedJob(exchange);
  if (localJob(exchange, id) !== undefined)
    return jsonAnswer(exchange, jobJson(await exchange.services.kv.deletions.cancel(id)));
  return jsonAnswer(exchange, await remoteJob(exchange, "DELETE", id));
}

/** The job that the path names, if the token covers its prefix. */
async function allowedJob(exchange: Exchange): Promise<DeletionJson> {
  const bucket = bucketOf(exchange, PATH);
  const id = exchange.url.slice(exchange.keyStart, exchange.pathEnd);
  const local = localJob(exchange, id);
  const job = local === undefined ? await remoteJob(exchange, "GET", id) : jobJson(local);
  const prefix = job.prefix === undefined ? fromBase64url(job.prefixB64 ?? "") : utf8(job.prefix);
  exchange.grant?.requirePrefix(bucket, prefix ?? EMPTY_BYTES);
  return job;
}

function localJob(exchange: Exchange, id: string): PrefixDeletion | undefined {
  const jobs = exchange.services.kv.deletions.all();
  return jobs.find((job) => job.id === id && job.bucket === exchange.bucket);
}

async function remoteJob(exchange: Exchange, method: string, id: string): Promise<DeletionJson> {
  const { kv, others } = exchange.services;
  const name = JOB_ID.exec(id)?.[1] ?? kv.nodeId;
  const target = `${PATH}${exchange.bucket}/${id}`;
  const request = { method, target, headers: [], body: EMPTY_BYTES };
  const answer = name === kv.nodeId ? undefined : await others?.pass(name, request);
  if (answer === undefined || answer.status === 404)
    throw new HutchError(
      "no-such-job",
      `Cannot find the deletion "${id.slice(0, 96)}" in this bucket: no node remembers it`,
    );
  return jobIn(answer, name);
}

function jobIn({ status, body }: PassedAnswer, node: string): DeletionJson {
  if (status === 200) return DELETION.parse(JSON.parse(utf8Text(body) ?? ""));
  throw new HutchError(
    "unavailable",
    `Cannot reach the deletion: its node "${node}" has responded with HTTP ${status}; retry the request`,
  );
}

function jobJson(job: PrefixDeletion): DeletionJson {
  const prefix = utf8Text(job.prefix);
  return {
    id: job.id,
    bucket: job.bucket,
    ...(prefix === undefined ? { prefixB64: base64url(job.prefix) } : { prefix }),
    startedAt: rfc3339(wallMsOfHlc(job.startHlc)),
    state: job.state,
    ...(job.state === "waiting" && { waitingFor: job.wait?.awaited.map(({ name }) => name) ?? [] }),
    deleted: job.deletedCount,
    kept: job.keptCount,
    failed: job.failedCount,
    failedKeys: job.failedSample.map(keyMember),
    problem: job.problem,
  };
}
