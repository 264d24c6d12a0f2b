/**
 * The quality of the way through a node that responds: from the client to it, and from it to its peers.
 *
 *   handicap          begins with                                    ends with
 *   bad peer links    a response that says so                        a probe that does not
 *   distance          three slow probes, after a run of slow calls   one quick response
 *   stalls            far more stalled calls than other nodes have   a long run of probes without a stall
 *
 * A lost packet stalls a call for TCP's retransmission timeout, which is at least 200 ms. Calls cannot show the
 * distance, because their time includes the node's wait for its peers.
 *
 * Invariant: time alone ends no handicap, so no call is spent on finding out whether a node has recovered.
 */

import type { NodeTrouble } from "../../base/node-trouble.ts";

/**
 * The lowest is preferred. A client beside a far or lossy node has the same network to the other nodes, so a fault of
 * its own path weighs more than that fault of the peer links, and the client stays.
 */
const HANDICAPS = { none: 0, far: 1, distant: 2, lossy: 3, stalling: 4, "cut-off": 5 } as const;

/** A node is distant if its round trip exceeds twice that of the nearest one by this much. */
const DISTANT_MS = 20;
const SLOW_CALLS_MIN = 16;
export const STALL_MS_MIN: number = 150;
/** The stalls are counted over about this many calls. */
const WINDOW_CALLS = 100;
/** Three recent stalls reach this count. */
const STALLS_MIN = 2.2;
const STALLS_RATIO = 4;
/** A path that loses 5 % of its packets passes one such run in 170. Each relapse doubles the run. */
const CLEAN_PROBES_MIN = 50;
const CLEAN_PROBES_MAX = 800;
const PROBE_SOON_MS = 100;
const PROBE_LATER_MS = 3000;

export class NodePath {
  /** The shortest recent round trip; 0 until it is measured. */
  distanceMs: number = 0;
  #trouble: NodeTrouble | undefined;
  #probesMs = [0, 0, 0];
  #probeDueMs = -Infinity;
  #slowCallCount = 0;
  #recentCalls = 0;
  #recentStalls = 0;
  #stalledAtMs = -Infinity;
  #cleanProbesLeft = 0;
  #cleanProbesWanted = CLEAN_PROBES_MIN;
  #callsSinceVerdict = Infinity;

  handicap(nearestMs: number): number {
    return Math.max(
      HANDICAPS[this.#trouble ?? "none"],
      this.distanceMs > 2 * nearestMs + DISTANT_MS ? HANDICAPS.distant : 0,
      this.#cleanProbesLeft > 0 ? HANDICAPS.stalling : 0,
    );
  }

  /** A missing header says nothing, because the items of a batch have none. */
  reported(trouble: string | null): void {
    if (trouble === "far" || trouble === "lossy" || trouble === "cut-off") this.#trouble = trouble;
  }

  called(latencyMs: number): void {
    this.distanceMs = Math.min(this.distanceMs, latencyMs);
    this.#slowCallCount = latencyMs > DISTANT_MS ? this.#slowCallCount + 1 : 0;
    this.#recentCalls += 1 - this.#recentCalls / WINDOW_CALLS;
    this.#recentStalls -= this.#recentStalls / WINDOW_CALLS;
    this.#callsSinceVerdict++;
  }

  /** Calls that overlap count once, because one pause stalls them all. */
  stalled(startMs: number, nowMs: number, others: readonly NodePath[]): void {
    if (startMs < this.#stalledAtMs || this.#cleanProbesLeft > 0) return;
    this.#stalledAtMs = nowMs;
    if (++this.#recentStalls < STALLS_MIN) return;
    const shares = others.filter((path) => path.#recentCalls > 0).map((path) => path.#stallShare);
    const usualShare = shares.sort((a, b) => a - b)[shares.length >> 1] ?? Infinity;
    if (this.#stallShare <= STALLS_RATIO * usualShare) return;
    // Probes are small, and may pass where calls do not.
    const isRelapse = this.#callsSinceVerdict < 2 * WINDOW_CALLS;
    const wanted = isRelapse ? 2 * this.#cleanProbesWanted : CLEAN_PROBES_MIN;
    this.#cleanProbesLeft = this.#cleanProbesWanted = Math.min(wanted, CLEAN_PROBES_MAX);
    this.#callsSinceVerdict = 0;
  }

  get #stallShare(): number {
    return this.#recentStalls / Math.max(this.#recentCalls, 1);
  }

  /** Returns true if a probe is due. A node that is quick and reports nothing gets none. */
  takeProbe(nowMs: number): boolean {
    const mayBeDistant = this.#slowCallCount >= SLOW_CALLS_MIN || this.distanceMs > DISTANT_MS;
    const isWanted = mayBeDistant || this.#trouble !== undefined || this.#cleanProbesLeft > 0;
    if (!isWanted || nowMs < this.#probeDueMs) return false;
    this.#probeDueMs = nowMs + PROBE_LATER_MS;
    return true;
  }

  probed(latencyMs: number, trouble: string | null, nowMs: number): void {
    this.#trouble = undefined;
    this.reported(trouble);
    this.#probesMs = [...this.#probesMs.slice(1), latencyMs];
    this.distanceMs = Math.min(...this.#probesMs);
    const excessMs = latencyMs - this.distanceMs;
    if (this.#cleanProbesLeft > 0 && excessMs >= STALL_MS_MIN) {
      this.#cleanProbesLeft = this.#cleanProbesWanted;
      return;
    }
    if (this.#cleanProbesLeft > 0 && --this.#cleanProbesLeft === 0) this.#recentStalls = 0;
    if (this.#cleanProbesLeft > 0 || excessMs > DISTANT_MS)
      this.#probeDueMs = nowMs + PROBE_SOON_MS;
  }
}
