/** The response of `GET /v1/cluster/findings`: what is wrong with a cluster, and what to do about it. */
import { z } from "zod";
import type { Fact, NodeFacts } from "./node-reports.ts";
import { NUMBER, type ReportOf, TEXT, TEXTS } from "./report-parts.ts";

/** Scripts match on these codes, so they never change. docs/reference/findings.md describes each. */
export const FINDING_CODES = [
  "node-down",
  "node-unreachable",
  "node-lossy",
  "pair-broken",
  "node-not-checked",
  "name-shared",
  "foreign-seed",
  "former-cluster",
  "removal-pending",
  "removal-blocked",
  "join-waits",
  "removal-setting-missing",
  "removed-automatically",
  "versions-differ",
  "upgrade-unfinished",
  "tokens-differ",
  "cluster-keys-differ",
  "certificate-expired",
  "certificate-expires",
  "link-down",
  "link-incomplete",
  "link-missing",
  "backup-missing",
  "backup-stale",
  "points-stopped",
  "full-backup-failing",
  "memory-exhausted",
  "memory-rising",
  "cache-full",
  "open-files-exhausted",
  "open-files-limit-low",
  "writes-refused",
  "snapshots-keep-space",
  "reclaiming-paused",
  "background-job-failed",
  "bucket-full",
  "bucket-nearly-full",
  "value-nearly-full",
  "large-memos",
  "kind-change-in-doubt",
  "kind-change-refused",
  "redis-writes-refused",
  "redis-multi-key-refused",
  "strong-votes-blocked",
  "strong-votes-missing",
  "collection-held-up",
  "values-quarantined",
  "too-few-partitions",
  "clock-wrong",
  "clocks-differ",
  "clocks-apart",
  "clock-stepped",
  "replicas-missing",
  "large-group",
  "listings-want-group",
] as const;

export const FINDING = z.object({
  code: z.enum(FINDING_CODES),
  /** A `problem` does harm now. A `warning` may do harm later, or marks a gap in the check. */
  severity: z.enum(["warning", "problem"]),
  /** All nodes concerned; empty if the finding is about the cluster as a whole. */
  nodes: TEXTS,
  /** It names only the first few nodes. */
  message: TEXT,
  remedy: TEXT,
});
export type Finding = ReportOf<typeof FINDING>;

export const NOTE_CODES = [
  "seeds-missing",
  "foreign-seed",
  "seed-refuses",
  "setting-differs",
  "client-address-shared",
  "replacement-waits",
  "dc-doubtful",
  "peer-authority-missing",
  "join-staged",
  "link-older",
  "redis-writes-refused",
] as const;

/** What may be deliberate. It is no finding, because `hutch doctor` of every release exits with 1 for those. */
export const NOTE = FINDING.omit({ severity: true }).extend({ code: z.enum(NOTE_CODES) });
export type Note = ReportOf<typeof NOTE>;

/** The cluster version as one node knows it. Versions are named by their releases. */
export interface VersionState {
  readonly current: string;
  /** The version to which it rises when all members run this node's release. */
  readonly target: string;
  /** The members that run an older release, or whose release is not known. */
  readonly heldBackBy: readonly string[];
}

/** A member of the newest layout. */
export interface MemberAddress {
  readonly name: string;
  readonly peerAddress: string;
  /** Absent or empty until the member has been heard. */
  readonly clientAddress?: string;
  readonly dc?: string;
}

/** Members of the newest layout that run under one name. */
export interface Namesakes {
  readonly name: string;
  readonly members: readonly {
    readonly id: string;
    readonly peerAddress: string;
    /** The name to which the member should change; absent for the one that keeps the name. */
    readonly newName?: string;
  }[];
}

/** The main group of a partition that is much larger than the others of its node. */
export interface LargeGroup {
  readonly node: string;
  readonly bucket: string;
  /** With its slash. It is empty if the caller may not see it. */
  readonly group: Uint8Array;
  readonly bytes: number;
  /** Its share of the node's data. */
  readonly share: number;
}

export const FINDINGS = z.object({
  /** Problems come first. The list is empty only if every node was checked. */
  findings: z.array(FINDING),
  notes: z.array(NOTE).exactOptional().describe("What may be deliberate, and is no finding."),
  /** The nodes that stand aside only for their distance, which is no finding. */
  farNodes: TEXTS.exactOptional(),
  /** The buckets that an operator has made read-only, which is no finding either. */
  readOnlyBuckets: TEXTS.exactOptional(),
  /** The nodes that were checked, by version; the most common version is first. */
  versions: z.array(z.object({ version: TEXT, nodes: TEXTS })),
  clusterVersion: TEXT.exactOptional().describe(
    "The release whose messages, options and formats the cluster uses. It rises at the end of an upgrade.",
  ),
  pointAgeMs: NUMBER.exactOptional().describe("The age of the newest recovery point."),
});
export type FindingsReport = ReportOf<typeof FINDINGS>;

/**
 * The outcome of a survey for one other node. A `silent` node is not known to be down, but its response did not arrive
 * in time.
 */
export type SurveyedNode = { readonly id: string; readonly name: string } & (
  | { readonly outcome: "responded"; readonly body: Uint8Array }
  | { readonly outcome: "down" | "silent" }
);

/** The facts that a node knows apart from its tokens and links. */
export type SelfFacts = Omit<NodeFacts, "tokens" | "failingLinks">;

export type EarlyReplacement = Fact<"earlyReplacements">[number];
export type UncallableNode = Fact<"uncallable">[number];
export type NetworkFacts = Fact<"network">;
export type NearlyFullCollection = Fact<"nearlyFullCollections">[number];
export type SkewedClock = Fact<"skewedClocks">[number];
export type DistantClock = Fact<"distantClock">;
export type CollectionHeldUp = Fact<"collectionHeldUp">;
export type PendingRemoval = Fact<"removal">;
export type PastRemoval = Fact<"pastRemovals">[number];
export type MemoryRise = Fact<"memoryRise">;
export type WaitingJoin = Fact<"waitingJoins">[number];
export type PointService = Omit<Fact<"pointService">, "reportedMs">;
