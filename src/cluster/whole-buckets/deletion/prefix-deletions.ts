/**
 * The deletions by prefix of this node: it accepts them, resumes them after a restart, and cancels them. A job belongs
 * to the node that has accepted it, and waits while that node is down. `deletion-run.ts` does the work.
 *
 *   running  the first pass, which notes the members that may hold hints for its keys (`undelivered-hints.ts`)
 *   waiting  until each has been seen serving without a hint from before the job, or is removed; then the late pass
 *
 * Invariant (waiting deletion): a job is `done` only after a pass that began when no such member was left. They need
 * not be up at the same time, because a member gets no older hint afterwards. One that serves has also fetched the
 * hints that others held for it.
 */
import { EMPTY_BYTES, hex } from "../../../base/bytes.ts";
import { HutchError, messageOf } from "../../../base/errors.ts";
import { Semaphore } from "../../../base/concurrency/semaphore.ts";
import { wallMsOfHlc } from "../../../causality/hlc.ts";
import type { Timer } from "../../../ports/clock.ts";
import { unattended } from "../../../ports/logger.ts";
import { FIRST_PAGE } from "../../../quorum/operation.ts";
import {
  DELETIONS_RUNNING_MAX,
  DELETIONS_WAITING_MAX,
  DELETION_COUNTED_KEYS_MAX,
  DELETION_SAMPLE_KEYS,
  type DeletionPreview,
  type DeletionWait,
  type PrefixDeletion,
  type PrefixDeletionApi,
  hasEnded,
} from "../../../administration/prefix-deletion.ts";
import { commonTimestamp } from "../../local/clocks/common-timestamp.ts";
import type { LocalNode } from "../../local/node/local-node.ts";
import type { Mechanism } from "../../local/node/mechanism.ts";
import type { LayoutManager } from "../../membership/layout/layout-manager.ts";
import { Pace } from "../../peers/pacing/pace.ts";
import { expectWritable } from "../../../quorum/read-only.ts";
import { DeletionRun, type RunParts } from "./deletion-run.ts";
import { DELETIONS, DeletionTable, PROBLEM_CHARACTERS_MAX } from "./deletion-table.ts";
import type { KeyOperations } from "./key-operations.ts";
import type { PagedDeletes } from "./paged-deletes.ts";
import type { BucketExchange } from "../../local/node/bucket-exchange.ts";
import type { ImportMarks } from "../../local/node/import-marks.ts";
import { heldHints, olderHints } from "./undelivered-hints.ts";

/** A page ends early after a long run of dead keys. After this many, the count of a preview is a lower bound. */
const PREVIEW_PAGES_MAX = 5;

const ID_BYTES = 8;
/** A job does not make up for lost time, because clients would wait behind the burst. */
const BURST_MS = 1;
/** A job whose state the disk has refused goes on after this time, as often as that happens. */
const UNSAVED_PAUSE_MS = 5000;
/** All waiting jobs share one question to each awaited member that serves. */
const LOOK_EVERY_MS = 2000;

export class PrefixDeletions implements Mechanism, PrefixDeletionApi {
  readonly #parts: RunParts;
  readonly #layouts: LayoutManager | undefined;
  readonly #runs = new Map<string, { readonly run: DeletionRun; readonly ended: Promise<void> }>();
  /** Jobs that are accepted and not yet durable. */
  #beginningCount = 0;
  /** Orders the changes of jobs that have no run. */
  readonly #changes = new Semaphore(1);
  /** Set while a look at the waiting jobs is due or in progress. */
  #lookTimer: Timer | undefined;
  #isStopped = false;

  constructor(
    node: LocalNode,
    requests: KeyOperations,
    paged: PagedDeletes,
    exchange: BucketExchange,
    marks: ImportMarks,
    layouts?: LayoutManager,
  ) {
    this.#layouts = layouts;
    const table = new DeletionTable(node);
    this.#parts = { node, requests, paged, exchange, marks, table, pace: new Pace(BURST_MS) };
    node.data.state.afterRestore(DELETIONS, () => this.#failRunning());
    node.events.bucketsChanged.on(() => {
      for (const { run } of this.#runs.values()) run.endIfReadOnly();
    });
  }

  async #failRunning(): Promise<void> {
    const { table } = this.#parts;
    const runs = [...this.#runs.values()];
    for (const { run } of runs) run.interrupt("lost-state");
    table.failRunning();
    await this.#changes.run(async () => {
      await Promise.all(runs.map(({ ended }) => ended));
      // A save that was in flight may have left a job waiting.
      table.failRunning();
      await table.rewrite();
    });
  }

