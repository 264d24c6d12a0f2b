/**
 * `GET /v1/watch/{bucket}`: a stream of changes, as server-sent events or as lines of JSON.
 *
 *   event: change     a key as a listing shows it, or {"key","deleted":true}       {"key",...}
 *   event: ready      the backlog has been delivered                               {"ready":true}
 *   id: ...           once a second: where to resume, on any node                  {"id":"..."}
 *
 * An `id` stands alone in its frame: browsers keep it, and raise no event for it. It keeps the
 * connection alive, too. While a bucket with many deleted keys is scanned there is none yet, and
 * empty lines do that.
 *
 * A node that is cut off sees no changes, so it ends its watches, and their clients resume on another node.
 */
import { z } from "zod";
import { EMPTY_BYTES, utf8 } from "../../base/bytes.ts";
import { HutchError } from "../../base/errors.ts";
import { parseDurationMs } from "../../base/text/spellings.ts";
import type { Clock } from "../../ports/clock.ts";
import type { WatchEvent, WatchEvents, WatchRequest } from "../../quorum/operation.ts";
import { eventHeaders } from "../exchange/answers.ts";
import type { Exchange } from "../exchange/exchange.ts";
import { checkOptions } from "../exchange/headers.ts";
import { bucketOf } from "../exchange/key-path.ts";
import { NDJSON_TYPE, streamOf } from "../exchange/streams.ts";
import { requireType } from "../text/accept.ts";
import { parseInstant } from "../../base/text/dates.ts";
import { keyMember } from "../text/problem.ts";
import { querySwitch } from "../text/spelled.ts";
import { listedJson } from "./list-routes.ts";

const EVENT_STREAM = "text/event-stream";

export const WATCH_QUERY = z.object({
  prefix: z.string().optional().describe("only keys that start with these bytes"),
  since: z
    .string()
    .optional()
    .describe("`10m`, a timestamp, the last id, or `0` for all keys; now by default"),
  values: querySwitch().optional().describe("adds values to the keys"),
});

export const WATCH_HEADERS = z.object({
  "last-event-id": z
    .string()
    .optional()
    .describe(
      "The id after which a watch resumes. Browsers send it on reconnecting. It overrides `since`.",
    ),
});

/** Clients wait some seconds for the beginning of a response, and then for each piece of it. */
const SILENT_MS = 2000;
/** An `EventSource` that was sent away connects again after this time. */
const RETRY_MS = 1000;
const EMPTY_LINE = utf8("\n");

/** An event as text. */
type Framing = (event: WatchEvent) => string;

export async function watchBucket(exchange: Exchange): Promise<Response> {
  const bucket = bucketOf(exchange, "/v1/watch/");
  const type = requireType(exchange.header("accept"), [EVENT_STREAM, NDJSON_TYPE]);
  checkOptions(exchange, bucket);
  const { query } = exchange;
  const prefix = query.bytes("prefix") ?? EMPTY_BYTES;
  const withValues = query.flag("values");
  const start = sinceOf(exchange);
  exchange.grant?.requirePrefix(bucket, prefix);
  const headers = eventHeaders(exchange, type);
  if (exchange.request.method === "HEAD") return new Response(null, { headers });
  if (isCutOff(exchange)) return new Response(dismissal(exchange, type, start.since), { headers });
  const { kv, watchers } = exchange.services;
  const release = watchers.take(exchange.grant?.id);
  let events: WatchEvents;
  try {
    events = await kv.listings.watch(bucket, { prefix, ...start, withValues });
  } catch (thrown) {
    release();
    throw thrown;
  }
  const text = textOf(exchange, events, prefix, type === NDJSON_TYPE ? lineOf : frameOf);
  const body = streamOf(exchange, [], text, () => {
    release();
    // It may be in the middle of a wait, or not have begun.
    void events.return();
  });
  exchange.allowSilence(0);
  return new Response(body, { headers });
}

function isCutOff({ services }: Exchange): boolean {
  return services.admin.trouble === "cut-off";
}

/** Throws `unavailable`, except for an event stream, because any status but 200 stops an `EventSource` for good. */
function dismissal({ services }: Exchange, type: string, since: string): string {
  const reason = "Cannot watch: this node is cut off from most others; use another node";
  if (type !== EVENT_STREAM) throw new HutchError("unavailable", reason);
  // The client takes its watch for open, so the next node has to begin at this moment.
  const id = since === "" ? `id: ${Math.floor(services.clock.wallMs())}\n` : "";
  return `: ${reason}\nretry: ${RETRY_MS}\n${id}\n`;
}

/** The position in the node's format: "" for now, "0" for all, else Unix ms or an id. */
function sinceOf(exchange: Exchange): Pick<WatchRequest, "since" | "isDuration"> {
  const { query, services } = exchange;
  const text = (exchange.header("last-event-id") || query.text("since") || "").trim();
  if (text === "" || /^\d+(;|$)/.test(text)) return { since: text };
  const agoMs = parseDurationMs(text);
  const wallMs = agoMs === undefined ? parseInstant(text) : services.clock.wallMs() - agoMs;
  if (wallMs !== undefined && wallMs > 0)
    return { since: String(Math.floor(wallMs)), isDuration: agoMs !== undefined };
  throw new HutchError(
    "bad-request",
    `Cannot watch since "${text.slice(0, 64)}": want 10m, an instant such as ` +
      "2030-01-31T12:00:00Z, the id of an event, or 0 for all that is there",
  );
}

/** Produces the text only as fast as it is read. */
async function* textOf(
  exchange: Exchange,
  events: WatchEvents,
  prefix: Uint8Array,
  framing: Framing,
): AsyncGenerator<Uint8Array, void, undefined> {
  const { clock } = exchange.services;
  while (!isCutOff(exchange)) {
    const next = events.next();
    let found = await soon(next, clock);
    while (found === undefined) {
      if (isCutOff(exchange)) return;
      yield EMPTY_LINE;
      found = await soon(next, clock);
    }
    if (found.done === true || !exchange.mayGoOn(prefix)) return;
    yield utf8(found.value.map(framing).join(""));
  }
}

/** `undefined` where it takes longer. */
function soon<Value>(next: Promise<Value>, clock: Clock): Promise<Value | undefined> {
  const late = Promise.withResolvers<undefined>();
  const timer = clock.after(SILENT_MS, () => late.resolve(undefined));
  return Promise.race([next, late.promise]).finally(() => timer.cancel());
}

function frameOf(event: WatchEvent): string {
  if (event.kind === "marker") return `id: ${event.marker}\n\n`;
  const data = event.kind === "ready" ? {} : changeJson(event);
  return `event: ${event.kind}\ndata: ${JSON.stringify(data)}\n\n`;
}

function lineOf(event: WatchEvent): string {
  return `${JSON.stringify(lineJson(event))}\n`;
}

function lineJson(event: WatchEvent): Record<string, unknown> {
  if (event.kind === "change") return changeJson(event);
  return event.kind === "ready" ? { ready: true } : { id: event.marker };
}

function changeJson({
  key,
  listed,
  hasExpired,
}: Extract<WatchEvent, { readonly kind: "change" }>): Record<string, unknown> {
  if (listed !== undefined) return listedJson(listed);
  return { ...keyMember(key), deleted: true, ...(hasExpired === true && { expired: true }) };
}
