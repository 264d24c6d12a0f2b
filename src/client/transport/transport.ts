/**
 * One call: attempts on one node after the other until one responds, or trying again cannot help or
 * is not safe, or time is up.
 *
 *   attempt -> response                  done
 *           -> problem, or no response   `retry-policy.ts` decides whether another attempt follows, and when
 *
 * - Retrying is safe: reads change nothing, writes carry an `Idempotency-Key`, under which all
 *   attempts are one write. Nodes forget that key, so no retry begins after `RETRY_MS_MAX`. A cache
 *   ignores it, so only an overwrite is repeated there (`recognition.ts`).
 * - Retries have a budget (`retry-budget.ts`): a cluster in trouble is not given several times its
 *   load.
 * - One deadline covers all. An attempt gets half of what is left, the last one all of it, so that
 *   a node that hangs leaves time for another.
 * - The default timeout counts silence: it restarts while the call or those ahead move (`node-progress.ts`).
 * - Time in which the event loop is blocked does not count (`call-clock.ts`).
 * - Each node has a queue for each kind of call (`call-queue.ts`). The default timeout of a waiting
 *   call does not run while the node responds to the calls ahead of it.
 * - A call keeps its slot during a pause, so the slots bound the load of the retries that are free.
 * - The calls of a tenant begin in queues of its own. One that pauses gives up its slot there, and is retried from
 *   queues that all tenants share. So it holds up no new call, and more tenants do not raise the rate of retries.
 * - A new call of a tenant waits for the `Retry-After` of its last HTTP 429, which spares the nodes its refusal.
 * - If one attempt of a write has an unknown outcome, the error says so, regardless of later
 *   attempts.
 * - Only one of several linked clusters knows the marker of a watch. So `too-old` is thrown only after the other given
 *   addresses have refused or failed too.
 * - A streamed body has no overall limit: the timeout of an attempt counts from its last piece.
 */

import { utf8 } from "../../base/bytes.ts";
import { isLastAttempt, nextAttempt } from "./retry-policy.ts";
import { Attempts, BODY_BYTES_MAX, type Reader } from "./attempts.ts";
import { CallClock } from "./call-clock.ts";
import type { RequestError } from "../values/errors.ts";
import type { PoolNode } from "./node-pool.ts";
import { CallQueue, WAITING_CALLS_MAX } from "./call-queue.ts";
import { endsPrerender } from "../platform/next-render.ts";
import { sleep } from "../platform/platform.ts";
import { type Outages, noteOutage, outagesOf } from "./outages.ts";
import {
  type CallKind,
  type Running,
  type TransportCall,
  asRequestError,
  finalError,
  notSentError,
  failureOf,
  tooLateError,
  withRefusal,
  type TransportOptions,
} from "./running-call.ts";
import { SHORT_BODY_BYTES } from "../wire/long-body.ts";
import { type WireRequest, isOutgoing } from "../wire/wire.ts";
import { Recognition, changesOf, unrecognisedError } from "./recognition.ts";
import { RetryBudget } from "./retry-budget.ts";

export const TIMEOUT_MS_DEFAULT: number = 10_000;
export const RETRIES_DEFAULT: number = 3;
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
  long: 2,
};
/** All nodes share the client's line, so they also share this many bytes of bodies in flight. */
const BODY_BYTES_TOTAL = 2 * BODY_BYTES_MAX;
/** Nodes keep an idempotency key for ten minutes, and the retry needs time to arrive. */
export const RETRY_MS_MAX: number = 9 * 60_000;
/** A waiting call checks its queue this often, and at each quarter of its timeout. */
const WAIT_STEP_MS_MAX = 2500;
/** An upload begins with shorter steps, because it may turn out to be short. */
const UPLOAD_STEP_MS = 50;

export class Transport {
  declare readonly options: TransportOptions;
  declare readonly attempts: Attempts;
  declare readonly recognition: Recognition;
  readonly #budget: RetryBudget;
  readonly #outages: Outages;
  /** The latest `movedMs` of all queues. The request that holds a session's lane may wait in any of them. */
  #movedMs = -Infinity;

