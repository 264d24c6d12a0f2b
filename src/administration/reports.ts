/**
 * The reports that operators get about a cluster, and the changes that they may request. Nodes are identified by their
 * configured names.
 *
 * As with `operation.ts`, the REST API and the cluster share this file, and neither imports the other. They import only
 * its types (`report-parts.ts`).
 */
import { z } from "zod";
import type { RestCode } from "../base/errors.ts";
import { ESTIMATE } from "./node-reports.ts";
import { RepairTotals } from "./repair-totals.ts";
import {
  BOOLEAN,
  INTEGER,
  NUMBER,
  type ReportOf,
  TEXT,
  TEXTS,
  TIME,
  TRUE,
  countsLike,
  openEnum,
} from "./report-parts.ts";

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

export const KEPT_SNAPSHOT = z.object({
  name: TEXT,
  created: TIME.nullable(),
  tables: INTEGER,
  bytes: INTEGER,
});
export type KeptSnapshot = ReportOf<typeof KEPT_SNAPSHOT>;

export interface SnapshotSummary extends Omit<KeptSnapshot, "created"> {
  /** Unix ms; 0 if the time is no longer readable. */
  readonly createdMs: number;
}

export const CLUSTER = z.object({
  name: TEXT,
  id: TEXT,
  layoutVersion: INTEGER,
  q: INTEGER.describe("The number of partitions."),
  n: INTEGER.describe("The replication factor."),
  nodes: z.object({ up: INTEGER, suspect: INTEGER, down: INTEGER }),
  partitions: z.object({ serving: INTEGER, syncing: INTEGER }),
  closedToWrites: TEXT.exactOptional().describe("The reason why this node refuses writes."),
});
export type ClusterSummary = ReportOf<typeof CLUSTER>;

/** The link of a bucket to another cluster, as one node sees it. */
export const LINK = z.object({
  bucket: TEXT,
  /** The name of the cluster, or its addresses until the first contact. */
  cluster: TEXT,
  /** Absent until the first contact. */
  clusterId: TEXT.exactOptional(),
  unpaired: TEXTS.exactOptional().describe(
    "The clusters that are linked to only one end of this link.",
  ),
  olderVersion: TEXT.exactOptional().describe(
    "The lowest cluster version at the other end or beyond it, if that is not the newest one.",
  ),
  addresses: TEXTS,
  /**
   * `waiting`: the other cluster does not name this one. `copying`: the first check has not finished. `incomplete`: the
   * link is up, but the other cluster rejects some keys.
   */
  state: z.enum(["waiting", "copying", "up", "incomplete", "down", "refused", "restored"]),
  /** A description of the problem; "" if there is none. */
  why: TEXT,
  /** The age of the oldest local write that the other cluster may lack; 0 if it lacks none. */
  lagSeconds: NUMBER,
  /** The time since a check last found all of this node's keys in the other cluster; null for never. */
  checkedSeconds: NUMBER.nullable(),
  /** The number of states that the other cluster rejects permanently. */
  refused: INTEGER,
});
export type LinkSummary = ReportOf<typeof LINK>;

export const ZONE = z.object({ dc: TEXT, rack: TEXT, host: TEXT });
export type Zone = ReportOf<typeof ZONE>;

/** All members but the first are absent for a healthy node. */
const NODE_STRAIN = z.object({
  /** Absent for a silent node. */
  deadBytes: NUMBER.exactOptional().describe(
    "The disk space that compaction can free, as an estimate.",
  ),
  /** The node stands aside: other replicas coordinate its writes and lead its strong keys. */
  slow: TRUE.exactOptional(),
  /** The queueing delay of a slow node; absent if it does not respond, or has just recovered. */
  delayMs: NUMBER.exactOptional(),
  /** Requests that its admission control has refused. */
  refusedLastMinute: NUMBER.exactOptional(),
});
export type NodeStrain = ReportOf<typeof NODE_STRAIN>;

/** The shortest round trip of a link's recent calls, and the longest of a typical second, which packet loss raises. */
const LINK_TIMES = z.object({ distanceMs: NUMBER, tailMs: NUMBER });
export type LinkTimes = ReportOf<typeof LINK_TIMES>;

