/** Reads the memory of the process, and its longest pauses for garbage collection since the previous call. */
import { Histogram } from "../../base/telemetry/metrics.ts";
import type { ProcessMeter } from "../../ports/process-meter.ts";
import type { LiveRuntime } from "../api/live-api.ts";

const NOTHING = new Histogram();

export class ProcessSampler {
  readonly #meter: ProcessMeter;
  readonly #youngBefore = new Histogram();
  readonly #fullBefore = new Histogram();

  constructor(meter: ProcessMeter) {
    this.#meter = meter;
    // Earlier pauses belong to no sample.
    this.measure();
  }

  measure(): LiveRuntime {
    const { young = NOTHING, full = NOTHING } = this.#meter.gcPauses ?? {};
    return {
      unmappedBytes: this.#meter.memory().unmappedBytes,
      youngPauseMs: takeLongestMs(young, this.#youngBefore),
      fullPauseMs: takeLongestMs(full, this.#fullBefore),
    };
  }
}

/** Returns the longest duration since `before`, and makes `before` a copy of `now`. */
function takeLongestMs(now: Histogram, before: Histogram): number {
  if (now.count === before.count) return 0;
  const longestMs = now.since(before, before).quantileMs(1);
  now.since(NOTHING, before);
  return longestMs;
}
