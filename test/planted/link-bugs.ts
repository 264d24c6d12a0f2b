/** Mistakes between linked clusters (`src/cluster/links`), as `bugs.ts` has others. */
import type { PlantedBug } from "./bugs.ts";

const CHECK = "cluster/links/link-check.ts";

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
        find: "= isVerified && knowLinks(",
        replace: "= !isVerified && knowLinks(",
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
];
