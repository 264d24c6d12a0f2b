/**
 * Warns if the given addresses belong to different clusters, between which the client would split its keys. The client
 * cannot know which cluster is meant, so it keeps using all addresses.
 *
 * Only the responses of one round are compared, so a cluster that is created anew causes no warning. Responses to
 * calls start the rounds, so an idle client has no timer.
 */

import { clusterTagIn, differentClusters } from "../../base/cluster-tag.ts";
import type { Platform } from "../platform/platform.ts";
import { shownUrl } from "../wire/node-url.ts";
import { probe } from "./probe.ts";

const ROUND_EVERY_MS = 30_000;
/** The addresses of one round. Those of a longer list take turns. */
const ROUND_URLS_MAX = 16;

export class AddressCheck {
  readonly #platform: Platform;
  readonly #urls: string[];
  #dueMs = -Infinity;

  constructor(platform: Platform, urls: readonly string[]) {
    this.#platform = platform;
    this.#urls = [...urls];
  }

  runIfDue(nowMs: number): void {
    if (nowMs < this.#dueMs) return;
    this.#dueMs = nowMs + ROUND_EVERY_MS;
    void this.#run();
  }

  /** Never rejects. */
  async #run(): Promise<void> {
    const urls = this.#urls.slice(0, ROUND_URLS_MAX);
    // The last address of this round is the first of the next, which links the rounds.
    if (urls.length < this.#urls.length) this.#urls.push(...this.#urls.splice(0, urls.length - 1));
    const responses = await Promise.all(urls.map((url) => probe(this.#platform, `${url}/healthz`)));
    const clusters = differentClusters(urls.map(shownUrl), responses.map(clusterTagIn));
    if (clusters === "") return;
    this.#dueMs = Infinity;
    this.#platform.warn?.(
      `the urls are of different clusters, so keys are split between them: ${clusters}; ` +
        "list the addresses of only one cluster",
    );
  }
}
