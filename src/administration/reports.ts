/**
 * The types of administration: the reports that operators get about a cluster, and the changes that they may request.
 * Nodes are identified by their configured names.
 *
 * As with `operation.ts`, the REST API and the cluster share this file, and neither imports the other. The JSON objects
 * in docs/rest.md have the same members as these types.
 */
import type { RestCode } from "../base/errors.ts";

/** A request that another node has admitted, in the form in which that node received it. */
export interface PassedRequest {
  readonly method: string;
  /** Path and query. */
  readonly target: string;
  readonly headers: readonly PassedHeader[];
  readonly body: Uint8Array;
}

export interface PassedAnswer {
  readonly status: number;
  readonly headers: readonly PassedHeader[];
  readonly body: Uint8Array;
}

export interface PassedHeader {
  readonly name: string;
  readonly value: string;
}

/**
 * An `export` has the keys of all buckets (`hutch snapshot save`), a `snapshot` has the files of the nodes, and a
 * `point` is a recovery point.
 */
export const BACKUP_KINDS = ["export", "snapshot", "point"] as const;
export type BackupKind = (typeof BACKUP_KINDS)[number];

export interface SnapshotSummary {
  readonly name: string;
  /** Unix ms; 0 if the time is no longer readable. */
  readonly createdMs: number;
  readonly tables: number;
  readonly bytes: number;
}

export interface ClusterSummary {
  readonly name: string;
  readonly id: string;
  readonly layoutVersion: number;
  readonly q: number;
  readonly n: number;
  readonly nodes: { readonly up: number; readonly suspect: number; readonly down: number };
  readonly partitions: { readonly serving: number; readonly syncing: number };
  /** The reason why the responding node currently rejects writes (HTTP 507); absent if it accepts them. */
  readonly closedToWrites?: string;
}

/** The link of a bucket to another cluster, as one node sees it. */
export interface LinkSummary {
  readonly bucket: string;
  /** The name of the cluster, or its addresses until the first contact. */
  readonly cluster: string;
  /** Absent until the first contact. */
  readonly clusterId?: string;
  /** The names or ids of the clusters that are linked to only one end of this link; absent if there are none. */
  readonly unpaired?: readonly string[];
  readonly addresses: readonly string[];
  /**
   * `waiting`: the other cluster does not name this one. `copying`: the first check has not finished. `incomplete`: the
   * link is up, but the other cluster rejects some keys.
   */
  readonly state: "waiting" | "copying" | "up" | "incomplete" | "down" | "refused" | "restored";
  /** A description of the problem; "" if there is none. */
  readonly why: string;
  /** The age of the oldest local write that the other cluster may lack; 0 if it lacks none. */
  readonly lagSeconds: number;
  /** The time since a check last found all of this node's keys in the other cluster; null for never. */
  readonly checkedSeconds: number | null;
  /** The number of states that the other cluster rejects permanently. */
  readonly refused: number;
}

/** All members but the first are absent for a healthy node. */
export interface NodeStrain {
  /** The disk space that compaction can free, as an estimate. Absent for a silent node. */
  readonly deadBytes?: number;
  /** The node stands aside: other replicas coordinate its writes and lead its strong keys. */
  readonly slow?: true;
  /** The queueing delay of a slow node; absent if it does not respond, or has just recovered. */
  readonly delayMs?: number;
  /** Requests that its admission control has refused. */
  readonly refusedLastMinute?: number;
}

/** The round trips of a link's recent calls. */
export interface LinkTimes {
  /** The shortest one. */
  readonly distanceMs: number;
  /** The longest one of a typical second, which packet loss raises. */
  readonly tailMs: number;
}

export interface NodeSummary extends NodeStrain {
  /** The link from the reporting node, while it is in use. */
  readonly link?: LinkTimes;
  /** Present if the reporting node knows that the node stands aside for its network. */
  readonly network?: "far" | "lossy";
  readonly id: string;
  readonly address: string;
  readonly peerAddress: string;
  readonly zone: Zone;
  readonly weight: number;
  readonly state: "up" | "syncing" | "suspect" | "down" | "leaving" | "left";
  readonly phi: number;
  readonly incarnation: number;
  readonly partitions: number;
  /** The number of live keys. For a large store, it is an estimate with two significant digits. */
  readonly keys: number;
  readonly bytes: number;
  readonly hintsFor: number;
  /** The node did not respond: its figures are its last known ones, and no `hintsFor` includes the hints it holds. */
  readonly uncounted?: true;
}

export interface HeldForNode {
  readonly node: string;
  readonly count: number;
  readonly bytes: number;
  /** Unix ms. */
  readonly oldestMs: number;
}

