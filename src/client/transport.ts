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
 * - Each node has a queue for each kind of call (`call-queue.ts`). The default timeout of a waiting
 *   call does not run while the node responds to the calls ahead of it.
 * - `overloaded` had no effect, and is retried until the deadline. A call keeps its slot during the
 *   pause, so the slots bound the load of these retries instead of the budget.
 * - If one attempt of a write has an unknown outcome, the error says so, regardless of later
 *   attempts.
 * - A streamed body has no overall limit: the timeout of an attempt counts from its last piece.
 */

import { HutchError, messageOf } from "../base/errors.ts";
import { CallQueue, WAITING_CALLS_MAX } from "./call-queue.ts";
import { certificateRemedy } from "./certificate-errors.ts";
import { RequestError } from "./errors.ts";
import type { NodePool, PoolNode } from "./node-pool.ts";
import { shownUrl } from "./node-url.ts";
import { type Platform, sleep } from "./platform.ts";
import { RetryBudget } from "./retry-budget.ts";
import type { SessionLane } from "./session.ts";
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
const NEVER_SENT =
  /^(?:E(?:CONNREFUSED|NOTFOUND|AI_AGAIN|NOENT|ACCES)|ConnectionRefused|FailedToOpenSocket)$/;
/** The default limit on the reads, and on the writes, that are in flight to one node ... */
export const CONCURRENCY_DEFAULT: number = 128;
/** ... and to all nodes together, which bounds the connections to a large cluster. */
const CONCURRENCY_TOTAL = 2048;
/** The share of that limit for each kind of call. A node takes 16 uploads and 4 deletions by prefix at once. */
const SHARES: Readonly<Record<CallKind, number>> = {
  read: 1,
  write: 1,
  lease: 1,
  upload: 1 / 8,
  job: 1 / 32,
};
/** A call without a deadline retries `overloaded` this often, with pauses of about a second. */
const OVERLOADS_MAX = 60;

export type CallKind = "read" | "write" | "lease" | "upload" | "job";

export interface TransportOptions {
  readonly platform: Platform;
  readonly pool: NodePool;
  /** Attempts after the first one. */
  readonly retries: number;
  /** If false, only attempts without a response are retried, and without pauses. */
  readonly isRetryingProblems: boolean;
  /** Whether attempts that get `overloaded` are retried beyond `retries`. */
  readonly isPatient?: boolean;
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

export interface TransportCall {
  readonly isWrite: boolean;
  /** Node ids, best first. */
  readonly owners?: readonly string[];
  readonly timeoutMs?: number | undefined;
  readonly signal?: AbortSignal | undefined;
  /** Selects the node's queue. Default: by `isWrite` and the body. */
  readonly kind?: CallKind | undefined;
  readonly lane?: SessionLane | undefined;
  /** The response is about one key, and is read whole. */
  readonly isSmall?: boolean;
}

type Cancel = (reason: unknown) => void;

interface Running {
  readonly request: WireRequest;
  readonly call: TransportCall;
  /** The request's body, if it is streamed. */
  readonly outgoing: OutgoingBody | undefined;
  /** For the whole call, or for each silence of an outgoing body; `Infinity` for none. */
  readonly timeoutMs: number;
  /** Whether the caller chose `timeoutMs`. */
  readonly isChosen: boolean;
  deadlineMs: number;
  /** The failed attempts, and those of them that do not count as retries. */
  failedCount: number;
  overloadCount: number;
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
  /** The latest `movedMs` of all queues. The request that holds a session's lane may wait in any of them. */
  #movedMs = -Infinity;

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
      isChosen: call.timeoutMs !== undefined || this.options.isTimeoutTold === true,
      failedCount: 0,
      overloadCount: 0,
      deadlineMs: outgoing === undefined ? platform.nowMs() + timeoutMs : Infinity,
      tried: [],
      failures: [],
      remedy: "",
      isUncertain: false,
    };
    call.signal?.throwIfAborted();
    this.#budget.pay();
    const lane = call.lane?.queue;
    if (lane?.enter(1) === false) await this.#wait(running, lane);
    const kind = call.kind ?? (outgoing !== undefined ? "upload" : call.isWrite ? "write" : "read");
    try {
      for (;;) {
        const node = pool.pick(call.owners ?? [], running.tried, platform.nowMs());
        const queue = (node.queues[kind] ??= new CallQueue());
        const isWaiting = !queue.enter(this.#runningMax(kind));
        if (isWaiting) await this.#wait(running, queue, node);
        try {
          // The node may have failed during the wait.
          const nowMs = isWaiting ? platform.nowMs() : Infinity;
          if (node.badUntilMs > nowMs && pool.hasFresh(running.tried, nowMs)) continue;
          const answer = await this.#attempt(running, node, read);
          this.#moved(queue);
          return answer;
        } catch (thrown) {
          await this.#afterFailure(running, node, queue, thrown);
        } finally {
          queue.leave();
        }
      }
    } finally {
      lane?.leave();
    }
  }

