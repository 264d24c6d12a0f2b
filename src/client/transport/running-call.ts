/** One call on its way through the transport, and the errors with which it can end. */

import { HutchError, messageOf } from "../../base/errors.ts";
import type { AddressCheck } from "./address-check.ts";
import type { CallClock } from "./call-clock.ts";
import type { CallQueue } from "./call-queue.ts";
import { certificateRemedy } from "../platform/certificate-errors.ts";
import { RequestError } from "../values/errors.ts";
import type { PoolNode, NodePool } from "./node-pool.ts";
import { shownUrl } from "../wire/node-url.ts";
import type { Platform } from "../platform/platform.ts";
import type { Failure, FailureCounts, RetryRules } from "./retry-policy.ts";
import type { SessionLane } from "./session.ts";
import { IS_WORKERD } from "../platform/web-platform.ts";
import { type OutgoingBody, type WireRequest, standardStatus } from "../wire/wire.ts";
import type { Turn } from "./write-order.ts";

/** The codes, system calls and messages by which an error of `fetch` is recognised. */
type Signs = readonly (string | RegExp)[];

const NO_DESCRIPTOR: Signs = ["EMFILE", "ENFILE"];
/** While a node restarts, its Unix socket is missing, and so is the name of its container. Deno has only messages. */
const NOT_LISTENING: Signs = [
  ...["ECONNREFUSED", "ENOENT", "ConnectionRefused", "FailedToOpenSocket"],
  ...["ENOTFOUND", "EAI_AGAIN", "getaddrinfo"],
  /client error \(Connect\): (?:tcp connect|dns) error/,
];
/** These errors occur before a request has left the process on this connection. */
const NEVER_SENT: Signs = [
  ...NO_DESCRIPTOR,
  ...NOT_LISTENING,
  ...["EACCES", "connect", "bad port", /client error \(Connect\)/],
  ...["UND_ERR_CONNECT_TIMEOUT", "UND_ERR_INVALID_ARG", "ERR_INVALID_CHAR"],
  ...["ERR_SSL_WRONG_VERSION_NUMBER", "EPROTO"],
];
/** A call also waits after errors that may follow a sent request. The messages are all that workerd reports. */
const AWAY: Signs = [
  ...NOT_LISTENING,
  ...["EHOSTUNREACH", "ENETUNREACH", /^Network connection (?:lost|failed)|^internal error/],
];

/** An attempt of a `long` call takes any time, while its node responds to other requests or to probes. */
export type CallKind = "read" | "write" | "lease" | "upload" | "job" | "long";

export interface TransportOptions extends RetryRules {
  readonly platform: Platform;
  readonly pool: NodePool;
  readonly addressCheck?: AddressCheck | undefined;
  /** Whether simultaneous calls may travel in one batch. It ends when a proxy refuses one. */
  isCoalescing?: boolean;
  /** The application vouches that all calls have the same rights. */
  readonly isSharingForced?: boolean;
  /** The reads, and the writes, in flight to one node. */
  readonly concurrency?: number | undefined;
  /** 0: none. */
  readonly timeoutMs: number;
  /**
   * Whether the caller chose `timeoutMs`, so that it is sent to nodes even if it is longer than
   * their own.
   */
  readonly isTimeoutTold?: boolean;
  readonly token?: string | (() => string) | undefined;
}

/** One of several parties that share a transport, and must not hold each other up. */
export interface Tenant {
  /** The time that is left of the `Retry-After` of its last HTTP 429. */
  readonly limitedMs: number;
  /** Its own queues for that node, by the kind of call. */
  queuesAt(node: PoolNode): Record<string, CallQueue>;
  /** Notes HTTP 429, and returns whether the call may be retried. It stands for the shared retry budget. */
  takeLimitedRetry(retryAfterMs: number): boolean;
}

