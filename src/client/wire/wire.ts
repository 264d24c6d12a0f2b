/**
 * One request of the REST API as `fetch` wants it, and one response as it came: paths, queries,
 * headers, problem documents. No decisions about nodes or retries; those are in `transport.ts`.
 */

import { bucketNameMistake } from "../../base/bucket-name.ts";
import { utf8, utf8Text } from "../../base/bytes.ts";
import type { ErrorCode, Retry } from "../../base/errors.ts";
import { attempt, retryOf } from "../../base/errors.ts";
import { isRewrittenInPath, keyInPath } from "../../base/text/key-in-path.ts";
import { sentKey, wellFormed } from "../values/arguments.ts";
import { toBase64url } from "../values/base64.ts";
import { RequestError, ValueError } from "../values/errors.ts";
import { etagIn } from "./etags.ts";
import { shownUrl } from "./node-url.ts";
import type { WriteOptions } from "../values/types.ts";

/** The shape of the global `fetch`. */
export type Send = (url: string, request: RequestInit) => Promise<Response>;

export type Query = Readonly<Record<string, string | number | Uint8Array | undefined>>;
export type HeaderFields = Readonly<Record<string, string | undefined>>;

/** A body that is read while it is sent. */
export interface OutgoingBody {
  /** In the place of `Send`: adds the body to the request. */
  send(url: string, request: RequestInit): Promise<Response>;
  /** Selects its queue. Default: `write`. */
  readonly kind?: "write" | "upload";
  /** Its source has given nothing for a while. */
  readonly isStarved?: boolean;
  /** Whether it has to pass these uploads instead of waiting for them. */
  mustPass?(running: Iterable<OutgoingBody>): boolean;
  /** False where it has begun and cannot be read again. */
  readonly isRepeatable: boolean;
  /** When the last piece of it was taken, by `Platform.nowMs`. */
  readonly movedMs: number;
}

/** The writes of a request that must not be applied twice. */
export interface Changes {
  /** As the caller has named them; `undefined` if they cannot be found out. */
  readonly buckets: readonly unknown[] | undefined;
  /** The header with which to ask about them. Default: the transport's token. */
  readonly authorization?: string | undefined;
}

export interface WireRequest {
  readonly method: "GET" | "HEAD" | "PUT" | "POST" | "PATCH" | "DELETE";
  readonly path: string;
  /** For a request whose path does not name its bucket. */
  readonly bucket?: string;
  readonly query?: Query;
  readonly headers?: HeaderFields;
  readonly body?: Uint8Array | string | OutgoingBody | undefined;
  /** Its `Idempotency-Key` was generated for this call, so the first attempt may say that it is the first. */
  readonly hasNewKey?: boolean;
  /** It was sent in a batch before, and its outcome is unknown. */
  readonly mayHaveRun?: boolean | undefined;
  /** The time of that batch. */
  readonly sentMs?: number | undefined;
  /** It is not retried. */
  readonly isOnce?: boolean;
  /** For a request whose `headers` do not show them. */
  readonly changes?: () => Changes | undefined;
  /** Is called before a retry that follows an attempt with an unknown outcome. If it throws, so does the call. */
  readonly onUncertain?: (error: RequestError) => void;
  /** Completes the request of each attempt, unchecked. */
  readonly onInit?: (init: RequestInit) => void;
}

const CONTROL = /[\x00-\x08\n-\x1f\x7f]/;

/** Responses without a problem document: to HEAD, and those of a proxy between us and the node. */
const CODE_OF_STATUS: Readonly<Record<number, ErrorCode>> = {
  401: "unauthenticated",
  403: "forbidden",
  404: "key-not-found",
  408: "body-timeout",
  412: "precondition-failed",
  413: "value-too-large",
  429: "rate-limited",
  502: "unavailable",
  503: "unavailable",
  504: "write-indeterminate",
};

/**
 * The path of a bucket. An invalid name would address another path: `b/k` a key, `..` whatever lies
 * above.
 */
export function bucketPath(
  route: "buckets" | "kv" | "kv64" | "import" | "export" | "watch" | "deletions",
  bucket: string,
): string {
  const mistake = bucketNameMistake(bucket);
  if (mistake === "") return `/v1/${route}/${bucket}`;
  throw new RequestError("bad-bucket", mistake);
}

/**
 * The path of a key: readable where a URL can carry the key as it is, base64url where it cannot (bytes, and segments
 * that would be rewritten on the way).
 */
