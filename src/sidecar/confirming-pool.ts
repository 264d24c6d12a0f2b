/**
 * The nodes of a sidecar. It runs for months, during which another program can take the address of a node.
 *
 * Invariant: a request goes to a learned address only if that has shown its name and its cluster since its last
 * failure, and has responded under that name within `CONFIRMED_MS`. Otherwise a probe without a token comes first.
 */
import { clusterTagIn } from "../base/cluster-tag.ts";
import type { Platform } from "../client/platform/platform.ts";
import { NodePool, type PoolNode } from "../client/transport/node-pool.ts";
import { probe, probeHealth } from "../client/transport/probe.ts";
import type { Send } from "../client/wire/wire.ts";

const CONFIRMED_MS = 10_000;

interface Learned {
  readonly id: string;
  readonly cluster: string;
  confirmedUntilMs: number;
  confirming?: Promise<void> | undefined;
}

export class ConfirmingPool extends NodePool {
  readonly #given: readonly string[];
  readonly #platform: Platform;
  /** By URL. */
  readonly #learned = new Map<string, Learned>();

  constructor(urls: readonly string[], platform: Platform) {
    // Many sidecars that start at once do not all begin with the first address.
    const firstIndex = Math.floor(platform.random() * urls.length);
    super(urls, "spread", firstIndex, (node) => void probeHealth(platform, this, node));
    this.#given = urls.map((url) => `${url}/`);
    this.#platform = platform;
  }

  override learn(id: string, url: string, cluster: string): void {
    super.learn(id, url, cluster);
    for (const [former, learned] of this.#learned)
      if (learned.id === id) this.#learned.delete(former);
    this.#learned.set(url, {
      id,
      cluster,
      confirmedUntilMs: this.#platform.nowMs() + CONFIRMED_MS,
    });
  }

  override forget(isGone: (node: PoolNode) => boolean): void {
    super.forget((node) => isGone(node) && (this.#learned.delete(node.url), true));
  }

  /** Returns `send` under the invariant. */
  confirming(send: Send): Send {
    return (url, request) => {
      if (this.#given.some((given) => url.startsWith(given))) return send(url, request);
      return this.#sendToLearned(send, url, request);
    };
  }

  async #sendToLearned(send: Send, url: string, request: RequestInit): Promise<Response> {
    const { nowMs } = this.#platform;
    const origin = url.slice(0, url.indexOf("/", "https://".length));
    const learned = this.#learned.get(origin);
    if (learned && nowMs() > learned.confirmedUntilMs)
      await (learned.confirming ??= this.#confirm(origin, learned));
    // The transport takes this code for a node that is away, and has not got the request.
    if (!learned || nowMs() > learned.confirmedUntilMs)
      throw Object.assign(new Error("it has not shown its name and its cluster"), {
        code: "ECONNREFUSED",
      });
    try {
      const response = await send(url, request);
      if (response.headers.get("X-Node") !== learned.id) learned.confirmedUntilMs = -Infinity;
      else if (learned.confirmedUntilMs > -Infinity)
        learned.confirmedUntilMs = nowMs() + CONFIRMED_MS;
      return response;
    } catch (thrown) {
      if (!request.signal?.aborted) learned.confirmedUntilMs = -Infinity;
      throw thrown;
    }
  }

  /** Never rejects. */
  async #confirm(origin: string, learned: Learned): Promise<void> {
    const answer = await probe(this.#platform, `${origin}/healthz`);
    learned.confirming = undefined;
    if (answer === undefined) return;
    if (answer.headers.get("X-Node") !== learned.id) this.forget(({ url }) => url === origin);
    else if (clusterTagIn(answer) === learned.cluster)
      learned.confirmedUntilMs = this.#platform.nowMs() + CONFIRMED_MS;
  }
}