/** The contents of a cache on all nodes together. The counts start when the bucket became this cache. */
export interface CacheSummary {
  readonly bucket: string;
  readonly policy: string;
  readonly keys: number;
  /** The bytes in use, out of `roomBytes`. */
  readonly bytes: number;
  readonly roomBytes: number;
  /** Reads that found their key. */
  readonly hits: number;
  readonly misses: number;
  /** Keys that were evicted before they expired. */
  readonly evictions: number;
}

export interface CacheReport {
  readonly caches: readonly CacheSummary[];
  /** Nodes that did not respond, and are missing from the sums. */
  readonly silent: readonly string[];
}

/** The replicas of all partitions. */
export interface RingSummary {
  readonly layoutVersion: number;
  readonly q: number;
  readonly partitions: readonly RingPartition[];
}

/** The ring for routing: a few bytes for each replica, and no figure that other nodes have to be asked for. */
export interface CompactRing {
  readonly layoutVersion: number;
  readonly q: number;
  readonly n: number;
  /** The members of the layout. */
  readonly nodes: readonly Pick<NodeSummary, "id" | "address" | "state" | "partitions">[];
  /** Indexes into `nodes`: the `n` replicas of partition 0, then those of partition 1, and so on. */
  readonly replicas: readonly number[];
}

/** The preference list of one key. */
export interface KeyRoute {
  readonly partition: number;
  readonly owners: readonly string[];
  readonly fallbacks: readonly string[];
}

export interface RingPartition {
  readonly partition: number;
  readonly owners: readonly string[];
  readonly state: string;
  /** The owners that a layout change has added, and that reads do not use yet. Absent if there are none. */
  readonly receiving?: readonly string[];
}

/** A long-running maintenance job that an operator starts on one node. */
export type UpkeepKind = "repair" | "flush" | "compact" | "scrub" | "drain";

export interface Job {
  readonly id: string;
  readonly kind: UpkeepKind | NodeChange["action"] | "layout" | "snapshot";
  readonly state: "running" | "done" | "failed";
  /** 0..1. */
  readonly progress: number;
  readonly detail: string;
}

export interface ChangeOptions {
  /** Applies the change even if it would be refused as unsafe. */
  readonly isForced: boolean;
}

export interface Zone {
  readonly dc: string;
  readonly rack: string;
  readonly host: string;
}

/** One staged change; `id` is a name or 16 hex digits. */
export interface ChangeRequest {
  readonly id: string;
  readonly weight?: number | undefined;
  /** Omitted parts keep their value. */
  readonly zone?: { readonly [Part in keyof Zone]?: string | undefined } | undefined;
  readonly action?: "join" | "leave" | "remove" | "replace" | "none" | undefined;
  /** The node that takes the place of `id`, in a `replace`. */
  readonly with?: string | undefined;
}

export interface NodeChange {
  readonly id: string;
  readonly action: "leave" | "remove" | "replace";
  readonly with?: string | undefined;
}

export interface LayoutSummary {
  readonly version: number;
  /** The number of partitions. */
  readonly q: number;
  /** The replication factor. */
  readonly n: number;
  readonly nodes: readonly LayoutNode[];
  readonly staged: readonly StagedChange[];
  /** Layout versions that exist with two different contents. */
  readonly conflicts: readonly Readonly<Record<string, unknown>>[];
  /** The progress of the current layout change; `null` if there is none. */
  readonly change: ChangeSummary | null;
  readonly spread: SpreadSummary;
  /** The effect of the staged changes; present only if changes are staged. */
  readonly preview?: PreviewSummary;
  /** The members that a layout change has passed over, and that have not caught up yet. Absent if there are none. */
  readonly passedOver?: readonly string[];
}

export interface LayoutNode {
  readonly id: string;
  readonly zone: Zone;
  readonly weight: number;
  readonly partitions: number;
}

export interface StagedChange {
  readonly id: string;
  /** `unknown`: a newer version of hutch has staged the change. */
  readonly action: "join" | "leave" | "remove" | "update" | "unknown";
  readonly weight?: number;
  readonly zone?: Zone;
  /** The node whose place the joining one takes. */
  readonly replaces?: string;
}

export interface ChangeSummary {
  /** The version to which the nodes are moving. */
  readonly version: number;
  /** The version that reads still use. */
  readonly readVersion: number;
  readonly nodes: number;
  /** The number of nodes that have no operation in flight that ignores the version. */
  readonly acknowledged: number;
  /** The number of nodes that have handed over all their data. */
  readonly synced: number;
  /** The partition replicas that the responding node has handed over. */
  readonly transfers: { readonly done: number; readonly total: number };
  readonly bytesSent: number;
  /** Nodes that are not up and hold the change back. */
  readonly waitingFor: readonly string[];
}

export interface Progress {
  readonly done: number;
  readonly total: number;
  /** The recent rise of `done`. */
  readonly perSecond: number;
}

export interface Estimate extends Progress {
  readonly secondsLeft?: number | undefined;
}

