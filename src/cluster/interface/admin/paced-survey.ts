/**
 * Bounds the requests that dashboards and `--watch` cause in a large cluster: the result of asking all nodes is reused
 * for so long that one kind of survey asks `SURVEYED_PER_SECOND_MAX` nodes a second on average.
 */
import type { Clock } from "../../../ports/clock.ts";

/** A cluster of at most this many nodes is asked anew each time. */
export const SURVEYED_PER_SECOND_MAX = 64;

export class PacedSurvey<Result> {
  readonly #clock: Pick<Clock, "monoMs">;
  #last: Promise<Result> | undefined;
  #staleMs = 0;

  constructor(clock: Pick<Clock, "monoMs">) {
    this.#clock = clock;
  }

  run(nodeCount: number, survey: () => Promise<Result>): Promise<Result> {
    if (nodeCount <= SURVEYED_PER_SECOND_MAX) return survey();
    const nowMs = this.#clock.monoMs();
    if (this.#last !== undefined && nowMs < this.#staleMs) return this.#last;
    this.#staleMs = nowMs + (1000 * nodeCount) / SURVEYED_PER_SECOND_MAX;
    this.#last = survey();
    return this.#last;
  }
}
