/**
 * Gathers the calls for one node until the end of the event loop's turn, and sends them in batches
 * (docs/internals/decisions/interfaces.md#coalesced-calls).
 *
 * Invariant: a call gets the response or the error that it would get alone. It is told to go alone only if the batch
 * has had no effect for it.
 *
 * A node must not begin a write that its caller has given up, and it sees only the end of the whole batch. So the
 * writes of a batch have the same signal, and each says how long it may wait. Those of a tenant have a signal each. One
 * that is given up therefore ends the batch, and the others are retried as after a broken connection.
 */

import { PATIENCE_HEADER } from "../../base/encoding/batch-groups.ts";
import { endsPrerender } from "../platform/next-render.ts";
import { RequestError } from "../values/errors.ts";
import { RecentMap } from "../values/recent-map.ts";
import {
  type BatchItem,
  batchItem,
  batchRequest,
  batchSpace,
  itemResponse,
  readResults,
} from "../wire/request-batch.ts";
import { watchBody } from "../wire/long-body.ts";
import { requestInit } from "../wire/wire.ts";
import type { CallQueue } from "./call-queue.ts";
import { inRoom } from "./fetch-room.ts";
import type { PoolNode } from "./node-pool.ts";
import type { Cohort } from "./node-progress.ts";
import type { Running, TransportOptions } from "./running-call.ts";

/** A bucket's calls stay alone for this long after a large or compressed value, or after a proxy has failed a batch. */
const ALONE_MS = 10_000;
/** With these statuses, and from 502 on, a proxy may tell of its node or its load, and not of the batch. */
const PASSING_STATUSES: readonly number[] = [408, 429, 500];

/** A request that its attempt may give up. */
export interface Cancellable {
  readonly cohort: Cohort;
  isCancelled: boolean;
  onCancel?: (reason?: unknown) => void;
}

interface Gathered extends BatchItem {
  readonly running: Running;
  readonly sent: Cancellable;
  readonly route: string;
  readonly resolve: (response: Response | undefined) => void;
  readonly reject: (reason: unknown) => void;
}

/** What the calls of a batch have in common, besides their token. */
type Group = CallQueue | AbortSignal | undefined;

interface Batch {
  readonly token: string | undefined;
  readonly group: Group;
  readonly items: Gathered[];
  readonly fits: (item: BatchItem) => boolean;
}

export class Outbox {
  readonly #options: TransportOptions;
  readonly #node: PoolNode;
  /** By method and bucket. */
  readonly #aloneUntilMs = new RecentMap<number>();
  /** They take further calls until they are full or sent. */
  readonly #open = new Map<Group, Batch>();

  constructor(options: TransportOptions, node: PoolNode) {
    this.#options = options;
    this.#node = node;
  }

  /** Resolves to `undefined` if the request has to be sent alone, and never if it is cancelled. */
  send(
    running: Running,
    queue: CallQueue,
    init: RequestInit,
    sent: Cancellable,
  ): Promise<Response | undefined> {
    const { platform } = this.#options;
    const { request, call, attemptMs } = running;
    const { Authorization: token, ...headers } = init.headers as Record<string, string>; // of `requestInit`
    const group = call.tenant ? queue : call.isWrite ? call.signal : undefined;
    if (call.isWrite) headers[PATIENCE_HEADER] = `${Math.ceil(attemptMs)}`;
    const route = request.method + request.path.split("/", 4)[3];
    const isAlone = (this.#aloneUntilMs.get(route) ?? 0) > platform.nowMs();
    const item = isAlone ? undefined : batchItem(request, headers);
    return new Promise((resolve, reject) => {
      if (!item) return resolve(undefined);
      let batch = this.#open.get(group);
      if (!batch || batch.token !== token || !batch.fits(item)) {
        const next: Batch = (batch = { token, group, items: [], fits: batchSpace() });
        this.#open.set(group, next);
        next.fits(item);
        // `isCoalescing` requires this function.
        platform.atEndOfTurn!(() => void inRoom(platform, () => this.#exchange(next)));
      }
      batch.items.push({ head: item.head, body: item.body, running, sent, route, resolve, reject });
    });
  }

  /** Never rejects. */
  async #exchange(batch: Batch): Promise<void> {
    if (this.#open.get(batch.group) === batch) this.#open.delete(batch.group);
    const { platform, pool } = this.#options;
    const items = batch.items.filter(({ sent }) => !sent.isCancelled);
    if (items.length < 2) return items[0]?.resolve(undefined);
    const [pending, controller] = [new Set(items), new AbortController()];
    for (const item of items)
      item.sent.onCancel = (): void => {
        if (!pending.delete(item)) return;
        const { tenant, isWrite } = item.running.call;
        if (tenant && isWrite) abandon(pending);
        if (pending.size === 0) controller.abort();
      };
    try {
      const request = batchRequest(items);
      const init = requestInit(request, { Authorization: batch.token });
      init.signal = controller.signal;
      const response = await platform.send(this.#node.url + request.path, init);
      if (response.status !== 200 || !response.headers.has("X-Node")) {
        const shared = await this.#refused(response);
        if (shared) for (const item of items) this.#keepAlone(item);
        for (const { resolve } of pending) resolve(shared);
        return;
      }
      const { cohort } = items[0]!.sent;
      watchBody(response, () => pool.received(this.#node, cohort, platform.nowMs()));
      await readResults(response, (index, result) => {
        const item = items[index]!; // the index comes from a node
        if (!result) this.#keepAlone(item);
        if (pending.delete(item)) item.resolve(result);
      });
      if (pending.size > 0) throw new Error("the response ended too early");
    } catch (thrown) {
      // The prerender is that of the first call only.
      if (endsPrerender(thrown)) for (const { resolve } of pending) resolve(undefined);
      else for (const { reject } of pending) reject(thrown);
      controller.abort();
    }
  }

  #keepAlone({ route }: Gathered): void {
    this.#aloneUntilMs.set(route, this.#options.platform.nowMs() + ALONE_MS);
  }

  /** Returns the response if it holds for each item too. */
  async #refused(response: Response): Promise<Response | undefined> {
    const { status, headers } = response;
    const body = new Uint8Array(await response.arrayBuffer());
    // A node that refuses a batch has run no item. A sidecar responds with HTTP 504 if it cannot tell.
    if (headers.has("X-Node") && status !== 504) return undefined;
    if (status >= 502 || PASSING_STATUSES.includes(status)) return itemResponse(response, body);
    this.#options.isCoalescing = false;
    return undefined;
  }
}

/** That is no fault of the node, and no reason to charge the retry budget, which all tenants share. */
function abandon(pending: Set<Gathered>): void {
  const detail = "Cannot finish the write: another one in its batch was given up";
  const retry = "safe-with-idempotency-key";
  const error = new RequestError("write-indeterminate", detail, { status: -1, retry });
  for (const { running, reject } of pending) {
    running.hasLostBatch = true;
    reject(error);
  }
  pending.clear();
}
