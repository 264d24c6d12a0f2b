/** A manual clock for code that yields to the event loop, as the REST API does. It starts at a round date. */
import { ManualClock } from "../../harness/fakes/manual-clock.ts";

const START_MS = Date.UTC(2026, 10, 21, 12);

export class TurnClock extends ManualClock {
  constructor() {
    super();
    this.setWall(START_MS);
  }

  setWall(wallMs: number): void {
    this.stepWall(wallMs - this.wallMs());
  }

  /** Lets `stepMs` pass in each turn of the event loop, until the returned function is called. */
  run(stepMs: number): () => void {
    const step = (): void => {
      turn = setImmediate(step);
      this.advance(stepMs);
    };
    let turn = setImmediate(step);
    return () => clearImmediate(turn);
  }

  /** A later turn needs no time to pass. */
  override sleep(delayMs: number): Promise<void> {
    if (delayMs === 0) return new Promise((resolve) => void setImmediate(resolve));
    return super.sleep(delayMs);
  }
}
