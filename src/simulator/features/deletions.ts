/**
 * Deletions by prefix in the shared bucket, and tenants: a bucket with a quota is filled, emptied, dropped and used
 * again.
 *
 * Invariants: a job that is `done` has left no earlier key, and no job takes a later one. No job waits in a whole
 * cluster. A quota refuses no delete, and a bucket that holds a key is not dropped.
 */
import type { PlannedFeature } from "../plan.ts";
import type { Entry } from "./ledger.ts";
import { LedgerClient } from "./ledger-client.ts";
import type { Stage } from "./stage.ts";
import { type Findings, SHARED, type WorkloadRun } from "./workload-run.ts";

const EARLIER_KEYS_MAX = 8;
const LATER_KEYS = 3;
/** Beside an unreachable member, a job orders its writes by the clocks, which have to be this close. */
const TRUSTED_SKEW_MS = 500;
const POLL_EVERY_MS = 300;
const POLLS_MAX = 8;
/** A job retries a key for a minute and a half. */
const JOB_MS_MAX = 200_000;
const TENANT = JSON.stringify({ strict: true, quotaBytes: 1000 });
const TENANT_VALUE_BYTES = 400;

interface Job {
  readonly path: string;
  readonly node: number;
  /** The keys that it has to delete. */
  readonly earlier: readonly Entry[];
}

export class Deletions implements WorkloadRun {
  readonly buckets = [SHARED];
  readonly findings: Findings;
  readonly #client: LedgerClient;
  readonly #part: PlannedFeature;
  readonly #running = new Set<Job>();

  constructor(stage: Stage, part: PlannedFeature) {
    this.#client = LedgerClient.of(stage, part, "deletion");
    this.#part = part;
    this.findings = this.#client.findings;
  }

  run(): Promise<unknown> {
    const { stage, prng } = this.#client;
    return Promise.all([
      stage.repeat(this.#part, prng, 800, (round) => this.#deletePrefix(`d${round}/`)),
      stage.repeat(this.#part, prng, 2000, (round) => this.#hostTenant(`tenant${round}`)),
    ]);
  }

  check(): void {
    const { cluster } = this.#client.stage;
    const haveEnded = (): boolean => {
      for (const job of this.#running)
        if (cluster.gone.has(job.node)) this.#running.delete(job);
        else cluster.world.runUntil(this.#poll(job));
      return this.#running.size === 0;
    };
    cluster.waitFor("the deletions by prefix end", haveEnded, JOB_MS_MAX);
    this.#client.checkAll();
  }

  async #deletePrefix(prefix: string): Promise<void> {
    const client = this.#client;
    const earlier = await this.#putSome(SHARED.name, prefix);
    const job = await this.#begin(SHARED.name, `prefix=${prefix}`, earlier);
    if (job === undefined) return;
    await client.caller.sleep(this.#marginMs);
    // They come last in the order of the keys, so the job's later pages list them.
    for (let at = 0; at < LATER_KEYS; at++) await client.put(SHARED.name, `${prefix}z${at}`);
    if (await this.#follow(job)) await client.read(client.prng.pick(earlier));
  }

  async #hostTenant(bucket: string): Promise<void> {
    const client = this.#client;
    const { caller, stage } = client;
    const path = `/v1/buckets/${bucket}`;
    if ((await caller.call("PUT", path, { body: TENANT })).status !== 200) return;
    const entries = await this.#putSome(bucket, "", TENANT_VALUE_BYTES);
    // The nodes count the bucket anew, and refuse this write if it is above its quota.
    await caller.sleep(client.prng.pick([0, 2200]));
    if (stage.isOver) return;
    entries.push(await client.put(bucket, "last"));
    const deleted = await client.delete(entries[0]!);
    if (deleted?.text.includes("quota-exceeded") === true)
      this.findings.blame("deletion", entries[0]!.place, `a quota refuses ${deleted.told}`);
    await this.#drop(path, entries);
    const job = await this.#begin(bucket, "all=true", entries);
    if (job === undefined || !(await this.#follow(job))) return;
    await this.#drop(path, entries);
    await caller.sleep(this.#marginMs);
    await client.put(bucket, "late");
  }

  async #drop(path: string, entries: readonly Entry[]): Promise<void> {
    const { status, startMs, endMs } = await this.#client.caller.call("DELETE", path);
    const period = { what: "the drop of its bucket", fromMs: startMs, untilMs: endMs };
    for (const entry of status === 204 ? entries : []) this.#client.judge(entry, [], period);
  }

  #putSome(bucket: string, prefix: string, bytes?: number): Promise<Entry[]> {
    const client = this.#client;
    const length = client.prng.between(2, EARLIER_KEYS_MAX);
    const put = bytes === undefined ? {} : { bytes };
    return Promise.all(Array.from({ length }, (_, at) => client.put(bucket, prefix + at, put)));
  }

  /** A job without a response may begin at any later time, so nothing more is written under its prefix. */
  async #begin(bucket: string, query: string, entries: readonly Entry[]): Promise<Job | undefined> {
    const { caller } = this.#client;
    await caller.sleep(this.#marginMs);
    const earlier = entries.filter(({ storedMs }) => storedMs < Infinity);
    for (const entry of entries) entry.mayEnd(caller.nowMs);
    const reply = await caller.call("POST", `/v1/deletions/${bucket}?${query}`);
    for (const entry of entries) entry.story.push(`${reply.told}, a deletion by prefix`);
    if (reply.status !== 202) return undefined;
    const job = { path: reply.headers.get("Location")!, node: reply.node, earlier };
    this.#running.add(job);
    return job;
  }

  /** Returns whether the job is done. The last check waits for one that takes longer. */
  async #follow(job: Job): Promise<boolean> {
    const { caller, stage } = this.#client;
    for (let polls = 0; polls < POLLS_MAX && this.#running.has(job) && !stage.isOver; polls++) {
      await caller.sleep(POLL_EVERY_MS);
      if (await this.#poll(job)) return true;
    }
    return false;
  }

  /** A job is lost with its node's disk. */
  async #poll(job: Job): Promise<boolean> {
    const { caller, stage } = this.#client;
    const { status, text, endMs } = await caller.call("GET", job.path, { node: job.node });
    const state = status === 200 ? (JSON.parse(text) as { state: string }).state : "";
    const isOpen = state === "running" || state === "waiting";
    if (status === 404 || (status === 200 && !isOpen)) this.#running.delete(job);
    if (state !== "done") return false;
    for (const entry of job.earlier) {
      entry.story.push(`${endMs.toFixed(0)} the deletion is done`);
      // The job lists the keys from a quorum.
      if (!entry.isExcused(stage.changes.losses, false)) entry.deleted(endMs);
    }
    return true;
  }

  get #marginMs(): number {
    const { skewMs } = this.#client.stage;
    return skewMs > TRUSTED_SKEW_MS ? skewMs : 0;
  }
}
