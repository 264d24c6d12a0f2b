/** Mistakes that let a change begin although it cannot fit, or that block one which can. */
import type { PlantedBug } from "./bugs.ts";

const ESTIMATE = "cluster/membership/layout/space-estimate.ts";
const BUCKET_BYTES = "cluster/membership/layout/bucket-bytes.ts";
const ADMISSION = "cluster/membership/layout/join-admission.ts";
const BUCKET_ADMIN = "cluster/whole-buckets/bucket-changes/bucket-admin.ts";

type Row = readonly [name: string, what: string, file: string, find: string, replace: string];

/** @param firstSeed the position of a scenario in `FIT_SCENARIOS` */
function bugOf(firstSeed: number, ...[name, what, file, find, replace]: Row): PlantedBug {
  return { name, what, foundBy: "changes that fit", firstSeed, edits: [{ file, find, replace }] };
}

export const FIT: readonly PlantedBug[] = [
  bugOf(
    1,
    "higher-n-unchecked",
    "A bucket gets more replicas than the disks can take.",
    BUCKET_ADMIN,
    "if (!isForced) await this.expectFit(name, n);",
    "",
  ),
  bugOf(
    2,
    "bucket-counted-uncompressed",
    "A compressible bucket is refused although it fits.",
    BUCKET_BYTES,
    "Math.min(recordBytes,",
    "Math.max(recordBytes,",
  ),
  bugOf(
    4,
    "chunks-not-counted",
    "The large values of a bucket take no space.",
    BUCKET_BYTES,
    "chunkBucketOf(bucket), partitions",
    "chunkBucketOf(bucket), []",
  ),
  bugOf(
    5,
    "uncounted-is-empty",
    "A bucket that no node has counted takes no space.",
    ESTIMATE,
    "movements.length === 1",
    "false",
  ),
  bugOf(
    6,
    "tombstones-block-n",
    "The tombstones of an empty bucket block its change of n.",
    BUCKET_ADMIN,
    "shortage === undefined || (await",
    "shortage === undefined || (false && await",
  ),
  bugOf(
    25,
    "full-member-blocks-join",
    "A full member prevents the join that would relieve it.",
    ESTIMATE,
    " && !isRelieved",
    "",
  ),
  bugOf(
    11,
    "join-ignores-disk-space",
    "A node joins although its share cannot fit on its disk.",
    ADMISSION,
    "shortages.length === 0",
    "true",
  ),
  bugOf(
    13,
    "waiting-join-stays-staged",
    "A join that waits holds up every change of n.",
    ADMISSION,
    "withdrawn.push(join.member.id)",
    "void 0",
  ),
  bugOf(
    18,
    "dead-newcomer-joins",
    "A node that has died after asking becomes a member.",
    ESTIMATE,
    "!responding.has(id)",
    "false",
  ),
  bugOf(
    20,
    "twins-both-join",
    "Two new nodes with one name both become members.",
    "ring/next-layout.ts",
    "claimed.has(name) || ",
    "",
  ),
];
