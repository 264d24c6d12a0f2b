/**
 * One worker thread per lane, started by `prepare` or with the lane's first job, and kept. A pool is several lanes.
 *
 * A worker loads the program's files, which a deployment may remove or replace under a running node. So `prepare`
 * starts all of them. Only an executable, which has its files in memory, leaves its pools until they are needed.
 *
 *   run(kind, job) -> queue of its lane -> worker, one job at a time -> result or rebuilt error
 *
 * A worker that dies takes only the job it was running with it; the next job gets a new one, unless the lane has lost
 * too many of late. An idle worker does not keep the process alive. To start one takes descriptors, and where there are
 * none it fails as a file that cannot be opened does: `too-many-files`, and the next job tries again.
 *
 * A worker has a disk of its own on the same directory. A sync that fails there ends the trust in ours as well.
 */
import { availableParallelism } from "node:os";
import { assert } from "../../base/assert.ts";
import { HutchError } from "../../base/errors.ts";
import { DiskError } from "../../ports/disk.ts";
import { type JobFailure, rebuildError } from "../../ports/job-failure.ts";
import type { JobKind, JobTable, Workers } from "../../ports/workers.ts";
import { BunClock } from "../clock/clock.ts";
import type { BunDisk } from "../disk/disk.ts";
import { addressOf, isExecutable } from "../own-files.ts";
import { type IsHostBusy, isHostBusy, ThreadPriority } from "./thread-priority.ts";
import type { WorkerInit, WorkerJob, WorkerReply } from "./worker-main.ts";
import { YieldingThread } from "./yielding-thread.ts";

/** Bun's workers always have these methods, but the DOM types, which an importing program may load, lack them. */
type BunWorker = Worker & Pick<Bun.Worker, "ref" | "unref">;

/** A lane that is this far behind has a caller without back-pressure; the job is refused. */
const LANE_QUEUE_MAX = 1024;
/** A lane whose workers die this often within the window refuses jobs until the window has passed. */
const DEATHS_MAX = 3;
const DEATHS_WINDOW_MS = 60_000;

export interface BunWorkersOptions {
  /** The disk in whose directory jobs work. */
  readonly disk: BunDisk;
  /** The table, for the lanes of its kinds ... */
  readonly jobs: JobTable;
  /** ... and where a worker finds the same table: the URL of a module and the name it exports. */
  readonly jobsModule: string;
  readonly jobsExport: string;
  /** For tests, which cannot make the machine calm. */
  readonly isHostBusy?: IsHostBusy;
}

export class BunWorkers implements Workers {
  private readonly options: BunWorkersOptions;
  private readonly lanes = new Map<string, Lane>();
  private isClosed = false;

  constructor(options: BunWorkersOptions) {
    this.options = options;
  }

  async prepare(): Promise<void> {
    const kinds = Object.values(this.options.jobs).filter(
      ({ threadsMax }) => threadsMax === undefined || !isExecutable,
    );
    const lanes = new Set(kinds.flatMap((kind) => this.lanesOf(kind)));
    await Promise.all([...lanes].map((lane) => lane.prepare()));
  }

  async run<Job, Result>(kind: string, job: Job, isUrgent?: () => boolean): Promise<Result> {
    const entry = Object.hasOwn(this.options.jobs, kind) ? this.options.jobs[kind] : undefined;
    assert(entry !== undefined, `there are jobs of kind "${kind}"`);
    if (this.isClosed) throw refusal(kind, "shutting-down", "the workers are closed");
    const message = { type: "job", kind, job, isPooled: entry.threadsMax !== undefined } as const;
    // The caller knows the types of its kind (ports/workers.ts).
    return (await this.laneFor(entry).run(message, isUrgent)) as Result;
  }

  async close(): Promise<void> {
    this.isClosed = true;
    await Promise.all([...this.lanes.values()].map((lane) => lane.close()));
  }

  get yieldingCount(): number {
    return [...this.lanes.values()].filter(({ mayYield }) => mayYield).length;
  }

  private laneFor(kind: JobKind): Lane {
    return this.lanesOf(kind).reduce((best, next) => (next.jobCount < best.jobCount ? next : best));
  }

  private lanesOf({ lane, threadsMax }: JobKind): readonly Lane[] {
    if (threadsMax === undefined) return [this.lane(lane)];
    const length = Math.min(threadsMax, availableParallelism());
    return Array.from({ length }, (_, at) => this.lane(`${lane}/${at}`));
  }

  private lane(name: string): Lane {
    const lane = this.lanes.get(name) ?? new Lane(this.options);
    this.lanes.set(name, lane);
    return lane;
  }
}

interface WaitingJob {
  readonly message: WorkerJob;
  readonly isUrgent: (() => boolean) | undefined;
  readonly resolve: (result: unknown) => void;
  readonly reject: (reason: Error) => void;
}

/** Invariant: `running` is set exactly while the worker owes a reply. */
class Lane {
  private readonly init: WorkerInit;
  private readonly disk: BunDisk;
  private readonly isHostBusy: IsHostBusy;
  private readonly queue: WaitingJob[] = [];
  private running: WaitingJob | undefined;
  private worker: BunWorker | undefined;
  /** Set while the worker is ready, if the system lets it yield its core. */
  private thread: YieldingThread | undefined;
  private deathsMs: number[] = [];
  private whenIdle: (() => void) | undefined;
  private readonly whenStarted: (() => void)[] = [];

