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
 * - Time in which the event loop is blocked does not count (`call-clock.ts`).
 * - Each node has a queue for each kind of call (`call-queue.ts`). The default timeout of a waiting
 *   call does not run while the node responds to the calls ahead of it.
 * - `overloaded` had no effect, and is retried until the deadline. A call keeps its slot during the
 *   pause, so the slots bound the load of these retries instead of the budget.
 * - If one attempt of a write has an unknown outcome, the error says so, regardless of later
 *   attempts.
 * - A streamed body has no overall limit: the timeout of an attempt counts from its last piece.
 */

import { Attempts, type Reader } from "./attempts.ts";
import { CallClock } from "./call-clock.ts";
import { CallQueue, WAITING_CALLS_MAX } from "./call-queue.ts";
import type { RequestError } from "./errors.ts";
import type { PoolNode } from "./node-pool.ts";
import { sleep } from "./platform.ts";
import { RetryBudget } from "./retry-budget.ts";
import {
  type CallKind,
  type Running,
  type TransportCall,
  asRequestError,
  finalError,
  notSentError,
  wasNeverSent,
  type TransportOptions,
} from "./running-call.ts";
import { type WireRequest, isOutgoing } from "./wire.ts";

const PAUSE_MS_MIN = 50;
const PAUSE_MS_MAX = 2000;
/** An attempt is given at least this, as long as the call has it. */
const ATTEMPT_MS_MIN = 50;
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
/** A waiting call checks its queue this often, and at each quarter of its timeout. */
const WAIT_STEP_MS_MAX = 2500;
/** An upload begins with shorter steps, because it may turn out to be short. */
const UPLOAD_STEP_MS = 50;

export class Transport {
  readonly options: TransportOptions;
  readonly attempts: Attempts;
  readonly #budget: RetryBudget;
  /** The latest `movedMs` of all queues. The request that holds a session's lane may wait in any of them. */
  #movedMs = -Infinity;

