/** Mistakes in waiting for a cold disk, as `bugs.ts` has others. */
import type { PlantedBug } from "./bugs.ts";

export const COLD: readonly PlantedBug[] = [
  {
    name: "wait-after-read",
    what: "A write reads its key, then waits for the disk, and decides on what it read before.",
    foundBy: "cold disk",
    edits: [
      {
        file: "cluster/replicated/coordinate-put.ts",
        find: "const fetching = this.whenCached(write, set, isOwner);",
        replace:
          "const early = this.held(place); const fetching = this.whenCached(write, set, isOwner);",
      },
      {
        file: "cluster/replicated/coordinate-put.ts",
        find: "if (!isOwner) this.standIn(replication, place);",
        replace:
          "if (!isOwner) this.standIn(replication, place); else if (fetching) replication.before = early;",
      },
    ],
  },
  {
    name: "wait-without-pin",
    what: "A lookup lets go of its view before it waits for the disk.",
    foundBy: "cold disk",
    edits: [
      {
        file: "storage/cold/cold-reads.ts",
        find: "const view = this.#views.pin();",
        replace: "",
      },
      { file: "storage/cold/cold-reads.ts", find: "this.#views.release(view);", replace: "" },
    ],
  },
  {
    name: "merge-blocks",
    what: "A replica merges a state from another node without waiting for its own copy.",
    foundBy: "cold disk",
    edits: [
      {
        file: "cluster/node/take-state.ts",
        find: "store.whenCached(message.internalKey)?.then(() => admitted(store)) ??",
        replace: "",
      },
    ],
  },
  {
    name: "scan-repeats-key",
    what: "A scan that has waited for the disk goes on at its last key instead of behind it.",
    foundBy: "cold disk",
    edits: [
      {
        file: "storage/iterators/scan-iterator.ts",
        find: "if (this.isForward) this.#target[this.#targetLength++] = 0;",
        replace: "",
      },
    ],
  },
];
