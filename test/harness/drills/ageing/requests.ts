/**
 * The requests of the ageing drill, each to a random node.
 *
 * A machine that stalls a process for a second breaks its peer links, and the requests on them time out or lack a
 * quorum. Those are repeated and counted. A refusal, which is how a store that is behind responds, is never repeated.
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

export class Requests {
  /** The nodes that get requests. */
  urls: readonly string[] = [];
  /** The repeated requests and operations, by the code of their problem. */
  readonly retryCounts = new Map<string, number>();
  readonly #prng: Prng;

  constructor(prng: Prng) {
    this.#prng = prng;
  }

  async send(method: string, path: string, init: RequestInit): Promise<Result> {
    for (let attempt = 1; ; attempt++) {
      const url = this.urls[this.#prng.below(this.urls.length)]!;
      const response = await fetch(url + path, { method, ...init });
      const { status, ok } = response;
      const text = await response.text();
      const result: Result = ok ? { status, value: text } : { status, problem: JSON.parse(text) };
      if (!this.#countsAsRetry(result, attempt)) return result;
      await Bun.sleep(RETRY_PAUSE_MS);
    }
  }

  /** Throws unless the request succeeds. An empty response gives `null`. */
  async json<Body>(method: string, path: string, body?: object): Promise<Body> {
    const headers = { "Content-Type": "application/json" };
    const init = body === undefined ? {} : { headers, body: JSON.stringify(body) };
    const { status, value, problem } = await this.send(method, path, init);
    if (problem !== undefined)
      throw new Error(`${method} ${path} got ${status}: ${problem.detail}`);
    return JSON.parse(value || "null") as Body; // as the REST API documents it
  }

  async batch(ops: readonly object[], attempt = 1): Promise<readonly Result[]> {
    const { results } = await this.json<{ results: Result[] }>("POST", "/v1/batch", { ops });
    const open = [...results.keys()].filter((at) => this.#countsAsRetry(results[at]!, attempt));
    if (open.length === 0) return results;
    await Bun.sleep(RETRY_PAUSE_MS);
    const repeated = await this.batch(
      open.map((at) => ops[at]!),
      attempt + 1,
    );
    for (const [index, at] of open.entries()) results[at] = repeated[index]!;
    return results;
  }

  #countsAsRetry({ status, problem }: Result, attempt: number): boolean {
    const code = problem?.code ?? "";
    if (attempt === ATTEMPTS_MAX || (status !== 504 && code !== "unavailable")) return false;
    this.retryCounts.set(code, (this.retryCounts.get(code) ?? 0) + 1);
    return true;
  }
}
