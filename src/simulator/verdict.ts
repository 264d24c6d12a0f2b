/** The result of one run of a plan. */
import type { Violation } from "../checkers/history.ts";
import type { Plan } from "./plan.ts";

export interface Figures {
  readonly operations: number;
  readonly ok: number;
  readonly failed: number;
  readonly unknown: number;
  /** The number of versions that were assigned. */
  readonly dots: number;
  /** Acknowledged writes that were on lost disks only. */
  readonly burnt: number;
  /** Listings, exports and backups that ended without a gap, and were checked. */
  readonly scans: number;
  /** Processes that were started again, after a kill and after a power loss. */
  readonly recoveries: { readonly kills: number; readonly powerLosses: number };
  readonly virtualMs: number;
  readonly events: number;
}

export interface Verdict {
  readonly plan: Plan;
  /** Empty: everything held. */
  readonly violations: readonly Violation[];
  readonly figures: Figures;
  /** The features that ran, each with the number of results that its checkers have judged. */
  readonly features: Readonly<Record<string, number>>;
  /** How often each kind of fault and of change struck. */
  readonly faults: Readonly<Record<string, number>>;
  /** The same by what state the cluster was in: `crash x a node catches up`. */
  readonly coverage: Readonly<Record<string, number>>;
  /** What was done to the cluster, in order, one line each. */
  readonly told: readonly string[];
  /** Histories of the keys of violations and the last lines of the logs; empty where nothing is broken. */
  readonly story: string;
  /** Hash over all events: equal for equal plans. */
  readonly trace: string;
}

/** Did both runs violate a common invariant? Shrinking must preserve that. */
export function breaksAlike(one: Verdict, other: Verdict): boolean {
  const kinds = new Set(one.violations.map(({ invariant }) => invariant));
  return other.violations.some(({ invariant }) => kinds.has(invariant));
}
