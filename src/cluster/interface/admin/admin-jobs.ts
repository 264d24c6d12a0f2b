/**
 * Long-running jobs that operators start. A job begins at once and reports its progress, and its outcome is kept until
 * newer jobs evict it.
 *
 * Only one maintenance job of each kind runs at a time (`join`). Layout changes may overlap (`begin`).
 *
 * A job's id ends with the name of its node, because behind a load balancer the next request may reach another node,
 * which forwards it.
 */
import { HutchError, messageOf } from "../../../base/errors.ts";
import type { Job } from "../../../administration/reports.ts";
import type { NodeWith } from "../../local/node/local-node.ts";

type NodeParts = NodeWith<"config" | "logger">;

/** Running and finished jobs. The oldest finished one is evicted first. If all are running, no new job starts. */
export const JOBS_MAX = 100;

/** Reports progress as a fraction, 0..1, and a description. */
export type OnProgress = (progress: number, detail: string) => void;

/** Resolves with a description of the outcome. */
export type Work = (onProgress: OnProgress) => Promise<string>;

/** The record that operators see. It is updated in place. */
type LiveJob = { -readonly [Member in keyof Job]: Job[Member] };

export class AdminJobs {
  readonly #node: NodeParts;
  readonly #jobs = new Map<string, LiveJob>();
  #count = 0;

  constructor(node: NodeParts) {
    this.#node = node;
  }

  list(): readonly Job[] {
    return [...this.#jobs.values()];
  }

  /** A job of this node. The node's name may be omitted from the id. */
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
    this.#evictFinished(kind);
    const id = this.#named(`${kind}-${++this.#count}`);
    const job: LiveJob = { id, kind, state: "running", progress: 0, detail: "" };
    this.#jobs.set(id, job);
    void this.#supervise(job, work);
    return job;
  }

  async #supervise(job: LiveJob, work: Work): Promise<void> {
    try {
      job.detail = await work((progress, detail) => {
        // Progress never decreases, even if the total has grown.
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

  #evictFinished(kind: Job["kind"]): void {
    for (const { id, state } of this.list()) {
      if (this.#jobs.size < JOBS_MAX) return;
      if (state !== "running") this.#jobs.delete(id);
    }
    if (this.#jobs.size >= JOBS_MAX)
      throw new HutchError("overloaded", `Cannot start "${kind}": ${JOBS_MAX} jobs are running`);
  }
}