export interface TransportCall {
  readonly isWrite: boolean;
  /** Node ids, best first. */
  readonly owners?: readonly string[];
  readonly timeoutMs?: number | undefined;
  readonly signal?: AbortSignal | undefined;
  /** Selects the node's queue. Default: by `isWrite` and the body. */
  readonly kind?: CallKind | undefined;
  readonly lane?: SessionLane | undefined;
  readonly tenant?: Tenant | undefined;
  /** The write's place among the writes of its key. */
  readonly turn?: Turn | undefined;
  /** The response is about one key, and is read whole. */
  readonly isSmall?: boolean;
  /** It goes in no batch. */
  readonly isAlone?: boolean;
  /** Is told of each request of the call, also of one that goes in a batch. */
  readonly onSend?: (node: PoolNode) => void;
  /** The write may be retried while a node still works on its first attempt. */
  readonly mayMove?: boolean;
  /** It ends with its first unknown outcome, so no time is saved for an attempt after a timeout. */
  readonly isOnce?: boolean;
  /** The runtime must not resend the write, even where that is harmless, so that a refusal proves it had no effect. */
  readonly isNeverResent?: boolean;
  /** Whether it waits for a node until its deadline, or not at all. Default: while the outage is young. */
  readonly awaitsNode?: boolean | undefined;
  /** `unavailable` ends the call at once, because the caller can do with fewer replicas. */
  readonly hasFallback?: boolean | undefined;
}

export interface Running extends FailureCounts {
  readonly request: WireRequest;
  readonly call: TransportCall;
  readonly clock: CallClock;
  /** The request's body, if it is streamed. */
  readonly outgoing: OutgoingBody | undefined;
  /** The size of a body that is neither streamed nor short; otherwise 0. */
  readonly bodyBytes: number;
  /** For the whole call, or for each silence; `Infinity` for none. */
  readonly timeoutMs: number;
  /** Whether the caller chose `timeoutMs`. */
  readonly isChosen: boolean;
  /** Whether `timeoutMs` runs also while data moves. */
  readonly isTotal: boolean;
  /** By `clock`. */
  deadlineMs: number;
  /** The time that the current attempt may take. */
  attemptMs: number;
  /** The start of the youngest outage that the call has met. */
  outageSinceMs: number;
  /** Why a tenant's call has last paused, which names the queues that it shares with others; "" before that. */
  pausedFor: "" | "refusal" | "failure";
  readonly tried: PoolNode[];
  readonly failures: string[];
  /** The call has left its queue early, and has too little time left to divide it. */
  isHurried: boolean;
  /** A proxy or another caller has ended the batch of the first attempt, which says little about the call alone. */
  hasLostBatch: boolean;
  /** The runtime may repeat the current attempt unseen, so no error proves that it was never sent. */
  mayBeResent: boolean;
  /** An attempt of a write ended with an unknown outcome. */
  isUncertain: boolean;
  /** The start of the first such attempt, or else of the last one. */
  sentMs: number;
  /** What to do about a certificate that an attempt could not verify; "" if there was none. */
  remedy: string;
  /** The end of a message that names the last failure other than a timeout; "" if there was none. */
  refusal: string;
  /** A node has refused the marker of this watch. */
  tooOld?: RequestError;
}

export function notSentError(running: Running, node: PoolNode | undefined): RequestError {
  const { method, path } = running.request;
  const error = new RequestError(
    node?.health.state === "down" ? "node-unreachable" : "overloaded",
    `Cannot ${method} ${path}: it was not sent, because the calls ahead of it did not end in time${running.refusal}`,
    { retry: "safe" },
  );
  return finalError(running, error);
}

export function tooLateError({ request }: Running): RequestError {
  return new RequestError(
    "write-indeterminate",
    `Cannot tell whether ${request.method} ${request.path} was done: an attempt got no response, ` +
      "and it is too late for the nodes to recognise a retry",
    { retry: "no" },
  );
}

export function timeoutError({ request, call }: Running, budgetMs: number): RequestError {
  const detail = `Cannot ${request.method} ${request.path}: no response within ${Math.round(budgetMs)} ms`;
  return call.isWrite
    ? new RequestError("write-indeterminate", detail, { retry: "safe-with-idempotency-key" })
    : new RequestError("read-timeout", detail, { retry: "safe" });
}

/**
 * The last attempt may have only a few milliseconds. Its timeout, whether ours or the node's, would then hide what has
 * used up the call's time. So this notes any other error, and adds it to a later timeout.
 */
