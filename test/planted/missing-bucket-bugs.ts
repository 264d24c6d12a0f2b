/** Mistakes in the rule that creating a bucket takes the role `admin`. */
import type { PlantedBug } from "./bugs.ts";
import { bugOfTest } from "./one-edit.ts";

const RULE = "cluster/interface/clients/missing-buckets";
const ADMIN = "cluster/whole-buckets/bucket-changes/bucket-admin";
const CREATION = "a creation changes no bucket, and follows a missed deletion";
const scene = (scenario: string) => ["missing buckets", scenario] as const;

export const MISSING_BUCKETS: readonly PlantedBug[] = [
  bugOfTest(
    "refusal-asks-nobody",
    "A node refuses a bucket that only other members have listed.",
    scene("a node that is no replica of the first write"),
    [RULE, "1 + (await this.#askMembers())", "1 + view.others.length"],
  ),
  bugOfTest(
    "minority-denies-bucket",
    "A node that is cut off says that a bucket does not exist.",
    scene("a node that was cut off at the creation"),
    [RULE, "heardCount >= quorumOf(memberCount)", "heardCount >= 1"],
  ),
  bugOfTest(
    "delete-trusts-bucket-list",
    "A node that does not list the bucket acknowledges the delete of a live key without storing it.",
    scene("a node that is no replica of the first write"),
    [RULE, "state.siblings.some(({ isDeleted }) => !isDeleted)", "false"],
  ),
  bugOfTest(
    "delete-creates-bucket",
    "A delete in a missing bucket leaves a tombstone, which keeps it from becoming strong.",
    scene("claims and counters in undeclared buckets are refused"),
    [RULE, "state.siblings.some(({ isDeleted }) => !isDeleted)", "true"],
  ),
  bugOfTest(
    "each-refusal-asks-all",
    "Every refused write asks all members.",
    scene("refusals ask the members at a bounded rate"),
    [RULE, "clock.monoMs() + pauseMs", "clock.monoMs()"],
  ),
  bugOfTest(
    "creation-outranks-restore",
    "A creation counts as an operator's choice of the default properties.",
    scene(CREATION),
    [
      ADMIN,
      'listed ?? (await buckets.set(name, "patch", {}, FIRST_STAMP))',
      'listed ?? (await buckets.set(name, "patch", {}))',
    ],
  ),
  bugOfTest(
    "creation-misses-deletion",
    "A node that has missed the deletion of a bucket does not create it again.",
    scene(CREATION),
    [ADMIN, "against the entry.\n    await this.exchange.learnFromAll();", "against the entry."],
  ),
  bugOfTest(
    "tombstone-lists-deleted-bucket",
    "A replicated tombstone brings a deleted bucket back.",
    scene("replicated and shipped tombstones list no deleted bucket"),
    [
      "cluster/local/buckets/bucket-properties",
      "known !== undefined && !isLive(",
      "false && !isLive(",
    ],
  ),
  bugOfTest(
    "shipped-table-lists-deleted-bucket",
    "A shipped table of tombstones brings a deleted bucket back.",
    scene("replicated and shipped tombstones list no deleted bucket"),
    [
      "cluster/membership/shipping/shipped-table",
      "replica.writer.list(batch, places[index]!.bucket, entries.valueAt(at));",
      'if (!places[index]!.bucket.isListed) void node.buckets.set(places[index]!.bucket.name, "patch", {});',
    ],
  ),
];
