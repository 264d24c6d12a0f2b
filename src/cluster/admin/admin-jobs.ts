/**
 * Long work that people start: it begins at once, says how far it is, and its outcome is kept until newer ones push it
 * out.
 *
 * Upkeep of one kind runs once at a time (`join`); changes of the ring may follow each other (`begin`).
 *
 * The id of a job ends with the name of its node: behind one address for many the next question may come to another
 * one, which passes it on.
 */
import { HutchError, messageOf } from "../../base/errors.ts";
import type { Job } from "../../quorum/administration.ts";
import type { LocalNode } from "../node/local-node.ts";

/** Running and remembered; the oldest finished one goes first, and where all run, nothing new begins. */
export const JOBS_MAX = 100;

/** Says how far the work is: a share, 0..1, and where it stands in words. */
export type OnProgress = (progress: number, detail: string) => void;

/** Settles with the outcome in words. */
export type Work = (onProgress: OnProgress) => Promise<string>;

/** The very record that people are shown: it changes while they look. */
type LiveJob = { -readonly [Member in keyof Job]: Job[Member] };

export class AdminJobs {
  readonly #node: LocalNode;
  readonly #jobs = new Map<string, LiveJob>();
  #count = 0;

  constructor(node: LocalNode) {
    this.#node = node;
  }

  list(): readonly Job[] {
    return [...this.#jobs.values()];
  }

  /** One of this node; its name may be left out. */
  get(id: string): Job | undefined {
    return this.#jobs.get(id) ?? this.#jobs.get(this.#named(id));
  }

  /** The running job of this kind; a new one where there is none. */
  join(kind: Job["kind"], work: Work): Job {
    const running = this.list().find((job) => job.kind === kind && job.state === "running");
    return running ?? this.begin(kind, work);
  }

  /** Throws `overloaded` where too many jobs run. */
  begin(kind: Job["kind"], work: Work): Job {
    this.#makeRoom(kind);
    const id = this.#named(`${kind}-${++this.#count}`);
    const job: LiveJob = { id, kind, state: "running", progress: 0, detail: "" };
    this.#jobs.set(id, job);
    void this.#supervise(job, work);
    return job;
  }

  async #supervise(job: LiveJob, work: Work): Promise<void> {
    try {
      job.detail = await work((progress, detail) => {
        // What was done stays done: a share of a whole that has grown does not go back.
        job.progress = Math.max(job.progress, Math.min(1, progress));
        job.detail = detail;
      });
      job.progress = 1;
      job.state = "done";
    } catch (error) {
      job.detail = messageOf(error);
      job.state = "failed";
      this.#node.logger.error("job_failed", { job: job.id, reason: job.detail });
    }
  }

  #named(id: string): string {
    return `${id}.${this.#node.config.self.name}`;
  }

  #makeRoom(kind: Job["kind"]): void {
    for (const { id, state } of this.list()) {
      if (this.#jobs.size < JOBS_MAX) return;
      if (state !== "running") this.#jobs.delete(id);
    }
    if (this.#jobs.size >= JOBS_MAX)
      throw new HutchError("overloaded", `Cannot start "${kind}": ${JOBS_MAX} jobs are running`);
  }
}
