/**
 * One call: attempts on one node after the other until one responds, or trying again cannot help or
 * is not safe, or time is up.
 *
 *   attempt -> response                               done
 *           -> problem, retry "no"                    thrown
 *           -> problem, retry "safe..."; no response  another node at once where one is left, else after a pause; again
 *
 * - Retrying is safe: reads change nothing, writes carry an `Idempotency-Key`, under which all
 *   attempts are one write.
 * - Pauses are full jitter: evenly in [0, cap), the cap doubling; `Retry-After` is the least that
 *   is waited before the same node is asked again. ("Exponential Backoff And Jitter", AWS
 *   architecture blog, 2015)
 * - Retries have a budget (`retry-budget.ts`): a cluster in trouble is not given several times its
 *   load.
 * - One deadline covers all. An attempt gets half of what is left, the last one all of it, so that
 *   a node that hangs leaves time for another.
 * - If one attempt of a write has an unknown outcome, the error says so, regardless of later
 *   attempts.
 * - A streamed body has no overall limit: the timeout of an attempt counts from its last piece.
 */

import { HutchError, messageOf } from "../base/errors.ts";
import { certificateRemedy } from "./certificate-errors.ts";
import { RequestError } from "./errors.ts";
import type { NodePool, PoolNode } from "./node-pool.ts";
import { type Platform, sleep, unlessAborted } from "./platform.ts";
import { RetryBudget } from "./retry-budget.ts";
import {
  type HeaderFields,
  type OutgoingBody,
  type WireRequest,
  addressOf,
  checkedAnswer,
  isOutgoing,
  requestInit,
} from "./wire.ts";

const PAUSE_MS_MIN = 50;
const PAUSE_MS_MAX = 2000;
/** An attempt is given at least this, as long as the call has it. */
const ATTEMPT_MS_MIN = 50;
/** The node's default timeout. A shorter one has to be sent with the request. */
const NODE_TIMEOUT_MS = 2000;
const NODE_TIMEOUT_MS_MAX = 60_000;
/** The node times out this much earlier than the client, so that its response can give the reason. */
const ANSWER_MS_MAX = 100;
/** Errors of a connection that was never established, so nothing was sent. */
const NEVER_SENT = new Set(["ECONNREFUSED", "ConnectionRefused", "ENOTFOUND", "EAI_AGAIN"]);

export interface TransportOptions {
  readonly platform: Platform;
  readonly pool: NodePool;
  /** Attempts after the first one. */
  readonly retries: number;
  /** If false, only attempts without a response are retried, and without pauses. */
  readonly isRetryingProblems: boolean;
  /** 0: none. */
  readonly timeoutMs: number;
  /**
   * Whether the caller chose `timeoutMs`, so that it is sent to nodes even if it is longer than
   * their own.
   */
  readonly isTimeoutTold?: boolean;
  readonly token?: string | (() => string) | undefined;
}

export interface TransportCall {
  readonly isWrite: boolean;
  /** Node ids, best first. */
  readonly owners?: readonly string[];
  readonly timeoutMs?: number | undefined;
  readonly signal?: AbortSignal | undefined;
}

interface Running {
  readonly request: WireRequest;
  readonly call: TransportCall;
  /** The request's body, if it is streamed. */
  readonly outgoing: OutgoingBody | undefined;
  /** For the whole call, or for each silence of an outgoing body; `Infinity` for none. */
  readonly timeoutMs: number;
  readonly deadlineMs: number;
  readonly tried: PoolNode[];
  readonly failures: string[];
  /** An attempt of a write ended with an unknown outcome. */
  isUncertain: boolean;
  /** What to do about a certificate that an attempt could not verify; "" if there was none. */
  remedy: string;
}

export class Transport {
  readonly options: TransportOptions;
  readonly #budget: RetryBudget;

  constructor(options: TransportOptions) {
    this.options = options;
    this.#budget = new RetryBudget(options.platform.nowMs());
  }

