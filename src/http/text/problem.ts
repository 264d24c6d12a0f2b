/**
 * Errors as responses: problem documents (RFC 9457) with a stable `code`.
 *
 * An unexpected exception is `internal`: logged with the request id, and the client learns nothing
 * but that id.
 */
import { base64url, utf8Text } from "../../base/bytes.ts";
import {
  HutchError,
  messageOf,
  PROBLEM_KINDS,
  type RestCode,
  type Retry,
  retryOf,
} from "../../base/errors.ts";
import { redisCodeOf } from "../../redis/connection/node-failure.ts";

export const PROBLEM_MEDIA_TYPE = "application/problem+json";
/** The default of `Retry-After` in seconds, for errors that set none. */
const RETRY_AFTER_SECONDS = 1;

/** A problem document; extra members are the data of the error. */
export interface ProblemDocument {
  readonly type: string;
  readonly title: string;
  readonly status: number;
  readonly detail: string;
  readonly instance: string;
  readonly code: RestCode;
  readonly requestId: string;
  readonly retry: Retry;
  readonly [member: string]: unknown;
}

/** The request that a problem is about; members that do not apply are "" or undefined. */
export interface ProblemSubject {
  readonly path: string;
  readonly id: string;
  readonly bucket: string;
  readonly key: Uint8Array | undefined;
}

/**
 * A key that is not there. Caches miss all the time, so this is an ordinary result and not an
 * `Error`, whose stack would cost more than the lookup.
 */
export class Absence {
  readonly code = "key-not-found";
  readonly retry = "no";
  readonly message: string;
  readonly data: Readonly<Record<string, unknown>>;

  constructor(message: string, data: Readonly<Record<string, unknown>>) {
    this.message = message;
    this.data = data;
  }
}

function isKnown(outcome: unknown): outcome is HutchError | Absence {
  return outcome instanceof Absence || outcome instanceof HutchError;
}

/** The code that a client sees: start-up and process codes are none of its business. */
export function restCodeOf(thrown: unknown): RestCode {
  const isPublic = isKnown(thrown) && Object.hasOwn(PROBLEM_KINDS, thrown.code);
  return isPublic ? (thrown.code as RestCode) : "internal";
}

/** The document for anything that was thrown, or for an absence. */
export function problemDocument(thrown: unknown, subject: ProblemSubject): ProblemDocument {
  const code = restCodeOf(thrown);
  const { status, title } = PROBLEM_KINDS[code];
  const isSecret = status === 500;
  const error = isKnown(thrown) && !isSecret ? thrown : undefined;
  return {
    ...publicData(error),
    type: `urn:hutch:problem:${code}`,
    title,
    status,
    detail:
      error === undefined ? "The node's log has the cause under this request id" : error.message,
    instance: subject.path,
    code,
    requestId: subject.id,
    ...(subject.bucket === "" ? {} : { bucket: subject.bucket }),
    ...keyMember(subject.key),
    retry: error !== undefined && error.retry !== "no" ? error.retry : retryOf(code),
  };
}

/** A Redis client looks for the message in the member `error`, behind the code that the port would send. */
export function withRedisError(document: ProblemDocument, thrown: unknown): ProblemDocument {
  if (!document.instance.startsWith("/redis/")) return document;
  const code = redisCodeOf(thrown);
  return { ...document, error: code === "ERR" ? document.detail : `${code} ${document.detail}` };
}

/** Data that only steers headers is not shown twice. */
function publicData(error: HutchError | Absence | undefined): Record<string, unknown> {
  if (error === undefined) return {};
  const { allow: _allow, tombstone: _tombstone, retryAfterSeconds: _seconds, ...data } = error.data;
  return data;
}

/** `key`, or `keyB64` where it is not UTF-8. */
export function keyMember(key: Uint8Array | undefined): { key?: string; keyB64?: string } {
  if (key === undefined) return {};
  const text = utf8Text(key);
  return text === undefined ? { keyB64: base64url(key) } : { key: text };
}

/**
 * Headers that a problem carries besides the document. The thrower puts into `data`: `etag` and `context` of what is
 * stored (412, 409, 404), its `length` (416), `expiresAt` (412), `fencingToken` of a strong key,
 * `tombstone: true`, `allow` (405), `retryAfterSeconds`.
 */
export function problemHeaders(thrown: unknown, status: number): Record<string, string> {
  const data = isKnown(thrown) ? thrown.data : {};
  const headers: Record<string, string> = { "Content-Type": PROBLEM_MEDIA_TYPE };
  if (status === 429 || status === 503) {
    const seconds = data["retryAfterSeconds"];
    headers["Retry-After"] = String(typeof seconds === "number" ? seconds : RETRY_AFTER_SECONDS);
  }
  if (status === 401) headers["WWW-Authenticate"] = 'Bearer realm="hutch"';
  if (typeof data["etag"] === "string" && data["etag"] !== "")
    headers["ETag"] = `"${data["etag"]}"`;
  if (typeof data["context"] === "string" && data["context"] !== "")
    headers["X-Causal-Context"] = data["context"];
  if (data["tombstone"] === true) headers["X-Tombstone"] = "true";
  if (typeof data["allow"] === "string") headers["Allow"] = data["allow"];
  if (status === 416) headers["Content-Range"] = `bytes */${String(data["length"])}`;
  const fencingToken = data["fencingToken"];
  if (typeof fencingToken === "number" && fencingToken > 0)
    headers["X-Fencing-Token"] = String(fencingToken);
  if (typeof data["expiresAt"] === "string") headers["X-Expires-At"] = data["expiresAt"];
  return headers;
}

/** Fields for the operator's log of an error that the client is told nothing about. */
export function causeFields(thrown: unknown): Record<string, string> {
  const stack = thrown instanceof Error ? (thrown.stack ?? "") : "";
  const code = thrown instanceof HutchError ? thrown.code : "";
  return { message: messageOf(thrown), code, stack };
}