  constructor(options: TransportOptions) {
    this.options = options;
    this.recognition = new Recognition(options.platform, this.run.bind(this));
    this.attempts = new Attempts(options, this.recognition);
    this.#outages = outagesOf(options.platform);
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
    const { platform, pool } = this.options;
    const running = runningOf(request, call, this.options);
    const { outgoing, bodyBytes } = running;
    call.signal?.throwIfAborted();
    if (this.options.addressCheck?.isInDoubt) await this.#checkAddresses(running);
    this.#budget.pay();
    const lane = call.lane?.queue;
    if (lane?.enter(1) === false) await this.#wait(running, lane);
    const kind = call.kind ?? outgoing?.kind ?? (call.isWrite ? "write" : "read");
    try {
      for (let pauseMs = firstPauseMs(running); ;) {
        if (pauseMs > 0) await sleep(platform, pauseMs, call.signal);
        pauseMs = 0;
        const node = pool.pick(call.owners ?? [], running.tried, platform.nowMs());
        const queue = queueOf(running, node, kind);
        const isWaiting = !queue.enter(this.#runningMax(kind), bodyBytes, this.#bytesMax);
        if (isWaiting) await this.#wait(running, queue, node);
        if (isTooLate(running, platform.nowMs())) {
          queue.leave(bodyBytes);
          throw tooLateError(running);
        }
        try {
          // The node may have failed during the wait.
          if (isWaiting && node.health.state !== "up" && pool.hasFresh(running.tried)) continue;
          if (outgoing) queue.bodies.add(outgoing);
          running.attemptMs = this.#budgetMs(running);
          if (!running.isUncertain) running.sentMs = platform.nowMs();
          const answer = await this.attempts.run(running, node, read, (idleMs) => {
            extendDeadline(running, idleMs);
            this.#moved(running, queue, idleMs);
          });
          this.#moved(running, queue);
          this.#endOutages(running, node);
          return answer;
        } catch (thrown) {
          pauseMs = await this.#afterFailure(running, node, queue, thrown);
        } finally {
          if (outgoing) queue.bodies.delete(outgoing);
          queue.leave(bodyBytes);
        }
      }
    } finally {
      lane?.leave();
    }
  }

  /** The wait leaves the call at least half of its time. */
  async #checkAddresses({ request, call, clock, timeoutMs }: Running): Promise<void> {
    const { platform, addressCheck } = this.options;
    const [startMs, token] = [platform.nowMs(), (): string => this.attempts.token];
    await addressCheck?.admit(request, token, timeoutMs / 4, call.signal);
    clock.spentMs += Math.min(platform.nowMs() - startMs, timeoutMs / 2);
  }

