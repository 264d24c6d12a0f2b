/**
 * The entry of a worker: runs jobs, one at a time, on its own disk handle and clock.
 *
 * The handler is installed before anything is awaited: messages that come while the job table loads must not be lost.
 */
import { assert } from "../../base/assert.ts";
import { describeError, type JobFailure } from "../../ports/job-failure.ts";
import type { JobEnvironment, JobTable } from "../../ports/workers.ts";
import { BunClock } from "../clock/clock.ts";
import { BunDisk } from "../disk/disk.ts";
import { ownThreadId } from "./thread-priority.ts";

// The messages between `workers.ts` and here. The first message is `WorkerInit`, the rest are jobs.

export interface WorkerInit {
  readonly type: "init";
  /** Data directory that jobs work in. */
  readonly root: string;
  /** Module that exports the job table, and the name it has there. */
  readonly jobsModule: string;
  readonly jobsExport: string;
}

export interface WorkerJob {
  readonly type: "job";
  readonly kind: string;
  readonly job: unknown;
  readonly isPooled: boolean;
}

export type WorkerRequest = WorkerInit | WorkerJob;

/** A worker has one job at a time, so a reply needs no number. */
export type WorkerReply =
  | { readonly type: "ready"; readonly threadId: number | undefined }
  /** The worker could not load the jobs' modules, and never will: a failed import is kept. */
  | { readonly type: "useless"; readonly failure: JobFailure }
  | { readonly type: "done"; readonly result: unknown }
  | { readonly type: "failed"; readonly failure: JobFailure };

/** A full collection costs as much as a short job, so the jobs of a pool share one in this time. */
const POOL_COLLECTION_MS = 2000;

declare const self: Worker;

interface Ready {
  readonly environment: JobEnvironment;
  readonly table: JobTable;
}

let ready: Promise<Ready> | undefined;
let collection: ReturnType<typeof setTimeout> | undefined;

self.onmessage = ({ data }: MessageEvent<WorkerRequest>): void => {
  if (data.type === "init") {
    ready = prepare(data);
    ready.then(
      () => reply({ type: "ready", threadId: ownThreadId() }),
      (thrown: unknown) => reply({ type: "useless", failure: describeError(thrown) }),
    );
  } else {
    // A worker that waits allocates nothing, so the runtime would keep the job's garbage and its memtable.
    void answer(data).then(
      () => (collection ??= setTimeout(collect, data.isPooled ? POOL_COLLECTION_MS : 0)),
    );
  }
};

function collect(): void {
  collection = undefined;
  Bun.gc(true);
}

function reply(message: WorkerReply): void {
  postMessage(message);
}

async function prepare({ root, jobsModule, jobsExport }: WorkerInit): Promise<Ready> {
  const module = (await import(jobsModule)) as Readonly<Record<string, JobTable>>;
  const table = module[jobsExport];
  assert(table !== undefined, `the module of jobs exports "${jobsExport}"`);
  return { table, environment: { disk: new BunDisk(root), clock: new BunClock() } };
}

async function answer({ kind, job }: WorkerJob): Promise<void> {
  assert(ready !== undefined, "a worker is told what it is before it gets a job");
  const loaded = await ready.catch(() => undefined);
  if (loaded === undefined) return; // has been told
  try {
    const entry = loaded.table[kind];
    assert(entry !== undefined, `there are jobs of kind "${kind}"`);
    // The caller knows the types of its kind (ports/workers.ts).
    reply({ type: "done", result: await entry.run(loaded.environment, job as never) });
  } catch (thrown) {
    reply({ type: "failed", failure: describeError(thrown) });
  }
}
