/** Mistakes under overload and beside slow nodes, as `bugs.ts` has others. */
import type { PlantedBug } from "./bugs.ts";

export const LOAD: readonly PlantedBug[] = [
  {
    name: "no-admission",
    what: "A node admits every request.",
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
