/**
 * Runs work that must not block the event loop (flush, compaction, scrub). A job and its result are plain data
 * (structured clone; shared memory stays shared). The composition root supplies the table of job kinds and their
 * functions.
 *
 * Jobs of one lane run sequentially, and lanes run in parallel, so a flush never waits for a compaction.
 */
import type { Clock } from "./clock.ts";
import type { Disk } from "./disk.ts";

/** The ports that a job may use inside its worker. */
export interface JobEnvironment {
  readonly disk: Disk;
  readonly clock: Clock;
}

/** `job` is not validated, because both sides are the same program. */
export type JobFunction<Job, Result> = (environment: JobEnvironment, job: Job) => Promise<Result>;

/** The table is heterogeneous; each caller knows the types of its kind. */
export type JobTable = Readonly<Record<string, JobKind>>;

export interface JobKind {
  readonly lane: string;
  /** The lane is a pool: it runs so many jobs at once where there are cores, and its workers may start on demand. */
  readonly threadsMax?: number;
  readonly run: JobFunction<never, unknown>;
}

export interface Workers {
  /** The workers that the system lets yield their core; absent where there are no threads. */
  readonly yieldingCount?: number;
  /**
   * Starts the workers, so that later jobs need neither the program's files nor, outside of pools, new file
   * descriptors. A failure surfaces in the first job.
   */
  prepare(): Promise<void>;
  /**
   * Runs one job. A thrown error arrives with its `message`, `name`, and the fields of `DiskError` and `HutchError`.
   *
   * @param isUrgent is asked repeatedly; while it returns false, the job may yield its core to all other work
   */
  run<Job, Result>(kind: string, job: Job, isUrgent?: () => boolean): Promise<Result>;
  /** Lets running jobs end, refuses new ones. */
  close(): Promise<void>;
}
