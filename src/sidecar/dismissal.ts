/** The response to an event stream that no node can serve. It is that of a node which is cut off. */
import { utf8 } from "../base/bytes.ts";
import type { Platform } from "../client/platform/platform.ts";
import type { RequestError } from "../client/values/errors.ts";
import { preferredType } from "../http/text/accept.ts";
import { EVENT_STREAM, dismissalText } from "../http/text/event-stream.ts";
import { type NodeAnswer, ownHeaders } from "./answers.ts";
import type { Incoming } from "./incoming.ts";

/** A watch from now begins this much earlier, which is the drift that nodes allow their own clocks by default. */
const DRIFT_MS_MAX = 10_000;
const REASON = "Cannot watch: the sidecar reaches no node that can serve it";

/** Returns `undefined` for any other request, and for a refusal that a node would give as well. */
export function dismissalOf(
  incoming: Incoming,
  { code, status }: RequestError,
  platform: Platform,
): NodeAnswer | undefined {
  if (!incoming.isWatch || incoming.method !== "GET") return undefined;
  const isOutage =
    (status === 0 || status >= 502) && code !== "overloaded" && code !== "rate-limited";
  const { headers } = incoming.request;
  const type = preferredType(headers.get("Accept"), [EVENT_STREAM, "application/x-ndjson"]);
  if (!isOutage || type !== EVENT_STREAM) return undefined;
  const hasPosition =
    headers.get("Last-Event-ID") ||
    ["last-event-id", "since"].some((name) => incoming.parameter(name)?.trim());
  const markerOfNow = `${Math.floor(platform.wallMs!() - DRIFT_MS_MAX)}`; // that of a sidecar has it
  return {
    status: 200,
    headers: new Headers({ ...ownHeaders(platform.newIdempotencyKey()), "Content-Type": type }),
    body: utf8(dismissalText(REASON, hasPosition ? undefined : markerOfNow)),
  };
}
