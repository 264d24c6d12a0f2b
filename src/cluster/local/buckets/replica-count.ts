/**
 * The replication factor of a bucket, including a change in progress, encoded as one number for the names of trees, for
 * messages and for maps.
 *
 *   below 32     that replication factor, in every active layout
 *   otherwise    n is changing (docs/internals/decisions/buckets.md): `before` in layouts older than `since`, `n` from
 *                that version on
 *
 *      n  +  before x 32  +  since x 1024
 *
 * Keys of one partition with the same number have the same replicas in every layout, so all work on replica sets is
 * done once for each number.
 *
 * Once a node knows the version `since`, its writes need a quorum under both factors. When all members have
 * acknowledged it, every node hands its data over to all replicas, because even those that remain may lack writes.
 * Reads then use `n`, and nodes delete the keys that they no longer replicate.
 */
import type { CopiesChange, Layout } from "../../../ring/layout.ts";
import { chunkBucketOf } from "./chunk-bucket.ts";

export type ReplicaCount = number;

const N_END = 32;

/** @param since the version that brings the change */
export function changingCopies({ n, before }: CopiesChange, since: number): ReplicaCount {
  return n + before * N_END + since * N_END * N_END;
}

/** The replication factor in one layout. */
export function copiesIn({ version }: Layout, copies: ReplicaCount): number {
  if (copies < N_END) return copies;
  const since = Math.floor(copies / (N_END * N_END));
  return version >= since ? copies % N_END : Math.floor(copies / N_END) % N_END;
}

/** The replication factor of one bucket according to the active layouts. */
export interface CopiesNow {
  readonly copies: ReplicaCount;
  /** The requested replication factor, which applies after the change. */
  readonly n: number;
}

/** The buckets that the layouts mention. For all others, their properties give the replication factor. */
export function copiesByBucket(layouts: readonly Layout[]): ReadonlyMap<string, CopiesNow> {
  const [oldest] = layouts;
  const byBucket = new Map<string, CopiesNow>();
  for (const layout of layouts) {
    const { copies: change, version: since } = layout;
    if (change === undefined) continue;
    const { bucket, n } = change;
    const copies = layout === oldest ? n : changingCopies(change, since);
    const now = { copies, n };
    byBucket.set(bucket, now);
    byBucket.set(chunkBucketOf(bucket), now);
  }
  return byBucket;
}
