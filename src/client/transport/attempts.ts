/**
 * One attempt of a call: a request to a node, and what happens while that node is slow.
 *
 *   no response for longer than usual      a read of one key is hedged: it is also sent to another node, or again to
 *                                          the only address
 *   the node responds to nothing else      the node is suspect, and new calls avoid it
 *   that silence goes on                   any other read is hedged, and a write that may move is retried
 *   a long call hears nothing of its node  the node is probed, and its response counts as progress
 *
 * ("The Tail at Scale", Dean and Barroso, 2013.) The first success wins, and the other requests are aborted. A failed
 * hedge does not end the attempt. A long response aborts them with its head (`race.ts`).
 */

import { BATCH_HEADER, BATCH_VERSION } from "../../base/encoding/batch-groups.ts";
import { HutchError, messageOf } from "../../base/errors.ts";
import { TROUBLE_HEADER } from "../../base/node-trouble.ts";
import { TOKENS_HEADER, TOKENS_OFF } from "../../base/tokens-off.ts";
import { RequestError } from "../values/errors.ts";
import { RecentMap } from "../values/recent-map.ts";
import { RetryBudget } from "./retry-budget.ts";
import { STALL_MS_MIN } from "./node-path.ts";
import type { PoolNode } from "./node-pool.ts";
import { inRoom } from "./fetch-room.ts";
import { Outbox } from "./outbox.ts";
import { probe } from "./probe.ts";
import { Race, type Sent } from "./race.ts";
import type { Recognition } from "./recognition.ts";
import { type Running, timeoutError, type TransportOptions } from "./running-call.ts";
import { watchBody } from "../wire/long-body.ts";
import { type HeaderFields, addressOf, checkedAnswer, requestInit } from "../wire/wire.ts";

/** A request is slow after this many times the usual latency, but not before `SLOW_MS_MIN`. */
const SLOW_FACTOR = 4;
export const SLOW_MS_MIN: number = 250;
/** The weight of one response in the usual latency. */
const LATENCY_WEIGHT = 1 / 16;
const HEDGES_MAX = 2;
/** A body has stalled after this silence, which outlasts a lost packet, or after a quarter of its attempt's time. */
const BODY_SILENT_MS_MAX = 1000;
/** The node of a long call is probed after this silence, or after a quarter of the attempt's time. */
const LONG_SILENT_MS_MAX = 1000;
/** So many reads, or writes, are in flight to a node without any delay. Further ones are coalesced. */
const FEW = 4;
/** A busy sidecar gets several reads in most turns of its event loop, so it gathers them sooner. */
const FEW_TENANT_READS = 1;
/**
 * A node notices a pause of this length, and then looks for retries
 * (docs/internals/decisions/writes.md#first-attempts).
 */
const MOVE_MS_MIN = 1000;
/** The node's default timeout. A shorter one has to be sent with the request. */
const NODE_TIMEOUT_MS = 2000;
const NODE_TIMEOUT_MS_MAX = 60_000;
/** The node times out this much earlier than the client, so that its response can give the reason. */
const ANSWER_MS_MAX = 100;
/** The bytes of bodies in flight to one node. An attempt's 5 s are enough for them at 3.4 Mbit/s. */
export const BODY_BYTES_MAX: number = 2 * 1024 * 1024;
/** `fetch` does not report how much it has sent, so the rest of a larger body is presumed to move at that rate. */
const PRESUMED_BYTES_PER_MS = BODY_BYTES_MAX / 5000;

const BATCH_INIT: RequestInit = { method: "POST" };
/** The addresses that have responded to any client of the process, which share their connections. */
const respondingUrls = new RecentMap<true>();

export type Reader<Answer> = (response: Response) => Answer | Promise<Answer>;

export class Attempts {
  readonly #options: TransportOptions;
  /** Limits the hedges beside nodes that are slow but respond. */
  readonly #hedges: RetryBudget;
  /** The usual latency of reads and of writes. */
  readonly #usualMs = [0, 0];
  readonly #outboxes = new Map<PoolNode, Outbox>();
  readonly #recognition: Recognition;
  /** The nodes that are being probed for long calls. */
  readonly #probed = new Set<PoolNode>();

  constructor(options: TransportOptions, recognition: Recognition) {
    this.#options = options;
    this.#recognition = recognition;
    this.#hedges = new RetryBudget(options.platform.nowMs());
  }

