/** A full garbage collection of the calling thread's heap, with a record of its pauses. */
import { Histogram } from "../../base/telemetry/metrics.ts";

/** Each thread has its own copy of this module, so a worker's collections are not counted for the event loop. */
export const fullPauses: Histogram = new Histogram();

/** Blocks the thread, and returns the freed memory to the system. */
export function collectFully(): void {
  const startMs = performance.now();
  Bun.gc(true);
  fullPauses.record(performance.now() - startMs);
}
