/**
 * A workload gives the shares of the clients' request kinds, from which their steps are drawn. Users describe their own
 * buckets and access patterns in a file of this form (`hutch sim --workload`). Omitted fields have the project's
 * defaults.
 */
import { z } from "zod";
import type { Prng } from "../base/prng.ts";
import { copiesOf } from "../checkers/history.ts";
import { bucketSchema, type PlannedBucket, type PlannedClient, type Step } from "./plan.ts";

const share = z.number().min(0).max(1);
const choices = z.array(z.string()).min(1);
const durations = z.array(z.int().min(0)).min(1);

/** The buckets that runs use: each kind of conflict, and one that counts no fallbacks. */
export const BUCKETS: readonly PlannedBucket[] = [
  { name: "plain", conflicts: "siblings", blindPut: "supersede", strict: false },
  { name: "latest", conflicts: "lww", blindPut: "supersede", strict: false },
  { name: "blind", conflicts: "siblings", blindPut: "sibling", strict: false },
  { name: "strict", conflicts: "siblings", blindPut: "supersede", strict: true },
];

const WRITE_LEVELS = [
  "",
  "",
  "",
  "QUORUM",
  "ONE",
  "ALL",
  "r=2, w=2, pr=1, pw=1",
  "w=3",
  "w=1, dw=1",
];
const READ_LEVELS = ["", "", "", "QUORUM", "ONE", "ALL", "r=2, w=2, pr=1, pw=1", "r=3", "r=1"];
const STRICT_LEVELS = ["", "QUORUM", "ALL", "sloppy=?0"];

const { conflicts, blindPut, strict } = bucketSchema.shape;
const describedBucketSchema = bucketSchema.extend({
  conflicts: conflicts.default("siblings"),
  blindPut: blindPut.default("supersede"),
  strict: strict.default(false),
});

export const workloadSchema = z.strictObject({
  buckets: z
    .array(describedBucketSchema)
    .min(1)
    .default([...BUCKETS]),
  keysPerBucket: z.int().min(1).max(10_000).default(3),
  /** The share of operations that go to the first key of their bucket, whatever else is drawn. */
  hotKeyShare: share.default(0),
  /** The share of puts that go to a new key, which is never written again. No later write then hides its loss. */
  onceShare: share.default(0),
  /** The share of operations that are reads. */
  readShare: share.default(0.45),
  /** The share of writes that are deletes. */
  deleteShare: share.default(0.2),
  /** The share of writes that send the key's context, if the client has one. */
  contextShare: share.default(0.5),
  /** The share of puts with `If-None-Match: *`, if there is no context. */
  conditionalShare: share.default(0.15),
  /** The share of puts that have an `Idempotency-Key`, and are retried after an unknown outcome. */
  retryShare: share.default(0.3),
  /** The share of clients that use sessions. */
  sessionShare: share.default(0.6),
  /** Times to live of puts, of which one is drawn; 0 = none. */
  ttlsMs: durations.default([0]),
  /** Bytes of values, at least, of which one is drawn. */
  valueBytes: durations.default([0, 0, 20, 200]),
  /** Texts of `X-Consistency`, of which one is drawn; "" = the bucket's default. */
  writeLevels: choices.default(WRITE_LEVELS),
  readLevels: choices.default(READ_LEVELS),
  strictLevels: choices.default(STRICT_LEVELS),
  timeoutsMs: durations.default([2000, 2000, 2000, 500, 100]),
  /** Between two operations of one client: drawn up to this. */
  pauseMsMax: z.int().min(1).default(120),
});

export type Workload = Readonly<z.infer<typeof workloadSchema>>;

export const DEFAULT_WORKLOAD: Workload = workloadSchema.parse({});

const NEW_SESSION_CHANCE = 0.02;
const REPEAT_CHANCE = 0.2;
const RETRIES_MAX = 2;
const PAUSE_MS_MIN = 5;
/** The mean duration of an operation. Steps are drawn for the whole run, and those not reached are ignored. */
const OPERATION_MS = 4;
export const STEPS_PER_CLIENT_MAX = 100_000;
const NODE_DRAWS = 1000;

