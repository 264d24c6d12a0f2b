/**
 * The progress of the long bodies between a client and one node. Requests share the line, so a request is not silent
 * while those ahead of it move (docs/decisions/interfaces.md#slow-lines).
 *
 * Invariant: the progress of a later cohort does not count for an earlier one, so a lost request also ends in a client
 * that is never idle.
 */

/** The requests that begin within this time are one cohort. */
const COHORT_MS = 1000;

export class Cohort {
  /** The last progress of a request of this cohort, or of an earlier one. */
  movedMs: number;
  next: Cohort | undefined;

  constructor(movedMs: number) {
    this.movedMs = movedMs;
  }

  moved(nowMs: number): void {
    this.movedMs = nowMs;
    for (let later = this.next; later; later = later.next) later.movedMs = nowMs;
  }
}

export class NodeProgress {
  /** Only their requests keep the earlier ones alive. */
  #newest = new Cohort(-Infinity);
  #sinceMs = -Infinity;

  /** The last progress of any request. */
  get movedMs(): number {
    return this.#newest.movedMs;
  }

  /** Returns the cohort of a request that begins now. */
  join(nowMs: number): Cohort {
    if (nowMs - this.#sinceMs >= COHORT_MS) {
      this.#newest = this.#newest.next = new Cohort(this.movedMs);
      this.#sinceMs = nowMs;
    }
    return this.#newest;
  }
}
