/** The result of a restore, and the rules by which it is a failure. */

import { HutchError } from "../../base/errors.ts";
import type { RestoreCounts, RestoreMode } from "../../administration/restore.ts";
import { counted } from "../console/table.ts";
import { note } from "../console/terminal.ts";
import { writtenCount } from "../../backup/transfer/report.ts";
import type { BucketResult } from "../../backup/restore/restore-bucket.ts";
import { listed } from "./plan.ts";
import type { TimeCounts } from "../../backup/restore/rollback.ts";

export interface Result {
  readonly buckets: (BucketResult & { readonly name: string })[];
  readonly counts: RestoreCounts;
  /** The buckets that are of another kind in the cluster, cannot get their properties, or refuse writes. */
  readonly refused: string[];
}

export function changedCount(counts: RestoreCounts): number {
  return writtenCount(counts) + counts.removed;
}

/** A key that the cluster has replaced or deleted was left on purpose. Every other one that is missing is a failure. */
export function expectWhole(result: Result, mode: RestoreMode, isDryRun: boolean): void {
  const { buckets, counts, refused } = result;
  if (refused.length > 0)
    throw new HutchError(
      "data-refused",
      `Cannot restore ${listed(refused)}: the reasons are above; all other buckets ` +
        `${isDryRun ? "would be" : "are"} restored, and --bucket ${refused[0]} --as NAME restores into a new bucket`,
    );
  const failed = buckets.reduce((sum, bucket) => sum + bucket.failed, 0);
  if (failed > 0)
    throw new HutchError(
      "data-refused",
      `Cannot restore ${counted(failed, "key")}: see the reasons above`,
    );
  if (mode === "exact" && counts.newer > 0)
    throw new HutchError(
      "data-refused",
      `Cannot roll back ${counted(counts.newer, "key")} that clients wrote meanwhile: the values of the clients stay`,
    );
  if (counts.maybeDeleted > 0)
    throw new HutchError(
      "data-refused",
      `Cannot tell whether ${counted(counts.maybeDeleted, "absent key")} had been deleted or lost: ` +
        "the bucket has garbage-collected tombstones since the backup; --undelete restores them",
    );
  expectUndone(result, mode);
}

/** `--changed-since` must not report success for a mistake that it cannot see, or may not undo. */
function expectUndone({ buckets, counts }: Result, mode: RestoreMode): void {
  const total = (name: keyof TimeCounts): number =>
    buckets.reduce((sum, { byTime }) => sum + (byTime?.[name] ?? 0), 0);
  const skipped = total(total("selected") === 0 ? "suspect" : "backdated");
  if (skipped > 0)
    throw new HutchError(
      "data-refused",
      `Cannot select ${counted(skipped, "changed key")} by --changed-since: the timestamps are earlier, as after ` +
        "an import of an export; --prefix PREFIX --at TIME --exact undoes such an import, " +
        "but also all good writes to that prefix since the backup",
    );
  if (total("selected") === 0 && total("earlier") > 0)
    note(
      "hutch: warning: nothing was undone, because all changes since the backup are older than " +
        "--changed-since; if some of them are bad, give an earlier time",
    );
  // A repetition finds the keys that the first run has restored unchanged.
  const undone = changedCount(counts) + (mode === "merge" ? 0 : counts.unchanged);
  const left = total("selected") - counts.unchanged;
  if (mode !== "exact" && undone === 0 && left > 0)
    throw new HutchError(
      "data-refused",
      `Cannot undo the changes to ${counted(left, "key")}: --changed-since only selects keys; ` +
        "--exact makes them equal to the backup",
    );
}
