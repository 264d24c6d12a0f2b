/**
 * The types of a node's responses to the commands. They come from our own server and follow its
 * OpenAPI document, so they are not validated.
 */
import type {
  BucketSize,
  CacheReport,
  ClusterSummary,
  HintList,
  KeptSnapshot,
  LayoutSummary,
  LinkSummary,
  NodeSummary,
  RepairSummary,
  RingSummary,
  TransferSummary,
} from "./reports.ts";
import type { FindingsReport } from "./findings.ts";
import type { BucketProperties } from "../quorum/operation.ts";
import type { ScaleSummary } from "./scaling.ts";

/** `problem` stands for the properties where the node cannot serve the bucket. */
export type ListedBucket = BucketProperties & {
  readonly name: string;
  readonly problem?: string;
  /** The complete list leaves it out. */
  readonly size?: BucketSize;
};

export type HeldForNodeJson = HintList["targets"][number];

export interface Answers {
  readonly "/v1/cluster": ClusterSummary;
  readonly "/v1/cluster/findings": FindingsReport;
  readonly "/v1/cluster/layout": LayoutSummary;
  readonly "/v1/cluster/nodes": { readonly nodes: readonly NodeSummary[] };
  readonly "/v1/cluster/ring": RingSummary;
  readonly "/v1/cluster/scale": ScaleSummary;
  readonly "/v1/cluster/transfer": TransferSummary;
  readonly "/v1/admin/hints": HintList;
  readonly "/v1/admin/repair": RepairSummary;
  readonly "/v1/admin/snapshots": { readonly snapshots: readonly KeptSnapshot[] };
  readonly "/v1/buckets": { readonly buckets: readonly ListedBucket[] };
  readonly "/v1/buckets?complete=true": Answers["/v1/buckets"] & {
    readonly complete: boolean;
    readonly redisDatabases?: readonly string[];
  };
  readonly "/v1/caches": CacheReport;
  readonly "/v1/links": { readonly links: readonly LinkSummary[] };
}

export async function ask<Path extends keyof Answers>(
  client: { json(path: string): Promise<unknown> },
  path: Path,
): Promise<Answers[Path]> {
  return (await client.json(path)) as Answers[Path];
}