export const NODE = z.object({
  id: TEXT,
  address: TEXT,
  peerAddress: TEXT,
  zone: ZONE,
  weight: NUMBER,
  state: z.enum(["up", "syncing", "suspect", "down", "leaving", "left"]),
  phi: NUMBER.describe("The suspicion level of the failure detector."),
  incarnation: INTEGER,
  partitions: INTEGER,
  keys: NUMBER.describe("The number of live keys; an estimate for a large store."),
  bytes: NUMBER,
  hintsFor: INTEGER,
  uncounted: TRUE.exactOptional().describe(
    "The node did not respond. Its figures are old, and the sums lack its hints.",
  ),
  link: LINK_TIMES.exactOptional().describe(
    "The round trips from the reporting node, while that link is in use.",
  ),
  /** Present if the reporting node knows that the node stands aside for its network. */
  network: z.enum(["far", "lossy"]).exactOptional(),
  ...NODE_STRAIN.shape,
});
export type NodeSummary = ReportOf<typeof NODE>;

export const HINT_LIST = z.object({
  targets: z.array(z.object({ node: TEXT, count: INTEGER, bytes: INTEGER, oldest: TIME })),
  uncounted: TEXTS.exactOptional().describe(
    "The nodes that did not respond, and may hold more hints.",
  ),
});
export type HintList = ReportOf<typeof HINT_LIST>;

export interface HeldForNode extends Omit<HintList["targets"][number], "oldest"> {
  /** Unix ms. */
  readonly oldestMs: number;
}

/** The contents of a cache on all nodes together. The counts start when the bucket became this cache. */
export const CACHE = z.object({
  bucket: TEXT,
  policy: TEXT,
  keys: INTEGER,
  /** The bytes in use, out of `roomBytes`. */
  bytes: INTEGER,
  roomBytes: INTEGER,
  /** Reads that found their key. */
  hits: INTEGER,
  misses: INTEGER,
  /** Keys that were evicted before they expired. */
  evictions: INTEGER,
});
export type CacheSummary = ReportOf<typeof CACHE>;

export const CACHE_LIST = z.object({
  caches: z.array(CACHE),
  silent: TEXTS.describe("The nodes that did not respond."),
});
export type CacheReport = ReportOf<typeof CACHE_LIST>;

const RING_PARTITION = z.object({
  partition: INTEGER,
  owners: TEXTS,
  state: TEXT,
  /** The owners that a layout change has added, and that reads do not use yet. Absent if there are none. */
  receiving: TEXTS.exactOptional(),
});
export type RingPartition = ReportOf<typeof RING_PARTITION>;

/** The replicas of all partitions. */
export const RING = z.object({
  layoutVersion: INTEGER,
  q: INTEGER,
  partitions: z.array(RING_PARTITION),
});
export type RingSummary = ReportOf<typeof RING>;

/** The ring for routing: a few bytes for each replica, and no figure that other nodes have to be asked for. */
export const COMPACT_RING = z.object({
  layoutVersion: INTEGER,
  q: INTEGER,
  n: INTEGER,
  /** The members of the layout. */
  nodes: z.array(
    z.object({
      id: TEXT,
      address: TEXT,
      state: openEnum<NodeSummary["state"]>(),
      partitions: INTEGER,
    }),
  ),
  replicas: z.array(INTEGER).describe("Indexes into `nodes`, `n` for each partition."),
});
export type CompactRing = ReportOf<typeof COMPACT_RING>;

/** The preference list of one key. */
export const KEY_ROUTE = z.object({ partition: INTEGER, owners: TEXTS, fallbacks: TEXTS });
export type KeyRoute = ReportOf<typeof KEY_ROUTE>;

/** A long-running maintenance job that an operator starts on one node. */
export type UpkeepKind = "repair" | "flush" | "compact" | "scrub" | "drain";

export const JOB = z.object({
  id: TEXT,
  kind: openEnum<UpkeepKind | NodeChange["action"] | "layout" | "snapshot">(),
  state: z.enum(["running", "done", "failed"]),
  progress: NUMBER.describe("From 0 to 1."),
  detail: TEXT,
});
export type Job = ReportOf<typeof JOB>;