  constructor(options: BunWorkersOptions) {
    const { disk, jobsModule, jobsExport } = options;
    this.isHostBusy = options.isHostBusy ?? isHostBusy;
    this.init = { type: "init", root: disk.root, jobsModule, jobsExport };
    this.disk = disk;
  }

  get jobCount(): number {
    return this.queue.length + (this.running === undefined ? 0 : 1);
  }

  get mayYield(): boolean {
    return this.thread !== undefined;
  }

  /** Settles when the worker has loaded what it needs, or is gone. */
  prepare(): Promise<void> {
    if (this.worker !== undefined) return Promise.resolve();
    const worker = this.startWorker();
    this.worker = worker;
    worker.unref();
    return new Promise((resolve) => this.whenStarted.push(resolve));
  }

  run(message: WorkerJob, isUrgent?: () => boolean): Promise<unknown> {
    return new Promise((resolve, reject) => {
      if (this.queue.length >= LANE_QUEUE_MAX) {
        reject(refusal(message.kind, "overloaded", `${LANE_QUEUE_MAX} jobs are waiting`));
        return;
      }
      this.queue.push({ message, isUrgent, resolve, reject });
      this.startNext();
    });
  }

  /** Waits for the running job, refuses the waiting ones, ends the worker. */
  async close(): Promise<void> {
    for (const { message, reject } of this.queue.splice(0)) {
      reject(refusal(message.kind, "shutting-down", "the workers are closed"));
    }
    if (this.running !== undefined) {
      await new Promise<void>((resolve) => (this.whenIdle = resolve));
    }
    const { worker } = this;
    this.worker = undefined;
    worker?.terminate();
    this.started();
  }

  private startNext(): void {
    while (this.running === undefined) {
      const next = this.queue.shift();
      if (next === undefined) return;
      this.start(next);
    }
  }

  private start(next: WaitingJob): void {
    const { kind } = next.message;
    if (this.worker === undefined && !this.mayStartWorker()) {
      const reason = `its worker died ${DEATHS_MAX} times within ${DEATHS_WINDOW_MS} ms`;
      next.reject(refusal(kind, "internal", reason));
      return;
    }
    this.worker ??= this.startWorker();
    try {
      this.worker.postMessage(next.message);
    } catch (thrown) {
      // A job that cannot be cloned never reaches the worker.
      next.reject(thrown as Error);
      return;
    }
    this.running = next;
    this.worker.ref();
    this.yieldCore();
  }

  private yieldCore(): void {
    if (this.running?.isUrgent !== undefined) this.thread?.watch(this.running.isUrgent);
  }

  private ready(threadId: number | undefined): void {
    const priority = threadId === undefined ? undefined : ThreadPriority.of(threadId);
    this.thread = priority && new YieldingThread(priority, new BunClock(), this.isHostBusy);
    this.yieldCore();
    this.started();
  }

  private startWorker(): BunWorker {
    const worker = new Worker(addressOf("bun/workers/worker-main.ts")) as BunWorker;
    let reason = "it exited";
    worker.onmessage = ({ data }: MessageEvent<WorkerReply>) => this.hear(worker, data);
    worker.onerror = (event) => {
      event.preventDefault();
      reason = event.message;
    };
    worker.addEventListener("close", () => this.bury(worker, reason));
    worker.postMessage(this.init);
    return worker;
  }

  private hear(worker: BunWorker, reply: WorkerReply): void {
    // A worker that was ended on purpose is not this lane's any more.
    if (this.worker !== worker) return;
    if (reply.type === "ready") this.ready(reply.threadId);
    else if (reply.type === "useless") {
      this.bury(worker, reply.failure.message);
      worker.terminate();
    } else if (this.running !== undefined) {
      const { resolve, reject } = this.running;
      if (reply.type === "done") resolve(reply.result);
      else reject(this.failureOf(reply.failure));
      this.settled(worker);
    }
  }

  private failureOf(failure: JobFailure): Error {
    const error = rebuildError(failure);
    const isFailedSync = error instanceof DiskError && error.kind === "sync-failed";
    return isFailedSync ? this.disk.trust.lose(error) : error;
  }

  private bury(worker: BunWorker, reason: string): void {
    if (this.worker !== worker) return;
    this.worker = undefined;
    this.thread?.stopWatching();
    this.thread = undefined;
    const isStarved = /\bE[MN]FILE\b/.test(reason);
    if (!isStarved) this.deathsMs.push(performance.now());
    const lost = this.running;
    lost?.reject(deathOf(lost.message.kind, reason, isStarved));
    this.started();
    this.settled(worker);
  }

  private started(): void {
    for (const resolve of this.whenStarted.splice(0)) resolve();
  }

  private settled(worker: BunWorker): void {
    this.running = undefined;
    this.thread?.endJob();
    worker.unref();
    this.whenIdle?.();
    this.startNext();
  }

  private mayStartWorker(): boolean {
    const sinceMs = performance.now() - DEATHS_WINDOW_MS;
    this.deathsMs = this.deathsMs.filter((atMs) => atMs > sinceMs);
    return this.deathsMs.length < DEATHS_MAX;
  }
}

function deathOf(kind: string, reason: string, isStarved: boolean): Error {
  if (!isStarved) return refusal(kind, "internal", `its worker died: ${reason}`);
  return new DiskError("too-many-files", "", `Cannot run job "${kind}": ${reason.trim()}`);
}

function refusal(
  kind: string,
  code: "internal" | "overloaded" | "shutting-down",
  reason: string,
): HutchError {
  return new HutchError(code, `Cannot run job "${kind}": ${reason}`);
}
