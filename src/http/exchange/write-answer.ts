/** The response to a write: its acknowledgements, and the key's new state. */
import { BATCH_VERSION } from "../../base/encoding/batch-groups.ts";
import {
  type AckCounts,
  type BucketProperties,
  type WriteRequest,
  type WriteResult,
  dependsOnStored,
} from "../../quorum/operation.ts";
import { RESOURCE_POLICY } from "../gate/cors.ts";
import { rfc3339 } from "../../base/text/dates.ts";
import { type HeaderBlock, noteTokensOff } from "./answers.ts";
import type { Exchange } from "./exchange.ts";
import { HeaderScratch } from "./header-scratch.ts";
import { addStateHeaders } from "./read-answer.ts";
import { kindOf } from "../../quorum/bucket-kind.ts";
import { costOfState } from "../../quorum/call-cost.ts";
import { addCost } from "./request-cost.ts";

const WRITE_HEADERS = new HeaderScratch();

/** The response to a write that does not return the new value. */
export function emptyWriteAnswer(headers: HeaderBlock): Response {
  return new Response(null, { status: 204, headers: WRITE_HEADERS.of(headers) });
}

/** In one literal, because this is the hot path. */
export function writeHeaders(
  exchange: Exchange,
  properties: BucketProperties,
  result: WriteResult,
  request: WriteRequest,
): HeaderBlock {
  const { acks, state } = result;
  addCost(exchange, costOfState(state));
  const headers: HeaderBlock = {
    ETag: `"${state.etag}"`,
    "X-Causal-Context": result.context,
    "X-Acks": acksText(acks),
    "X-Conflict-Mode": state.conflictMode,
    "Cache-Control": "no-store",
    "Cross-Origin-Resource-Policy": RESOURCE_POLICY,
    "X-Request-Id": exchange.id,
    "X-Node": exchange.services.kv.nodeId,
    "X-Batch": BATCH_VERSION,
  };
  noteTokensOff(exchange, headers);
  // A cache keeps no tombstones.
  if (result.context === "" || state.etag === "")
    for (const name of ["ETag", "X-Causal-Context"]) delete headers[name];
  if (acks.n < properties.n) headers["X-Effective-N"] = String(acks.n);
  if (result.session !== "") headers["X-Session"] = result.session;
  if (dependsOnStored(request)) headers["X-Condition"] = kindOf(properties).conditions;
  const only = state.siblings.length === 1 ? state.siblings[0]! : undefined;
  if (only !== undefined && !only.isDeleted && only.expiresAtMs !== 0) {
    headers["X-Expires-At"] = rfc3339(only.expiresAtMs);
  }
  addStateHeaders(headers, state);
  return headers;
}

/** Most writes have the counts of the one before, and the header block then needs no comparison of texts. */
let lastAcks = { n: -1, ok: 0, primary: 0, hinted: 0, durable: 0, text: "" };

function acksText({ n, ok, primary, hinted, durable }: AckCounts): string {
  const last = lastAcks;
  const isSame = n === last.n && ok === last.ok && primary === last.primary;
  if (isSame && hinted === last.hinted && durable === last.durable) return last.text;
  const text = `n=${n}, ok=${ok}, primary=${primary}, hinted=${hinted}, durable=${durable}`;
  lastAcks = { n, ok, primary, hinted, durable, text };
  return text;
}

/** `Prefer` is a list of preferences, each with parameters (RFC 7240). */
export function prefers(exchange: Exchange, wanted: "representation" | "minimal"): boolean {
  if (exchange.head.hasOnlyCommonOptions) return false;
  const preferences = exchange.header("prefer")?.split(/[,;]/) ?? [];
  return preferences.some((preference) => {
    const [, returned = ""] = /^return\s*=\s*"?([a-z]+)"?$/i.exec(preference.trim()) ?? [];
    return returned.toLowerCase() === wanted;
  });
}

/** A token without read permission is not shown the siblings that others wrote. */
export function mayRead({ grant }: Exchange): boolean {
  return grant?.has("read") !== false;
}
