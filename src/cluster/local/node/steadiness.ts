/**
 * Tells whether this node may have missed recent writes because it has started, was paused, or has seen the cluster
 * change. A node that wakes up may read a client's request before any timer fires, so a pause counts from the last
 * beat, and not from the moment at which the next beat notices it.
 */
import type { Clock } from "../../../ports/clock.ts";
import type { ClusterView } from "../view/cluster-view.ts";

/** A longer time between two beats is a pause. */
export const PAUSE_MS_MAX = 250;
/** The time after a disturbance in which queued requests and the first hints arrive. */
export const STEADY_AFTER_MS = 5000;

export class Steadiness {
  readonly #clock: Clock;
  #view: ClusterView | undefined;
  #beatMonoMs = -Infinity;
  /** The monotonic clock stops while the machine is suspended. */
  #beatWallMs = -Infinity;
  #steadyFromMs = Infinity;
  #asideMs = -Infinity;

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /** To be called by a timer that is much more frequent than `PAUSE_MS_MAX`. */
  beat(view: ClusterView, isAside: boolean): void {
    const nowMs = this.#clock.monoMs();
    if (isAside) this.#asideMs = nowMs;
    if (this.#isDisturbed(view, nowMs)) this.#steadyFromMs = nowMs + STEADY_AFTER_MS;
    this.#view = view;
    this.#beatMonoMs = nowMs;
    this.#beatWallMs = this.#clock.wallMs();
  }

  isSteady(view: ClusterView): boolean {
    const nowMs = this.#clock.monoMs();
    return nowMs >= this.#steadyFromMs && !this.#isDisturbed(view, nowMs);
  }

  /** Also false after this node has stood aside, because others have coordinated its keys meanwhile. */
  isSteadyCoordinator(view: ClusterView): boolean {
    return this.isSteady(view) && this.#beatMonoMs >= this.#asideMs + STEADY_AFTER_MS;
  }

  #isDisturbed(view: ClusterView, nowMs: number): boolean {
    const silentMs = Math.max(nowMs - this.#beatMonoMs, this.#clock.wallMs() - this.#beatWallMs);
    return view !== this.#view || silentMs > PAUSE_MS_MAX;
  }
}