export function drawClient(
  prng: Prng,
  name: string,
  workload: Workload,
  durationMs: number,
): PlannedClient {
  const usesSessions = prng.chance(workload.sessionShare);
  const steps: Step[] = [];
  for (let atMs = 0; atMs < durationMs && steps.length < STEPS_PER_CLIENT_MAX;) {
    const own = prng.fork(`step/${steps.length}`);
    const step = drawStep(own, workload);
    const isOnce = step.kind === "put" && own.fork("once").chance(workload.onceShare);
    steps.push(isOnce ? { ...step, key: `${name}-${steps.length}` } : step);
    atMs += step.afterMs + OPERATION_MS;
  }
  return { name, usesSessions, steps };
}

/** Half of the puts have an `Idempotency-Key`. Its first bucket has to have the default properties. */
const SOLE_WRITES: Workload = {
  ...DEFAULT_WORKLOAD,
  buckets: BUCKETS.slice(0, 1),
  readShare: 0.2,
  conditionalShare: 0,
  retryShare: 0.5,
  sessionShare: 0,
  writeLevels: [""],
  readLevels: [""],
  timeoutsMs: [2000],
  pauseMsMax: 60,
};
/** An unknown outcome ends the check of a key, so a sole writer soon takes the next one. */
const STEPS_PER_SOLE_KEY = 12;

/** A client for `checkers/sole-writer.ts`. Every second key gets only blind writes. */
export function drawSoleWriter(prng: Prng, name: string, durationMs: number): PlannedClient {
  const client = drawClient(prng, name, SOLE_WRITES, durationMs);
  const steps = client.steps.map((step, at) => {
    const number = Math.floor(at / STEPS_PER_SOLE_KEY);
    const isInformed = step.isInformed && number % 2 === 0;
    return { ...step, key: `${name}-${number}`, isInformed, isRepeated: false };
  });
  return { ...client, steps };
}

function drawStep(prng: Prng, workload: Workload): Step {
  const bucket = prng.below(workload.buckets.length);
  const isHot = prng.chance(workload.hotKeyShare);
  const kind = prng.chance(workload.readShare)
    ? "get"
    : prng.chance(workload.deleteShare)
      ? "delete"
      : "put";
  const isPut = kind === "put";
  const retries = isPut && prng.chance(workload.retryShare) ? drawRetries(prng, workload) : [];
  return {
    kind,
    afterMs: prng.between(PAUSE_MS_MIN, Math.max(PAUSE_MS_MIN, workload.pauseMsMax)),
    bucket,
    key: `k${isHot ? 0 : prng.below(workload.keysPerBucket)}`,
    level: prng.pick(levelsOf(workload, bucket, kind)),
    node: prng.below(NODE_DRAWS),
    timeoutMs: prng.pick(workload.timeoutsMs),
    isInformed: kind !== "get" && prng.chance(workload.contextShare),
    isConditional: isPut && prng.chance(workload.conditionalShare),
    ttlMs: isPut ? prng.pick(workload.ttlsMs) : 0,
    bytes: isPut ? prng.pick(workload.valueBytes) : 0,
    retries,
    isRepeated: prng.chance(REPEAT_CHANCE),
    startsSession: prng.chance(NEW_SESSION_CHANCE),
  };
}

function drawRetries(prng: Prng, { timeoutsMs }: Workload): Step["retries"] {
  return Array.from({ length: RETRIES_MAX }, () => ({
    afterMs: prng.between(5, 300),
    node: prng.below(NODE_DRAWS),
    timeoutMs: prng.pick(timeoutsMs),
  }));
}

/** Leaves out the levels that need more replicas than the bucket has. */
function levelsOf(workload: Workload, index: number, kind: Step["kind"]): readonly string[] {
  const bucket = workload.buckets[index]!;
  const sloppy = kind === "get" ? workload.readLevels : workload.writeLevels;
  const fits = (level: string): boolean =>
    (level.match(/\d+/g) ?? []).every((count) => Number(count) <= copiesOf(bucket));
  return (bucket.strict ? workload.strictLevels : sloppy).filter(fits);
}
