/** The PUTs, POSTs and DELETEs of one handle, with the causal contexts that it remembers (`context-memory.ts`). */

import { attempt } from "../../base/errors.ts";
import { finalError } from "../transport/running-call.ts";
import type { Turn } from "../transport/write-order.ts";
import { RequestError, isRefused, throwWithKey } from "../values/errors.ts";
import type { AddOptions, Patch, PatchOptions, WriteOptions, Written } from "../values/types.ts";
import { readAdded, readWritten } from "../wire/readings.ts";
import {
  type HeaderFields,
  type WireRequest,
  bucketPath,
  isOutgoing,
  keyPath,
  requestInit,
  writeHeaders,
} from "../wire/wire.ts";
import { addedKey, addedKeyIn, idempotencyKeyOfAdd } from "./added-key.ts";
import type { Calls } from "./calls.ts";
import type { Chain, ContextMemory } from "./context-memory.ts";
import { type WaitingWrite, sendChain, waitingWrites } from "./write-chain.ts";

type Body = WireRequest["body"] | Promise<WireRequest["body"]>;

export class KeyWrites {
  /** A response has shown a fencing token. */
  isStrong = false;
  readonly #bucket: string;
  readonly #calls: Calls;
  readonly #contexts: ContextMemory;
  readonly #contentType: string;

  constructor(bucket: string, calls: Calls, contexts: ContextMemory, contentType: string) {
    this.#bucket = bucket;
    this.#calls = calls;
    this.#contexts = contexts;
    this.#contentType = contentType;
  }

  /** Sends a PUT, or a DELETE if there is no value. */
  send(
    key: string,
    options: WriteOptions,
    value: Body,
    turn?: Turn,
    chain: Chain | undefined = turn && this.#contexts.join(key),
  ): Promise<Written> {
    const idempotencyKey = this.#calls.idempotencyKey(options.idempotencyKey);
    const sending = this.#send(key, options, idempotencyKey, value, turn, chain);
    return sending.catch(throwWithKey(idempotencyKey, options.signal));
  }

  /** A write-back has no turn, and is part of its read. It must not use up the idempotency key of an `update`. */
  writeBack(key: string, options: WriteOptions, value: Body): Promise<Written> {
    return this.#send(key, options, this.#calls.idempotencyKey(), value);
  }

