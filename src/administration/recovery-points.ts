/**
 * What the nodes and `hutch snapshot save --incremental` exchange
 * (docs/internals/decisions/backups.md#recovery-points).
 */
import { z } from "zod";
import { INTEGER, type ReportOf, TEXT } from "./report-parts.ts";

export const POINT_MARKER = z.object({
  /** Opaque: each node's position in its change feed at the previous point, and at this one. */
  marker: TEXT,
  /** For this long, another point can continue from the marker. */
  lifetimeMs: INTEGER,
});
export type PointMarker = ReportOf<typeof POINT_MARKER>;

/** The first line of a page of changed keys. One line of an export follows for each counted key. */
export interface ChangedPageHead {
  /** It replaces the marker of the request, because a node that has missed a page keeps its earlier position. */
  readonly marker: string;
  /** The key after which the next page begins, in base64url; empty after the last page. */
  readonly next: string;
  readonly keys: number;
  readonly tombstones: number;
  /** The changed keys with large values, in base64url. They have no lines here. */
  readonly large: readonly string[];
  /** A Unix time after those of all values and tombstones of the page. */
  readonly writtenByMs: number;
}

export interface ChangedPage {
  readonly head: ChangedPageHead;
  readonly keys: readonly { readonly key: Uint8Array; readonly record: unknown }[];
}

/** Both methods throw `too-old` if only a full backup can follow, and `unavailable` without a quorum. */
export interface RecoveryPointApi {
  /** @param previous the last marker of the previous point; empty before a full backup */
  begin(previous: string): Promise<PointMarker>;
  page(bucket: string, marker: string, after: Uint8Array): Promise<ChangedPage>;
}
