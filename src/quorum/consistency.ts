/**
 * Consistency levels: the `X-Consistency` header, and the number of replicas that must respond to one operation.
 *
 *   level word        ONE | QUORUM | ALL | STRONG, any case; STRONG applies only to strong buckets
 *                     EACH_QUORUM: a quorum of primary replicas here, and in every linked cluster
 *                     LOCAL_ONE, LOCAL_QUORUM: synonyms of ONE and QUORUM, which never ask another cluster
 *   dictionary        r=2, w=2, pr=1, pw=1, dw=1, sloppy=?0      (RFC 9651)
 *
 * Counts are over the effective N = min(bucket's n, nodes in the layout); quorum = floor(N / 2) + 1.
 */

/** Resolved for one operation. Invariants: 1 <= r, w <= n; 0 <= pr <= r; 0 <= pw, dw <= w. */
export interface Consistency {
  /** The effective N to which the counts below refer. */
  readonly n: number;
  readonly r: number;
  readonly w: number;
  /** The minimum number of these responses that come from primary replicas. */
  readonly pr: number;
  readonly pw: number;
  /** The minimum number of write acknowledgements that are durable. */
  readonly dw: number;
  /** True if a fallback node may replace a replica that is down. */
  readonly isSloppy: boolean;
  /** The named level, or "" for a dictionary. */
  readonly level: "" | "ONE" | "QUORUM" | "ALL" | "STRONG" | "EACH_QUORUM";
  /** The caller has named no level, so this is the one that its bucket had when the request arrived. */
  readonly isDefault?: true;
}
