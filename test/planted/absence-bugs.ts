/** Mistakes in passing over the members that are down during a layout change. */
import type { PlantedBug } from "./bugs.ts";
import { bugOfTest } from "./one-edit.ts";

export const ABSENCES: readonly PlantedBug[] = [
  {
    name: "absent-not-fenced",
    what: "Replicas accept the requests of a member that was passed over and still uses its old layout.",
    foundBy: "absent scenarios",
    edits: [
      {
        file: "cluster/membership/layout/ring-change.ts",
        find: "if (!current.isStale(from) || !FENCED.has(kind)) return;",
        replace: "if (current !== undefined) return;",
      },
    ],
  },
  {
    name: "absent-drops-first",
    what: "A returning member drops the partitions that it no longer replicates before it has pushed them.",
    foundBy: "absent scenarios",
    edits: [
      {
        file: "cluster/membership/layout/layout-manager.ts",
        find: "if (this.isAbsent) return;",
        replace: "",
      },
    ],
  },
  {
    name: "absent-majority-passed-over",
    what: "A partition moves although only a minority of its old replicas hands it over.",
    foundBy: "absent scenarios",
    edits: [
      {
        file: "cluster/membership/layout/pass-over.ts",
        find: "set.filter(isPresent).length * 2 > set.length",
        replace: "set.some(isPresent)",
      },
    ],
  },
  {
    name: "absent-ignored-by-collector",
    what: "Tombstones are garbage-collected in partitions of which an absent member still holds records.",
    foundBy: "absent scenarios",
    edits: [
      {
        file: "cluster/repair/tombstones/collect-answers.ts",
        find: "view.state.isHeldByAbsent(request.partition)",
        replace: "false",
      },
    ],
  },
  bugOfTest(
    "returned-member-stays-excused",
    "A layout retires although a member that counts for its majority still reads from it.",
    ["ring/absences.test.ts", "a member that has handed over is waited for again"],
    ["ring/layout-trackers", "|| reached.sync >=", '|| tracker === "sync" && reached.sync >='],
  ),
  bugOfTest(
    "layout-retires-before-fence",
    "A layout retires without an absent member, whose reads some replicas still serve.",
    ["ring/absences.test.ts", "only when all others fence it"],
    ["ring/layout-trackers", "this.ackedByAll() < passedOverIn", "false"],
  ),
];