  #runningMax(kind: CallKind): number {
    const { pool, concurrency } = this.options;
    return (
      SHARES[kind] * (concurrency ?? Math.min(CONCURRENCY_DEFAULT, CONCURRENCY_TOTAL / pool.size))
    );
  }

  #moved(queue: CallQueue): void {
    this.#movedMs = queue.movedMs = this.options.platform.nowMs();
  }

  /** Resolves when the call has a slot of the queue. If it throws, the call has none. */
  async #wait(running: Running, queue: CallQueue, node?: PoolNode): Promise<void> {
    const { platform } = this.options;
    const { outgoing, isChosen, timeoutMs } = running;
    const sinceMs = platform.nowMs();
    const leftMs = Math.min(running.deadlineMs - sinceMs, timeoutMs);
    const deadlineMs = (): number => {
      // The uploads ahead may take any time, so an upload waits for as long as its node has not failed.
      if (outgoing !== undefined && !node?.badMs) return Infinity;
      const movedMs = node === undefined ? this.#movedMs : queue.movedMs;
      return leftMs + (isChosen ? sinceMs : Math.max(sinceMs, movedMs));
    };
    const late = (): RequestError => finalError(running, notSentError(running, node));
    if (queue.waitingCount >= WAITING_CALLS_MAX) throw late();
    await this.#within<void>(running, leftMs, deadlineMs, late, (resolve) =>
      queue.wait(resolve, running.failedCount > 0),
    );
    if (outgoing !== undefined) return;
    running.deadlineMs = deadlineMs();
    if (platform.nowMs() < running.deadlineMs) return;
    queue.leave();
    throw late();
  }

  /**
   * Runs `work` until it settles, the call's signal aborts, or the deadline has passed.
   *
   * @param stepMs the longest time between two looks at the deadline, which may move
   * @param work returns a function that cancels it
   */
  #within<Result>(
    { call: { signal } }: Running,
    stepMs: number,
    deadlineMs: () => number,
    late: () => RequestError,
    work: (resolve: (result: Result) => void, reject: (reason: unknown) => void) => Cancel,
  ): Promise<Result> {
    const { platform } = this.options;
    return new Promise((resolve, reject) => {
      signal?.throwIfAborted();
      let stopAlarm: (() => void) | undefined;
      const ending =
        <Value>(settle: (value: Value) => void) =>
        (value: Value): void => {
          stopAlarm?.();
          signal?.removeEventListener("abort", onAbort);
          settle(value);
        };
      const giveUp = (reason: unknown): void => {
        ending(reject)(reason);
        cancel(reason);
      };
      const onAbort = (): void => giveUp(signal!.reason);
      const look = (): void => {
        const leftMs = deadlineMs() - platform.nowMs();
        if (leftMs > 0) stopAlarm = platform.alarm(Math.min(leftMs, stepMs), look);
        else giveUp(late());
      };
      const cancel = work(ending(resolve), ending(reject));
      if (stepMs < Infinity) stopAlarm = platform.alarm(stepMs, look);
      signal?.addEventListener("abort", onAbort);
    });
  }

  /**
   * Returns after the backoff if another attempt may follow. Otherwise it throws the error for the
   * caller.
   */
  async #afterFailure(
    running: Running,
    node: PoolNode,
    queue: CallQueue,
    thrown: unknown,
  ): Promise<void> {
    const { platform, pool, isRetryingProblems, isPatient } = this.options;
    const { call, tried, outgoing } = running;
    // The caller's own reason, as it is.
    if (call.signal?.aborted) throw thrown;
    const error = asRequestError(thrown, running, node.url);
    const nowMs = platform.nowMs();
    if (error.status === 0 || error.code === "shutting-down") pool.failed(node, nowMs);
    if (!tried.includes(node)) tried.push(node);
    const isOverload = error.code === "overloaded" && error.retry === "safe";
    const isFree = isOverload && isPatient === true && running.overloadCount < OVERLOADS_MAX;
    // A node refuses a job for as long as the jobs ahead run, which is no failure.
    const isBehindJobs = isFree && call.kind === "job" && !running.isChosen;
    if (isBehindJobs) running.deadlineMs = nowMs + running.timeoutMs;
    // A proxy may respond with 5xx for a node that is silent.
    if (isBehindJobs || (error.status > 0 && error.status < 500)) this.#moved(queue);
    const isRetried = error.retry !== "no" && (isRetryingProblems || error.status === 0);
    const isOver = (!isFree && this.#isLast(running)) || outgoing?.isRepeatable === false;
    if (!isRetried || isOver) throw finalError(running, error);
    const pauseMs = isRetryingProblems ? this.#pauseMs(running, error) : 0;
    if (nowMs + pauseMs >= running.deadlineMs) throw finalError(running, error);
    if (isRetryingProblems && !isFree && !this.#isAffordable(running, error))
      throw finalError(running, error);
    running.failedCount++;
    if (isFree) running.overloadCount++;
    if (error.retry === "safe-with-idempotency-key") running.isUncertain = call.isWrite;
    if (pauseMs > 0) await sleep(platform, pauseMs, call.signal);
  }

  #isLast({ failedCount, overloadCount }: Running): boolean {
    return failedCount - overloadCount >= this.options.retries;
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

  #pauseMs({ tried, failedCount }: Running, error: RequestError): number {
    const { platform, pool } = this.options;
    const isElsewhere = pool.hasFresh(tried, platform.nowMs());
    // There was no response and another node is available, so a pause would not help.
    if (isElsewhere && error.status === 0) return 0;
    const jitterMs = platform.random() * Math.min(PAUSE_MS_MIN * 2 ** failedCount, PAUSE_MS_MAX);
    return isElsewhere ? jitterMs : Math.max(jitterMs, error.retryAfterMs);
  }

  #attempt<Answer>(
    running: Running,
    node: PoolNode,
    read: (response: Response) => Answer | Promise<Answer>,
  ): Promise<Answer> {
    const { platform, pool } = this.options;
    const { request, call, outgoing } = running;
    const budgetMs = this.#budgetMs(running);
    let cancel: Cancel | undefined;
    const send = (init: RequestInit): Promise<Response> => {
      if (budgetMs !== Infinity || call.signal !== undefined) {
        const controller = new AbortController();
        cancel = (reason) => controller.abort(reason);
        init.signal = controller.signal;
      }
      return (outgoing ?? platform).send(addressOf(node.url, request), init);
    };
    const exchange = async (): Promise<Answer> => {
      const init = requestInit(request, this.#headers(running, budgetMs));
      const small = call.isSmall
        ? platform.sendSmall?.(node.url, request.path, init, (own) => (cancel = own))
        : undefined;
      const response = checkedAnswer(await (small ?? send(init)), node.url);
      pool.answered(node, response.headers.get("X-Node"));
      if (call.lane) call.lane.token = response.headers.get("X-Session") ?? call.lane.token;
      return read(response);
    };
    // Each piece of a streamed body restarts the timeout.
    const deadlineMs = (): number => (outgoing?.movedMs ?? -Infinity) + budgetMs;
    const late = (): RequestError => timeoutError(running, budgetMs);
    return this.#within(running, budgetMs, deadlineMs, late, (resolve, reject) => {
      exchange().then(resolve, reject);
      return (reason) => cancel?.(reason);
    });
  }

  #budgetMs(running: Running): number {
    if (running.outgoing !== undefined) return running.timeoutMs;
    const leftMs = running.deadlineMs - this.options.platform.nowMs();
    if (this.#isLast(running)) return Math.max(leftMs, 1);
    return Math.max(leftMs / 2, Math.min(leftMs, ATTEMPT_MS_MIN), 1);
  }

  /** The token of the next attempt; "" for none. */
  get token(): string {
    const { token = "" } = this.options;
    return (typeof token === "function" ? token() : token) ?? "";
  }

  #headers({ call, request, isChosen, failedCount }: Running, budgetMs: number): HeaderFields {
    const { token } = this;
    // A read without options may be served from the node's response cache.
    const isTold = budgetMs < NODE_TIMEOUT_MS || (isChosen && budgetMs !== Infinity);
    return {
      Authorization: token && `Bearer ${token}`,
      "X-Timeout": isTold ? nodeTimeout(budgetMs) : undefined,
      "X-Attempt": failedCount === 0 && request.hasNewKey === true ? "first" : undefined,
      "X-Session": call.lane?.token,
    };
  }
}

function nodeTimeout(budgetMs: number): string {
  const ownMs = Math.max(Math.floor(budgetMs - Math.min(ANSWER_MS_MAX, budgetMs / 10)), 1);
  return `${Math.min(ownMs, NODE_TIMEOUT_MS_MAX)}ms`;
}

function notSentError({ request }: Running, node: PoolNode | undefined): RequestError {
  return new RequestError(
    node?.badMs ? "node-unreachable" : "overloaded",
    `Cannot ${request.method} ${request.path}: it was not sent, because the calls ahead of it did not end in time`,
    { retry: "safe" },
  );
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
  const failure = `${shownUrl(url)} (${reasonOf(thrown)})`;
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
  const { cause, code } = thrown as { cause?: unknown; code?: unknown };
  return (cause instanceof Error && cause.message) || messageOf(thrown) || String(code);
}

function wasNeverSent(thrown: unknown): boolean {
  const { code, cause } = thrown as { code?: unknown; cause?: { code?: unknown } };
  if (certificateRemedy(thrown) !== "") return true;
  return NEVER_SENT.test(String(code)) || NEVER_SENT.test(String(cause?.code));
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
