/** Rows that the table of routes has many of. */
import type { z } from "zod";
import { requireType } from "../text/accept.ts";
import { jsonAnswer } from "./answers.ts";
import type { Exchange } from "./exchange.ts";
import type { BodyKind, DataUse, Handler, Route } from "./route.ts";

/** The problems of every route that takes JSON. */
export const JSON_PROBLEMS = [
  "bad-json",
  "unknown-field",
  "body-timeout",
  "value-too-large",
  "unsupported-media-type",
  "unsupported-encoding",
] as const;

export function jsonBody(description: string, schema: z.ZodType): BodyKind {
  return { mediaType: "application/json", description, schema };
}

export function get(path: string, summary: string, handle: Handler): Route {
  const answers = { 200: summary };
  const problems = ["not-acceptable"] as const;
  return { method: "GET", path, role: "read", summary, answers, problems, handle };
}

/** A route that returns the result of `look` as JSON. */
export function view(path: string, summary: string, look: (exchange: Exchange) => unknown): Route {
  return get(path, summary, async (exchange) => {
    requireType(exchange.header("accept"), ["application/json"]);
    return jsonAnswer(exchange, await look(exchange));
  });
}

/** The problems of every route with a key in its path. */
export const KEY_PROBLEMS = [
  "bad-key",
  "bad-key-encoding",
  "bad-bucket",
  "bad-consistency",
  "bad-timeout",
  "bad-session",
  "key-too-long",
  "precondition-failed",
  "unavailable",
] as const;

/** The problems of the routes that write a key. */
export const WRITE_PROBLEMS = [
  ...KEY_PROBLEMS,
  "bad-ttl",
  "bad-context",
  "context-mismatch",
  "body-timeout",
  "too-many-siblings",
  "value-too-large",
  "idempotency-mismatch",
  "metadata-too-large",
  "overloaded",
  "write-indeterminate",
  "disk-full",
  "cache-full",
  "quota-exceeded",
  "read-only",
  "no-such-bucket",
] as const;

/** A write that returns the value chooses among siblings as a read does. */
export const KEY_WRITE: DataUse = {
  target: "key",
  writes: "always",
  tolerates: ["meta", "resolve", "tombstones", "dot"],
};
/** A delete takes all siblings, so `?dot` would narrow it. */
export const KEY_DELETE: DataUse = { ...KEY_WRITE, tolerates: ["meta", "resolve", "tombstones"] };
/** A client sends its level with every call, also with those that have none or always ask a quorum. */
export const BUCKET_READ: DataUse = {
  target: "range",
  writes: "never",
  tolerates: ["consistency"],
};
export const BUCKET_WRITE: DataUse = { ...BUCKET_READ, writes: "always" };
export const NAMED_WRITE: DataUse = { ...BUCKET_WRITE, target: "named" };

export const VALUE_BODY: BodyKind = {
  mediaType: "application/octet-stream",
  description: "the value",
};

export const PUT_ANSWERS = {
  204: "acknowledged at the requested level",
  200: "acknowledged, with the value",
  300: "acknowledged, with siblings",
};
