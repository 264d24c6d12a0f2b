/**
 * The period between a failed probe and declaring a node down, in which the suspect may refute (SWIM 4.2, Lifeguard's
 * "local health aware suspicion").
 *
 *   timeout = max - (max - min) * log(confirmations + 1) / log(needed + 1)
 *
 * A single accuser may itself be faulty, so its accusation alone has to wait for `max`. Each *independent* accuser
 * moves the timeout towards `min`. Later accusers matter less than the first ones, hence the logarithm.
 */
import { assert } from "../base/assert.ts";
import { HEALTH_SCORE_MAX } from "./local-health.ts";
import type { NodeId } from "./member.ts";

/** Independent confirmations after which waiting longer would tell nothing new. */
export const CONFIRMATIONS_NEEDED = 3;
/** Length of the longest timeout in units of max(1, log10 n) intervals. */
const INTERVALS_MAX = 4;
/** The shortest timeout as a fraction of the longest. */
const SHRINK = 0.5;
/** In the second half of the timeout, the suspect is asked directly at most this often. */
const LAST_CALLS_MAX = 4;

export class Suspicion {
  readonly startMs: number;
  #maxMs: number;
  readonly #needed: number;
  #shiftMs = 0;
  #postponedCount = 0;
  #calledMs = -Infinity;
  /** The accusers; the first is not a confirmation. At most `needed + 1`. */
  readonly #voices: Set<NodeId>;

  /** @param needed confirmations that shorten the timeout to its minimum; 0 if no other node could confirm */
  constructor(startMs: number, maxMs: number, needed: number, by: NodeId) {
    assert(maxMs > 0 && needed >= 0, "a suspicion has a time and a number of confirmations");
    this.startMs = startMs;
    this.#maxMs = maxMs;
    this.#needed = needed;
    this.#voices = new Set([by]);
  }

  get accusers(): readonly NodeId[] {
    return [...this.#voices];
  }

  get deadlineMs(): number {
    return this.startMs + this.timeoutMs + this.#shiftMs;
  }

  get timeoutMs(): number {
    if (this.#needed === 0) return this.#maxMs;
    const share = Math.log(this.#voices.size) / Math.log(this.#needed + 1);
    return this.#maxMs * (1 - (1 - SHRINK) * share);
  }

  isAccusedBy(node: NodeId): boolean {
    return this.#voices.has(node);
  }

  /** Returns true if `by` is a new accuser and further confirmations still count. */
  confirm(by: NodeId): boolean {
    if (this.#voices.size > this.#needed || this.#voices.has(by)) return false;
    this.#voices.add(by);
    return true;
  }

  /** Extends the deadline to at least `untilMs`, after a pause of the local process; only so many times. */
  postpone(untilMs: number): void {
    if (untilMs <= this.deadlineMs || this.#postponedCount >= HEALTH_SCORE_MAX) return;
    this.#postponedCount++;
    this.#shiftMs += untilMs - this.deadlineMs;
  }

  /** Raises the longest timeout to at least `maxMs`, because the local process has become slow. */
  stretch(maxMs: number): void {
    this.#maxMs = Math.max(this.#maxMs, maxMs);
  }

  /** Returns true, and counts the call as made, if it is time to ask the suspect directly. */
  takeLastCall(nowMs: number): boolean {
    const halfMs = this.timeoutMs / 2;
    if (nowMs < this.startMs + halfMs || nowMs - this.#calledMs < halfMs / LAST_CALLS_MAX)
      return false;
    this.#calledMs = nowMs;
    return true;
  }
}

/**
 * The longest timeout among `nodeCount` nodes. An update or a refutation takes about log n intervals to reach all
 * nodes.
 */
export function suspicionMaxMs(nodeCount: number, intervalMs: number): number {
  return INTERVALS_MAX * Math.max(1, Math.log10(nodeCount)) * intervalMs;
}

/** Every node except the suspect and the first accuser could confirm. */
export function confirmationsNeeded(nodeCount: number): number {
  return Math.max(0, Math.min(CONFIRMATIONS_NEEDED, nodeCount - 2));
}
