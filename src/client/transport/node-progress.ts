/**
 * The progress of a client's requests to one node. They share the line and the node, so a request is not silent while
 * those ahead of it get responses, or pieces of them (docs/internals/decisions/interfaces.md#slow-lines).
 *
 * Invariant: the progress of a later cohort does not count for an earlier one, so a lost request also ends in a client
 * that is never idle.
 */

/** The requests that begin within this time are one cohort. */
const COHORT_MS = 1000;

export class Cohort {
  /** The last progress of a request of this cohort, or of an earlier one. */
  movedMs: number = -Infinity;
  next: Cohort | undefined;

  moved(nowMs: number): void {
    this.movedMs = nowMs;
    for (let later = this.next; later; later = later.next) later.movedMs = nowMs;
  }
}

export class NodeProgress {
  /** The time of the last piece of any long response. */
  receivedMs: number = -Infinity;
  /** Only their requests keep the earlier ones alive. */
  #newest = new Cohort();
  #sinceMs = -Infinity;

  /** Returns the cohort of a request that begins now. */
  join(nowMs: number): Cohort {
    if (nowMs - this.#sinceMs >= COHORT_MS) {
      this.#newest = this.#newest.next = new Cohort();
      this.#sinceMs = nowMs;
    }
    return this.#newest;
  }
}