export function keyPath(bucket: string, given: string | Uint8Array): string {
  const key = sentKey(given);
  if (typeof key !== "string") return `${bucketPath("kv64", bucket)}/${toBase64url(key)}`;
  if (isRewrittenInPath(wellFormed(key))) return keyPath(bucket, utf8(key));
  return `${bucketPath("kv", bucket)}/${keyInPath(key)}`;
}

/** @param ttl `undefined` for that of the bucket */
export function touchRequest(
  bucket: string,
  key: string,
  ttl: number | string | undefined,
): WireRequest {
  const path = `/v1/touch${keyPath(bucket, key).slice("/v1/kv".length)}`;
  return { method: "POST", path, headers: { "X-TTL": ttl?.toString() } };
}

/** The headers of a write. Options that are undefined or "" are omitted. */
export function writeHeaders(options: WriteOptions): HeaderFields {
  const { ttl, metadata } = options;
  const headers: Record<string, string | undefined> = {
    "X-Consistency": options.consistency,
    "X-Causal-Context": options.context,
    "If-Match": options.ifMatch,
    "If-None-Match": options.ifNoneMatch,
    "X-TTL": ttl === undefined ? undefined : String(ttl),
    "X-Expires-At": options.expiresAt,
    "Content-Type": options.contentType,
    "Content-Encoding": options.contentEncoding,
    "Idempotency-Key": options.idempotencyKey,
    "X-Replace-Crdt": options.replaceCrdt ? "true" : undefined,
  };
  for (const [name, given] of Object.entries(metadata ?? {})) {
    // HTTP drops the white space around a value, such as the line break at the end of a file.
    const value = String(given)
      .replace(/^[\t\n\r ]+/, "")
      .replace(/(?<![\t\n\r ])[\t\n\r ]+$/, "");
    if (/[^\w!#$%&'*+.^`|~-]/.test(name))
      throw unsendable(`metadata name ${JSON.stringify(name)}`, "letters, digits and hyphens");
    if (CONTROL.test(value))
      throw unsendable(`metadata "${name}"`, "no line break or other control character");
    // Of two names that differ only in case, the later one wins. `fetch` would join their values.
    headers[`X-Meta-${name.toLowerCase()}`] = headerOfText(value);
  }
  return headers;
}

/** The value is not shown, because it may be a secret. */
function unsendable(what: string, wanted: string): RequestError {
  return new RequestError("bad-request", `Cannot send the ${what}: want ${wanted}`);
}

export function addressOf(url: string, { path, query }: WireRequest): string {
  if (query === undefined) return url + path;
  const parameters = Object.entries(query)
    .filter(([, value]) => (value ?? "") !== "")
    .map(([name, value]) => `${name}=${escaped(value!)}`);
  return url + path + (parameters.length === 0 ? "" : `?${parameters.join("&")}`);
}

/** Keys may be any bytes, and a plus is a plus: not the encoding of forms. */
function escaped(value: string | number | Uint8Array): string {
  if (!(value instanceof Uint8Array)) return encodeURIComponent(wellFormed(String(value)));
  return Array.from(value, (byte) => `%${byte.toString(16).padStart(2, "0")}`).join("");
}

/**
 * `redirect` is "manual" because Workers have no "error"; a redirect response has no `X-Node` and
 * is refused.
 */
export function requestInit(
  { method, headers, body, onInit }: WireRequest,
  more: HeaderFields,
): RequestInit {
  const given: Record<string, string> = {};
  addHeaders(given, more);
  addHeaders(given, headers);
  const request: RequestInit = { method, headers: given, redirect: "manual" };
  onInit?.(request);
  // A view of a plain buffer; TypeScript also thinks of shared memory here.
  if (body !== undefined && !isOutgoing(body))
    request.body = body as string | Uint8Array<ArrayBuffer>;
  return request;
}

export function isOutgoing(body: WireRequest["body"]): body is OutgoingBody {
  return typeof body === "object" && "send" in body;
}

function addHeaders(target: Record<string, string>, headers: HeaderFields | undefined): void {
  for (const name in headers) {
    const value = headers[name];
    if (value !== undefined && value !== "") target[name] = checkedHeader(name, String(value));
  }
}

/** `fetch` would refuse an invalid value with an error that looks like a broken connection, and quotes the value. */
function checkedHeader(name: string, value: string): string {
  if (!/[^ -~]/.test(value) || name.startsWith("X-Meta-")) return value;
  // A token that is read from a file ends with a line break.
  const trimmed = value.trim();
  if (!(name === "Content-Type" ? /[^\t -\xff]/ : /[^\t -~]/).test(trimmed)) return trimmed;
  throw unsendable(name === "Authorization" ? "token" : name, "ASCII without line breaks");
}

/** The statuses that a node's HTTP parser, or a proxy, returns by itself without the node's headers. */
const FOREIGN_STATUSES: readonly number[] = [400, 408, 413, 429, 431, 502, 503, 504];

/** Cloudflare has statuses of its own, from 520 to 530, for an origin that fails. 524 is its timeout. */
export function standardStatus(status: number): number {
  if (status < 520 || status > 530) return status;
  return status === 524 ? 504 : 502;
}

/** Every response of a node names the node. Any other comes from a foreign server. */
export function checkedAnswer(response: Response, url: string): Response {
  const { status, headers } = response;
  if (headers.has("X-Node") || FOREIGN_STATUSES.includes(standardStatus(status))) return response;
  // A proxy that fails may have passed the request on. With 501, it has refused it.
  const retry = status >= 500 && status !== 501 ? "safe-with-idempotency-key" : "no";
  throw new RequestError(
    "node-unreachable",
    `Cannot talk to ${shownUrl(url)}: a server responds there (status ${status}), but it is not a hutch node`,
    { status, retry },
  );
}

/** The error that a problem document describes. */
export async function problemOf(response: Response): Promise<RequestError> {
  const text = await response.text();
  // There is none after HEAD, from the HTTP parser underneath, and from something between us and the node.
  const problem: Readonly<Record<string, unknown>> = attempt(Error, () => JSON.parse(text)) ?? {};
  const { status, headers } = response;
  const { code, retry, detail } = problem;
  const assumed = CODE_OF_STATUS[standardStatus(status)] ?? "internal";
  // A proxy may have passed the request on before it gave up.
  const assumedRetry = retryOf(assumed === "unavailable" ? "write-indeterminate" : assumed);
  const isNode = headers.has("X-Node");
  // A later release may have further codes. A proxy's own JSON does not say whether a retry is safe.
  const isProblem = typeof code === "string" && (isNode || isRetry(retry));
  const isAssumed = isNode ? text === "" : status === 503 || status === 429 || status === 408;
  const isOfProxy = !isNode && status >= 502;
  // A response that a program has constructed itself has no URL.
  const [at = "a proxy"] = /^\w+:\/\/[^/]+/.exec(response.url) ?? [];
  const silence = isOfProxy ? `Cannot reach a node: ${at} responds in its place, with ` : "";
  const message = typeof detail === "string" ? detail : `${silence}status ${status}`;
  return new RequestError(
    isProblem ? (code as ErrorCode) : isAssumed ? assumed : "internal",
    message,
    {
      status,
      retry: isRetry(retry) ? retry : assumedRetry,
      requestId: headers.get("X-Request-Id") ?? "",
      retryAfterMs: 1000 * (Number(headers.get("Retry-After")) || 0),
      context: headers.get("X-Causal-Context") ?? "",
      etag: etagIn(headers),
      data: problem,
    },
  );
}

export function isRetry(value: unknown): value is Retry {
  return value === "safe" || value === "safe-with-idempotency-key" || value === "no";
}

/** Metadata outside of ASCII travels as UTF-8, whose bytes a header shows as characters. */
export function headerOfText(text: string): string {
  if (!/[^\x00-\x7f]/.test(wellFormed(text)) || hasTextHeaders()) return text;
  return Array.from(utf8(text), (byte) => String.fromCharCode(byte)).join("");
}

export function textOfHeader(value: string): string {
  if (!/[^\x00-\x7f]/.test(value)) return value;
  const text = /[^\x00-\xff]/.test(value)
    ? undefined
    : utf8Text(Uint8Array.from(value, (character) => character.charCodeAt(0)));
  if (text !== undefined) return text;
  if (hasTextHeaders()) return value;
  throw new ValueError(`Cannot read the metadata "${value}": it is not UTF-8`);
}

/**
 * Workers have a header's value as text, which they send as UTF-8, where the standard has a character for each byte. So
 * they take characters that are no byte.
 */
function hasTextHeaders(): boolean {
  try {
    return new globalThis.Headers({ "X-Meta": "\u0100" }).has("X-Meta");
  } catch {
    return false;
  }
}
