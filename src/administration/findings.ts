/** The types of `GET /v1/cluster/findings`: what is wrong with a cluster, and what to do about it. */

/** Scripts match on these codes, so they never change. docs/operations.md describes each. */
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

export interface Finding {
  readonly code: (typeof FINDING_CODES)[number];
  /** A `problem` does harm now. A `warning` may do harm later, or marks a gap in the check. */
  readonly severity: "warning" | "problem";
  /** All nodes concerned; empty if the finding is about the cluster as a whole. */
  readonly nodes: readonly string[];
  /** It names only the first few nodes. */
  readonly message: string;
  readonly remedy: string;
}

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
  "redis-writes-refused",
] as const;

/** What may be deliberate. It is no finding, because `hutch doctor` of every release exits with 1 for those. */
export interface Note extends Omit<Finding, "code" | "severity"> {
  readonly code: (typeof NOTE_CODES)[number];
}

/** A member of the newest layout. */
export interface MemberAddress {
  readonly name: string;
  readonly peerAddress: string;
  /** Absent or empty until the member has been heard. */
  readonly clientAddress?: string;
  readonly dc?: string;
}

/** A node that asks to replace a member which is up. */
export interface EarlyReplacement {
  readonly name: string;
  readonly replaces: string;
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

export interface FindingsReport {
  /** The buckets that an operator has made read-only, which is no finding. */
  readonly readOnlyBuckets?: readonly string[];
  /** The nodes that stand aside only for their distance, which is no finding either. */
  readonly farNodes?: readonly string[];
  /** Problems come first. The list is empty only if every node was checked. */
  readonly findings: readonly Finding[];
  readonly notes?: readonly Note[];
  /** The nodes that were checked, by version; the most common version is first. */
  readonly versions: readonly { readonly version: string; readonly nodes: readonly string[] }[];
  /** The age of the newest recovery point, if a checked node has recorded one. */
  readonly pointAgeMs?: number;
}

/**
 * The outcome of a survey for one other node. A `silent` node is not known to be down, but its response did not arrive
 * in time.
 */
export type SurveyedNode = { readonly id: string; readonly name: string } & (
  | { readonly outcome: "responded"; readonly body: Uint8Array }
  | { readonly outcome: "down" | "silent" }
);

/** A node that is heard by gossip, while no link can be opened to its advertised address. */
export interface UncallableNode {
  readonly name: string;
  readonly address: string;
}

/** The names of the nodes that are up, and whose network one node knows to be bad. */
export interface NetworkFacts {
  /** These stand aside. The reporting node may be among them. */
  readonly lossy: string[];
  readonly far: string[];
  /** These serve and are not known to be at fault, but calls to them keep getting lost. */
  readonly failing: string[];
}

/** A collection that was near the limit for a value when this node last decided a write of it. */
export interface NearlyFullCollection {
  readonly bucket: string;
  /** Its size, divided by the limit. */
  readonly share: number;
  /** The size is that of the memos of its removed counters. */
  readonly isMemos?: boolean | undefined;
}

/** A clock that is off by more than drift-max. */
export interface SkewedClock {
  readonly name: string;
  /** Negative if the clock is behind. */
  readonly offsetMs: number;
  /** The offset is from the majority's clocks. Otherwise no majority agrees, and it is from the reporting node's. */
  readonly isOutvoted: boolean;
}

/** The clock of a serving node, with its offset from that of the reporting node. */
export type DistantClock = Omit<SkewedClock, "isOutvoted">;

/** Why tombstones that are older than `gc-delay` stay, and for how much longer than that they have. */
export interface CollectionHeldUp {
  readonly forMs: number;
  /** The name of the member; empty for a layout change. */
  readonly by: string;
}

/** The members that are down, in a cluster with `remove-dead-after`. */
export interface PendingRemoval {
  readonly nodes: string[];
  readonly leftMs: number;
  /** The condition that is missing; empty if only the time is. */
  readonly obstacle: string;
}

/** A member that `remove-dead-after` has removed. */
export interface PastRemoval {
  readonly name: string;
  /** Unix ms. */
  readonly atMs: number;
}

/** How much the memory has risen within a span of time, apart from garbage and from what the data explains. */
export interface MemoryRise {
  readonly bytes: number;
  readonly spanMs: number;
}

/** The facts that a node knows apart from its tokens and links. `http/findings/node-facts.ts` describes them. */
export interface SelfFacts {
  readonly version: string;
  readonly uptimeMs: number;
  readonly preset: string;
  readonly isLoopbackOnly: boolean;
  readonly clusterKeys: string[];
  readonly unknownClusterKey?: string;
  readonly certificates: { readonly setting: string; readonly expiresAtMs: number }[];
  readonly openFiles: { readonly count: number; readonly limit: number } | null;
  readonly lastBackupMs: number;
  readonly lastPointMs?: number;
  readonly pointService?: PointService & { readonly reportedMs: number };
  readonly writeRefusal: string;
  readonly memoryRise?: MemoryRise;
  readonly skewedClocks?: SkewedClock[];
  readonly distantClock?: DistantClock;
  readonly clockStepMs?: number;
  readonly collectionHeldUp?: CollectionHeldUp;
  readonly quarantinedKeys?: number;
  readonly bucketsInDoubt?: number;
  readonly recallWaitsFor?: string[];
  readonly removeDeadAfterMs?: number;
  readonly removal?: PendingRemoval;
  readonly pastRemovals?: PastRemoval[];
  readonly snapshotBytes?: number;
  readonly pausedDeadBytes?: number;
  readonly failedJobs?: string[];
  readonly waitingJoins?: WaitingJoin[];
  readonly earlyReplacements?: EarlyReplacement[];
}

/** A node that has asked to join, and has no room or cannot be called. */
export interface WaitingJoin {
  readonly name: string;
  readonly reason: string;
  /** A clause with the commands. */
  readonly remedy: string;
}

/** The service of `save --every` reports this with each recovery point. */
export interface PointService {
  /** 0 after an operator has retired the service. */
  readonly everyMs: number;
  /** The last full backup has failed, or the next is hours late. */
  readonly isFullFailing: boolean;
}
