/**
 * What a second attempt of a request would do if the first one has been applied. This decides whether one may follow an
 * unknown outcome (docs/internals/decisions/interfaces.md#the-sidecar).
 *
 * Invariant: a route that is not named here is taken to write, and is not repeated.
 */
import { BATCH_TYPE } from "../base/encoding/batch-groups.ts";
import { BASE_PATH } from "../base/text/unstorage-base.ts";
import { utf8Text } from "../base/bytes.ts";
import { attempt } from "../base/errors.ts";
import type { WireRequest } from "../client/wire/wire.ts";
import { type Incoming, decoded } from "./incoming.ts";

/**
 *   read        it changes nothing
 *   touch       it extends a life, which a second one does not extend further
 *   overwrite   the nodes recognise its idempotency key, and in a cache it has the same result twice
 *   change      the nodes recognise its idempotency key, except in a cache
 *   other       nothing recognises it
 */
export type Effect = "read" | "touch" | "overwrite" | "change" | "other";

const NEW_KEY_PATH = /^\/v1\/kv\/[^/]+\/?$/;
const COMMAND_PATH = /^\/redis\/[^/]+\/./;
const UNSTORAGE_PATH = /^\/unstorage\/[^/]+\/./;
const BUCKET_IN_PATH = /^\/(?:v1\/kv(?:64)?|unstorage)\/([^/]+)/;
const CONDITIONS = ["if-match", "if-none-match", "if-unmodified-since"];

export function effectOf(incoming: Incoming): Effect {
  const { method, path, named, head } = incoming;
  // A GET of Upstash can run any command, but a node lets it write only with this header.
  if (incoming.isRead)
    return COMMAND_PATH.test(path) && head.authorization !== null ? "other" : "read";
  if (method === "OPTIONS") return "read";
  if (named?.isTouch) return "touch";
  if (method === "PATCH") return named ? "change" : "other";
  if (method === "PUT" || method === "DELETE") {
    if (!named && (!UNSTORAGE_PATH.test(path) || BASE_PATH.test(path))) return "other";
    // In a cache, a context is a condition.
    const context = head.context ?? incoming.parameter("context");
    return context || isConditional(incoming) ? "change" : "overwrite";
  }
  if (method !== "POST") return "other";
  if (path === "/v1/batch") return head.contentType.startsWith(BATCH_TYPE) ? "other" : "change";
  // A key of the sidecar would become a part of the generated key.
  return NEW_KEY_PATH.test(path) && incoming.hasIdempotencyKey ? "change" : "other";
}

/** Whether a caller may repeat, under its own keys, what the sidecar does not. Each coalesced call has one. */
export function isRepeatedByCaller(incoming: Incoming): boolean {
  const { path, head } = incoming;
  if (path === "/v1/batch") return head.contentType.startsWith(BATCH_TYPE);
  return path.startsWith("/v1/import/") && incoming.hasIdempotencyKey;
}

export function isConditional(incoming: Incoming): boolean {
  if (!incoming.head.hasRareOptions && !incoming.hasQuery) return false;
  const { headers } = incoming.request;
  return CONDITIONS.some((name) => headers.has(name) || incoming.parameter(name) !== undefined);
}

/** The bucket of an overwrite or a change; `undefined` for a batch. */
export function bucketOf({ named, path }: Incoming): string | undefined {
  const raw = named ? undefined : BUCKET_IN_PATH.exec(path)?.[1];
  return raw === undefined ? named?.bucket : decoded(raw);
}

/** The operations of a batch; `undefined` if its body is streamed, encoded or malformed. */
export function operationsOf(
  body: WireRequest["body"],
): readonly { readonly op?: unknown; readonly bucket?: unknown }[] | undefined {
  if (!(body instanceof Uint8Array)) return undefined;
  const { ops } = Object(attempt(SyntaxError, () => JSON.parse(utf8Text(body) ?? "")));
  return Array.isArray(ops) ? ops.map(Object) : undefined;
}