  #runningMax(kind: CallKind): number {
    const { pool, concurrency } = this.options;
    return (
      SHARES[kind] * (concurrency ?? Math.min(CONCURRENCY_DEFAULT, CONCURRENCY_TOTAL / pool.size))
    );
  }

  /** A higher `concurrency` raises it in proportion. */
  get #bytesMax(): number {
    const { pool, concurrency = 0 } = this.options;
    const bytes = Math.min(BODY_BYTES_MAX, BODY_BYTES_TOTAL / pool.size);
    return bytes * Math.max(1, concurrency / CONCURRENCY_DEFAULT);
  }

  #moved({ call }: Running, queue: CallQueue, idleMs = 0): void {
    const atMs = this.options.platform.nowMs() - idleMs;
    queue.movedMs = Math.max(queue.movedMs, atMs);
    this.#movedMs = Math.max(this.#movedMs, atMs);
    call.turn?.moved(atMs);
  }

  /** Resolves when the call has a slot of the queue. If it throws, the call has none. */
  async #wait(running: Running, queue: CallQueue, node?: PoolNode): Promise<void> {
    const { platform, pool, concurrency } = this.options;
    const { call, clock, outgoing, isChosen, timeoutMs } = running;
    const hasFixedDeadline = isChosen && !outgoing;
    const mayExceed = hasFixedDeadline && node !== undefined && call.kind !== "job";
    // A session's lane counts no bytes.
    const bytes = node ? running.bodyBytes : 0;
    const movedMs = (): number => {
      // The uploads ahead may take any time, so an upload waits for as long as its node has not failed.
      if (outgoing && node?.health.state !== "down") return platform.nowMs();
      // Retries go ahead of each other, so the progress of the queue is not that of this call.
      return hasFixedDeadline || running.pausedFor
        ? -Infinity
        : node
          ? queue.movedMs
          : this.#movedMs;
    };
    const limitMs = Math.min(running.deadlineMs - clock.spentMs, timeoutMs);
    const idleMs = clock.idleTime(movedMs);
    if (queue.waitingCount >= WAITING_CALLS_MAX) throw notSentError(running, node);
    await clock.wait<void>((resolve) => {
      const cancel = queue.wait(resolve, running.failedCount > 0, bytes);
      const check = (): number => {
        const ms = idleMs();
        if (ms >= limitMs) throw notSentError(running, node);
        // The default limits must not make a call miss a timeout that its caller has chosen.
        const isLate = mayExceed && ms >= limitMs / 4;
        running.isHurried = isLate && concurrency === undefined;
        const mustPass = running.isHurried || (node && outgoing?.mustPass?.(queue.bodies));
        // A chosen `concurrency` still holds then, and only the limit on bytes ends.
        const runningMax = mustPass ? CONCURRENCY_TOTAL / pool.size : isLate ? concurrency : 0;
        if (queue.pass(runningMax ?? 0, bytes)) {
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
    if (outgoing) return;
    running.deadlineMs = clock.spentMs + limitMs - idleMs();
    if (clock.spentMs < running.deadlineMs) return;
    queue.leave(bytes);
    throw notSentError(running, node);
  }

  /**
   * Returns after the backoff if another attempt may follow. Otherwise it throws the error for the
   * caller. A call that changes its queue returns at once, with the pause that it has to make without a slot.
   */
  async #afterFailure(
    running: Running,
    node: PoolNode,
    queue: CallQueue,
    thrown: unknown,
  ): Promise<number> {
    const { platform, pool } = this.options;
    const { call, clock, tried, outgoing } = running;
    // The caller's own reason, as it is.
    if (call.signal?.aborted || endsPrerender(thrown)) throw thrown;
    const error = withRefusal(running, asRequestError(thrown, running, node.url));
    if (call.hasFallback && error.code === "unavailable") throw finalError(running, error);
    const failure = failureOf(error, call.isWrite);
    const nowMs = platform.nowMs();
    if (failure.kind !== "no-descriptor" && isNodeAtFault(running, error))
      node.health.failed(nowMs);
    // A node refuses calls for some seconds before it knows that it is cut off.
    if (call.isSmall && error.code === "unavailable") pool.stalled(node, nowMs, nowMs);
    if (!tried.includes(node)) tried.push(node);
    if (error.code === "too-old" && running.request.path.startsWith("/v1/watch")) {
      running.tooOld = error;
      if (pool.nodes.some((other) => other.isGiven && !tried.includes(other))) return 0;
    }
    if (failure.kind === "away") this.#noteOutage(running, node, error);
    // A node refuses a job for as long as the jobs ahead run, which is no failure.
    const isBehindJobs = failure.kind === "overloaded" && call.kind === "job" && !running.isChosen;
    if (isBehindJobs) running.deadlineMs = clock.spentMs + running.timeoutMs;
    // A node may refuse a long response for as long as it sends others.
    extendDeadline(running, nowMs - node.progress.receivedMs);
    // A proxy may respond with 5xx for a node that is silent.
    if (isBehindJobs || (error.status > 0 && error.status < 500)) this.#moved(running, queue);
    const state = {
      ...running,
      leftMs: running.deadlineMs - clock.spentMs,
      isRepeatable: outgoing?.isRepeatable !== false && !running.request.isOnce,
      hasFreshNode: pool.hasFresh(tried),
      hasLiveNode: tried.some(({ health }) => health.state === "up"),
      outageMs: outageMsOf(running, nowMs),
      downMs: node.health.downMs(nowMs),
      random: platform.random(),
    };
    const next = nextAttempt(failure, state, this.options);
    const isLimited = error.status === 429;
    const isAllowed =
      (isLimited ? call.tenant?.takeLimitedRetry(error.retryAfterMs) : undefined) ??
      (next?.countsAs !== "budgeted-retry" || this.#budget.take(nowMs));
    if (!next || !isAllowed) throw running.tooOld ?? finalError(running, error);
    running.failedCount++;
    if (next.countsAs === "overload") running.overloadCount++;
    if (next.countsAs === "wait") running.waitCount++;
    if (error.retry === "safe-with-idempotency-key" && call.isWrite && !running.isUncertain) {
      running.isUncertain = true;
      await this.#expectRecognised(running, error);
    }
    if (running.isUncertain) running.request.onUncertain?.(error);
    return this.#pause(running, next.pauseMs, isLimited || failure.kind === "overloaded");
  }

  /** Returns the part of the pause that is left. */
  async #pause(running: Running, pauseMs: number, isRefused: boolean): Promise<number> {
    const { call, clock, pausedFor } = running;
    if (pauseMs === 0) return 0;
    clock.spentMs += pauseMs;
    if (call.tenant) running.pausedFor = isRefused ? "refusal" : "failure";
    if (running.pausedFor !== pausedFor) return pauseMs;
    await sleep(this.options.platform, pauseMs, call.signal);
    return 0;
  }

  /** Throws if a repeat may apply the write twice. The question takes at most half of the time that is left. */
  async #expectRecognised(running: Running, error: RequestError): Promise<void> {
    const { request, call, clock, deadlineMs } = running;
    const changes = changesOf(request);
    const startMs = this.options.platform.nowMs();
    if (!changes || isTooLate(running, startMs)) return;
    const timeoutMs = Math.min((deadlineMs - clock.spentMs) / 2, TIMEOUT_MS_DEFAULT);
    const holds = await this.recognition.holdsFor(changes, { timeoutMs, signal: call.signal });
    clock.spentMs += this.options.platform.nowMs() - startMs;
    if (!holds) throw holds === false ? unrecognisedError(error) : error;
  }

  #noteOutage(running: Running, { url }: PoolNode, { code, requestId }: RequestError): void {
    const name = code === "unavailable" && requestId !== "" ? replicasOf(url) : url;
    const sinceMs = noteOutage(this.#outages, name, this.options.platform.nowMs());
    running.outageSinceMs = Math.max(running.outageSinceMs, sinceMs);
  }

  /** A node may serve some keys and lack the replicas of others, so only a call that has waited sees those return. */
  #endOutages({ waitCount, tried }: Running, node: PoolNode): void {
    this.#outages.delete(node.url);
    if (waitCount > 0) for (const { url } of tried) this.#outages.delete(replicasOf(url));
  }

  #budgetMs(running: Running): number {
    if (running.outgoing) return running.timeoutMs;
    const leftMs = running.deadlineMs - running.clock.spentMs;
    if (isLastAttempt(running, this.options) || running.isHurried || running.call.isOnce)
      return Math.max(leftMs, 1);
    return Math.max(leftMs / 2, Math.min(leftMs, ATTEMPT_MS_MIN), 1);
  }
}

