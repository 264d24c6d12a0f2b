/** Mistakes in passing over the members that are down, and those that the model of layout changes has to find. */
import type { PlantedBug } from "./bugs.ts";
import { bugOfTest } from "./one-edit.ts";

const MODEL = ["ring/layout-model.test.ts", "the invariants of layout changes hold"] as const;
const MANAGER = "cluster/membership/layout/layout-manager";

export const ABSENCES: readonly PlantedBug[] = [
  {
    name: "absent-forgets-n",
    what: "A returning member retires a change of n that it has not stored, and uses the old n again.",
    foundBy: "absent scenarios",
    edits: [{ file: `${MANAGER}.ts`, find: "changes.some(isRetired)", replace: "false" }],
  },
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
  bugOfTest(
    "model-skipped-layout-is-read",
    "Reads move to a layout that a handover has skipped.",
    MODEL,
    [MANAGER, "!this.current.trackers.maySync(self)", "false"],
  ),
  bugOfTest(
    "model-absent-member-waits-for-founder",
    "A returning member stays fenced while a founding member has synced no layout.",
    MODEL,
    [MANAGER, "Math.max(known, current.readLayout.version)", "known"],
  ),
  bugOfTest(
    "model-layout-retires-with-last-copies",
    "A former replica drops a key whose only new replica was removed.",
    MODEL,
    [MANAGER, "sync < version && this.mayHoldLastCopies", "false"],
  ),
  {
    name: "dead-member-holds-growth",
    what: "The autoscaler adds no node while a member is down.",
    foundBy: "scaling",
    scenario: "growsBesideDeadMember",
    edits: [
      {
        file: "cluster/interface/admin/scale-report.ts",
        find: "!passable.includes(id)",
        replace: "true",
      },
    ],
  },
  {
    name: "shrinks-beside-dead-member",
    what: "The autoscaler removes a node while a member is down.",
    foundBy: "scaling",
    scenario: "growsBesideDeadMember",
    edits: [
      {
        file: "cluster/interface/admin/scale-report.ts",
        find: "shrinkObstacle: this.obstacle(members)",
        replace: 'shrinkObstacle: ""',
      },
    ],
  },
  {
    name: "grows-without-majorities",
    what: "The autoscaler adds a node whose join would wait for the members that are down.",
    foundBy: "scaling",
    scenario: "holdsWithoutMajorities",
    edits: [
      {
        file: "cluster/interface/admin/scale-report.ts",
        find: '=== "" ? overdue : []',
        replace: '=== "" ? overdue : overdue',
      },
    ],
  },
];
