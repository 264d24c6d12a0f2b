/** The PUTs and DELETEs of one handle, with the causal contexts that it remembers (`context-memory.ts`). */

import type { Turn } from "../transport/write-order.ts";
import { warnOfForeignTtl } from "../values/arguments.ts";
import { RequestError, isRefused } from "../values/errors.ts";
import type { WriteOptions, Written } from "../values/types.ts";
import { readWritten } from "../wire/readings.ts";
import {
  type HeaderFields,
  type WireRequest,
  isOutgoing,
  keyPath,
  writeHeaders,
} from "../wire/wire.ts";
import type { Calls } from "./calls.ts";
import type { Chain, ContextMemory } from "./context-memory.ts";

export class KeyWrites {
  /** A read has shown a fencing token. */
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

  /** Sends a PUT, or a DELETE if there is no value. A write-back has no turn, and is part of its read. */
  async send(
    key: string,
    options: WriteOptions,
    value: WireRequest["body"] | Promise<WireRequest["body"]>,
    turn?: Turn,
    chain: Chain | undefined = turn && this.#contexts.join(key),
  ): Promise<Written> {
    const [calls, contexts] = [this.#calls, this.#contexts];
    const [remembered, since] = [contexts.get(key), contexts.writeCount];
    const body = await value;
    if (turn !== undefined) await calls.reached(turn, options);
    const isOwn = options.context === undefined && chain !== undefined;
    const context = isOwn
      ? contexts.continued(key, remembered, since, chain)
      : (options.context ?? remembered);
    const request = this.#requestOf(key, options, context, body);
    const send = (more: HeaderFields): Promise<Written> => {
      const sent = { ...request, headers: { ...request.headers, ...more } };
      const read = (response: Response): Promise<Written> => readWritten(response, key);
      return calls.key(this.#bucket, key, sent, options, read, turn);
    };
    let written: Written;
    try {
      written = await send({});
    } catch (thrown) {
      const isOwnCondition = isOwn && context !== "" && !options.ifMatch && !options.ifNoneMatch;
      if (!isOwnCondition || !isRefused(thrown)) throw thrown;
      written = await send(this.#insteadOfContext(thrown as RequestError, key, body));
    }
    if (chain) contexts.written(key, written.context, context !== "", chain);
    else if (context !== "") contexts.set(key, written.context);
    return written;
  }

  /**
   * A remembered context has refused a write. An entry of a cache may vanish at any time, so a cache then still takes a
   * delete, and a put of a key that is absent. Any other write would lose an update, and its error says what to do.
   */
  #insteadOfContext(refusal: RequestError, key: string, body: WireRequest["body"]): HeaderFields {
    const isCache = !this.isStrong && !refusal.data["fencingToken"];
    const isRepeatable = !isOutgoing(body) || body.isRepeatable;
    if (isCache && body === undefined) return { "X-Causal-Context": "" };
    if (isCache && isRepeatable && refusal.context === "")
      return { "X-Causal-Context": "", "If-None-Match": "*" };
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
    context: string,
    body: WireRequest["body"],
  ): WireRequest {
    const path = keyPath(this.#bucket, key);
    const headers = this.headersOf(options, context, body !== undefined);
    const hasNewKey = !options.idempotencyKey;
    return body === undefined
      ? { method: "DELETE", path, headers, hasNewKey }
      : { method: "PUT", path, headers, hasNewKey, body };
  }

  headersOf(options: WriteOptions, context: string, hasValue: boolean = true): HeaderFields {
    const { ifMatch, ifNoneMatch, contentType = this.#contentType } = options;
    const idempotencyKey = this.#calls.idempotencyKey(options.idempotencyKey);
    if (!hasValue) return writeHeaders({ context, ifMatch, ifNoneMatch, idempotencyKey });
    warnOfForeignTtl(options, this.#calls.platform);
    return writeHeaders({ ...options, context, contentType, idempotencyKey });
  }
}
