/** Mistakes about the keys and the memory of caches (`src/cluster/cache`), as `bugs.ts` has others. */
import type { PlantedBug } from "./bugs.ts";
import { bugOfTest } from "./one-edit.ts";

const LINE = "cluster/keys/cache/cache-primary.ts";

export const CACHES: readonly PlantedBug[] = [
  {
    name: "cache-keeps-its-share",
    what: "A full cache keeps its memory in a shortage.",
    foundBy: "caches",
    edits: [
      {
        file: "cluster/keys/cache/cache-memory.ts",
        find: "if (committedCount <= this.allowedBlocks) return;",
        replace: "if (committedCount >= 0) return;",
      },
    ],
  },
  {
    name: "cache-takes-all-room",
    what: "A cache grows beyond its share until no memory is left for durable writes.",
    foundBy: "caches",
    edits: [
      {
        file: "cluster/keys/cache/cache-budget.ts",
        find: "FREE_SHARE = 1 / 8",
        replace: "FREE_SHARE = 0",
      },
    ],
  },
  {
    name: "expired-cache-keeps-memory",
    what: "A cache without requests never frees its expired entries.",
    foundBy: "caches",
    edits: [{ file: "cluster/keys/cache/caches.ts", find: "this.trimming.start();", replace: "" }],
  },
  {
    name: "back-with-old-cache",
    what: "A node that the others had given up shows what it held before.",
    foundBy: "caches",
    edits: [
      { file: LINE, find: "node.events.declaredDown.on(() => this.begin());", replace: "" },
      { file: LINE, find: "node.events.accused.on(() => this.begin());", replace: "" },
      {
        file: LINE,
        find: "if (id === node.id) this.begin();",
        replace: "if (id === node.id) continue;",
      },
    ],
  },
  bugOfTest(
    "returning-node-not-told",
    "A node that the others have given up for longer than it knows keeps its cache.",
    ["cluster/keys/cache/cache-run.test.ts", "that only the others know to have been replaced"],
    ["cluster/keys/cache/cache-reports", "void this.tell(id);", "continue;"],
  ),
  {
    name: "stands-in-with-old-cache",
    what: "A node that stands in once more shows what it held when it did so before.",
    foundBy: "caches",
    edits: [
      {
        file: LINE,
        find: "since = Math.max(since, this.breaks.get(node) ?? 0);",
        replace: "void node;",
      },
    ],
  },
  {
    name: "ring-moves-unnoticed",
    what: "A node that gets a partition back with a new ring shows what it held under an older one.",
    foundBy: "caches",
    edits: [{ file: LINE, find: "this.moved.set(partition, now);", replace: "void now;" }],
  },
  {
    name: "first-before-the-news",
    what: "What a node was given before all others had heard that it is first stays.",
    foundBy: "caches",
    edits: [
      {
        file: LINE,
        find: "return counter > settled || (counter > since &&",
        replace: "return counter > since || (counter > since &&",
      },
    ],
  },
  {
    name: "first-cache-takes-share",
    what: "The cache that fills first leaves the others nothing of the share.",
    foundBy: "caches",
    edits: [
      {
        file: "cluster/keys/cache/cache-budget.ts",
        find: "lackingBytes <= this.#evenBytes",
        replace: "lackingBytes <= 0",
      },
    ],
  },
];
