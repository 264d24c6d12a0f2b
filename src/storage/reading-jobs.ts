/**
 * The background jobs of a node that only read. An unexpected error in one leaves no stored state half changed, and
 * would end all replicas alike, also after a restart. So it is logged, pauses that job, and shows in `hutch doctor`.
 *
 * Invariant: a write that such a job causes reports its own error to `FailStop` first, and so still stops the node.
 */
import { messageOf } from "../base/errors.ts";
import type { FailStop } from "./failure.ts";
import type { StorePorts } from "./store-ports.ts";

/** Each further failure doubles the pause. At the maximum the job keeps trying at that interval. */
export const JOB_PAUSE_MS_MIN = 10_000;
export const JOB_PAUSE_MS_MAX = 600_000;
/** A failure is forgotten after this time. A run without an error proves nothing: it may have had nothing to read. */
export const JOB_FAILURE_KEPT_MS = 3_600_000;

/** docs/runbooks.md says what a node lacks without each. */
export type ReadingJob =
  | "dead-bytes"
  | "scrub"
  | "cold-reads"
  | "prefix-filters"
  | "bucket-sizes"
  | "size-survey"
  | "load"
  | "memory-trend"
  | "rate-history";

type Ports = Pick<StorePorts, "clock" | "logger" | "onJobFailure">;

interface Failure {
  /** Monotonic. */
  readonly atMs: number;
  readonly pauseMs: number;
}

export class ReadingJobs {
  readonly #ports: Ports;
  readonly #failStop: FailStop;
  readonly #failures = new Map<ReadingJob, Failure>();

  constructor(ports: Ports, failStop: FailStop) {
    this.#ports = ports;
    this.#failStop = failStop;
  }

  /** The jobs that have failed within `JOB_FAILURE_KEPT_MS`. */
  get failed(): ReadingJob[] {
    return [...this.#failures.keys()].filter((job) => this.#recentFailure(job) !== undefined);
  }

  isPaused(job: ReadingJob): boolean {
    const failure = this.#failures.get(job);
    return failure !== undefined && this.#ageMs(failure) < failure.pauseMs;
  }

  /** Begins `work` at once, unless the job is paused. Resolves with `undefined` if it is, or if `work` fails. */
  async run<T>(job: ReadingJob, work: () => T | Promise<T>): Promise<T | undefined> {
    if (this.isPaused(job)) return undefined;
    try {
      return await work();
    } catch (thrown) {
      this.report(job, thrown);
      return undefined;
    }
  }

  /** For a job that catches its error itself. Returns the pause that it has to keep, in ms. */
  report(job: ReadingJob, thrown: unknown): number {
    // The end of the store interrupts its jobs.
    if (this.#failStop.isClosing || this.#failStop.failure !== undefined) return 0;
    const { clock, logger, onJobFailure } = this.#ports;
    const last = this.#recentFailure(job);
    const pauseMs = last ? Math.min(2 * last.pauseMs, JOB_PAUSE_MS_MAX) : JOB_PAUSE_MS_MIN;
    this.#failures.set(job, { atMs: clock.monoMs(), pauseMs });
    const stack = thrown instanceof Error ? thrown.stack : undefined;
    logger.error("background_job_failed", { job, reason: messageOf(thrown), pauseMs, stack });
    onJobFailure?.(thrown);
    return pauseMs;
  }

  #recentFailure(job: ReadingJob): Failure | undefined {
    const failure = this.#failures.get(job);
    return failure && this.#ageMs(failure) < JOB_FAILURE_KEPT_MS ? failure : undefined;
  }

  #ageMs({ atMs }: Failure): number {
    return this.#ports.clock.monoMs() - atMs;
  }
}
