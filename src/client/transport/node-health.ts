/**
 * The health of one node, as a client sees it.
 *
 *   up --- silent for longer than usual ---> suspect --- its probe fails ---> down
 *   up --- a request gets no response --------------------------------------> down
 *   suspect or down --- any response ---> up
 *
 * Invariant: time alone never makes a node `up`. A suspect node is probed at once, and one that is down with
 * exponential backoff.
 */

export type HealthState = "up" | "suspect" | "down";

const BACKOFF_MS_MIN = 1000;
const BACKOFF_MS_MAX = 8000;

export class NodeHealth {
  state: HealthState = "up";
  /** The time of the last response, or of a piece of it. */
  heardMs: number = -Infinity;
  #downSinceMs = 0;
  #trialDueMs = Infinity;
  #backoffMs = BACKOFF_MS_MIN;

  responded(nowMs: number): void {
    this.state = "up";
    this.heardMs = nowMs;
    this.#trialDueMs = Infinity;
    this.#backoffMs = BACKOFF_MS_MIN;
  }

  wasSilent(nowMs: number): void {
    if (this.state !== "up") return;
    this.state = "suspect";
    this.#trialDueMs = nowMs;
  }

  failed(nowMs: number): void {
    if (this.state === "up") this.#trialDueMs = nowMs + this.#backoffMs;
    if (this.state !== "down") this.#downSinceMs = nowMs;
    this.state = "down";
  }

  downMs(nowMs: number): number {
    return this.state === "down" ? nowMs - this.#downSinceMs : 0;
  }

  /** Returns true if a trial is due. The next one does not depend on its end, because a Worker may drop it. */
  takeTrial(nowMs: number): boolean {
    if (nowMs < this.#trialDueMs) return false;
    this.#backoffMs = Math.min(2 * this.#backoffMs, BACKOFF_MS_MAX);
    this.#trialDueMs = nowMs + this.#backoffMs;
    return true;
  }
}