function runningOf(request: WireRequest, call: TransportCall, options: TransportOptions): Running {
  const timeoutMs = (call.timeoutMs ?? options.timeoutMs) || Infinity;
  const outgoing = isOutgoing(request.body) ? request.body : undefined;
  const isChosen = call.timeoutMs !== undefined || options.isTimeoutTold === true;
  return {
    request,
    call,
    clock: new CallClock(options.platform, call.signal),
    outgoing,
    // The limit on bytes lets an attempt end in its time, which a long call need not.
    bodyBytes: call.kind === "long" ? 0 : longBytesOf(request),
    timeoutMs,
    isChosen,
    // A lease expires whether or not other calls move.
    isTotal: !outgoing && (isChosen || call.kind === "lease"),
    attemptMs: 0,
    failedCount: 0,
    overloadCount: 0,
    waitCount: 0,
    outageSinceMs: -Infinity,
    deadlineMs: outgoing ? Infinity : timeoutMs - (call.turn?.spentMs ?? 0),
    pausedFor: "",
    tried: [],
    failures: [],
    remedy: "",
    refusal: "",
    isHurried: false,
    hasLostBatch: false,
    mayBeResent: false,
    isUncertain: !!request.mayHaveRun,
    sentMs: request.sentMs ?? Infinity,
  };
}

/** A call that would lose more than half of its time makes no pause. */
function firstPauseMs({ call, clock, timeoutMs }: Running): number {
  const pauseMs = call.tenant?.limitedMs ?? 0;
  if (pauseMs > timeoutMs / 2) return 0;
  clock.spentMs += pauseMs;
  return pauseMs;
}

function queueOf({ call, pausedFor }: Running, node: PoolNode, kind: CallKind): CallQueue {
  if (pausedFor) return (node.queues[`${kind} after ${pausedFor}`] ??= new CallQueue());
  return ((call.tenant?.queuesAt(node) ?? node.queues)[kind] ??= new CallQueue());
}

function longBytesOf({ body = "" }: WireRequest): number {
  // A character takes at most three bytes.
  if (isOutgoing(body) || 3 * body.length <= SHORT_BODY_BYTES) return 0;
  const { length } = typeof body === "string" ? utf8(body) : body;
  return length > SHORT_BODY_BYTES ? length : 0;
}

/** An upload is exempt: it may take any time, and takes effect only at its end. */
function isTooLate({ isUncertain, outgoing, sentMs }: Running, nowMs: number): boolean {
  return isUncertain && !outgoing && nowMs - sentMs > RETRY_MS_MAX;
}

/** Restarts a default timeout from the last progress, which was `idleMs` ago. */
function extendDeadline(running: Running, idleMs: number): void {
  const { isTotal, clock, timeoutMs, deadlineMs } = running;
  if (!isTotal && idleMs < timeoutMs)
    running.deadlineMs = Math.max(deadlineMs, clock.spentMs - idleMs + timeoutMs);
}

function outageMsOf({ call, outageSinceMs }: Running, nowMs: number): number {
  if (call.awaitsNode === undefined) return nowMs - outageSinceMs;
  return call.awaitsNode ? 0 : Infinity;
}

/** The name of an outage of the replicas behind a node. */
function replicasOf(url: string): string {
  return `${url} replicas`;
}

/** A call that has spent most of its time in the client's queues has left the node too little to judge it by. */
function isNodeAtFault({ attemptMs, timeoutMs }: Running, error: RequestError): boolean {
  if (error.status !== 0) return error.code === "shutting-down";
  return error.code === "node-unreachable" || (error.retry !== "no" && attemptMs >= timeoutMs / 4);
}
