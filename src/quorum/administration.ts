/**
 * The vocabulary of administration: what people are told of a cluster, and what they may change of it. Nodes go by the
 * names that people gave them.
 *
 * As in `operation.ts`, the REST face and the cluster share it; neither imports the other. What is JSON in docs/rest.md
 * has the same members here.
 */
import type { RestCode } from "../base/errors.ts";

/** A request that another node has let in, as it came to that one. */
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

/** An `export` has the keys of all buckets (`hutch snapshot save`); a `snapshot` has the files of the nodes. */
export const BACKUP_KINDS = ["export", "snapshot"] as const;
export type BackupKind = (typeof BACKUP_KINDS)[number];

export interface SnapshotSummary {
  readonly name: string;
  /** Unix ms; 0 where that cannot be read any more. */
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
  /** Why the node that answers takes no writes just now (507); left out where it takes them. */
  readonly closedToWrites?: string;
}

/** A bucket and another cluster that has it, as one node sees it. */
export interface LinkSummary {
  readonly bucket: string;
  /** Its name; its addresses until it was met. */
  readonly cluster: string;
  readonly addresses: readonly string[];
  /**
   * `waiting`: it does not name this cluster in turn. `copying`: the first check has not come to its end.
   * `incomplete`: it is up, and refuses some keys.
   */
  readonly state: "waiting" | "copying" | "up" | "incomplete" | "down" | "refused" | "restored";
  /** What is wrong; "" for nothing. */
  readonly why: string;
  /** Since when something that this node has may be missing there; 0 where nothing is. */
  readonly lagSeconds: number;
  /** Since all that this node is to check was found there; null for never. */
  readonly checkedSeconds: number | null;
  /** States that the other cluster can never take. */
  readonly refused: number;
}

/** Each member is left out for a node that is well. */
export interface NodeStrain {
  /** The node stands aside: others mint its writes and lead its strong keys. */
  readonly slow?: true;
  /** How long a slow node keeps work waiting; left out where it does not answer, or has just recovered. */
  readonly delayMs?: number;
  /** Requests that its admission control has refused. */
  readonly refusedLastMinute?: number;
}

export interface NodeSummary extends NodeStrain {
  readonly id: string;
  readonly address: string;
  readonly peerAddress: string;
  readonly zone: Zone;
  readonly weight: number;
  readonly state: "up" | "syncing" | "suspect" | "down" | "leaving" | "left";
  readonly phi: number;
  readonly incarnation: number;
  readonly partitions: number;
  /** That a GET would show; in a store with many an estimate of two digits. */
  readonly keys: number;
  readonly bytes: number;
  readonly hintsFor: number;
}

export interface HeldForNode {
  readonly node: string;
  readonly count: number;
  readonly bytes: number;
  /** Unix ms. */
  readonly oldestMs: number;
}

/** What a cache holds on all nodes together; the counts are from when it became what it is. */
export interface CacheSummary {
  readonly bucket: string;
  readonly policy: string;
  readonly keys: number;
  /** In use, of `roomBytes`. */
  readonly bytes: number;
  readonly roomBytes: number;
  /** Reads that found their key. */
  readonly hits: number;
  readonly misses: number;
  /** Keys that had to go before their time. */
  readonly evictions: number;
}

export interface CacheReport {
  readonly caches: readonly CacheSummary[];
  /** Nodes that did not answer, whose share is missing. */
  readonly silent: readonly string[];
}

/** The owners of all partitions. */
export interface RingSummary {
  readonly layoutVersion: number;
  readonly q: number;
  readonly partitions: readonly RingPartition[];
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
}

/** Long work of one node that people start. */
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
  /** Where it would be refused for being unwise. */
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
  /** What is left out stays. */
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
  /** Partitions. */
  readonly q: number;
  /** Copies of each. */
  readonly n: number;
  readonly nodes: readonly LayoutNode[];
  readonly staged: readonly StagedChange[];
  /** Versions that were made twice, differently. */
  readonly conflicts: readonly Readonly<Record<string, unknown>>[];
  /** How far the nodes are on their way to a version; `null` where all is settled. */
  readonly change: ChangeSummary | null;
  readonly spread: SpreadSummary;
  /** What the staged changes would do; only where something is staged. */
  readonly preview?: PreviewSummary;
}

export interface LayoutNode {
  readonly id: string;
  readonly zone: Zone;
  readonly weight: number;
  readonly partitions: number;
}

export interface StagedChange {
  readonly id: string;
  /** `unknown`: a later version has staged it. */
  readonly action: "join" | "leave" | "remove" | "update" | "unknown";
  readonly weight?: number;
  readonly zone?: Zone;
  /** The node whose place the joining one takes. */
  readonly replaces?: string;
}

export interface ChangeSummary {
  /** The version that nodes are on their way to. */
  readonly version: number;
  /** The version that reads still use. */
  readonly readVersion: number;
  readonly nodes: number;
  /** How many have no operation under way that ignores the version. */
  readonly acknowledged: number;
  /** How many have handed over all that they hold. */
  readonly synced: number;
  /** Of the node that answers: copies of partitions handed over. */
  readonly transfers: { readonly done: number; readonly total: number };
  readonly bytesSent: number;
  /** Nodes that are not up and hold the change back. */
  readonly waitingFor: readonly string[];
}

/** Of so many data centres, racks and hosts are the copies of a partition. */
export interface SpreadCounts {
  readonly dcs: number;
  readonly racks: number;
  readonly hosts: number;
}

export interface SpreadSummary {
  /** What could be, with these nodes. */
  readonly widest: SpreadCounts;
  /** Of the worst partition, level by level. */
  readonly least: SpreadCounts;
  /** Partitions whose spread is not what it could be. */
  readonly below: readonly number[];
  /** What is there while a data centre is not; left out where there is only one. */
  readonly without?: readonly DcLoss[];
}

export interface DcLoss {
  readonly dc: string;
  /** Of the partition that has fewest left. */
  readonly copies: number;
  /** 0..1: partitions of which a quorum is left. */
  readonly quorums: number;
}

export interface PreviewSummary {
  /** The version to apply. */
  readonly version: number;
  /** Copies of partitions that move, and about how many bytes. */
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
  /** Why it would be refused unless forced. */
  readonly objections: readonly Objection[];
}

export interface Objection {
  readonly code: RestCode;
  readonly detail: string;
}

/**
 * What a node has compared and repaired since its start. A node alone has nobody to compare with: it tells of its jobs
 * only.
 */
export interface RepairSummary {
  readonly totals?: Readonly<RepairTotals>;
  readonly partitions?: readonly PartitionRepair[];
  /** The round that is under way. */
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
  /** Keys had to be moved. */
  readonly differed: boolean;
}

/** What each owner of a key holds, and whether that is the same. */
export interface ExplainAnswer {
  readonly partition: number;
  readonly owners: readonly ExplainedReplica[];
  readonly fallbacks: readonly ExplainedReplica[];
  readonly equal: boolean;
  /** Of a strong key: who decides on it, and since which term; left out where nobody has yet. */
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
