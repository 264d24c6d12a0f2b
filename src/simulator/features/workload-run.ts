/**
 * The one shape of all workloads, as in FoundationDB's simulator. A run creates the buckets of each, runs them side by
 * side under its faults, and lets each check its own data once the cluster has come to rest.
 */
import type { History, Violation } from "../../checkers/history.ts";
import type { FeatureName, PlannedBucket } from "../plan.ts";

export interface WorkloadRun {
  /** Workloads that name the same bucket share it. */
  readonly buckets: readonly PlannedBucket[];
  readonly findings: Findings;
  /** The story of a violation has the operations of its key from here. */
  readonly history?: History;
  /** Runs before the first fault. */
  setUp?(): void;
  /** Resolves when its clients have stopped, soon after the stage is over. */
  run(): Promise<unknown>;
  /** Runs when all nodes serve again, before the replicas have converged. */
  atRest?(): void;
  /** Runs when the replicas have converged. It may let time pass. */
  check(): void;
}

/** The outcomes of a workload's requests, and its violations. */
export class Findings {
  /** `undefined` for the clients of an operator action. */
  readonly feature: FeatureName | undefined;
  readonly outcomes = { ok: 0, fail: 0, info: 0 };
  readonly violations: Violation[] = [];
  /** The results that a checker has compared with a promise. A workload without any proves nothing. */
  judgedCount = 0;
  /** The listings, exports and backups among them. */
  scanCount = 0;
  /** Acknowledged writes that were on lost disks only. */
  burntCount = 0;

  constructor(feature?: FeatureName) {
    this.feature = feature;
  }

  blame(invariant: string, key: string, message: string): void {
    this.violations.push({ invariant, message, key });
  }
}

/** Any two quorums of a strict bucket intersect, so a read has to show every acknowledged write. */
export function strictBucket(
  name: string,
  properties: PlannedBucket["properties"] = {},
): PlannedBucket {
  return { name, conflicts: "siblings", blindPut: "supersede", strict: true, properties };
}

/** Most workloads write to this bucket, each under a prefix of its own. The watchers and the backups read all of it. */
export const SHARED = strictBucket("shared", { expiryEvents: true });
