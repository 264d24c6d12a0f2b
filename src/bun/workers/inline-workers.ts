/**
 * Runs jobs on the main thread, for a program that has bundled a node without the files of its workers. Jobs delay
 * requests while they compute, which a development node can afford.
 */
import { assert } from "../../base/assert.ts";
import { HutchError } from "../../base/errors.ts";
import { OneByOne } from "../../base/concurrency/one-by-one.ts";
import type { JobEnvironment, JobTable, Workers } from "../../ports/workers.ts";

export class InlineWorkers implements Workers {
  readonly #jobs: JobTable;
  readonly #environment: JobEnvironment;
  readonly #lanes = new Map<string, OneByOne>();
  #isClosed = false;

  constructor(jobs: JobTable, environment: JobEnvironment) {
    this.#jobs = jobs;
    this.#environment = environment;
  }

  prepare(): Promise<void> {
    return Promise.resolve();
  }

  async run<Job, Result>(kind: string, job: Job): Promise<Result> {
    const entry = Object.hasOwn(this.#jobs, kind) ? this.#jobs[kind] : undefined;
    assert(entry !== undefined, `there are jobs of kind "${kind}"`);
    // The caller may change its job after this call, as it may with a thread.
    const copy = structuredClone(job);
    const lane = this.#lanes.get(entry.lane) ?? new OneByOne();
    this.#lanes.set(entry.lane, lane);
    const result = await lane.run(() => {
      if (this.#isClosed)
        throw new HutchError("shutting-down", `Cannot run job "${kind}": the workers are closed`);
      // The caller knows the types of its kind (ports/workers.ts).
      return entry.run(this.#environment, copy as never);
    });
    return result as Result;
  }

  async close(): Promise<void> {
    this.#isClosed = true;
    await Promise.all([...this.#lanes.values()].map(({ ended }) => ended));
  }
}
