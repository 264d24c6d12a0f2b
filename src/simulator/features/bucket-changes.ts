/**
 * The operator's changes of buckets. The replication factor changes in the buckets of the workloads, which check their
 * own keys. The kind changes only in an empty bucket, so each such change gets a new one, and races with its writers.
 *
 * Invariant: the new kind hides no acknowledged write.
 */
import type { Prng } from "../../base/prng.ts";
import type { BucketActions } from "../changes.ts";
import { LOSING_CHANGES } from "../plan.ts";
import { LedgerClient } from "./ledger-client.ts";
import type { Stage } from "./stage.ts";
import { type Findings, SHARED, type WorkloadRun } from "./workload-run.ts";

const N_DEFAULT = 3;
const ATTEMPTS_MAX = 8;
const RETRY_MS = 500;
const RACING_WRITES = 4;
/** A change of kind takes five round trips. */
const RACE_MS_MAX = 20;

export class BucketChanges implements WorkloadRun, BucketActions {
  readonly buckets = [SHARED];
  readonly findings: Findings;
  readonly #client: LedgerClient;
  /** By bucket, the highest replication factor that it may have. */
  readonly #copies = new Map<string, number>();
  #kindCount = 0;

  constructor(stage: Stage) {
    this.#client = LedgerClient.of(stage, { chance: stage.plan.chance }, "written once");
    this.findings = this.#client.findings;
    stage.changes.buckets = this;
  }

  get copiesMax(): number {
    return Math.max(0, ...this.#copies.values());
  }

  run(): Promise<unknown> {
    return Promise.resolve();
  }

  /** The default level is `STRONG` or a strict quorum. */
  check(): void {
    this.#client.checkAll({});
  }

  /** A quorum of fewer than three replicas does not survive the loss of a disk. */
  async changeN(prng: Prng): Promise<void> {
    const { caller, stage } = this.#client;
    const bucket = prng.pick(stage.resizable);
    const before = this.#copies.get(bucket) ?? N_DEFAULT;
    const losesDisks = stage.plan.changes.some(({ kind }) => LOSING_CHANGES.includes(kind));
    const n = prng.pick((losesDisks ? [3, 4] : [1, 2, 3, 4]).filter((one) => one !== before));
    stage.troubles.begins("change n", `of ${bucket} to ${n}`);
    this.#copies.set(bucket, Math.max(before, n));
    const body = JSON.stringify({ n });
    for (let attempt = 0; attempt < ATTEMPTS_MAX && !stage.isOver; attempt++) {
      const { status } = await caller.call("PATCH", `/v1/buckets/${bucket}`, { body });
      if (status === 200) return void this.#copies.set(bucket, n);
      await caller.sleep(RETRY_MS);
    }
    stage.troubles.tell(`the change of ${bucket} is given up`);
  }

  async changeKind(prng: Prng): Promise<void> {
    const client = this.#client;
    const { caller, stage } = client;
    const bucket = `kind${this.#kindCount++}`;
    const set = (strong: boolean): Promise<{ readonly status: number }> =>
      caller.call("PUT", `/v1/buckets/${bucket}`, {
        body: JSON.stringify({ strong, strict: true }),
      });
    const wasStrong = prng.chance(0.5);
    if ((await set(wasStrong)).status !== 200) return;
    stage.troubles.begins("change kind", `of ${bucket} to ${wasStrong ? "ordinary" : "strong"}`);
    const spanMs = RACE_MS_MAX + 5 * (stage.plan.distanceMs ?? 0);
    const writes = Array.from({ length: RACING_WRITES }, (_, at) =>
      caller.sleep(prng.float() * spanMs).then(() => client.put(bucket, `k${at}`)),
    );
    const [{ status }] = await Promise.all([set(!wasStrong), ...writes]);
    stage.troubles.tell(`the change of ${bucket} gets ${status}`);
  }
}
