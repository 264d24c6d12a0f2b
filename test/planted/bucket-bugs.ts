/** Mistakes in the bucket table and in changes of a bucket's kind. */
import type { Edit, PlantedBug, RunName } from "./bugs.ts";
import { bugOfTest } from "./one-edit.ts";

const bug = (name: string, foundBy: RunName, what: string, ...edits: Edit[]): PlantedBug => ({
  name,
  what,
  foundBy,
  edits,
});

export const BUCKETS: readonly PlantedBug[] = [
  bug("full-table-drops-entries", "many buckets", "A merge ignores new names in a full table.", {
    file: "cluster/local/buckets/bucket-properties.ts",
    find: "if (joined !== own) news",
    replace: "if (joined !== own && this.entries.size < LISTED_BUCKETS_MAX) news",
  }),
  bug("whole-table-exchanged", "many buckets", "Equal leaves of two tables are compared too.", {
    file: "cluster/local/node/bucket-exchange.ts",
    find: "(hash === theirs?.[at] ? [] : at)",
    replace: "(hash === theirs?.[at] && hash === 0 ? [] : at)",
  }),
  bug("fence-lets-writes-through", "kind changes", "A fenced bucket takes client writes.", {
    file: "cluster/keys/request/request-gate.ts",
    find: "node.buckets.fences.expectWritable(bucketName);\n    const bucket = node.buckets.served(bucketName);\n    const request",
    replace: "const bucket = node.buckets.served(bucketName);\n    const request",
  }),
  bugOfTest(
    "inspection-misses-late-record",
    "A member votes for a change of kind although a record has arrived since its scan.",
    ["cluster/local/buckets/kind-change.test.ts", "reaches a member after its scan"],
    ["cluster/whole-buckets/bucket-changes/kind-voter", "&& after !== undefined", "&& false"],
  ),
  bugOfTest(
    "script-trusts-first-read",
    "A script that has written does not read its other keys again.",
    ["redis/scripts-on-nodes.test.ts", "never both succeed"],
    [
      "redis/bucket-commands",
      "if (basis === undefined) return replies;",
      "if (replies) return replies;",
    ],
  ),
  bugOfTest(
    "old-default-blames-client",
    "A write without a level gets HTTP 400 if its bucket has just become strong.",
    ["cluster/local/buckets/kind-change.test.ts", "may be retried"],
    ["cluster/keys/request/request-gate", "request.consistency.isDefault &&", "false &&"],
  ),
  bug(
    "redis-bucket-stays-ordinary",
    "first Redis write: gossipIsLost",
    "A Redis write leaves the kind as it is.",
    {
      file: "cluster/whole-buckets/bucket-changes/automatic-kind.ts",
      find: "if (!this.#isUnchosen(name)) return true;",
      replace: 'if (name !== "") return true;',
    },
  ),
  bug(
    "command-fails-at-fence",
    "first Redis write: allNodesBeginAtOnce",
    "A command that meets the change is refused.",
    {
      file: "cluster/interface/clients/redis-databases.ts",
      find: "if (!isKindChanging(thrown) || isOver) throw thrown;",
      replace: "if (isKindChanging(thrown) || !isOver) throw thrown;",
    },
  ),
  bug(
    "first-write-falls-back",
    "first Redis write: nodeIsDown",
    "Beside a node that is down, the bucket stays ordinary.",
    {
      file: "cluster/whole-buckets/bucket-changes/automatic-kind.ts",
      find: "if (!this.#isUnchosen(name)) return true;",
      replace: "if (!this.#isUnchosen(name) || this.#node.view.down.length > 0) return true;",
    },
  ),
  bug("vote-expires", "kind changes", "A voter lifts its fence without knowing the outcome.", {
    file: "cluster/whole-buckets/bucket-changes/kind-voter.ts",
    find: "    const outcome = await this.resolve(ballot);",
    replace: '    const outcome = await fences.lift(fence).then(() => "aborted");',
  }),
  bug("fence-outlives-proposer", "kind changes", "A fence without a vote never expires.", {
    file: "cluster/whole-buckets/bucket-changes/kind-voter.ts",
    find: "if (fence.vote === undefined) return fences.lift(fence);",
    replace: "if (fence.vote === undefined) return void fences;",
  }),
  bug("quota-refuses-deletions", "quotas", "A bucket above its quota cannot be emptied.", {
    file: "cluster/whole-buckets/sizes/quota.ts",
    find: 'if (request.kind === "delete" && request.condition.kind !== "command") return request;',
    replace: "",
  }),
  bug("quota-share-undivided", "quotas", "Each node admits the share of all before it counts.", {
    file: "cluster/whole-buckets/sizes/quota-account.ts",
    find: " / nodeCount;",
    replace: ";",
  }),
  bug("size-counts-tombstones", "quotas", "A deleted key still counts for its bucket.", {
    file: "cluster/whole-buckets/sizes/size-sample.ts",
    find: "if (live.length === 0) return;",
    replace: "",
  }),
  bug(
    "size-age-of-survey",
    "quotas",
    "A reused count looks as new as the survey that asks for it.",
    {
      file: "cluster/whole-buckets/sizes/local-sizes.ts",
      find: "ageMs: nowMs - count.startMs",
      replace: "ageMs: 0 * nowMs",
    },
  ),
  bug("refused-key-forgotten", "large link", "The cursor of a link passes a refused key.", {
    file: "cluster/links/link-check.ts",
    find: 'if (kind === "all" && progress.hasMetRefusal) return progress;',
    replace: "",
  }),
];
