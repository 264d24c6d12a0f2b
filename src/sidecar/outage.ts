/**
 * Whether no node can serve. Only a check of readiness decides that, because a caller can make its own request fail,
 * as with a short timeout.
 *
 * Invariant: an outage lasts at most `HOT_MS_MAX` beyond the last check that has failed.
 */
import { Age } from "../base/collections/recent-reads.ts";
import { HOT_MS_MAX } from "./limits.ts";
import type { Nodes, SidecarPlatform } from "./nodes.ts";

const LOOK_AGAIN_MS = 1000;

export class Outage {
  readonly #nodes: Nodes;
  readonly #platform: SidecarPlatform;
  /** The time since the last check, if that has failed. */
  #seen: Age | undefined;
  #looking: Promise<void> | undefined;

  constructor(nodes: Nodes, platform: SidecarPlatform) {
    this.#nodes = nodes;
    this.#platform = platform;
  }

  /** While it does, this keeps the checks going. */
  lasts(): boolean {
    const ageMs = this.#seen?.ms ?? Infinity;
    if (ageMs >= HOT_MS_MAX) return false;
    if (ageMs >= LOOK_AGAIN_MS) void this.look();
    return true;
  }

  /** Joins the check that runs, or begins one. Never rejects. */
  look(): Promise<void> {
    const { nowMs: monoMs, wallMs } = this.#platform;
    return (this.#looking ??= this.#nodes
      .ready("/readyz")
      .then(
        () => this.end(),
        () => void (this.#seen = new Age({ monoMs, wallMs })),
      )
      .finally(() => (this.#looking = undefined)));
  }

  end(): void {
    this.#seen = undefined;
  }
}
