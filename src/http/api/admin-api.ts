/**
 * The interface that the REST API needs from a node apart from keys: its views of the cluster, its
 * storage, its jobs.
 */
import type { KnockFacts } from "../../administration/knocks.ts";
import type { NodeTrouble } from "../../base/node-trouble.ts";
import type { MetricsForm } from "../../base/telemetry/exposition.ts";
import type { BackupKind } from "../../administration/backup-kinds.ts";
import type {
  ChangeOptions,
  ChangeRequest,
  ClusterSummary,
  CompactRing,
  HeldForNode,
  Job,
  KeyRoute,
  LayoutSummary,
  LinkSummary,
  NodeChange,
  NodeSummary,
  PassedAnswer,
  PassedRequest,
  RepairSummary,
  RingSummary,
  SnapshotFiles,
  SnapshotSummary,
  StopVerdict,
  UpkeepKind,
} from "../../administration/reports.ts";
import type {
  PointService,
  SelfFacts,
  NetworkFacts,
  SurveyedNode,
  UncallableNode,
  LargeGroup,
  MemberAddress,
  Namesakes,
  VersionState,
} from "../../administration/findings.ts";
import type { ScaleQuestion, ScaleSummary } from "../../administration/scaling.ts";
import type { NodeTransfer } from "../../administration/node-reports.ts";
import type { ReplicaHealth } from "../../administration/transfers.ts";

export interface AdminApi {
  /** Clients should go elsewhere: each response is the last one on its connection. */
  readonly isEnding: boolean;
  /** The state of the node's peer links, if clients may be better served by another node. */
  readonly trouble?: NodeTrouble | undefined;
  /** Each check is `ok`, or gives the reason why not. */
  readiness(): { readonly isReady: boolean; readonly checks: Readonly<Record<string, string>> };
  readonly report: ReportApi;
  readonly layout: LayoutApi;
  readonly transfers: TransferApi;
  readonly snapshots: SnapshotApi;
  /** Records durably that a backup has just succeeded. Rejects with `disk-full`. */
  readonly backups: { recordSuccess(kind: BackupKind, service?: PointService): Promise<void> };
  /** Collects the load of all nodes, and returns the recommended node count. */
  readonly scale: { summary(question: ScaleQuestion): Promise<ScaleSummary> };
  /** The storage engine's counters, which always include these. */
  storage(): Readonly<Record<"tableBytes" | "walBytes" | "usedBytes" | "freeBytes", number>>;
  /** The state and progress of this node's anti-entropy. */
  repair(): Omit<RepairSummary, "jobs">;
  /** The progress and the findings of the scrub. */
  scrub(): Readonly<Record<string, unknown>>;
  /** Records that are held back because they could resurrect a key whose tombstone was garbage-collected. */
  suspects(): readonly { readonly key: Uint8Array }[];
  /** Accepts a suspect record. Rejects with `key-not-found` where none has that id. */
  acceptSuspect(id: string): Promise<void>;
  readonly jobs: { list(): readonly Job[]; get(id: string): Job | undefined };
  /** Starts a maintenance job and returns it at once. */
  start(kind: UpkeepKind): Job;
  /** For collectors. */
  metrics(form: MetricsForm): string;
}

/** What this node knows about incomplete replicas without asking others. */
export interface TransferApi {
  readonly isLayoutChanging: boolean;
  own(): NodeTransfer;
  /** Sets this node's limit until it restarts; 0 for none. */
  limit(bytesPerSecond: number): void;
  /** The members that are catching up, and the lost ones whose replicas are still being rebuilt. */
  recovering(): readonly string[];
  /** Sentences with the commands for the case that this member is lost for good; `undefined` if it is none. */
  lossAdvice(id: string): string | undefined;
  members(): readonly MemberAddress[];
  /** The names of the nodes whose joins are staged. */
  stagedJoins(): readonly string[];
  namesakes(): readonly Namesakes[];
  /** The number of partitions whose strong keys have no majority of votes without these nodes. */
  partitionsShortOfVotes(neverVoting: readonly string[]): number;
  /** Sentences on the changes of the layout that would give these nodes disk space now, or "". */
  spaceAdvice?(full: readonly string[]): string;
  /** The verdict needs the health of the `neighbours`, by name. Throws `bad-request` for an unknown name. */
  stopCheck(names: readonly string[]): {
    neighbours(): ReadonlySet<string>;
    unreached(): Promise<readonly string[]>;
    verdict(heard: ReadonlyMap<string, ReplicaHealth>): StopVerdict;
  };
}

