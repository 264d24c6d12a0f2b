/** `POST /v1/touch/{bucket}/{key}`: extends the life of a key, and responds as a read of it would. */
import { rfc3339 } from "../../base/text/dates.ts";
import { HutchError } from "../../base/errors.ts";
import { expiryOfLive } from "../../quorum/failed-condition.ts";
import { emptyAnswer } from "../exchange/answers.ts";
import type { Exchange } from "../exchange/exchange.ts";
import { readRequestOf } from "../exchange/headers.ts";
import { base64KeyOf, bucketOf, textKeyOf } from "../exchange/key-path.ts";
import { answerRead } from "../exchange/read-answer.ts";
import { beginOperation, endOperation } from "../exchange/request-times.ts";
import { READ_RESPONSE_HEADERS } from "../exchange/response-headers.ts";
import { KEY_PROBLEMS } from "../exchange/route-rows.ts";
import type { Route } from "../exchange/route.ts";
import { prefers } from "../exchange/write-answer.ts";
import { TOUCH_HEADERS } from "../request/header-schema.ts";
import { parseTtl } from "../request/header-values.ts";
import { TOUCH_COPIES, costOfTouch } from "../../quorum/call-cost.ts";
import { addCost } from "../exchange/request-cost.ts";
import { pacedRewrite } from "./paced-rewrite.ts";

const TOUCH = {
  method: "POST",
  role: "write",
  cost: { kind: "read", mayBeHeavy: true },
  // It may be repeated, and shows the value as a read does.
  data: {
    target: "key",
    writes: "always",
    tolerates: ["idempotency-key", "resolve", "dot", "tombstones", "range", "if-range"],
  },
  headers: TOUCH_HEADERS,
  answers: {
    200: "the value, with `return=representation`, even if it could not be extended",
    204: "the key is there, and lives for at least nine tenths of the TTL",
    300: "several siblings, with `return=representation`",
  },
  responseHeaders: READ_RESPONSE_HEADERS,
  problems: [...KEY_PROBLEMS, "key-not-found", "bad-ttl", "not-implemented", "write-indeterminate"],
} as const;

export const touchRoutes: readonly Route[] = [
  {
    ...TOUCH,
    path: "/v1/touch/{bucket}/{key}",
    summary: "Extend the expiry of a key, without a new version",
    handle: (exchange) => touch(exchange, bucketOf(exchange, "/v1/touch/"), textKeyOf(exchange)),
  },
  {
    ...TOUCH,
    path: "/v1/touch64/{bucket}/{key}",
    summary: "Extend the expiry of a key given in base64url",
    handle: (exchange) =>
      touch(exchange, bucketOf(exchange, "/v1/touch64/"), base64KeyOf(exchange)),
  },
];

async function touch(exchange: Exchange, bucket: string, key: Uint8Array): Promise<Response> {
  const { kv } = exchange.services;
  const { n, ttl } = kv.buckets.properties(bucket);
  const ttlMs = ttlOf(exchange, ttl);
  const isShown = prefers(exchange, "representation");
  if (isShown) exchange.grant?.requireRole("read");
  const request = readRequestOf(exchange, bucket);
  beginOperation(exchange, "read");
  // A read that also touches is seldom due.
  const copies = isShown ? 1 : TOUCH_COPIES;
  const state = await pacedRewrite(exchange, { bucket, key, copies }, request, (inTurn) =>
    kv.keys.touch(bucket, key, inTurn, ttlMs, isShown),
  );
  endOperation(exchange);
  addCost(exchange, costOfTouch(state));
  if (isShown || state.siblings.every(({ isDeleted }) => isDeleted))
    return answerRead(exchange, n, state, request.consistency);
  const expiresAtMs = expiryOfLive(state);
  return emptyAnswer(exchange, 204, {
    ...(expiresAtMs !== 0 && { "X-Expires-At": rfc3339(expiresAtMs) }),
    ...(state.session !== "" && { "X-Session": state.session }),
  });
}

function ttlOf(exchange: Exchange, bucketSeconds: number): number {
  const text = exchange.head.ttl ?? exchange.twin("ttl", "bad-ttl");
  const expiry = text === undefined ? undefined : parseTtl(text, exchange.services.clock.wallMs());
  if (expiry?.kind === "after") return expiry.ttlMs;
  if (expiry === undefined && bucketSeconds > 0) return 1000 * bucketSeconds;
  throw new HutchError(
    "bad-ttl",
    "Cannot touch the key without a time to live; send one as in X-TTL: 30m, or give the bucket a ttl",
  );
}
