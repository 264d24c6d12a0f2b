/** Mistakes between linked clusters (`src/cluster/links`), as `bugs.ts` has others. */
import type { PlantedBug } from "./bugs.ts";
import { bugOfTest } from "./one-edit.ts";

const COMMANDS = "cli/links/link-commands.ts";
const CHECK = "cluster/links/link-check.ts";
const LONG_CHECK = "cluster/links/long-check.test.ts";

export const LINKS: readonly PlantedBug[] = [
  {
    name: "links-not-asked",
    what: "A deletion of a linked bucket is forgotten without asking the other clusters.",
    foundBy: "linked",
    edits: [
      {
        file: "cluster/repair/tombstones/collection-round.ts",
        find: "return (await this.elsewhere?.doneWith(this.linkedBucket, records)) ?? [];",
        replace: "return this.elsewhere === undefined ? [] : records;",
      },
    ],
  },
  {
    name: "link-states-doubted",
    what: "What comes from another cluster is held back where it is older than forgotten deletions.",
    foundBy: "linked",
    edits: [
      {
        file: "cluster/keys/replicated/import-state.ts",
        find: "encoded, isVerified }",
        replace: "encoded, isVerified: false }",
      },
      {
        file: "cluster/keys/replicated/import-state.ts",
        find: "kind = isVerified ?",
        replace: "kind = !isVerified ?",
      },
    ],
  },
  {
    name: "left-cluster-still-in-group",
    what: "A cluster that has left a group is merged unasked, because a member still names it.",
    foundBy: "link group",
    edits: [
      {
        file: "cluster/links/link-group.ts",
        find: " && names(other, greeting.cluster)",
        replace: "",
      },
    ],
  },
  {
    name: "link-checks-nothing",
    what: "Only what the stream brings is there: the check offers nothing.",
    foundBy: "linked",
    edits: [
      { file: CHECK, find: "if (isNew && this", replace: "if (isNew && kind.length === 0 && this" },
    ],
  },
  {
    name: "unlink-parts-writers",
    what: "Two clusters that leave a third lose their link to each other.",
    foundBy: "unlink",
    edits: [
      {
        file: COMMANDS,
        find: "near.properties.readOnly || (await followsOrHasLeft(link, near, options))",
        replace: "true",
      },
    ],
  },
  {
    name: "unlink-keeps-follower",
    what: "An unlinked follower stays linked to the rest of its group.",
    foundBy: "unlink",
    edits: [
      {
        file: COMMANDS,
        find: "near.properties.readOnly || (await followsOrHasLeft(link, near, options))",
        replace: "false",
      },
    ],
  },
  {
    name: "unlink-of-ended-link-fails",
    what: "A script cannot unlink a pair whose link has ended with another one.",
    foundBy: "unlink",
    edits: [
      { file: COMMANDS, find: "hasEnded(await properties(), summaries, from)", replace: "false" },
    ],
  },
  bugOfTest(
    "link-check-starts-over",
    "A check of a link starts over after each failed request.",
    [LONG_CHECK, "whose request has failed"],
    ["cluster/links/link-check", "this.#unfinished.set(kind, progress);", ""],
  ),
  bugOfTest(
    "link-check-skips-postponed-page",
    "A check of a link completes without a page that the other cluster has postponed.",
    [LONG_CHECK, "has postponed"],
    ["cluster/links/check-progress", "this.#ranges = this.#postponed;", ""],
  ),
  bugOfTest(
    "link-check-never-given-up",
    "A check that is stuck at one key keeps later writes from being checked.",
    [LONG_CHECK, "always postponed"],
    ["cluster/links/check-progress", "<= this.#workedMs + graceMs", "<= Infinity"],
  ),
  bugOfTest(
    "frequent-check-waits",
    "No frequent check of a link runs during the full one.",
    [LONG_CHECK, "does not wait"],
    ["cluster/links/link-check", "void this.#checkAll();", "await this.#checkAll();"],
  ),
  bugOfTest(
    "audit-restarts-frequent-check",
    "The frequent check of a link scans the whole bucket when an audit is due.",
    [LONG_CHECK, "an audit"],
    [
      "cluster/links/link-cursors",
      'kind === "all" && this.#now.wholeDueMs',
      "this.#now.wholeDueMs",
    ],
  ),
];