/** The process and the configuration of this node. */
export interface SelfApi {
  facts(): SelfFacts;
  /** The effective settings by name, without secrets. */
  settings(): Readonly<Record<string, string>>;
  /** As in `NodePorts`. */
  readonly startCommand?: string | undefined;
}

/** Forwards requests that concern another node of the cluster. */
export interface OtherNodesApi {
  /** `undefined` where no node has that name. Rejects with `unavailable` where it does not respond. */
  pass(name: string, request: PassedRequest): Promise<PassedAnswer | undefined>;
  /** Sends `GET target` to all other nodes, within a bounded time. Every node has an entry in the result. */
  survey(target: string): Promise<readonly SurveyedNode[]>;
  /** Sends the request to the other nodes with these names, or to all. Unlike `survey`, it reuses no result. */
  sendToEach(request: PassedRequest, names?: ReadonlySet<string>): Promise<readonly SurveyedNode[]>;
  /** The nodes that this one hears by gossip, and cannot call. */
  uncallable(): UncallableNode[];
  /** Knocks at the seeds and at the members that are down. It is paced, and waits half a second at most. */
  knock?(isSurveyed: boolean): Promise<void>;
  knockFacts?(): KnockFacts;
  network?(): NetworkFacts;
  /** Registers the handler for requests that other nodes forward to this one. */
  onPassed(answer: (request: PassedRequest) => Promise<PassedAnswer>): void;
}

/** The cluster, as this node sees it. */
export interface ReportApi {
  cluster(): ClusterSummary;
  /**
   * Queries the other nodes for their local state, and omits the data of those that do not respond
   * in time.
   */
  nodes(): Promise<readonly NodeSummary[]>;
  ring(): RingSummary;
  compactRing(): CompactRing;
  version(): VersionState;
  largeGroups?(): Promise<readonly LargeGroup[]>;
  route(bucket: string, key: Uint8Array): KeyRoute;
  /** The hints held by all responding nodes. */
  hints(): Promise<readonly HeldForNode[]>;
  /** The names of the nodes that do not respond. A report that is requested at the same time omits the same nodes. */
  uncounted(): Promise<readonly string[]>;
}

/** Snapshots of all of this node's data, in its data directory. */
export interface SnapshotApi {
  readonly source: SnapshotFiles;
  list(): readonly SnapshotSummary[];
  /** Throws `bad-request`, `snapshot-conflict`, `disk-full`. */
  take(name: string): Job;
  /** Rejects with `bad-request`, `no-such-snapshot`. */
  remove(name: string): Promise<void>;
}

/**
 * Layout changes: the layout with its staged changes and their data movement, and the operations
 * that change it. Nodes are identified by their configured names.
 */
export interface LayoutApi {
  show(): Promise<LayoutSummary>;
  /** The layout as it would be shown with `changes` staged too; nothing is staged. */
  preview(changes: readonly ChangeRequest[]): Promise<LayoutSummary>;
  stage(changes: readonly ChangeRequest[]): Promise<LayoutSummary>;
  /** Settles when the nodes have agreed on the version; the job lasts until all have followed. */
  apply(version: number, options: ChangeOptions): Promise<Job>;
  revert(): Promise<LayoutSummary>;
  /** Stages one change and applies it. */
  changeNode(change: NodeChange, options: ChangeOptions): Promise<Job>;
}

/** Buckets that are replicated with other clusters. */
export interface LinkApi {
  /** As this node sees them. */
  summaries(): readonly LinkSummary[];
  /** Handles a request from a linked cluster. Throws `bad-request` and `link-conflict`. */
  answer(bucket: string, question: Uint8Array): Promise<Uint8Array>;
  /**
   * Throws `link-conflict` where the bucket holds data both here and in a cluster that is not
   * linked yet, unless the two are to be merged, and `not-implemented` where this node cannot
   * connect to other clusters.
   */
  expectFree(bucket: string, links: readonly string[], isMerging: boolean): Promise<void>;
}