  /**
   * Retries until there is a response, and reads it.
   *
   * @param read reads the response's body within the attempt, and throws the error of a problem
   * document
   */
  async run<Answer>(
    request: WireRequest,
    call: TransportCall,
    read: (response: Response) => Answer | Promise<Answer>,
  ): Promise<Answer> {
    const { platform, pool, timeoutMs: timeoutMsDefault } = this.options;
    const timeoutMs = (call.timeoutMs ?? timeoutMsDefault) || Infinity;
    const outgoing = isOutgoing(request.body) ? request.body : undefined;
    const running: Running = {
      request,
      call,
      outgoing,
      timeoutMs,
      deadlineMs: outgoing === undefined ? platform.nowMs() + timeoutMs : Infinity,
      tried: [],
      failures: [],
      remedy: "",
      isUncertain: false,
    };
    call.signal?.throwIfAborted();
    this.#budget.pay();
    for (let attempt = 0; ; attempt++) {
      const node = pool.pick(call.owners ?? [], running.tried, platform.nowMs());
      try {
        return await this.#attempt(running, node, attempt, read);
      } catch (thrown) {
        await this.#afterFailure(running, node, attempt, thrown);
      }
    }
  }

  /**
   * Returns after the backoff if another attempt may follow. Otherwise it throws the error for the
   * caller.
   */
  async #afterFailure(
    running: Running,
    node: PoolNode,
    attempt: number,
    thrown: unknown,
  ): Promise<void> {
    const { platform, pool, retries, isRetryingProblems } = this.options;
    const { call, tried, outgoing } = running;
    // The caller's own reason, as it is.
    if (call.signal?.aborted) throw thrown;
    const error = asRequestError(thrown, running, node.url);
    const nowMs = platform.nowMs();
    if (error.status === 0 || error.code === "shutting-down") pool.failed(node, nowMs);
    if (!tried.includes(node)) tried.push(node);
    const isRetried = error.retry !== "no" && (isRetryingProblems || error.status === 0);
    const isOver = attempt >= retries || outgoing?.isRepeatable === false;
    if (!isRetried || isOver) throw finalError(running, error);
    const pauseMs = isRetryingProblems ? this.#pauseMs(running, attempt, error) : 0;
    if (nowMs + pauseMs >= running.deadlineMs) throw finalError(running, error);
    if (isRetryingProblems && !this.#isAffordable(running, error)) throw finalError(running, error);
    if (error.retry === "safe-with-idempotency-key") running.isUncertain = call.isWrite;
    if (pauseMs > 0) await sleep(platform, pauseMs, call.signal);
  }

  /**
   * Failover from a silent node to a healthy one is bounded by the bad marks, and a dead node must
   * not fail requests.
   */
  #isAffordable({ tried }: Running, error: RequestError): boolean {
    const { platform, pool } = this.options;
    const nowMs = platform.nowMs();
    return (error.status === 0 && pool.hasFresh(tried, nowMs)) || this.#budget.take(nowMs);
  }

  #pauseMs({ tried }: Running, attempt: number, error: RequestError): number {
    const { platform, pool } = this.options;
    const isElsewhere = pool.hasFresh(tried, platform.nowMs());
    // There was no response and another node is available, so a pause would not help.
    if (isElsewhere && error.status === 0) return 0;
    const jitterMs = platform.random() * Math.min(PAUSE_MS_MIN * 2 ** attempt, PAUSE_MS_MAX);
    return isElsewhere ? jitterMs : Math.max(jitterMs, error.retryAfterMs);
  }

  async #attempt<Answer>(
    running: Running,
    node: PoolNode,
    attempt: number,
    read: (response: Response) => Answer | Promise<Answer>,
  ): Promise<Answer> {
    const { platform, pool } = this.options;
    const { request, call, outgoing } = running;
    const budgetMs = this.#budgetMs(running, attempt);
    const exchange = async (signal: AbortSignal | undefined): Promise<Answer> => {
      const init = requestInit(request, this.#headers(running, attempt, budgetMs), signal);
      const sender = outgoing ?? platform;
      const response = checkedAnswer(
        await sender.send(addressOf(node.url, request), init),
        node.url,
      );
      pool.answered(node, response.headers.get("X-Node"));
      return read(response);
    };
    if (budgetMs === Infinity && call.signal === undefined) return exchange(undefined);
    const controller = new AbortController();
    const onAbort = (): void => controller.abort(call.signal!.reason);
    const stopAlarm = alarmOf(platform, budgetMs, outgoing, () =>
      controller.abort(timeoutError(running, budgetMs)),
    );
    call.signal?.addEventListener("abort", onAbort, { once: true });
    try {
      // Also ends where the platform does not listen to its signal.
      return await unlessAborted(exchange(controller.signal), controller.signal);
    } finally {
      stopAlarm();
      call.signal?.removeEventListener("abort", onAbort);
    }
  }

  #budgetMs({ deadlineMs, timeoutMs, outgoing }: Running, attempt: number): number {
    if (outgoing !== undefined) return timeoutMs;
    const leftMs = deadlineMs - this.options.platform.nowMs();
    if (deadlineMs === Infinity || attempt >= this.options.retries) return Math.max(leftMs, 1);
    return Math.max(leftMs / 2, Math.min(leftMs, ATTEMPT_MS_MIN), 1);
  }

  #headers({ call, request }: Running, attempt: number, budgetMs: number): HeaderFields {
    const { token, isTimeoutTold = false } = this.options;
    const bearer = typeof token === "function" ? token() : token;
    // A read without options may be served from the node's response cache.
    const isChosen = call.timeoutMs !== undefined || isTimeoutTold;
    const isTold = budgetMs < NODE_TIMEOUT_MS || (isChosen && budgetMs !== Infinity);
    return {
      Authorization: bearer === undefined || bearer === "" ? undefined : `Bearer ${bearer}`,
      "X-Timeout": isTold ? nodeTimeout(budgetMs) : undefined,
      "X-Attempt": attempt === 0 && request.hasNewKey === true ? "first" : undefined,
    };
  }
}

