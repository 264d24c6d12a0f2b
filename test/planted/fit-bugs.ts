/** Mistakes that let a change begin although it cannot fit, or that block one which can. */
import type { PlantedBug } from "./bugs.ts";

const ESTIMATE = "cluster/membership/layout/space-estimate.ts";
const BUCKET_BYTES = "cluster/membership/layout/bucket-bytes.ts";
const ADMISSION = "cluster/membership/layout/join-admission.ts";
const BUCKET_ADMIN = "cluster/whole-buckets/bucket-changes/bucket-admin.ts";

type Row = readonly [name: string, what: string, file: string, find: string, replace: string];

function bugOf(scenario: string, ...[name, what, file, find, replace]: Row): PlantedBug {
  return { name, what, foundBy: "changes that fit", scenario, edits: [{ file, find, replace }] };
}

export const FIT: readonly PlantedBug[] = [
  bugOf(
    "a restore raises n only if that fits",
    "higher-n-unchecked",
    "A bucket gets more replicas than the disks can take.",
    BUCKET_ADMIN,
    "if (!isForced) await this.expectFit(name, n);",
    "",
  ),
  bugOf(
    "only the bucket counts for a higher n, and as it is compressed",
    "bucket-counted-uncompressed",
    "A compressible bucket is refused although it fits.",
    BUCKET_BYTES,
    "Math.min(recordBytes,",
    "Math.max(recordBytes,",
  ),
  bugOf(
    "the chunks of large values count",
    "chunks-not-counted",
    "The large values of a bucket take no space.",
    BUCKET_BYTES,
    "chunkBucketOf(bucket), partitions",
    "chunkBucketOf(bucket), []",
  ),
  bugOf(
    "a bucket that nodes cannot count is not empty",
    "uncounted-is-empty",
    "A bucket that no node has counted takes no space.",
    ESTIMATE,
    "movements.length === 1",
    "false",
  ),
  bugOf(
    "full disks block no empty bucket, and no n that adds no replica",
    "tombstones-block-n",
    "The tombstones of an empty bucket block its change of n.",
    BUCKET_ADMIN,
    "shortage === undefined || (await",
    "shortage === undefined || (false && await",
  ),
  bugOf(
    "full members do not prevent the join that relieves them",
    "full-member-blocks-join",
    "A full member prevents the join that would relieve it.",
    ESTIMATE,
    " && !isRelieved",
    "",
  ),
  bugOf(
    "a join waits until its node has room, and says why",
    "join-ignores-disk-space",
    "A node joins although its share cannot fit on its disk.",
    ADMISSION,
    "shortages.length === 0",
    "true",
  ),
  bugOf(
    "a join that waits holds up no change of n, other join or replacement",
    "waiting-join-stays-staged",
    "A join that waits holds up every change of n.",
    ADMISSION,
    "withdrawn.push(join.member.id)",
    "void 0",
  ),
  bugOf(
    "a node that dies after asking does not join",
    "dead-newcomer-joins",
    "A node that has died after asking becomes a member.",
    ESTIMATE,
    "!responding.has(id)",
    "false",
  ),
  bugOf(
    "of two new nodes with one name, one exits",
    "twins-both-join",
    "Two new nodes with one name both become members.",
    "ring/next-layout.ts",
    "claimed.has(name) || ",
    "",
  ),
];
