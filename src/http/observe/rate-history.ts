/**
 * The last quarter of an hour of a node's rates and latencies, so that a dashboard that is opened
 * after an incident shows it. A timer reads the counters that requests keep for `/metrics` anyway.
 * It asks no other node, and the size of a sample does not depend on the cluster.
 */
import type { Clock, Timer } from "../../ports/clock.ts";
import type { ProcessMeter } from "../../ports/process-meter.ts";
import type { PastSample } from "../api/live-api.ts";
import type { HttpCounters } from "../request/http-counters.ts";
import { RateMeter } from "./rate-meter.ts";

const SAMPLE_MS = 1000;
/** Beyond it, the oldest sample is dropped. */
const SAMPLES_MAX = 900;

/** The local node, with the members that it does not see as up. */
interface Observer {
  readonly view: { readonly down: readonly unknown[] };
}

/** See `storage/reading-jobs.ts`. */
interface ReadingJobs {
  run(job: "rate-history", work: () => void): Promise<void>;
}

export class RateHistory {
  readonly #clock: Clock;
  readonly #meter: RateMeter;
  readonly #samples: PastSample[] = [];
  #timer: Timer | undefined;

  constructor(counters: HttpCounters, clock: Clock, meter?: ProcessMeter) {
    this.#clock = clock;
    this.#meter = new RateMeter(counters, clock.monoMs(), meter);
  }

  /** The oldest first. */
  get samples(): readonly PastSample[] {
    return this.#samples;
  }

  start(node: Observer, jobs: ReadingJobs): void {
    this.#timer = this.#clock.after(SAMPLE_MS, () => {
      void jobs.run("rate-history", () => this.#record(node.view.down.length));
      this.start(node, jobs);
    });
  }

  stop(): void {
    this.#timer?.cancel();
  }

  #record(nodesDown: number): void {
    const measured = this.#meter.measure(this.#clock.monoMs());
    if (this.#samples.length === SAMPLES_MAX) this.#samples.shift();
    this.#samples.push({ atMs: this.#clock.wallMs(), ...measured, nodesDown });
  }
}
