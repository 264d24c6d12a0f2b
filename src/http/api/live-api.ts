/** The sample that `GET /v1/admin/live` sends once a second, as the dashboard reads it. */
import type {
  ClusterSummary,
  HeldForNode,
  NodeSummary,
  ChangeSummary,
} from "../../administration/reports.ts";

export interface LiveSample {
  /** The name of the reporting node. */
  readonly node: string;
  /** Unix ms. */
  readonly atMs: number;
  readonly cluster: ClusterSummary;
  readonly nodes: readonly NodeSummary[];
  /** Single-key operations and listings that the reporting node served, per second since the previous sample. */
  readonly rates: LiveRates;
  /** The latencies of the single-key operations in the same interval. */
  readonly latency: { readonly read: LiveLatency; readonly write: LiveLatency };
  /** The hints held by all nodes. */
  readonly hints: readonly HeldForNode[];
  /** The disk of the reporting node. */
  readonly disk: { readonly usedBytes: number; readonly freeBytes: number };
  readonly repair: LiveRepair;
  /** The progress of a layout change. Like `repair`, it is refreshed every few seconds. */
  readonly change: ChangeSummary | null;
  readonly hotKeys: HotKeyReport;
  /** PUTs without a context that replaced a value, on the reporting node since its start. */
  readonly replacedUnread: number;
  /** Of the reporting node. */
  readonly watches: { readonly open: number; readonly late: number; readonly limit: number };
  /** Absent on a node whose process is not measured. */
  readonly runtime?: LiveRuntime;
}

/** One second of `GET /v1/admin/history`. */
export interface PastSample extends Pick<LiveSample, "atMs" | "rates" | "latency" | "runtime"> {
  /** The members that the reporting node saw as down. */
  readonly nodesDown: number;
}

export interface LiveRates {
  /** Reads that were served, including those of absent keys. */
  readonly reads: number;
  readonly writes: number;
  readonly deletes: number;
  /** Pages of listings. */
  readonly listings: number;
  /** Problems from 400 to 499. */
  readonly refused: number;
  /** Problems from 500 on. */
  readonly failed: number;
}

/** Milliseconds; zeros if there were no requests. */
export interface LiveLatency {
  readonly count: number;
  readonly p50: number;
  readonly p95: number;
  readonly p99: number;
}

export interface LiveRuntime {
  /** The memory without pages of mapped files. */
  readonly unmappedBytes: number;
  /** The longest pause for a garbage collection of each kind since the previous sample; 0 if there was none. */
  readonly youngPauseMs: number;
  readonly fullPauseMs: number;
}

export interface LiveRepair {
  /** Partitions of this node that were compared with another replica. */
  readonly verified: number;
  /** The Unix time in ms of the least recently compared partition; 0 if none was compared yet. */
  readonly oldestMs: number;
  /** 0..1 of the round under way; `null` between rounds. */
  readonly progress: number | null;
  readonly keysMoved: number;
}

/** The most requested keys, hottest first, from a sample of the requests (`hot-keys.ts`). */
export interface HotKeyReport {
  /** On average, one in this many requests is sampled. */
  readonly sampleEvery: number;
  /** The number of sampled requests, with older ones weighted less. */
  readonly samples: number;
  readonly keys: readonly HotKey[];
}

export interface HotKey {
  readonly bucket: string;
  /** As in the path: percent-encoded. */
  readonly path: string;
  /** The key's count among `samples`, overestimated by at most `error`. */
  readonly count: number;
  readonly error: number;
  readonly writes: number;
}

/** The response of `GET /v1/token`. It is empty if the node has no tokens. */
export interface TokenHolder {
  readonly id?: string;
  readonly roles?: readonly string[];
  /** Absent if the token is valid for every bucket. */
  readonly scopes?: readonly { readonly bucket: string; readonly prefix: string }[];
}
