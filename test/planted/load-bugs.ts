/** Mistakes under overload and beside slow nodes, as `bugs.ts` has others. */
import type { PlantedBug } from "./bugs.ts";

export const LOAD: readonly PlantedBug[] = [
  {
    name: "no-admission",
    what: "A node never measures how much it can take.",
    foundBy: "flood",
    edits: [
      {
        file: "http/gate/concurrency-limit.ts",
        find: "const MEASURED_FROM = 16;",
        replace: "const MEASURED_FROM = Infinity;",
      },
    ],
  },
  {
    name: "slow-node-mints",
    what: "A node that stands aside keeps its place among the minters.",
    foundBy: "slow node",
    edits: [
      {
        file: "cluster/view/replica-set.ts",
        find: "aside?.has(node) === true",
        replace: "aside?.has(node) === null",
      },
    ],
  },
  {
    name: "slow-node-leads",
    what: "The owners of a strong key go on following a leader that stands aside.",
    foundBy: "slow node",
    edits: [
      {
        file: "cluster/strong/strong-copy.ts",
        find: " && !aside.has(node);",
        replace: " && aside !== undefined;",
      },
    ],
  },
  {
    name: "aside-and-minting",
    what: "A node that stands aside mints the commands of nodes that have not heard of it.",
    foundBy: "slow node",
    edits: [
      {
        file: "cluster/replicated/coordinate-put.ts",
        find: "return this.passOn(write);",
        replace: "void this.passOn;",
      },
    ],
  },
  {
    name: "paced-catch-up",
    what: "A node that is syncing gets its hints at the rate for a node that serves.",
    foundBy: "catch-up",
    edits: [
      {
        file: "cluster/handoff/hint-sender.ts",
        find: "return this.shared.isAwaitedBy(this.target);",
        replace: "return false;",
      },
    ],
  },
  {
    name: "one-lane",
    what: "The requests of all buckets wait in one queue.",
    foundBy: "flood",
    edits: [
      {
        file: "http/exchange/admitted-request.ts",
        find: `const bucket = bucketOffset === 0 ? "" :`,
        replace: `const bucket = bucketOffset >= 0 ? "" :`,
      },
    ],
  },
];
