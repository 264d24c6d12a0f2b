/**
 * Lets pages yield to clients. Without clients, full pages follow each other at once. With them, pages get shorter and
 * rests get longer as the share of `BackgroundPace` falls. Both are bounded, so a restore also ends on a busy node.
 */
import type { NodeWith } from "../../local/node/local-node.ts";
import { PAGED_KEYS_MAX } from "./page-answers.ts";

type NodeParts = NodeWith<"clock" | "work">;

const PAGED_KEYS_MIN = 32;
const REST_MS_MAX = 12;
/** Fewer requests, such as those of a health check, do not slow the pages. */
const REQUESTS_PER_SECOND_MIN = 20;
const SAMPLE_MS = 250;

export class PagePace {
  readonly #node: NodeParts;
  #sampledMs: number;
  #requestCount = 0;
  #hasClients = false;

  constructor(node: NodeParts) {
    this.#node = node;
    this.#sampledMs = node.clock.monoMs();
  }

  /** The limit of the next page, and the rest after it. */
  next(): { readonly keysMax: number; readonly restMs: number } {
    this.#sample();
    const share = this.#hasClients ? this.#node.work.pace.share : 1;
    return {
      keysMax: Math.max(PAGED_KEYS_MIN, Math.round(PAGED_KEYS_MAX * share ** 2)),
      restMs: Math.floor(REST_MS_MAX * (1 - share)),
    };
  }

  #sample(): void {
    const nowMs = this.#node.clock.monoMs();
    if (nowMs - this.#sampledMs < SAMPLE_MS) return;
    const { keyRequests } = this.#node.work.foreground;
    const perSecond = (1000 * (keyRequests - this.#requestCount)) / (nowMs - this.#sampledMs);
    this.#hasClients = perSecond >= REQUESTS_PER_SECOND_MIN;
    this.#requestCount = keyRequests;
    this.#sampledMs = nowMs;
  }
}