  start(): void {
    for (const job of this.all()) if (job.state === "running") this.#launch(job, true);
    this.#lookLater();
  }

  async stop(): Promise<void> {
    this.#isStopped = true;
    const runs = [...this.#runs.values()];
    for (const { run } of runs) run.interrupt("stop");
    this.#lookTimer?.cancel();
    await this.#changes.run(() => Promise.all(runs.map(({ ended }) => ended)));
  }

  all(): readonly PrefixDeletion[] {
    return this.#parts.table.all();
  }

  async preview(bucket: string, prefix: Uint8Array): Promise<DeletionPreview> {
    if (this.#planFor(bucket, prefix) === "flush") return { count: 0, isExact: false, sample: [] };
    const keys: Uint8Array[] = [];
    let cursor = "";
    let isPartial = false;
    for (let pages = 0; pages < PREVIEW_PAGES_MAX; pages++) {
      const limit = DELETION_COUNTED_KEYS_MAX - keys.length;
      const page = await this.#parts.requests.listings.list(bucket, {
        ...FIRST_PAGE,
        prefix,
        limit,
        cursor,
      });
      for (const { key } of page.keys) keys.push(key);
      cursor = page.cursor;
      isPartial ||= page.isPartial;
      if (cursor === "" || page.keys.length === limit) break;
    }
    const sample = keys.slice(0, DELETION_SAMPLE_KEYS);
    return { count: keys.length, isExact: cursor === "" && !isPartial, sample };
  }

  async begin(bucket: string, prefix: Uint8Array): Promise<PrefixDeletion> {
    const { node, requests, table } = this.#parts;
    const plan = this.#planFor(bucket, prefix);
    if (this.#inState("running").length + this.#beginningCount >= DELETIONS_RUNNING_MAX)
      throw tooMany();
    const state = plan === "flush" ? "done" : "running";
    node.time.trusted.expectNotOutvoted();
    let job: PrefixDeletion;
    this.#beginningCount++;
    try {
      if (plan === "flush") await requests.buckets.flushCache(bucket);
      // A member that this node does not know would date its later writes before the timestamp.
      else await this.#layouts?.refresh();
      const wait = plan === "flush" ? undefined : this.#newWait();
      const startHlc = plan === "flush" ? node.tick() : await commonTimestamp(node);
      job = { ...this.#newJob(bucket, prefix), startHlc, state, wait };
      await table.save(job);
    } finally {
      this.#beginningCount--;
    }
    node.logger.info("prefix_deletion_began", { id: job.id, bucket });
    if (state === "running" && !this.#isStopped) this.#launch(job, false);
    return job;
  }

  async cancel(id: string): Promise<PrefixDeletion> {
    const { table } = this.#parts;
    await this.#changes.run(async () => {
      const running = this.#runs.get(id);
      running?.run.interrupt("cancel");
      await running?.ended;
      const left = table.get(id);
      if (left?.state === "waiting") await table.save({ ...left, state: "cancelled" });
    });
    const job = table.get(id);
    if (job !== undefined && hasEnded(job)) return job;
    throw new HutchError(
      "unavailable",
      `Cannot cancel the deletion "${id}": its node could not record that; retry the request`,
    );
  }

  /** Throws for a bucket whose keys cannot be deleted this way. */
  #planFor(bucketName: string, prefix: Uint8Array): "flush" | "delete" {
    const { kind, properties } = this.#parts.node.buckets.served(bucketName);
    expectWritable(properties);
    if (kind.isListable) return "delete";
    if (prefix.length === 0) return "flush";
    throw new HutchError(
      "bad-request",
      `Cannot delete a prefix of bucket "${bucketName}": it is a cache, which has no list of its keys; ` +
        "delete the keys one by one",
    );
  }

