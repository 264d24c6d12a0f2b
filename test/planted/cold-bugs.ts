/** Mistakes in waiting for a cold disk, as `bugs.ts` has others. */
import type { PlantedBug } from "./bugs.ts";
import { bugOfTest } from "./one-edit.ts";

export const COLD: readonly PlantedBug[] = [
  {
    name: "wait-after-read",
    what: "A write reads its key, then waits for the disk, and decides on what it read before.",
    foundBy: "cold disk",
    edits: [
      {
        file: "cluster/keys/replicated/coordinate-put.ts",
        find: "      const wait = this.#prepare();",
        replace: `const early = this.#nextPhase === 0 && this.#node.data.readHere(place, false).value;
          const wait = this.#prepare();
          if (wait && this.#nextPhase === 1) this.early = early ? decodeRecord(early) : [];`,
      },
      {
        file: "cluster/keys/replicated/coordinate-put.ts",
        find: "const PHASES",
        replace: `import { decodeRecord } from "../../../causality/record.ts"; const PHASES`,
      },
      {
        file: "cluster/keys/replicated/coordinate-put.ts",
        find: "this.#planRecipients(shared);",
        replace: "this.#planRecipients(shared); this.#plan.before ??= this.early;",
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
        file: "cluster/local/node/take-state.ts",
        find: "store.whenCached(internalKey);",
        replace: "undefined;",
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
  bugOfTest(
    "starts-read-on-first-use",
    "The starts of a new member are looked up on the disk without a wait.",
    ["cluster/cold-reads.test.ts", "a node that meets a new member looks up no entry"],
    [
      "cluster/membership/member-lives",
      "this.seen.get(node) ?? NONE",
      "this.seen.get(node) ?? (this.node.store.get(LIVES.key(node)), NONE)",
    ],
  ),
];
