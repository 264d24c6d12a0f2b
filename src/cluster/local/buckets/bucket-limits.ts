/**
 * The size limits of the bucket table.
 *
 * Invariant: a limit applies when an entry is created, and never when it is merged, so all nodes converge on one table.
 * Nodes that take the last slot concurrently exceed a limit together, by at most the limit for each node. Each class of
 * entry has its own limit, so neither listed names nor deletions can crowd out properties.
 */
import { HutchError } from "../../../base/errors.ts";
import { type BucketProperties, DEFAULT_BUCKET_PROPERTIES } from "../../../quorum/operation.ts";
import type { BucketEntry } from "./bucket-entry.ts";
import type { BucketIndex } from "./bucket-table.ts";

/** Buckets with properties other than the defaults. One more is refused. */
export const CONFIGURED_BUCKETS_MAX = 10_000;
/** From this number of them on, a Redis write makes no bucket strong, so that the rest is left to administrators. */
export const AUTOMATIC_BUCKETS_MAX = 9000;
/** From this number of listed buckets on, a new one with the defaults takes writes and is not listed. */
export const LISTED_BUCKETS_MAX = 10_000;
/** Deletions that are remembered. One more displaces the oldest, and is refused while that is younger than gc-delay. */
export const DELETED_BUCKETS_MAX = 50_000;

export function areDefaults(explicit: Partial<BucketProperties>): boolean {
  return Object.entries(explicit).every(
    ([name, value]) =>
      name === "kindChosen" ||
      JSON.stringify(value) ===
        JSON.stringify(DEFAULT_BUCKET_PROPERTIES[name as keyof BucketProperties]),
  );
}

export function isConfigured({ isDeleted, explicit, later }: BucketEntry): boolean {
  return !isDeleted && (later !== undefined || !areDefaults(explicit));
}

/** A deletion that carries a replication factor stays: each of those has cost a layout version, so they are few. */
export function isForgettable({ isDeleted, explicit, copiesSince }: BucketEntry): boolean {
  return isDeleted && explicit.n === undefined && copiesSince === 0;
}

/** The `count` oldest deletions, in an order that is the same on all nodes. */
export function oldestOf(deletions: BucketIndex, count: number): readonly BucketEntry[] {
  return [...deletions.values()]
    .sort((a, b) => a.hlc - b.hlc || (a.name < b.name ? -1 : 1))
    .slice(0, count);
}

export function tooManyBuckets(action: string, name: string, reason: string): HutchError {
  return new HutchError("too-many-buckets", `Cannot ${action} bucket "${name}": ${reason}`);
}
