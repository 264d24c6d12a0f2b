/**
 * `GET /v1/watch/{bucket}`: a stream of changes, as server-sent events or as lines of JSON.
 *
 *   event: change     a key as a listing shows it, or {"key","deleted":true}       {"key",...}
 *   event: ready      the backlog has been delivered                               {"ready":true}
 *   id: ...           once a second: where to resume, on any node                  {"id":"..."}
 *
 * An `id` stands alone in its frame: browsers keep it, and raise no event for it. It keeps the
 * connection alive, too. While a bucket with many deleted keys is scanned there is none yet, and
 * empty lines do that. Each event repeats the last id, because npm's `eventsource` ignores a frame without data.
 *
 * A node that is cut off sees no changes, so it ends its watches, and their clients resume on another node. A new
 * watch is dismissed and its connection closed, or an `EventSource` behind a TCP balancer would come back on it.
 */
import { z } from "zod";
import { EMPTY_BYTES } from "../../base/bytes.ts";
import { HutchError } from "../../base/errors.ts";
import { parseDurationMs } from "../../base/text/spellings.ts";
import type { WatchEvent, WatchEvents, WatchRequest } from "../../quorum/operation.ts";
import { eventHeaders } from "../exchange/answers.ts";
import type { Exchange } from "../exchange/exchange.ts";
import { checkOptions } from "../exchange/headers.ts";
import { bucketOf } from "../exchange/key-path.ts";
import { NDJSON_TYPE } from "../exchange/streams.ts";
import type { WatchClient } from "../exchange/watch-streams.ts";
import { requireType } from "../text/accept.ts";
import { EVENT_STREAM, READY_LINES, dismissalText } from "../text/event-stream.ts";
import { parseInstant } from "../../base/text/dates.ts";
import { keyMember } from "../text/problem.ts";
import { querySwitch } from "../text/spelled.ts";
import { listedJson } from "./list-routes.ts";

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

type Change = Extract<WatchEvent, { readonly kind: "change" }>;
/** All watches of a key deliver the same event. */
const JSON_OF_CHANGE = new WeakMap<Change, string>();

export async function watchBucket(exchange: Exchange): Promise<Response> {
  await exchange.services.watches.untilTurn();
  const bucket = bucketOf(exchange, "/v1/watch/");
  const type = requireType(exchange.header("accept"), [EVENT_STREAM, NDJSON_TYPE]);
  checkOptions(exchange, bucket);
  const { query } = exchange;
  const prefix = query.bytes("prefix") ?? EMPTY_BYTES;
  const withValues = query.viewFlag("values");
  const start = sinceOf(exchange);
  exchange.grant?.requirePrefix(bucket, prefix);
  const headers = eventHeaders(exchange, type);
  if (exchange.request.method === "HEAD") return new Response(null, { headers });
  if (isCutOff(exchange))
    return new Response(dismissal(exchange, type, start.since), {
      headers: { ...headers, Connection: "close" },
    });
  const client = new HttpWatch(exchange, bucket, { prefix, ...start, withValues }, type);
  const body = await exchange.services.watches.open(client);
  exchange.allowSilence(0);
  return new Response(body, { headers });
}

function isCutOff({ services }: Exchange): boolean {
  return services.admin.trouble === "cut-off";
}

/** Throws `unavailable`, except for an event stream. */
function dismissal({ services }: Exchange, type: string, since: string): string {
  const reason = "Cannot watch: this node is cut off from most others; use another node";
  if (type !== EVENT_STREAM) throw new HutchError("unavailable", reason);
  return dismissalText(reason, since === "" ? services.kv.listings.markerOfNow : undefined);
}

type Start = Pick<WatchRequest, "since" | "isDuration">;

function sinceOf(exchange: Exchange): Start {
  const lastId = exchange.header("last-event-id") || exchange.twin("last-event-id")?.trim();
  return startAt(exchange, lastId || exchange.query.text("since"));
}

/** The position in the node's format: "" for now, "0" for all, else Unix ms or an id. */
function startAt({ services }: Exchange, given = ""): Start {
  const text = given.trim();
  if (text === "" || /^\d+([;@]|$)/.test(text)) return { since: text };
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

class HttpWatch implements WatchClient {
  /** As at the opening, because the grant is renewed later. */
  readonly token: string | undefined;
  readonly bucket: string;
  readonly #exchange: Exchange;
  readonly #request: WatchRequest;
  readonly #type: string;
  #idLine = "";

  constructor(exchange: Exchange, bucket: string, request: WatchRequest, type: string) {
    this.token = exchange.grant?.id;
    this.bucket = bucket;
    this.#exchange = exchange;
    this.#request = request;
    this.#type = type;
  }

  open(): Promise<WatchEvents> {
    return this.#exchange.services.kv.listings.watch(this.bucket, this.#request);
  }

  mayGoOn(): boolean {
    return !isCutOff(this.#exchange) && this.#exchange.mayGoOn(this.#request.prefix);
  }

  encode(event: WatchEvent): string {
    if (this.#type === NDJSON_TYPE) return `${lineOf(event)}\n`;
    if (event.kind === "marker") {
      this.#idLine = `id: ${event.marker}\n`;
      return `${this.#idLine}\n`;
    }
    const lines = event.kind === "ready" ? READY_LINES : `event: change\ndata: ${lineOf(event)}\n`;
    return `${lines}${this.#idLine}\n`;
  }

  failed(thrown: unknown): void {
    const { services, id } = this.#exchange;
    services.logger.error("stream_failed", { requestId: id, message: String(thrown) });
  }
}

function lineOf(event: WatchEvent): string {
  if (event.kind === "change")
    return JSON_OF_CHANGE.getOrInsertComputed(event, () => JSON.stringify(changeJson(event)));
  return JSON.stringify(event.kind === "ready" ? { ready: true } : { id: event.marker });
}

function changeJson({ key, listed, hasExpired }: Change): Record<string, unknown> {
  if (listed !== undefined) return listedJson(listed);
  return { ...keyMember(key), deleted: true, ...(hasExpired === true && { expired: true }) };
}