  /** The client chooses the key, unless the application has an idempotency key of its own. */
  async add(options: AddOptions, value: Body): Promise<Written> {
    const { prefix = "", idempotencyKey: given, ifMatch, ifNoneMatch, signal } = options;
    const key = given ? addedKeyIn(given) : addedKey(this.#calls.platform);
    const idempotencyKey =
      key === undefined ? this.#calls.idempotencyKey(given) : idempotencyKeyOfAdd(key);
    const fail = throwWithKey(idempotencyKey, signal);
    if (key !== undefined && !ifMatch && !ifNoneMatch)
      return this.#send(prefix + key, { ...options, context: "" }, idempotencyKey, value).catch(
        fail,
      );
    const body = await value;
    if (prefix)
      throw new RequestError(
        "bad-request",
        "Cannot add below a prefix with an idempotencyKey or a condition: use put",
      );
    const headers = this.#headersOf(options, idempotencyKey, "", true);
    const request = {
      method: "POST",
      path: bucketPath("kv", this.#bucket),
      headers,
      body,
    } as const;
    return this.#calls.any(request, true, options, readAdded).catch(fail);
  }

  async #send(
    key: string,
    options: WriteOptions,
    idempotencyKey: string,
    value: Body,
    turn?: Turn,
    chain?: Chain,
  ): Promise<Written> {
    const [calls, contexts] = [this.#calls, this.#contexts];
    const isPlain = !options.ifMatch && !options.ifNoneMatch;
    // A condition takes the place of a miss, so its write begins no chain of contexts.
    const known = isPlain || this.isStrong ? contexts.get(key) : contexts.covering(key);
    const since = contexts.writeCount;
    // With a stale context, a delete would succeed and leave the newer value. Only a strong bucket refuses it.
    const remembered = value !== undefined || this.isStrong ? known : "";
    const body = await value;
    const isOwn = options.context === undefined && chain !== undefined;
    let context = options.context ?? remembered;
    const request = this.#requestOf(key, options, idempotencyKey, context, body);
    // A write that its caller may end while it waits must not have been sent by then.
    const mayChain = turn?.isBehind && chain && isPlain && !options.signal && !options.timeoutMs;
    const waiting = mayChain
      ? this.#offer(turn, request, chain, isOwn && contexts.isContinuing(remembered, chain))
      : undefined;
    try {
      if (turn) await calls.reached(turn, options);
    } catch (thrown) {
      throw finalError({ isUncertain: !!waiting?.mayHaveRun, request }, thrown as RequestError);
    }
    if (isOwn) context = contexts.continued(key, remembered, since, chain);
    const requestWith = (more: HeaderFields): WireRequest => ({
      ...request,
      headers: { ...request.headers, ...more },
      mayHaveRun: waiting?.mayHaveRun,
      sentMs: waiting?.sentMs,
    });
    const read = (response: Response): Promise<Written> => readWritten(response, key);
    const send = (more: HeaderFields): Promise<Written> =>
      calls.key(this.#bucket, key, requestWith(more), options, read, turn);
    const own = { "X-Causal-Context": context };
    if (waiting && !waiting.response) {
      waiting.request = requestWith(own);
      await sendChain(calls, this.#bucket, key, turn!); // only a turn waits
    }
    let written: Written;
    try {
      written = await (waiting?.response ? read(waiting.response) : send(own));
    } catch (thrown) {
      if (!isOwn || context === "" || !isPlain || !isRefused(thrown)) throw thrown;
      written = await send(this.#insteadOfContext(thrown as RequestError, key, body, chain));
    }
    this.isStrong ||= written.fencingToken > 0;
    // The next put has to replace the tombstone, also in a bucket that keeps blind puts as siblings.
    const isKept = context !== "" || (isOwn && known !== remembered);
    if (chain) contexts.written(key, written.context, isKept, chain);
    else if (context !== "") contexts.set(key, written.context);
    return written;
  }

  /** A write without a usable token or header is not offered, and gets its error in its own turn. */
  #offer(
    turn: Turn,
    request: WireRequest,
    chain: Chain,
    isContinuing: boolean,
  ): WaitingWrite | undefined {
    return attempt(RequestError, () => {
      requestInit(request, {});
      const { token } = this.#calls.transport.attempts;
      const write = { request, token, contexts: this.#contexts, chain, isContinuing };
      waitingWrites.set(turn, write);
      return write;
    });
  }

  /**
   * A remembered context has refused a write. An entry of a cache may vanish at any time, so a cache then still takes a
   * put of a key that is absent. So does a strong key that was read as absent and has no version again,
   * because its tombstone was collected. The writes after a miss in a cache have read no value, so they overwrite.
   * Any other write would lose an update, and its error says what to do.
   */
  #insteadOfContext(
    refusal: RequestError,
    key: string,
    body: WireRequest["body"],
    chain: Chain,
  ): HeaderFields {
    const isCache = !this.isStrong && !refusal.data["fencingToken"];
    const isRepeatable = !isOutgoing(body) || body.isRepeatable;
    if ((isCache || chain.wasAbsent) && isRepeatable && refusal.context === "")
      return { "X-Causal-Context": "", "If-None-Match": "*" };
    if (isCache && chain.wasAbsent && isRepeatable) return { "X-Causal-Context": "" };
    throw new RequestError(
      refusal.code,
      `Cannot write "${key}": it has changed since this handle read it; read it again, or pass context: "" to ` +
        "write it regardless",
      { ...refusal, cause: refusal },
    );
  }

  #requestOf(
    key: string,
    options: WriteOptions,
    idempotencyKey: string,
    context: string,
    body: WireRequest["body"],
  ): WireRequest {
    const path = keyPath(this.#bucket, key);
    const headers = this.#headersOf(options, idempotencyKey, context, body !== undefined);
    const hasNewKey = !options.idempotencyKey;
    return { method: body === undefined ? "DELETE" : "PUT", path, headers, hasNewKey, body };
  }

  #headersOf(
    options: WriteOptions,
    idempotencyKey: string,
    context: string,
    hasValue: boolean,
  ): HeaderFields {
    const { consistency, ifMatch, ifNoneMatch, contentType = this.#contentType } = options;
    if (!hasValue)
      return writeHeaders({ consistency, context, ifMatch, ifNoneMatch, idempotencyKey });
    return writeHeaders({ ...options, context, contentType, idempotencyKey });
  }
}

/** Increments and additions without a condition give the same value in any order. */
export function commutes(change: Patch, { ifMatch, ifNoneMatch }: PatchOptions): boolean {
  // A JavaScript caller may pass anything, which the node refuses.
  return (
    !(ifMatch || ifNoneMatch || change?.set || change?.remove || change?.delete) &&
    change?.replace === undefined
  );
}