  /** The token of the next attempt; "" for none. */
  get token(): string {
    const { token = "" } = this.#options;
    try {
      return (typeof token === "function" ? token() : token) ?? "";
    } catch (cause) {
      const detail = `Cannot get a token: ${messageOf(cause)}`;
      throw new RequestError("unauthenticated", detail, { status: -1, retry: "safe", cause });
    }
  }

  /**
   * Whether calls with this token may share a request or a result. Without a token of the client's own, the global
   * `fetch` may add that of the current user, so the calls stay apart unless the nodes check none.
   *
   * @param node that of a shared request
   */
  mayShare(token: string | undefined, node?: PoolNode): boolean {
    const { isSharingForced, pool } = this.#options;
    return !!(token || isSharingForced || (node ?? pool).areTokensOff);
  }

  /** @param onProgress is told from time to time how long ago the attempt, or a request ahead of it, has moved */
  run<Answer>(
    running: Running,
    first: PoolNode,
    read: Reader<Answer>,
    onProgress: (idleMs: number) => void,
  ): Promise<Answer> {
    const { clock, call, outgoing, attemptMs: budgetMs } = running;
    const race = new Race();
    const beginMs = clock.spentMs;
    const idleMs = idleTimeOf(running, first, race.all);
    const isLong = call.kind === "long";
    const waitedMs = running.isTotal && !isLong ? (): number => clock.spentMs - beginMs : idleMs;
    const stallMs = Math.min(BODY_SILENT_MS_MAX, budgetMs / 4);
    this.#hedges.pay();
    return clock.wait((resolve, reject) => {
      const send = (node: PoolNode, isHedge: boolean): void => {
        const silentMs = clock.idleTime(() => node.health.heardMs);
        const sinceMs = clock.spentMs;
        const startMs = this.#options.platform.nowMs();
        const cohort = node.progress.join(startMs);
        const sent: Sent = {
          node,
          isHedge,
          cohort,
          isCancelled: false,
          sinceMs,
          startMs,
          silentMs,
        };
        const end = <Value>(settle: (value: Value) => void, value: Value): void => {
          if (sent.isCancelled) return;
          const { lane } = call;
          if (lane) lane.token = sent.response?.headers.get("X-Session") ?? lane.token;
          settle(value);
          race.cancel(undefined, sent);
        };
        race.all.push(sent);
        this.#exchange(running, sent, budgetMs - waitedMs(), race, read).then(
          (answer) => end(resolve, answer),
          (thrown) => {
            if (!isHedge) return end(reject, thrown);
            this.#hedgeFailed(sent, thrown);
            if (race.leader === sent) resend();
          },
        );
      };
      const resend = (): void => race.endLead().forEach((sent) => send(sent.node, sent.isHedge));
      const check = (): number => {
        const ms = waitedMs();
        if (ms >= budgetMs) throw timeoutError(running, budgetMs);
        if (race.leader && idleMs() >= stallMs) resend();
        const isOpen = clock.spentMs > beginMs && !race.leader;
        const hedge = isOpen ? this.#checkSlowness(running, race.all) : undefined;
        if (hedge) send(hedge, true);
        if (outgoing) call.turn?.moved(this.#options.platform.nowMs() - ms);
        else if (idleMs() < clock.spentMs - beginMs) onProgress(idleMs());
        if (isLong) return Math.min(budgetMs - ms, this.#keepHearing(first, ms, budgetMs));
        if (budgetMs === Infinity && !this.#mayRepeat(running)) return Infinity;
        return Math.min(budgetMs - ms, Math.max(SLOW_MS_MIN, ms / 4));
      };
      send(first, false);
      return { check, cancel: (reason) => race.cancel(reason) };
    });
  }

  /** Returns the time until the next check. A node that drains is not ready, but finishes its requests. */
  #keepHearing(node: PoolNode, silentMs: number, budgetMs: number): number {
    const { platform } = this.#options;
    const dueMs = Math.min(LONG_SILENT_MS_MAX, budgetMs / 4);
    if (silentMs >= dueMs && !this.#probed.has(node)) {
      this.#probed.add(node);
      void probe(platform, `${node.url}/healthz`).then((response) => {
        this.#probed.delete(node);
        if (response?.headers.has("X-Node")) node.health.heardMs = platform.nowMs();
      });
    }
    return Math.min(SLOW_MS_MIN, dueMs);
  }

  /** Whether a second request may go out while the first is slow. A single address may be a load balancer. */
  #mayRepeat({ call }: Running): boolean {
    const { pool, isRetryingProblems } = this.#options;
    return isRetryingProblems && (pool.size > 1 || (call.isSmall === true && !call.isWrite));
  }

