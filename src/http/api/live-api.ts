/** The sample that `GET /v1/admin/live` sends once a second, as the dashboard reads it. */
import { z } from "zod";
import { INTEGER, NUMBER, type ReportOf, TEXT, TEXTS } from "../../administration/report-parts.ts";
import type {
  ClusterSummary,
  HeldForNode,
  NodeSummary,
  ChangeSummary,
} from "../../administration/reports.ts";

export interface LiveSample extends Omit<PastSample, "nodesDown"> {
  /** The name of the reporting node. */
  readonly node: string;
  readonly cluster: ClusterSummary;
  readonly nodes: readonly NodeSummary[];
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
}

const RATES = z.object({
  /** Reads that were served, including those of absent keys. */
  reads: NUMBER,
  writes: NUMBER,
  deletes: NUMBER,
  /** Pages of listings. */
  listings: NUMBER,
  /** Problems from 400 to 499. */
  refused: NUMBER,
  /** Problems from 500 on. */
  failed: NUMBER,
});
export type LiveRates = ReportOf<typeof RATES>;

/** Milliseconds; zeros if there were no requests. */
export const LATENCY = z.object({ count: INTEGER, p50: NUMBER, p95: NUMBER, p99: NUMBER });
export type LiveLatency = ReportOf<typeof LATENCY>;

const RUNTIME = z.object({
  /** The memory without pages of mapped files. */
  unmappedBytes: INTEGER,
  /** The longest pause for a garbage collection of each kind since the previous sample; 0 if there was none. */
  youngPauseMs: NUMBER,
  fullPauseMs: NUMBER,
});
export type LiveRuntime = ReportOf<typeof RUNTIME>;

/** One second of `GET /v1/admin/history`. */
export const PAST_SAMPLE = z.object({
  /** Unix ms. */
  atMs: NUMBER,
  /** Single-key operations and listings that the reporting node served, per second since the previous sample. */
  rates: RATES,
  /** The latencies of the single-key operations in the same interval. */
  latency: z.object({ read: LATENCY, write: LATENCY }),
  /** Absent on a node whose process is not measured. */
  runtime: RUNTIME.exactOptional(),
  /** The members that the reporting node saw as down. */
  nodesDown: INTEGER,
});
export type PastSample = ReportOf<typeof PAST_SAMPLE>;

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
export const TOKEN_HOLDER = z.object({
  id: TEXT.exactOptional(),
  roles: TEXTS.exactOptional(),
  /** Absent if the token is valid for every bucket. */
  scopes: z.array(z.object({ bucket: TEXT, prefix: TEXT })).exactOptional(),
});
export type TokenHolder = ReportOf<typeof TOKEN_HOLDER>;