  #newJob(bucket: string, prefix: Uint8Array): Omit<PrefixDeletion, "state" | "startHlc" | "wait"> {
    const { node } = this.#parts;
    return {
      id: `${hex(node.ports.random.bytes(ID_BYTES))}.${node.config.self.name}`,
      bucket,
      prefix: prefix.slice(),
      cursor: EMPTY_BYTES,
      deletedCount: 0,
      keptCount: 0,
      failedCount: 0,
      failedSample: [],
      problem: "",
    };
  }

  #newWait(): DeletionWait | undefined {
    const { view } = this.#parts.node;
    const openCount = this.all().filter((job) => !hasEnded(job)).length + this.#beginningCount;
    if (openCount > DELETIONS_WAITING_MAX) return undefined;
    const members = [...view.planned.keys()];
    return { members, removedCount: view.state.removed.size, awaited: [] };
  }

  #inState(state: PrefixDeletion["state"]): readonly PrefixDeletion[] {
    return this.all().filter((job) => job.state === state);
  }

  #lookLater(): void {
    const { clock, logger } = this.#parts.node;
    if (this.#lookTimer !== undefined || this.#isStopped) return;
    if (this.#inState("waiting").length === 0) return;
    this.#lookTimer = clock.after(LOOK_EVERY_MS, async () => {
      await unattended(logger, "prefix_deletion_unsaved", () => this.#look());
      this.#lookTimer = undefined;
      this.#lookLater();
    });
  }

  /** The late passes run one after the other, and do not count among the running jobs. */
  async #look(): Promise<void> {
    const { node } = this.#parts;
    // Only then would it know that its disk went back.
    if (node.data.state.phase !== "serving") return;
    const jobs = this.#inState("waiting");
    const awaited = new Set(jobs.flatMap(({ wait }) => wait?.awaited.map(({ id }) => id) ?? []));
    const serving = [...awaited].filter((member) => node.view.isServing(member));
    const heard = await heldHints(node, serving);
    for (const { id, startHlc } of jobs) {
      const mayHoldHints = (member: string): boolean => {
        const hints = heard.get(member);
        if (!node.view.planned.has(member)) return false;
        return hints === undefined || olderHints(hints, wallMsOfHlc(startHlc)).length > 0;
      };
      await this.#changes.run(() => this.#advance(id, mayHoldHints));
      await this.#runs.get(id)?.ended;
    }
  }

  async #advance(id: string, mayHoldHints: (member: string) => boolean): Promise<void> {
    const { table } = this.#parts;
    const idleJob = (): PrefixDeletion | undefined => {
      const job = table.get(id);
      return job?.state !== "waiting" || this.#isStopped || this.#runs.has(id) ? undefined : job;
    };
    const job = idleJob();
    if (job?.wait === undefined) return;
    const awaited = job.wait.awaited.filter((member) => mayHoldHints(member.id));
    if (awaited.length < job.wait.awaited.length)
      await table.save({ ...job, wait: { ...job.wait, awaited } });
    const ready = awaited.length === 0 ? idleJob() : undefined;
    if (ready !== undefined) this.#launch(ready, false);
  }

  #launch(job: PrefixDeletion, isResumed: boolean, delayMs = 0): void {
    const run = new DeletionRun(this.#parts, job, isResumed);
    this.#runs.set(job.id, { run, ended: this.#supervise(run.run(delayMs), job.id) });
  }

  /** Never rejects. A job whose failure cannot be saved either goes on from its last saved state. */
  async #supervise(running: Promise<void>, id: string): Promise<void> {
    const { node, table } = this.#parts;
    try {
      await running.catch((thrown: unknown) => {
        const problem = messageOf(thrown).slice(0, PROBLEM_CHARACTERS_MAX);
        return table.save({ ...table.get(id)!, state: "failed", problem });
      });
      const { bucket, state, deletedCount, keptCount, failedCount } = table.get(id)!;
      const fields = { id, bucket, state, deletedCount, keptCount, failedCount };
      if (state === "failed") node.logger.warn("prefix_deletion_failed", fields);
      else if (state === "waiting") node.logger.info("prefix_deletion_waits", fields);
      else if (state !== "running") node.logger.info("prefix_deletion_ended", fields);
    } catch (thrown) {
      node.logger.error("prefix_deletion_unsaved", { id, reason: messageOf(thrown) });
    } finally {
      this.#runs.delete(id);
    }
    const job = table.get(id);
    if (job?.state === "running" && !this.#isStopped) this.#launch(job, true, UNSAVED_PAUSE_MS);
    this.#lookLater();
  }
}

function tooMany(): HutchError {
  return new HutchError(
    "overloaded",
    `Cannot begin the deletion: this node runs ${DELETIONS_RUNNING_MAX} already; wait for one to finish, or cancel one`,
  );
}