  constructor(options: TransportOptions) {
    this.options = options;
    this.attempts = new Attempts(options);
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
    read: Reader<Answer>,
  ): Promise<Answer> {
    const { platform, pool, timeoutMs: timeoutMsDefault } = this.options;
    const timeoutMs = (call.timeoutMs ?? timeoutMsDefault) || Infinity;
    const outgoing = isOutgoing(request.body) ? request.body : undefined;
    const running: Running = {
      request,
      call,
      clock: new CallClock(platform, call.signal),
      outgoing,
      timeoutMs,
      isChosen: call.timeoutMs !== undefined || this.options.isTimeoutTold === true,
      attemptMs: 0,
      failedCount: 0,
      overloadCount: 0,
      deadlineMs: outgoing === undefined ? timeoutMs - (call.turn?.spentMs ?? 0) : Infinity,
      tried: [],
      failures: [],
      remedy: "",
      isHurried: false,
      isUncertain: false,
    };
    call.signal?.throwIfAborted();
    this.#budget.pay();
    const lane = call.lane?.queue;
    if (lane?.enter(1) === false) await this.#wait(running, lane);
    const kind = call.kind ?? outgoing?.kind ?? (call.isWrite ? "write" : "read");
    try {
      for (;;) {
        const node = pool.pick(call.owners ?? [], running.tried, platform.nowMs());
        const queue = (node.queues[kind] ??= new CallQueue());
        const isWaiting = !queue.enter(this.#runningMax(kind));
        if (isWaiting) await this.#wait(running, queue, node);
        try {
          // The node may have failed during the wait.
          if (isWaiting && node.health.state !== "up" && pool.hasFresh(running.tried)) continue;
          if (outgoing) queue.bodies.add(outgoing);
          running.attemptMs = this.#budgetMs(running);
          const answer = await this.attempts.run(running, node, read);
          this.#moved(running, queue);
          return answer;
        } catch (thrown) {
          await this.#afterFailure(running, node, queue, thrown);
        } finally {
          if (outgoing) queue.bodies.delete(outgoing);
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

  #moved({ call }: Running, queue: CallQueue): void {
    this.#movedMs = queue.movedMs = this.options.platform.nowMs();
    call.turn?.moved();
  }

  /** Resolves when the call has a slot of the queue. If it throws, the call has none. */
  async #wait(running: Running, queue: CallQueue, node?: PoolNode): Promise<void> {
    const { platform, pool, concurrency } = this.options;
    const { call, clock, outgoing, isChosen, timeoutMs } = running;
    const hasFixedDeadline = isChosen && outgoing === undefined;
    const mayExceed = hasFixedDeadline && node && concurrency === undefined && call.kind !== "job";
    const movedMs = (): number => {
      // The uploads ahead may take any time, so an upload waits for as long as its node has not failed.
      if (outgoing !== undefined && node?.health.state !== "down") return platform.nowMs();
      return hasFixedDeadline ? -Infinity : node === undefined ? this.#movedMs : queue.movedMs;
    };
    const limitMs = Math.min(running.deadlineMs - clock.spentMs, timeoutMs);
    const idleMs = clock.idleTime(movedMs);
    if (queue.waitingCount >= WAITING_CALLS_MAX) throw notSentError(running, node);
    await clock.wait<void>((resolve) => {
      const cancel = queue.wait(resolve, running.failedCount > 0);
      const check = (): number => {
        const ms = idleMs();
        if (ms >= limitMs) throw notSentError(running, node);
        // The default limit must not make a call miss a timeout that its caller has chosen.
        running.isHurried = mayExceed === true && ms >= limitMs / 4;
        const mustPass = running.isHurried || (node && outgoing?.mustPass?.(queue.bodies));
        if (mustPass && queue.enter(CONCURRENCY_TOTAL / pool.size)) {
          cancel();
          resolve();
        }
        call.turn?.moved(movedMs());
        return Math.min(
          limitMs - ms,
          limitMs / 4,
          WAIT_STEP_MS_MAX,
          outgoing ? UPLOAD_STEP_MS + clock.spentMs / 4 : Infinity,
        );
      };
      return { check, cancel };
    });
    call.turn?.moved(movedMs());
    if (outgoing !== undefined) return;
    running.deadlineMs = clock.spentMs + limitMs - idleMs();
    if (clock.spentMs < running.deadlineMs) return;
    queue.leave();
    throw notSentError(running, node);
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
    const { platform, isRetryingProblems, isPatient } = this.options;
    const { call, clock, tried, outgoing } = running;
    // The caller's own reason, as it is.
    if (call.signal?.aborted) throw thrown;
    const error = asRequestError(thrown, running, node.url);
    if (isNodeAtFault(running, error)) node.health.failed(platform.nowMs());
    if (!tried.includes(node)) tried.push(node);
    const isOverload = error.code === "overloaded" && error.retry === "safe";
    const isFree = isOverload && isPatient === true && running.overloadCount < OVERLOADS_MAX;
    // A node refuses a job for as long as the jobs ahead run, which is no failure.
    const isBehindJobs = isFree && call.kind === "job" && !running.isChosen;
    if (isBehindJobs) running.deadlineMs = clock.spentMs + running.timeoutMs;
    // A proxy may respond with 5xx for a node that is silent.
    if (isBehindJobs || (error.status > 0 && error.status < 500)) this.#moved(running, queue);
    const isRetried = error.retry !== "no" && (isRetryingProblems || error.status === 0);
    const isOver = (!isFree && this.#isLast(running)) || outgoing?.isRepeatable === false;
    if (!isRetried || isOver) throw finalError(running, error);
    const pauseMs = isRetryingProblems ? this.#pauseMs(running, error) : 0;
    if (clock.spentMs + pauseMs >= running.deadlineMs) throw finalError(running, error);
    if (isRetryingProblems && !isFree && !this.#isAffordable(running, error))
      throw finalError(running, error);
    running.failedCount++;
    if (isFree) running.overloadCount++;
    if (error.retry === "safe-with-idempotency-key") running.isUncertain = call.isWrite;
    if (pauseMs > 0) await sleep(platform, pauseMs, call.signal);
    clock.spentMs += pauseMs;
  }

  #isLast({ failedCount, overloadCount }: Running): boolean {
    return failedCount - overloadCount >= this.options.retries;
  }

  /**
   * Two kinds of retry are free. A failover is bounded by the health of the nodes, and a dead node must not fail
   * calls. A proxy may close any number of idle connections at once, and each call meets that only once.
   */
  #isAffordable({ tried, failedCount }: Running, { status, cause }: RequestError): boolean {
    const { platform, pool } = this.options;
    const wasClosed = status === 408 || (status === 0 && cause && !wasNeverSent(cause));
    if ((wasClosed && failedCount === 0) || (status === 0 && pool.hasFresh(tried))) return true;
    return this.#budget.take(platform.nowMs());
  }

  #pauseMs({ tried, failedCount }: Running, error: RequestError): number {
    const { platform, pool } = this.options;
    const isElsewhere = pool.hasFresh(tried);
    // There was no response and another node is available, so a pause would not help.
    if (isElsewhere && error.status === 0) return 0;
    const jitterMs = platform.random() * Math.min(PAUSE_MS_MIN * 2 ** failedCount, PAUSE_MS_MAX);
    return isElsewhere ? jitterMs : Math.max(jitterMs, error.retryAfterMs);
  }

  #budgetMs(running: Running): number {
    if (running.outgoing !== undefined) return running.timeoutMs;
    const leftMs = running.deadlineMs - running.clock.spentMs;
    if (this.#isLast(running) || running.isHurried) return Math.max(leftMs, 1);
    return Math.max(leftMs / 2, Math.min(leftMs, ATTEMPT_MS_MIN), 1);
  }
}

/** A call that has spent most of its time in the client's queues has left the node too little to judge it by. */
function isNodeAtFault({ attemptMs, timeoutMs }: Running, error: RequestError): boolean {
  if (error.status !== 0) return error.code === "shutting-down";
  return error.code === "node-unreachable" || (error.retry !== "no" && attemptMs >= timeoutMs / 4);
}
