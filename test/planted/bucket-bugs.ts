/** Mistakes in the bucket table and in changes of a bucket's kind. */
import type { Edit, OwnRun, PlantedBug } from "./bugs.ts";

const bug = (name: string, foundBy: OwnRun, what: string, ...edits: Edit[]): PlantedBug => ({
  name,
  what,
  foundBy,
  edits,
});

export const BUCKETS: readonly PlantedBug[] = [
  bug("full-table-drops-entries", "many buckets", "A merge ignores new names in a full table.", {
    file: "cluster/buckets/bucket-properties.ts",
    find: "if (joined !== own) news",
    replace: "if (joined !== own && this.entries.size < LISTED_BUCKETS_MAX) news",
  }),
  bug("whole-table-exchanged", "many buckets", "Equal leaves of two tables are compared too.", {
    file: "cluster/node/bucket-exchange.ts",
    find: "(hash === theirs?.[at] ? [] : at)",
    replace: "(hash === theirs?.[at] && hash === 0 ? [] : at)",
  }),
];
