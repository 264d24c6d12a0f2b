/** Mistakes in listings and exports. */
import type { Edit, PlantedBug } from "./bugs.ts";
import { bugOfTest } from "./one-edit.ts";

const edit = (file: string, find: string, replace: string): Edit => ({
  file: `cluster/whole-buckets/listing/${file}.ts`,
  find,
  replace,
});

const KEEPS_SOURCES = edit(
  "cluster-scan",
  "view.readLayout.version !== this.layoutVersion",
  "false",
);
const ANSWERS_FOR_ALL = edit("filled-partitions", "!filled.hasAll(partitions)", "false");

const ofScenes = (name: string, what: string, ...edits: Edit[]): PlantedBug => ({
  name,
  what,
  edits,
  foundBy: "scans",
});

const ofTest =
  (file: string, scenario: string): typeof ofScenes =>
  (...parts) => ({
    ...ofScenes(...parts),
    foundBy: `cluster/whole-buckets/listing/${file}.test.ts`,
    scenario,
  });
const ofJoinedPages = ofTest("joined-pages", "each page equals the plain join of the replicas");
const ofGroupedPages = ofTest("groups", "every range gives the pages of an ordinary bucket");

export const SCAN_BUGS: readonly PlantedBug[] = [
  {
    name: "prefix-filter-misses-group",
    what: "A table's prefix filter lacks a prefix that the key before has in another partition.",
    edits: [
      {
        file: "storage/table/prefix-filter.ts",
        find: "GROUP_BYTES + lengths[depth]! > sharedBytes",
        replace: "sharedBytes > 0 ? lengths[depth]! > sharedBytes + 8 : true",
      },
    ],
  },
  bugOfTest(
    "prefix-filter-claims-dropped-depth",
    "A table's prefix filter names a depth whose prefixes it has dropped.",
    ["storage/prefix-filters.test.ts", "a writer drops a depth while it collects"],
    [
      "storage/table/prefix-filter",
      "this.#prefixCount, this.#lists.length - 1",
      "this.#prefixCount",
    ],
  ),
  bugOfTest(
    "prefix-writer-holds-all-depths",
    "A table's writer holds the prefixes of all depths until its end.",
    ["storage/prefix-filters.test.ts", "a writer drops a depth while it collects"],
    ["storage/table/prefix-filter", "this.#dropDepths(SPARE_PREFIXES_MAX);", ""],
  ),
  bugOfTest(
    "first-keys-cut-prefix-depth",
    "The first keys of a table decide the depth of its prefix filter.",
    ["storage/prefix-filters.test.ts", "deep keys at the start of a table"],
    ["storage/table/prefix-filter", "#dropDepths(SPARE_PREFIXES_MAX)", "#dropDepths(0)"],
  ),
  bugOfTest(
    "seek-speaks-for-unread-runs",
    "A seek takes later partitions for empty in the runs that it has not read.",
    ["storage/prefix-filters.test.ts", "listings equal a model"],
    ["cluster/whole-buckets/listing/bucket-scan", "!filtered.areAllRead(partition)", "false"],
  ),
  {
    name: "memtable-filter-stays-behind",
    what: "A memtable's prefix filter lacks the entries that have followed its first listing.",
    edits: [
      {
        file: "storage/memory/memtable-filter.ts",
        find: "if (this.#catchUp())",
        replace: "if (this.#offset > 1 || this.#catchUp())",
      },
    ],
  },
  ofScenes(
    "scan-outlives-its-layout",
    "A scan takes the silence of former replicas for absence.",
    KEEPS_SOURCES,
    ANSWERS_FOR_ALL,
  ),
  ofScenes("scan-keeps-former-replicas", "A scan fails when the layout changes.", KEEPS_SOURCES),
  ofScenes("scan-of-foreign-partition", "A node lists a partition that it lacks.", ANSWERS_FOR_ALL),
  ofScenes(
    "scan-of-syncing-replica",
    "A replica that is being rebuilt lists its keys.",
    edit("filled-partitions", "!view.isServing(view.self)", "false"),
  ),
  ofJoinedPages(
    "page-trusts-one-source",
    "A replica that has missed a delete brings the key back.",
    edit("cluster-scan", "sent.length < this.quorum", "false"),
  ),
  ofJoinedPages(
    "page-trusts-first-summary",
    "A page shows the ETag of a stale replica.",
    edit("cluster-scan", "other === one || equalBytes(other, one)", "other.length > 0"),
  ),
  ofJoinedPages(
    "dead-sibling-hides-key",
    "A replica leaves out a key of which one version is dead.",
    edit("live-scan", "record.every(", "record.some("),
  ),
  ofScenes(
    "passed-tombstone-not-durable",
    "A page omits a key whose delete a power loss can undo.",
    edit("live-scan", "Math.max(sequence, this.#passedSequenceMax)", "sequence"),
  ),
  ofScenes(
    "left-out-keys-uncounted",
    "A page passes any number of dead keys.",
    edit("page-builder", " + scan.skippedCount", ""),
  ),
  ofScenes(
    "busy-replica-replaced",
    "Load makes a page partial.",
    edit("scan-source", 'reply.code === "overloaded"', "false"),
  ),
  ofScenes(
    "slow-source-kept",
    "A listing waits for a slow replica, although it has a spare.",
    edit("cluster-scan", "waitedMs < quickMs", "waitedMs < -quickMs"),
  ),
  ofScenes(
    "incomplete-spare-wins",
    "A replica that has lost keys replaces a slow one.",
    edit("cluster-scan", "return source.unanswered === undefined;", "return !source.hasFailed;"),
  ),
  ofScenes(
    "pages-without-budget",
    "Any number of large pages grow at once.",
    edit("listing", "!memory.tryTake(LARGE_PAGE_BYTES - heldBytes)", "false"),
  ),
  ofGroupedPages(
    "range-taken-for-one-group",
    "A range that leaves its first group is read from one partition.",
    {
      file: "ring/partition.ts",
      find: "lower.slice(0, slash + 1)",
      replace: "lower.slice(0, Math.max(1, slash))",
    },
  ),
];
