/** The findings about groups that are too large, and about buckets that lack them. */
import type { Finding, LargeGroup } from "../../administration/findings.ts";
import { GROUPED_SUFFIX } from "../../base/bucket-name.ts";
import { formatBytes } from "../../base/text/rounded.ts";
import { type CheckedNode, listed } from "./rule-parts.ts";

const LARGE_BYTES_MIN = 256 * 1024 * 1024;
const LARGE_SHARE_MIN = 0.25;
/** With the suffix, this is the longest name of a bucket. */
const GROUPED_STEM_LENGTH_MAX = 55;

/** Only the largest group is named. The next one shows when that is split. */
export function largeGroupFindings(groups: readonly LargeGroup[]): Finding[] {
  const large = groups
    .filter(({ bytes, share }) => bytes >= LARGE_BYTES_MIN && share >= LARGE_SHARE_MIN)
    .sort((a, b) => b.bytes - a.bytes);
  if (large[0] === undefined) return [];
  const { node, bucket, group, bytes, share } = large[0];
  const which =
    group.length === 0 ? "A group" : `The group ${JSON.stringify(new TextDecoder().decode(group))}`;
  const message =
    `${which} of bucket ${bucket} fills a partition of about ${formatBytes(bytes)}, ` +
    `which is ${Math.round(100 * share)} % of the data on ${node}.`;
  const remedy =
    "Further nodes cannot share a group. Split it, for example by month: room7-2026-12/.";
  return [
    {
      code: "large-group",
      severity: "warning",
      nodes: large.map((each) => each.node),
      message,
      remedy,
    },
  ];
}

export function listingFindings(checked: readonly CheckedNode[]): Finding[] {
  const busy = checked.filter(({ groupableBuckets = [] }) => groupableBuckets.length > 0);
  const buckets = [...new Set(busy.flatMap(({ groupableBuckets = [] }) => groupableBuckets))];
  if (buckets.length === 0) return [];
  const message = `Listings of few keys in ${listed(buckets)} take much time, because each reads all partitions.`;
  const grouped = buckets[0]!.slice(0, GROUPED_STEM_LENGTH_MAX) + GROUPED_SUFFIX;
  const remedy =
    "In a grouped bucket such a listing reads one. Stop the writers, save a backup, and copy the keys and properties " +
    `with \`hutch snapshot restore PLACE --bucket ${buckets[0]} --as ${grouped}\`.`;
  return [
    {
      code: "listings-want-group",
      severity: "warning",
      nodes: busy.map(({ name }) => name),
      message,
      remedy,
    },
  ];
}