  #slowMs({ call }: Running): number {
    return Math.max(SLOW_MS_MIN, SLOW_FACTOR * this.#usualMs[+call.isWrite]!);
  }

  /** Returns the node for a hedge, if one is due. Throws if a write should move to another node. */
  #checkSlowness(running: Running, all: readonly Sent[]): PoolNode | undefined {
    const { pool, platform, retries } = this.#options;
    const { call, clock, failedCount, outgoing } = running;
    const last = all.at(-1)!; // the first request is sent before any check
    const slowMs = this.#slowMs(running);
    const isSlow = clock.spentMs - last.sinceMs >= slowMs && !last.response?.ok;
    if (!isSlow || !this.#mayRepeat(running) || outgoing) return undefined;
    const [nowMs, silentMs] = [platform.nowMs(), last.silentMs()];
    const mayHedge = all.length <= Math.min(HEDGES_MAX, retries);
    if (pool.size === 1)
      return mayHedge && (last.node.isBalancer || this.#hedges.take(nowMs)) ? last.node : undefined;
    // The response of a request that loses against its hedge is never seen.
    if (call.isSmall) pool.stalled(last.node, last.startMs, nowMs);
    const wasSuspect = last.node.health.state !== "up";
    if (silentMs >= slowMs) pool.wasSilent(last.node, nowMs);
    const used = [...running.tried, ...all.map(({ node }) => node)];
    if (!mayHedge || !pool.hasFresh(used)) return undefined;
    // By then a node that only works on a long request has responded to its probe.
    const isHung = wasSuspect && silentMs >= 2 * slowMs;
    if (call.mayMove && failedCount === 0 && isHung && silentMs >= MOVE_MS_MIN)
      throw timeoutError(running, silentMs);
    if (call.isWrite) return undefined;
    const isHedged = call.isSmall ? silentMs >= slowMs || this.#hedges.take(nowMs) : isHung;
    return isHedged ? pool.pick(call.owners ?? [], used, nowMs) : undefined;
  }

  #hedgeFailed({ node, isCancelled }: Sent, thrown: unknown): void {
    if (!isCancelled && !(thrown instanceof HutchError))
      node.health.failed(this.#options.platform.nowMs());
  }

  async #exchange<Answer>(
    running: Running,
    sent: Sent,
    budgetMs: number,
    race: Race,
    read: Reader<Answer>,
  ): Promise<Answer> {
    const { platform, pool } = this.#options;
    const { call } = running;
    const { node, startMs } = sent;
    const response = await this.#send(running, sent, budgetMs);
    sent.response = checkedAnswer(response, node.url);
    const nowMs = platform.nowMs();
    if (node.id === "") respondingUrls.set(node.url, true);
    pool.answered(node, response.headers.get("X-Node"), nowMs);
    pool.reported(node, response.headers.get(TROUBLE_HEADER), nowMs);
    node.takesBatches = response.headers.get(BATCH_HEADER) === BATCH_VERSION;
    if (response.headers.has("X-Node"))
      node.areTokensOff = response.headers.get(TOKENS_HEADER) === TOKENS_OFF;
    // A node without batches is also too old to name its cluster.
    if (node.takesBatches) void this.#options.addressCheck?.runIfDue(nowMs);
    if (call.isSmall) {
      node.path.called(nowMs - startMs);
      if (nowMs - startMs >= STALL_MS_MIN + 2 * this.#usualMs[+call.isWrite]!)
        pool.stalled(node, startMs, nowMs);
      const latencyMs = Math.min(nowMs - startMs, this.#slowMs(running));
      this.#usualMs[+call.isWrite]! += LATENCY_WEIGHT * (latencyMs - this.#usualMs[+call.isWrite]!);
    }
    if (response.status < 500) sent.cohort.moved(nowMs);
    const isLong =
      (response.status === 200 || response.status === 300) &&
      watchBody(response, () => pool.received(node, sent.cohort, platform.nowMs()));
    if (isLong) race.lead(sent);
    return read(response);
  }

  /** Only the first request of a plain call may go in a batch, and only while its node is busy. */
  async #send(running: Running, sent: Sent, budgetMs: number): Promise<Response> {
    const { platform, pool, isCoalescing } = this.#options;
    const { request, call, outgoing, failedCount } = running;
    const { node, isHedge } = sent;
    const init = requestInit(request, this.#headers(running, budgetMs));
    running.mayBeResent = !!platform.mayResend?.(BATCH_INIT);
    call.onSend?.(node);
    const isPlain =
      call.isSmall && !call.isAlone && !call.lane && !call.kind && !isHedge && failedCount === 0;
    const queue = (call.tenant?.queuesAt(node) ?? node.queues)[call.isWrite ? "write" : "read"];
    const few = call.tenant && !call.isWrite ? FEW_TENANT_READS : FEW;
    const isBusy = isPlain && queue !== undefined && queue.runningCount > few;
    const { Authorization: token } = init.headers as HeaderFields; // of `requestInit`
    if (isBusy && isCoalescing && node.takesBatches && this.mayShare(token, node)) {
      const outbox = this.#outboxes.get(node) ?? new Outbox(this.#options, node);
      this.#outboxes.set(node, outbox);
      const response = await outbox.send(running, queue, init, sent);
      running.hasLostBatch = response?.headers.has("X-Node") === false;
      if (response) return response;
    }
    if (call.isWrite && !outgoing && platform.mayResend?.(init)) {
      this.#limitResending(running, node, init);
      running.mayBeResent = platform.mayResend(init);
    }
    const controller = new AbortController();
    sent.onCancel = (reason): void => controller.abort(reason);
    if (sent.isCancelled) controller.abort();
    if (budgetMs !== Infinity || call.signal !== undefined || this.#mayRepeat(running))
      init.signal = controller.signal;
    const onBegin = (abandon: () => void): unknown => (controller.signal.onabort = abandon);
    const own = call.isSmall && platform.sendSmall?.(node.url, request.path, init, onBegin);
    const send = (): Promise<Response> =>
      (outgoing ?? platform).send(addressOf(node.url, request), init);
    // A hedge at another node must not wait behind the requests to one that hangs.
    return own || (call.isSmall && (!isHedge || pool.size === 1) ? inRoom(platform, send) : send());
  }

  /** To prevent a resend costs as much as the request, so the client leaves one that is harmless to the runtime. */
  #limitResending({ call, request }: Running, node: PoolNode, init: RequestInit): void {
    const { preventResend } = this.#options.platform;
    const isOnce = call.isNeverResent || !this.#recognition.isRepeatable(request);
    if (isOnce && preventResend) return preventResend(init);
    // On a connection of its own, a refusal proves that the write was not sent. It is worth that where one is likely.
    if (isOnce || node.health.state !== "up" || (node.id === "" && !respondingUrls.get(node.url)))
      init.keepalive = false;
  }

  #headers({ call, request, isChosen, isUncertain }: Running, budgetMs: number): HeaderFields {
    // An attempt that was certainly not applied does not count, so a dead node in the pool holds up no increment.
    const isFirst = request.hasNewKey && !isUncertain;
    const { token } = this;
    // A read without options may be served from the node's response cache.
    const mustTell = isChosen || call.lane !== undefined;
    const isTold = budgetMs < (mustTell ? Infinity : NODE_TIMEOUT_MS);
    return {
      Authorization: token && `Bearer ${token}`,
      "X-Timeout": isTold ? nodeTimeout(budgetMs) : undefined,
      "X-Attempt": isFirst ? "first" : undefined,
      "X-Session": call.lane?.token,
    };
  }
}

/** Returns a function that gives the time since the last progress of an attempt with the requests `all`. */
function idleTimeOf(
  { call, clock, outgoing, bodyBytes }: Running,
  { health }: PoolNode,
  all: readonly Sent[],
): () => number {
  const restBytes = health.state === "down" ? 0 : bodyBytes - BODY_BYTES_MAX;
  const sendingUntilMs = clock.spentMs + restBytes / PRESUMED_BYTES_PER_MS;
  return clock.idleTime(() => {
    if (call.kind === "long") return Math.max(health.heardMs, outgoing?.movedMs ?? -Infinity);
    if (outgoing) return outgoing.movedMs;
    if (clock.spentMs < sendingUntilMs) return Infinity;
    return all.reduce((ms, { cohort }) => Math.max(ms, cohort.movedMs), -Infinity);
  });
}

function nodeTimeout(budgetMs: number): string {
  const ownMs = Math.max(Math.floor(budgetMs - Math.min(ANSWER_MS_MAX, budgetMs / 10)), 1);
  return `${Math.min(ownMs, NODE_TIMEOUT_MS_MAX)}ms`;
}
