/** The waits of the scans of one snapshot. They keep its view pinned, also when the snapshot is closed meanwhile. */
import type { StoreView, ViewOwner } from "../store-view.ts";
import type { CacheProbe } from "./cache-probe.ts";
import type { ColdReads, Patience } from "./cold-reads.ts";

export class ScanWaits {
  /** False once the snapshot is closed: an iterator that wakes up then is at its end. */
  mayRead = true;
  readonly #cold: ColdReads;
  readonly #views: ViewOwner;
  readonly #view: StoreView;
  /** The snapshot, and each wait. */
  #holders = 1;
  #shouldAsk: boolean | undefined;

  /** Takes over the pin of `view`. */
  constructor(cold: ColdReads, views: ViewOwner, view: StoreView) {
    this.#cold = cold;
    this.#views = views;
    this.#view = view;
  }

  /** All iterators of a snapshot count as one reader. */
  get shouldAsk(): boolean {
    return (this.#shouldAsk ??= this.#cold.shouldAsk());
  }

  patience(): Patience {
    return this.#cold.patience();
  }

  /** See `ColdReads.waitFor`. */
  async waitFor(probe: CacheProbe, patience: Patience): Promise<boolean> {
    if (!this.mayRead) return false;
    this.#holders++;
    const isWorthRetrying = await this.#cold.waitFor(probe, patience);
    this.#release();
    return isWorthRetrying;
  }

  nextTurn(): Promise<void> {
    return this.#cold.nextTurn();
  }

  close(): void {
    if (!this.mayRead) return;
    this.mayRead = false;
    this.#release();
  }

  #release(): void {
    if (--this.#holders === 0) this.#views.release(this.#view);
  }
}
