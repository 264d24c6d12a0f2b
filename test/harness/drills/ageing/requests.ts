/**
 * The requests of the ageing drill, each to a random node.
 *
 * A machine that stalls a process for a second breaks its peer links, and the requests on them time out or lack a
 * quorum. Those are repeated and counted. A refusal, which is how a store that is behind responds, is never repeated.
 *
 * A request throws when it has taken `REQUEST_MS_MAX` with all its attempts, or when too many were repeated. That ends
 * the drill, because every later request of a stalled cluster would wait as long.
 */
import type { Prng } from "../../../../src/base/prng.ts";

/** The response to a request, or the result of one operation of a batch. */
export interface Result {
  readonly status: number;
  readonly problem?: { readonly code: string; readonly detail: string };
  readonly value?: string;
  readonly valueB64?: string;
  readonly siblings?: readonly Pick<Result, "value" | "valueB64">[];
}

/** The last attempt's result stands. */
const ATTEMPTS_MAX = 5;
const RETRY_PAUSE_MS = 1000;
/** A write whose link to its last coordinator breaks waits for its whole timeout of 30 s. The rest is for one retry. */
export const REQUEST_MS_MAX = 45_000;

export class Requests {
  /** The nodes that get requests. */
  urls: readonly string[] = [];
  /** The repeated requests. A batch counts once for all its operations. */
  retryCount = 0;
  /** The longest request so far, with all its attempts. */
  longestMs = 0;
  readonly #prng: Prng;
  readonly #retriesMax: number;
  readonly #requestMsMax: number;

  constructor(prng: Prng, retriesMax: number, requestMsMax: number = REQUEST_MS_MAX) {
    this.#prng = prng;
    this.#retriesMax = retriesMax;
    this.#requestMsMax = requestMsMax;
  }

  send(method: string, path: string, init: RequestInit): Promise<Result> {
    return this.#timed(`${method} ${path}`, (signal) =>
      this.#send(method, path, { ...init, signal }),
    );
  }

  /** Throws unless the request succeeds. An empty response gives `null`. */
  json<Body>(method: string, path: string, body?: object): Promise<Body> {
    return this.#timed(`${method} ${path}`, (signal) => this.#json(method, path, signal, body));
  }

  batch(ops: readonly object[]): Promise<readonly Result[]> {
    return this.#timed("a batch", (signal) => this.#batch(ops, signal, 1));
  }

  async #timed<Value>(what: string, run: (signal: AbortSignal) => Promise<Value>): Promise<Value> {
    const startMs = performance.now();
    const signal = AbortSignal.timeout(this.#requestMsMax);
    try {
      return await run(signal);
    } catch (cause) {
      if (!signal.aborted) throw cause;
      throw new Error(`${what} has taken more than ${this.#requestMsMax} ms`, { cause });
    } finally {
      this.longestMs = Math.max(this.longestMs, performance.now() - startMs);
    }
  }

  async #send(method: string, path: string, init: RequestInit): Promise<Result> {
    for (let attempt = 1; ; attempt++) {
      const url = this.urls[this.#prng.below(this.urls.length)]!;
      const response = await fetch(url + path, { method, ...init });
      const { status, ok } = response;
      const text = await response.text();
      const result: Result = ok ? { status, value: text } : { status, problem: JSON.parse(text) };
      if (!isRepeated(result, attempt)) return result;
      await this.#pauseAfter(result);
    }
  }

  async #json<Body>(
    method: string,
    path: string,
    signal: AbortSignal,
    body?: object,
  ): Promise<Body> {
    const headers = { "Content-Type": "application/json" };
    const init = body === undefined ? {} : { headers, body: JSON.stringify(body) };
    const { status, value, problem } = await this.#send(method, path, { ...init, signal });
    if (problem !== undefined)
      throw new Error(`${method} ${path} got ${status}: ${problem.detail}`);
    return JSON.parse(value || "null") as Body; // as the REST API documents it
  }

  async #batch(
    ops: readonly object[],
    signal: AbortSignal,
    attempt: number,
  ): Promise<readonly Result[]> {
    const { results } = await this.#json<{ results: Result[] }>("POST", "/v1/batch", signal, {
      ops,
    });
    const open = [...results.keys()].filter((at) => isRepeated(results[at]!, attempt));
    if (open.length === 0) return results;
    await this.#pauseAfter(results[open[0]!]!);
    const repeated = await this.#batch(
      open.map((at) => ops[at]!),
      signal,
      attempt + 1,
    );
    for (const [index, at] of open.entries()) results[at] = repeated[index]!;
    return results;
  }

  async #pauseAfter({ problem }: Result): Promise<void> {
    if (++this.retryCount > this.#retriesMax)
      throw new Error(`More than ${this.#retriesMax} requests were repeated: ${problem?.detail}`);
    await Bun.sleep(RETRY_PAUSE_MS);
  }
}

function isRepeated({ status, problem }: Result, attempt: number): boolean {
  return attempt < ATTEMPTS_MAX && (status === 504 || problem?.code === "unavailable");
}