export interface ChangeOptions {
  /** Applies the change even if it would be refused as unsafe. */
  readonly isForced: boolean;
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

export const STAGED_CHANGE = z.object({
  id: TEXT,
  /** `unknown`: a newer version of hutch has staged the change. */
  action: z.enum(["join", "leave", "remove", "update", "unknown"]),
  weight: NUMBER.exactOptional(),
  zone: ZONE.exactOptional(),
  /** The node whose place the joining one takes. */
  replaces: TEXT.exactOptional(),
});
export type StagedChange = ReportOf<typeof STAGED_CHANGE>;

export const LAYOUT_CHANGE = z.object({
  /** The version to which the nodes are moving. */
  version: INTEGER,
  /** The version that reads still use. */
  readVersion: INTEGER,
  nodes: INTEGER,
  /** The number of nodes that have no operation in flight that ignores the version. */
  acknowledged: INTEGER,
  /** The number of nodes that have handed over all their data. */
  synced: INTEGER,
  /** The partition replicas that the responding node has handed over. */
  transfers: z.object({ done: INTEGER, total: INTEGER }),
  bytesSent: INTEGER,
  /** Nodes that are not up and hold the change back. */
  waitingFor: TEXTS,
});
export type ChangeSummary = ReportOf<typeof LAYOUT_CHANGE>;

/** The number of data centres, racks and hosts that the replicas of a partition span. */
const SPREAD_COUNTS = z.object({ dcs: INTEGER, racks: INTEGER, hosts: INTEGER });
export type SpreadCounts = ReportOf<typeof SPREAD_COUNTS>;

const DC_LOSS = z.object({
  dc: TEXT,
  /** The number of remaining replicas of the worst partition. */
  copies: INTEGER,
  /** The fraction of partitions that keep a quorum, 0..1. */
  quorums: NUMBER,
});
export type DcLoss = ReportOf<typeof DC_LOSS>;

export const SPREAD = z.object({
  /** The widest spread that these nodes allow. */
  widest: SPREAD_COUNTS,
  /** The spread of the worst partition, for each level. */
  least: SPREAD_COUNTS,
  /** Partitions whose spread is below the widest one. */
  below: z.array(INTEGER),
  /** The effect of losing each data centre; absent if there is only one. */
  without: z.array(DC_LOSS).exactOptional(),
});
export type SpreadSummary = ReportOf<typeof SPREAD>;

const OBJECTION = z.object({ code: openEnum<RestCode>(), detail: TEXT });
export type Objection = ReportOf<typeof OBJECTION>;

export const LAYOUT_PREVIEW = z.object({
  version: INTEGER.describe("The version to apply."),
  warnings: TEXTS.exactOptional().describe("Drawbacks that do not prevent the change."),
  /** The number of partition replicas that move, and an estimate of their bytes. */
  moves: z.object({ partitions: INTEGER, bytes: NUMBER }),
  nodes: z.array(
    z.object({
      id: TEXT,
      before: INTEGER,
      after: INTEGER,
      incoming: INTEGER,
      outgoing: INTEGER,
      bytesIn: NUMBER,
    }),
  ),
  spread: z.object({ before: SPREAD, after: SPREAD }),
  /** The reasons why the change would be refused unless it is forced. */
  objections: z.array(OBJECTION),
});
export type PreviewSummary = ReportOf<typeof LAYOUT_PREVIEW>;

const LAYOUT_NODE = z.object({ id: TEXT, zone: ZONE, weight: NUMBER, partitions: INTEGER });
export type LayoutNode = ReportOf<typeof LAYOUT_NODE>;

export const LAYOUT = z.object({
  version: INTEGER,
  /** The number of partitions. */
  q: INTEGER,
  /** The replication factor. */
  n: INTEGER,
  nodes: z.array(LAYOUT_NODE),
  staged: z.array(STAGED_CHANGE),
  /** Layout versions that exist with two different contents. */
  conflicts: z.array(z.object({ version: INTEGER, contents: z.array(z.unknown()) })),
  /** The progress of the current layout change; `null` if there is none. */
  change: LAYOUT_CHANGE.nullable(),
  spread: SPREAD,
  /** The effect of the staged changes; present only if changes are staged. */
  preview: LAYOUT_PREVIEW.exactOptional(),
  /** The members that a layout change has passed over, and that have not caught up yet. Absent if there are none. */
  passedOver: TEXTS.exactOptional(),
});
export type LayoutSummary = ReportOf<typeof LAYOUT>;

export type Estimate = ReportOf<typeof ESTIMATE>;
export type Progress = Omit<Estimate, "secondsLeft">;

export const TRANSFER = z.object({
  /** The partitions of which a replica is down, catching up or being rebuilt. */
  incompletePartitions: INTEGER,
  /** Present during a layout change. The limit is the lowest of any node; 0 for none. */
  handover: z
    .object({ bytes: ESTIMATE, exchanges: ESTIMATE, limitBytesPerSecond: INTEGER })
    .exactOptional(),
  catchUps: z
    .array(z.object({ node: TEXT, ...ESTIMATE.shape }))
    .describe("The progress is counted in Merkle trees."),
  uncounted: TEXTS.describe("The running nodes whose progress is missing."),
});
export type TransferSummary = ReportOf<typeof TRANSFER>;

export const TRANSFER_LIMIT = z.object({
  bytesPerSecond: INTEGER,
  applied: TEXTS.describe("These nodes keep the limit until they restart."),
  unconfirmed: z.array(z.object({ node: TEXT, reason: z.enum(["down", "silent"]) })),
});
export type LimitChange = ReportOf<typeof TRANSFER_LIMIT>;

export const STOP_VERDICT = z.object({
  nodes: TEXTS,
  canStop: BOOLEAN,
  /** The replicas that serve, but reach too few of each other. */
  disconnected: TEXTS.exactOptional(),
  partitions: INTEGER.describe("The number of partitions that would lack a quorum."),
  waitingFor: TEXTS.describe("Their other replicas that do not count now."),
  neverVoting: TEXTS.exactOptional().describe("Those of them that run with `fsync=os`."),
  bucketsWithoutSpare: TEXTS.describe("Caches, and the buckets that need all replicas."),
});
export type StopVerdict = ReportOf<typeof STOP_VERDICT>;

const PARTITION_REPAIR = z.object({
  partition: INTEGER,
  /** Unix ms. */
  lastVerifiedMs: NUMBER,
  lastPeer: TEXT,
  /** True if keys had to be transferred. */
  differed: BOOLEAN,
});
export type PartitionRepair = ReportOf<typeof PARTITION_REPAIR>;

/** The anti-entropy work of a node since its start. A standalone node has no peers, and reports only its jobs. */
export const REPAIR = z.object({
  totals: countsLike(new RepairTotals()).exactOptional(),
  partitions: z.array(PARTITION_REPAIR).exactOptional(),
  /** The round that is in progress. */
  running: z.object({ total: INTEGER, done: INTEGER }).optional(),
  jobs: z.array(JOB),
});
export type RepairSummary = ReportOf<typeof REPAIR>;

export const EXPLAINED_REPLICA = z.object({
  node: TEXT,
  role: z.enum(["primary", "fallback"]),
  state: TEXT,
  reachable: BOOLEAN,
  dots: TEXTS,
  /** Greatest HLC in text form, "" for none. */
  hlc: TEXT,
  stateHash: TEXT,
  latencyMs: NUMBER,
});
export type ExplainedReplica = ReportOf<typeof EXPLAINED_REPLICA>;

/** The state of a key at each replica, and whether these states are equal. */
export const EXPLANATION = z.object({
  partition: INTEGER,
  owners: z.array(EXPLAINED_REPLICA),
  fallbacks: z.array(EXPLAINED_REPLICA),
  equal: BOOLEAN,
  /** The leader of a strong key and its term; absent if the key has had no leader yet. */
  lead: z.object({ node: TEXT, term: INTEGER }).exactOptional(),
});
export type ExplainAnswer = ReportOf<typeof EXPLANATION>;

export const SNAPSHOT_FILE = z.object({ name: TEXT, bytes: INTEGER });
export type SnapshotFile = ReportOf<typeof SNAPSHOT_FILE>;

/** The files of a node's snapshots. All methods fail with `bad-request`, `no-such-snapshot` or `data-corrupt`. */
export interface SnapshotFiles {
  files(snapshot: string): readonly SnapshotFile[];
  /** Returns 32 hexadecimal digits that identify the content. */
  digest(snapshot: string, name: string): Promise<string>;
  /** Returns 4 MiB from `offset` on, or less at the end of the file. */
  read(snapshot: string, name: string, offset: number): Promise<Uint8Array>;
}

/** The estimated live keys of a bucket in the whole cluster, each counted once, and their bytes with their values. */
export const BUCKET_SIZE = z.object({
  keys: NUMBER,
  bytes: NUMBER,
  ageMs: NUMBER.exactOptional().describe("The time since the oldest of the nodes' counts began."),
  /** That node is among the `uncounted`. A failed count is finished. */
  counting: TRUE.exactOptional().describe("A node that is up has not finished a count yet."),
  /** The nodes that have not been counted; absent if there are none. */
  uncounted: TEXTS.exactOptional(),
});
export type BucketSize = ReportOf<typeof BUCKET_SIZE>;