export interface TransferSummary {
  /** The partitions of which a replica is down, catching up or being rebuilt. */
  readonly incompletePartitions: number;
  /** Present during a layout change. */
  readonly handover?: {
    readonly bytes: Estimate;
    readonly exchanges: Estimate;
    /** The lowest limit of any node; 0 for none. */
    readonly limitBytesPerSecond: number;
  };
  readonly catchUps: readonly (Estimate & { readonly node: string })[];
  /** The running nodes whose progress is missing, because they did not respond. */
  readonly uncounted: readonly string[];
}

/** The number of data centres, racks and hosts that the replicas of a partition span. */
export interface SpreadCounts {
  readonly dcs: number;
  readonly racks: number;
  readonly hosts: number;
}

export interface SpreadSummary {
  /** The widest spread that these nodes allow. */
  readonly widest: SpreadCounts;
  /** The spread of the worst partition, for each level. */
  readonly least: SpreadCounts;
  /** Partitions whose spread is below the widest one. */
  readonly below: readonly number[];
  /** The effect of losing each data centre; absent if there is only one. */
  readonly without?: readonly DcLoss[];
}

export interface DcLoss {
  readonly dc: string;
  /** The number of remaining replicas of the worst partition. */
  readonly copies: number;
  /** The fraction of partitions that keep a quorum, 0..1. */
  readonly quorums: number;
}

export interface PreviewSummary {
  /** Drawbacks of the layout that do not prevent it. Absent if there are none. */
  readonly warnings?: readonly string[];
  /** The version to apply. */
  readonly version: number;
  /** The number of partition replicas that move, and an estimate of their bytes. */
  readonly moves: { readonly partitions: number; readonly bytes: number };
  readonly nodes: readonly {
    readonly id: string;
    readonly before: number;
    readonly after: number;
    readonly incoming: number;
    readonly outgoing: number;
    readonly bytesIn: number;
  }[];
  readonly spread: { readonly before: SpreadSummary; readonly after: SpreadSummary };
  /** The reasons why the change would be refused unless it is forced. */
  readonly objections: readonly Objection[];
}

export interface Objection {
  readonly code: RestCode;
  readonly detail: string;
}

/** The anti-entropy work of a node since its start. A standalone node has no peers, and reports only its jobs. */
export interface RepairSummary {
  readonly totals?: Readonly<RepairTotals>;
  readonly partitions?: readonly PartitionRepair[];
  /** The round that is in progress. */
  readonly running?: { readonly total: number; readonly done: number } | undefined;
  readonly jobs: readonly Job[];
}

/** Since the node's start. */
export class RepairTotals {
  rounds = 0;
  roundsSkipped = 0;
  exchanges = 0;
  exchangesFailed = 0;
  /** Trees found equal by their roots alone. */
  treesEqual = 0;
  leavesDiffering = 0;
  keysSent = 0;
  keysReceived = 0;
  bytesSent = 0;
  bytesReceived = 0;
}

export interface PartitionRepair {
  readonly partition: number;
  /** Unix ms. */
  readonly lastVerifiedMs: number;
  readonly lastPeer: string;
  /** True if keys had to be transferred. */
  readonly differed: boolean;
}

/** The state of a key at each replica, and whether these states are equal. */
export interface ExplainAnswer {
  readonly partition: number;
  readonly owners: readonly ExplainedReplica[];
  readonly fallbacks: readonly ExplainedReplica[];
  readonly equal: boolean;
  /** The leader of a strong key and its term; absent if the key has had no leader yet. */
  readonly lead?: { readonly node: string; readonly term: number };
}

export interface ExplainedReplica {
  readonly node: string;
  readonly role: "primary" | "fallback";
  readonly state: string;
  readonly reachable: boolean;
  readonly dots: readonly string[];
  /** Greatest HLC in text form, "" for none. */
  readonly hlc: string;
  readonly stateHash: string;
  readonly latencyMs: number;
}

export interface SnapshotFile {
  readonly name: string;
  readonly bytes: number;
}

/** The files of a node's snapshots. All methods fail with `bad-request`, `no-such-snapshot` or `data-corrupt`. */
export interface SnapshotFiles {
  files(snapshot: string): readonly SnapshotFile[];
  /** Returns 32 hexadecimal digits that identify the content. */
  digest(snapshot: string, name: string): Promise<string>;
  /** Returns 4 MiB from `offset` on, or less at the end of the file. */
  read(snapshot: string, name: string, offset: number): Promise<Uint8Array>;
}

/** The estimated live keys of a bucket in the whole cluster, each counted once, and their bytes with their values. */
export interface BucketSize {
  readonly keys: number;
  readonly bytes: number;
  /** The time since the oldest of its counts began. Absent without a count. */
  readonly ageMs?: number;
  /** One of the `uncounted` nodes has responded, but has not finished a count yet. A failed count is finished. */
  readonly counting?: true;
  /** The nodes that have not been counted; absent if there are none. */
  readonly uncounted?: readonly string[];
}