function nodeTimeout(budgetMs: number): string {
  const ownMs = Math.max(Math.floor(budgetMs - Math.min(ANSWER_MS_MAX, budgetMs / 10)), 1);
  return `${Math.min(ownMs, NODE_TIMEOUT_MS_MAX)}ms`;
}

/** Fires at the timeout, which each piece of a streamed body restarts. Returns a function that cancels it. */
function alarmOf(
  platform: Platform,
  budgetMs: number,
  outgoing: OutgoingBody | undefined,
  ring: () => void,
): () => void {
  if (budgetMs === Infinity) return () => undefined;
  let stop: () => void;
  const wait = (ms: number): void => {
    stop = platform.alarm(ms, () => {
      const leftMs = outgoing === undefined ? 0 : outgoing.movedMs + budgetMs - platform.nowMs();
      if (leftMs > 0) wait(Math.min(leftMs, budgetMs));
      else ring();
    });
  };
  wait(budgetMs);
  return () => stop();
}

function timeoutError({ request, call }: Running, budgetMs: number): RequestError {
  const detail = `Cannot ${request.method} ${request.path}: no response within ${Math.round(budgetMs)} ms`;
  return call.isWrite
    ? new RequestError("write-indeterminate", detail, { retry: "safe-with-idempotency-key" })
    : new RequestError("read-timeout", detail, { retry: "safe" });
}

/**
 * Converts a failed attempt to an error. A broken connection is reported with all the addresses
 * that were tried.
 */
function asRequestError(thrown: unknown, running: Running, url: string): RequestError {
  if (thrown instanceof RequestError) return thrown;
  if (thrown instanceof HutchError)
    return new RequestError(thrown.code, thrown.message, { status: -1, cause: thrown });
  const failure = `${url} (${reasonOf(thrown)})`;
  // A `fetch` that brings its own advice, as the command line's does, knows better.
  if (!("advice" in Object(thrown))) running.remedy ||= certificateRemedy(thrown);
  if (!running.failures.includes(failure)) running.failures.push(failure);
  const isSafe = !running.call.isWrite || (!running.isUncertain && wasNeverSent(thrown));
  return new RequestError(
    "node-unreachable",
    `Cannot reach a node: no response from ${running.failures.join(", ")}` +
      (running.remedy && `; ${running.remedy}`),
    { retry: isSafe ? "safe" : "safe-with-idempotency-key", cause: thrown },
  );
}

/** Node says "fetch failed" and keeps what happened in the cause. */
function reasonOf(thrown: unknown): string {
  const { cause } = thrown as { cause?: unknown };
  return cause instanceof Error && cause.message !== "" ? cause.message : messageOf(thrown);
}

function wasNeverSent(thrown: unknown): boolean {
  const { code, cause } = thrown as { code?: unknown; cause?: { code?: unknown } };
  if (certificateRemedy(thrown) !== "") return true;
  return NEVER_SENT.has(String(code)) || NEVER_SENT.has(String(cause?.code));
}

function finalError({ isUncertain, request }: Running, error: RequestError): RequestError {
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
