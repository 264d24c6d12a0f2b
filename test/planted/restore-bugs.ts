/** Mistakes in the restore of backups. */
import type { Edit, PlantedBug } from "./bugs.ts";
import { bugOfTest } from "./one-edit.ts";

const bug = (name: string, what: string, edit: Edit): PlantedBug => ({
  name,
  what,
  foundBy: "restores",
  edits: [edit],
});

const ofExpiry = (name: string, what: string, edit: Edit): PlantedBug => ({
  ...bug(name, what, edit),
  foundBy: "expired exports",
});

const ofRollback = (name: string, what: string, edit: Edit): PlantedBug => ({
  ...bug(name, what, edit),
  foundBy: "rollbacks",
});

const ofHarm = (name: string, what: string, edit: Edit): PlantedBug => ({
  ...bug(name, what, edit),
  foundBy: "harmless rollbacks",
});

function ofDeletion(
  name: string,
  what: string,
  absence: string,
  [find, replace]: readonly [string, string],
): PlantedBug {
  const edits = [{ file: "cluster/whole-buckets/deletion/deletion-run.ts", find, replace }];
  const scenario = `its node is ${absence}`;
  return { name, what, foundBy: "deletion beside a rollback", scenario, edits };
}

export const RESTORES: readonly PlantedBug[] = [
  ofHarm("exact-ends-renewed-session", "An exact restore goes by the saved expiry alone.", {
    file: "causality/restore-plan.ts",
    find: "withRenewals(saved, held, setting)",
    replace: "saved",
  }),
  ofDeletion(
    "read-only-pauses-deletion",
    "A deletion by prefix waits while its bucket is read-only.",
    "up",
    ['this.interrupt("read-only")', "return"],
  ),
  ofDeletion(
    "deletion-misses-read-only",
    "A node that was down for a rollback resumes its deletion.",
    "down",
    ['this.interrupt("maybe-read-only")', "return"],
  ),
  ofDeletion(
    "cut-off-deletion-goes-on",
    "A node that was cut off for a rollback continues its deletion.",
    "cut off",
    ["this.#wasAway = true;", ""],
  ),
  ofRollback("exact-merges-old-tombstone", "An exact restore deletes without a new version.", {
    file: "causality/restore-plan.ts",
    find: 'write: "rewrite", wanted: []',
    replace: "write: merge(held, saved)",
  }),
  ofRollback("exact-rewrites-equal-keys", "An exact restore compares versions, and not values.", {
    file: "causality/restore-plan.ts",
    find: "if (isEqual)",
    replace: "if (knowsAll(saved, held) && isEqual)",
  }),
  ofRollback("changed-since-beyond-gc", "A node claims to know deletes that it has collected.", {
    file: "cluster/whole-buckets/imports/key-restore.ts",
    find: "+ driftMaxMs - gcDelayMs",
    replace: "+ driftMaxMs - 2 * gcDelayMs",
  }),
  ofRollback("absent-key-counts-as-changed", "A rollback by time undoes an earlier delete.", {
    file: "backup/restore/rollback.ts",
    find: "return held !== undefined && parse",
    replace: "return held === undefined || parse",
  }),
  ofExpiry("scan-trims-by-own-clock", "A replica whose clock is ahead hides a live value.", {
    file: "cluster/whole-buckets/listing/scan-answer.ts",
    find: "new ScannedPage(message,",
    replace: "new ScannedPage({ ...message, expiredByMs: this.#node.nowMs() },",
  }),
  ofExpiry("early-tombstone-imported", "The export of a wrong clock destroys a live value.", {
    file: "cluster/whole-buckets/imports/unsafe-tombstones.ts",
    find: "expiresAtMs <= node.nowMs()",
    replace: "true",
  }),
  bug(
    "bucket-floor-not-raised",
    "A replica drops a tombstone and leaves the floor of its bucket.",
    {
      file: "cluster/repair/tombstones/collect-answers.ts",
      find: "      this.noteFloor(floors, item, stored.value);\n",
      replace: "",
    },
  ),
  bug("floors-not-fetched", "A replaced node does not fetch the floors of the other owners.", {
    file: "cluster/repair/tombstones/partition-facts.ts",
    find: "    this.node.events.floorLearned.tell({ partition, gcFloor: floor });\n",
    replace: "",
  }),
  bug("own-tombstones-stop-restore", "The tombstones of a backup count against its own keys.", {
    file: "cluster/local/buckets/bucket-floors.ts",
    find: "foreignHlc > (untilHlc ?? baselineHlc) && ",
    replace: "",
  }),
  bugOfTest(
    "backup-ends-by-own-clock",
    "A backup ends before its newest tombstone if the clock of the command is behind.",
    ["backup/odd-keys.test.ts", "a backup ends after its newest value"],
    ["cli/backup/save", "Math.max(Date.now(), progress.writtenByMs)", "Date.now()"],
  ),
  bugOfTest(
    "point-follows-reverted-volume",
    "A node whose volume was reverted believes a lost position once it has written as much again.",
    ["simulator/backups/recovery-points.test.ts", "is reverted in place ends its chain"],
    [
      "cluster/whole-buckets/watching/known-starts",
      "starts[at + 1]?.sequence ?? Infinity",
      "this.#node.store.lastSequence",
    ],
  ),
  bugOfTest(
    "point-forgets-its-end",
    "A chain keeps the discarded writes that its last backup has read after its marker.",
    ["simulator/backups/recovery-points.test.ts", "a revert to a time within"],
    ["backup/save/point-saver", "if (endMarker !== undefined) await this.#begin(endMarker);", ""],
  ),
  bugOfTest(
    "import-revives-hidden-sibling",
    "An import into a strong bucket takes the older sibling of a key that was deleted.",
    ["cluster/whole-buckets/imports/key-import.test.ts", "brings back no hidden sibling"],
    ["cluster/whole-buckets/imports/key-import", "newestSiblingOf(exported)", "exported"],
  ),
  bugOfTest(
    "rewrite-drops-deleted-sibling",
    "A restore with new versions omits the delete that hid an older sibling.",
    ["cluster/whole-buckets/imports/key-restore.test.ts", "clients see the saved siblings"],
    [
      "causality/rewritten-state",
      "shownValues(saved)",
      "shownValues(saved).filter(({ payload }) => !payload.isTombstone)",
    ],
  ),
  bugOfTest(
    "restore-ignores-deleted-sibling",
    "A key counts as unchanged although a delete now hides its value.",
    ["cluster/whole-buckets/imports/key-restore.test.ts", "clients see the saved siblings"],
    ["causality/restore-plan", "orderOf(a) === orderOf(b)", "true"],
  ),
  bug("strong-restore-takes-new-time", "A restored strong key gets the time of the restore.", {
    file: "cluster/keys/request/exact-write.ts",
    find: "savedHlc ?? node.tick()",
    replace: "node.tick()",
  }),
  bug("earlier-backup-stays", "A later backup leaves the unrelated values of an earlier one.", {
    file: "causality/restore-plan.ts",
    find: "merge(merge(held, saved), staleEntries(held, saved, setting))",
    replace: "merge(held, saved)",
  }),
];
