/** Mistakes in the deletion by prefix. */
import type { PlantedBug } from "./bugs.ts";
import { bugOfTest } from "./one-edit.ts";

const file = "cluster/whole-buckets/deletion/deletion-run.ts";
const FOLDER = "cluster/whole-buckets/deletion/";
const WAITING = "simulator/outages/waiting-deletion.test.ts";
const WAITS = "a deletion waits for a silent member, and then deletes the keys of its hints";
const SPARES_MISSED = "the late pass spares the key of";

export const PREFIX_DELETIONS: readonly PlantedBug[] = [
  bugOfTest(
    "deletion-ignores-silent-fallback",
    "A deletion by prefix is done although a node that is down may hold hints for its keys.",
    [WAITING, WAITS],
    [`${FOLDER}undelivered-hints`, "!heard.has(id) && isFallbackNode", "false && isFallbackNode"],
  ),
  bugOfTest(
    "deletion-passes-before-hints",
    "A waiting deletion passes again as soon as the member responds, before its hints are delivered.",
    [WAITING, WAITS],
    [`${FOLDER}prefix-deletions`, " || olderHints(hints, wallMsOfHlc(startHlc)).length > 0", ""],
  ),
  bugOfTest(
    "late-pass-takes-imports",
    "The late pass of a deletion takes a key that was restored after the job began.",
    [WAITING, SPARES_MISSED],
    [`${FOLDER}late-pass`, "untilHlc > startHlc", "untilHlc < 0"],
  ),
  bugOfTest(
    "late-pass-takes-long-imports",
    "The late pass asks for no marks before it deletes a key outside a page.",
    [WAITING, SPARES_MISSED],
    [
      `${FOLDER}deletion-run`,
      "    if (!(await this.#mayDelete())) return;\n    const deletion",
      "    const deletion",
    ],
  ),
  bugOfTest(
    "import-mark-not-durable",
    "A member acknowledges the mark of an import without storing it.",
    [WAITING, SPARES_MISSED],
    [
      "cluster/local/node/import-marks",
      "this.#raiseIn(batch, bucket, untilHlc);",
      "this.#raise(bucket, untilHlc);\n    this.#raiseIn(batch, FORGOTTEN, 0);",
    ],
  ),
  bugOfTest(
    "late-pass-trusts-forgetful-members",
    "A member that has lost marks of imports counts as a witness.",
    [WAITING, "the late pass keeps an old key if half of the members have forgotten marks"],
    [`${FOLDER}late-pass`, "heard.get(member)?.forgottenHlc ?? 0", "0"],
  ),
  bugOfTest(
    "flush-by-minority",
    "A node that is cut off reports a cache as flushed.",
    [
      "simulator/outages/upkeep-beside-dead.test.ts",
      "a flush skips a member that is marked down, which returns without its entries",
    ],
    ["cluster/keys/cache/cache-reports", "isInMinority(view) ?", "false ?"],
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
