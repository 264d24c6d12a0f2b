/** What the REST face needs of a node besides keys: its views of the cluster, its storage, its long work. */
import type { MetricsForm } from "../../base/exposition.ts";
import type {
  BackupKind,
  ChangeOptions,
  ChangeRequest,
  ClusterSummary,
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
  UpkeepKind,
} from "../../quorum/administration.ts";
import type { ScaleQuestion, ScaleSummary } from "../../quorum/scaling.ts";

export interface AdminApi {
  /** Clients should go elsewhere: each answer is the last one on its connection. */
  readonly isEnding: boolean;
  /** What was checked is `ok`, or says why not. */
  readiness(): { readonly isReady: boolean; readonly checks: Readonly<Record<string, string>> };
  readonly report: ReportApi;
  readonly layout: LayoutApi;
  readonly snapshots: SnapshotApi;
  /** Records durably that a backup has just succeeded. Rejects with `disk-full`. */
  readonly backups: { recordSuccess(kind: BackupKind): Promise<void> };
  /** Asks all nodes how busy they are, and says how many there should be. */
  readonly scale: { summary(question: ScaleQuestion): Promise<ScaleSummary> };
  /** What the storage engine counts, and these in any case. */
  storage(): Readonly<Record<"tableBytes" | "walBytes" | "freeBytes", number>>;
  /** How this node compares and repairs its copies, and how far it is. */
  repair(): Omit<RepairSummary, "jobs">;
  /** What was verified of the bytes on disk, and what was found. */
  scrub(): Readonly<Record<string, unknown>>;
  /** Records held back because they may be what was deleted and collected. */
  suspects(): readonly object[];
  /** Lets one of them in. Rejects with `key-not-found` where none has that id. */
  acceptSuspect(id: string): Promise<void>;
  readonly jobs: { list(): readonly Job[]; get(id: string): Job | undefined };
  /** Starts long work and returns its job at once. */
  start(kind: UpkeepKind): Job;
  /** For collectors. */
  metrics(form: MetricsForm): string;
}

/** The other nodes of the cluster, for what is about one of them. */
export interface OtherNodesApi {
  /** `undefined` where no node has that name. Rejects with `unavailable` where it does not answer. */
  pass(name: string, request: PassedRequest): Promise<PassedAnswer | undefined>;
  /** Says what this node answers to them. */
  onPassed(answer: (request: PassedRequest) => Promise<PassedAnswer>): void;
}

/** The cluster, as this node sees it. */
export interface ReportApi {
  cluster(): ClusterSummary;
  /** Asks the other nodes for what only they know; answers without those that do not answer in time. */
  nodes(): Promise<readonly NodeSummary[]>;
  ring(): RingSummary;
  route(bucket: string, key: Uint8Array): KeyRoute;
  /** What all nodes that answer hold for others. */
  hints(): Promise<readonly HeldForNode[]>;
}

/** Copies of all that this node has, in its data directory. */
export interface SnapshotApi {
  readonly source: SnapshotFiles;
  list(): readonly SnapshotSummary[];
  /** Throws `bad-request`, `snapshot-conflict`, `disk-full`. */
  take(name: string): Job;
  /** Rejects with `bad-request`, `no-such-snapshot`. */
  remove(name: string): Promise<void>;
}

/**
 * Changes of the ring: the layout with what is staged and what it would move, and the changes themselves. Nodes go by
 * the names that people gave them.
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

/** Buckets that other clusters have too. */
export interface LinkApi {
  /** As this node sees them. */
  summaries(): readonly LinkSummary[];
  /** Another cluster asks. Throws `bad-request` and `link-conflict`. */
  answer(bucket: string, question: Uint8Array): Promise<Uint8Array>;
  /**
   * Throws `link-conflict` where the bucket holds something here and at one that it is not linked to yet, unless the
   * two are to be merged, and `not-implemented` where this node has no way to others.
   */
  expectFree(bucket: string, links: readonly string[], isMerging: boolean): Promise<void>;
}
