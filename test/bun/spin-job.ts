/** A job that keeps its core busy until it is told to stop, and a real worker that runs it. */
import { readFileSync } from "node:fs";
import { BunDisk } from "../../src/bun/disk/disk.ts";
import { ownThreadId } from "../../src/bun/workers/thread-priority.ts";
import { BunWorkers } from "../../src/bun/workers/workers.ts";
import { CHECK_MS } from "../../src/bun/workers/yielding-thread.ts";
import type { JobTable } from "../../src/ports/workers.ts";

/** The kernel's numbers of the scheduling classes. */
export const SCHED_OTHER = 0;
export const SCHED_IDLE = 5;

export const spinJobs: JobTable = {
  threadId: { lane: "one", run: async () => ownThreadId() },
  spin: {
    lane: "one",
    run: async (_environment, stop: Int32Array) => {
      while (Atomics.load(stop, 0) === 0);
    },
  },
};

export class Spinner {
  isUrgent = false;
  readonly #workers: BunWorkers;
  readonly #threadId: number;
  readonly #stop = new Int32Array(new SharedArrayBuffer(4));
  #job: Promise<unknown> | undefined;

  private constructor(workers: BunWorkers, threadId: number) {
    this.#workers = workers;
    this.#threadId = threadId;
  }

  static async open(directory: string): Promise<Spinner> {
    const jobs = { jobs: spinJobs, jobsModule: import.meta.url, jobsExport: "spinJobs" };
    const workers = new BunWorkers({
      disk: new BunDisk(directory),
      ...jobs,
      isHostBusy: () => false,
    });
    return new Spinner(workers, await workers.run<null, number>("threadId", null));
  }

  /** The scheduling class of the worker's thread, which is field 41 of its `stat`. */
  get policy(): number {
    const stat = readFileSync(`/proc/self/task/${this.#threadId}/stat`, "utf8");
    return Number(stat.slice(stat.lastIndexOf(")") + 2).split(" ")[38]);
  }

  /** Resolves between the second and the third check of the job, because timers fire in order. */
  async startJob(): Promise<void> {
    Atomics.store(this.#stop, 0, 0);
    this.#job = this.#workers.run("spin", this.#stop, () => this.isUrgent);
    await Bun.sleep(1.5 * CHECK_MS);
  }

  async finishJob(): Promise<void> {
    Atomics.store(this.#stop, 0, 1);
    await this.#job;
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.finishJob();
    await this.#workers.close();
  }
}
