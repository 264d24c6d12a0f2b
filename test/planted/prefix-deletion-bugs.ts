/** Mistakes in the deletion by prefix. */
import type { PlantedBug } from "./bugs.ts";
import { bugOfTest } from "./one-edit.ts";

const file = "cluster/whole-buckets/deletion/deletion-run.ts";

export const PREFIX_DELETIONS: readonly PlantedBug[] = [
  bugOfTest(
    "deletion-ignores-silent-fallback",
    "A deletion by prefix is done although a node that is down may hold hints for its keys.",
    [
      "simulator/outages/undelivered-hints.test.ts",
      "a deletion fails while a fallback node is down, whose hints bring a key back",
    ],
    ["cluster/whole-buckets/deletion/undelivered-hints", "silent ??= holder;", "void holder;"],
  ),
  {
    name: "deletion-cursor-saved-early",
    what: "A deletion by prefix saves its cursor before the keys of the page are deleted.",
    foundBy: "prefix deletions",
    edits: [
      {
        file,
        find: "    const failed = await this.#withRetries(ordered,",
        replace:
          "    await this.#parts.table.save({ ...job, cursor: page.at(-1) ?? job.cursor });\n" +
          "    const failed = await this.#withRetries(ordered,",
      },
    ],
  },
  {
    name: "deletion-takes-later-writes",
    what: "A deletion by prefix also deletes the keys that were written after its start.",
    foundBy: "prefix deletions",
    edits: [{ file, find: "hlc > job.startHlc", replace: "hlc < 0" }],
  },
  {
    name: "deletion-misses-new-member",
    what: "A member that was passed over begins a deletion by prefix under its old layout.",
    foundBy: "stale deletion",
    edits: [
      {
        file: "cluster/whole-buckets/deletion/prefix-deletions.ts",
        find: "      else await this.#layouts?.refresh();\n",
        replace: "",
      },
    ],
  },
  {
    name: "paged-delete-takes-later-writes",
    what: "A deletion by prefix does the same for the keys of a page.",
    foundBy: "prefix deletions",
    edits: [{ file, find: " && newestTick(held) <= job.startHlc", replace: "" }],
  },
];