export function withRefusal(running: Running, error: RequestError): RequestError {
  const { code, message, cause } = error;
  if (code === "read-timeout" || code === "write-indeterminate")
    return running.refusal
      ? new RequestError(code, message + running.refusal, { ...error, cause })
      : error;
  running.refusal = `; an earlier attempt got: ${message}`;
  return error;
}

/**
 * Converts a failed attempt to an error. A broken connection is reported with all the addresses
 * that were tried.
 */
export function asRequestError(thrown: unknown, running: Running, url: string): RequestError {
  if (thrown instanceof RequestError) return thrown;
  if (thrown instanceof HutchError)
    return new RequestError(thrown.code, thrown.message, { status: -1, cause: thrown });
  const failure = `${shownUrl(url)} (${reasonOf(thrown)})`;
  // A `fetch` that brings its own advice, as the command line's does, knows better.
  if (!("advice" in Object(thrown))) running.remedy ||= certificateRemedy(thrown);
  if (!running.failures.includes(failure)) running.failures.push(failure);
  const { call, isUncertain, mayBeResent } = running;
  const isSafe = !call.isWrite || (!isUncertain && !mayBeResent && wasNeverSent(thrown));
  return new RequestError(
    "node-unreachable",
    `Cannot reach a node: no response from ${running.failures.join(", ")}` +
      (running.remedy && `; ${running.remedy}`),
    { retry: isSafe ? "safe" : "safe-with-idempotency-key", cause: thrown },
  );
}

/** Node says "fetch failed" and keeps what happened in the cause. */
function reasonOf(thrown: unknown): string {
  const { cause, code } = thrown as { cause?: unknown; code?: unknown };
  return (cause instanceof Error && cause.message) || messageOf(thrown) || String(code);
}

function wasNeverSent(thrown: unknown): boolean {
  return certificateRemedy(Object(thrown)) !== "" || hasSign(thrown, NEVER_SENT);
}

function hasSign(thrown: unknown, signs: Signs): boolean {
  const { cause } = Object(thrown);
  // Node reports one error for each address of a name.
  return [thrown, cause, cause?.errors?.[0]]
    .flatMap((error) => [error?.code, error?.syscall, error?.message])
    .some((text) =>
      signs.some((sign) => (typeof sign === "string" ? sign === text : sign.test(text))),
    );
}

/** Describes the error of an attempt for the retry policy. */
export function failureOf(error: RequestError, isWrite: boolean): Failure {
  const { retry, retryAfterMs, status, requestId } = error;
  const isOfProxy = status >= 500 && requestId === "" && error.data["retry"] === undefined;
  return {
    kind: kindOf(error, isWrite),
    retry,
    retryAfterMs,
    hasResponse: status !== 0 && !isOfProxy,
    isCostly: isOfProxy || IS_WORKERD,
  };
}

function kindOf(error: RequestError, isWrite: boolean): Failure["kind"] {
  const { code, status, retry, cause, requestId } = error;
  if (status === 0 && cause !== undefined) {
    if (hasSign(cause, NO_DESCRIPTOR)) return "no-descriptor";
    if (hasSign(cause, AWAY)) return "away";
    return wasNeverSent(cause) ? "other" : "closed";
  }
  if (status === 408) return "closed";
  if (retry === "safe" && code === "overloaded") return "overloaded";
  if (retry === "safe" && (code === "shutting-down" || code === "unavailable")) return "away";
  // A proxy responds for a node that is away. It does not say whether that node has seen a write.
  return !isWrite && requestId === "" && [502, 503].includes(standardStatus(status))
    ? "away"
    : "other";
}

export function finalError(
  { isUncertain, request }: Pick<Running, "isUncertain" | "request">,
  error: RequestError,
): RequestError {
  if (!isUncertain || error.retry === "safe-with-idempotency-key") return error;
  return new RequestError(
    "write-indeterminate",
    `Cannot tell whether ${request.method} ${request.path} was done: an earlier attempt got ` +
      `no response, and the last one got: ${error.message}`,
    {
      status: error.status,
      requestId: error.requestId,
      retry: "safe-with-idempotency-key",
      cause: error,
    },
  );
}
