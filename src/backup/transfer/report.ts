/** Describes the result of an import, a restore or a dry run. */

import {
  type RestoreCounts,
  type RestoreMode,
  type RestoreOutcome,
  noCounts,
} from "../../administration/restore.ts";
import { counted, countText } from "../../base/text/counts.ts";
import { visible } from "../../base/text/visible.ts";
import { observer } from "../observer/observer.ts";

const CHANGES: Partial<Record<RestoreOutcome, string>> = {
  overwritten: "over a live value",
  siblings: "as a sibling of a concurrent value",
};

const REASONS: Partial<Record<RestoreOutcome, string>> = {
  unchanged: "unchanged",
  newer: "newer in the cluster",
  deleted: "deleted in the cluster",
  maybeDeleted: "absent and possibly deleted in the cluster",
  expired: "deleted or expired in the backup",
};

export class Report {
  readonly counts = noCounts();
  failed = 0;

  fail(name: string, why: string): void {
    this.failed++;
    observer.note(visible(`${name}: ${why}`));
  }
}

export function addCounts(sum: RestoreCounts, more: RestoreCounts): void {
  for (const outcome of outcomesIn(sum)) sum[outcome] += more[outcome];
}

export function writtenCount({ restored, siblings, overwritten }: RestoreCounts): number {
  return restored + siblings + overwritten;
}

/** `restored 1,200 keys (3 over a live value), left 5 (4 unchanged, 1 newer in the cluster)` */
export function countsText(counts: RestoreCounts, isDryRun: boolean, mode?: RestoreMode): string {
  const why = mode === "exact" ? "that the backup lacks" : "as the backup has";
  const [restore, remove, leave] = isDryRun
    ? ["would restore", "delete", "leave"]
    : ["restored", "deleted", "left"];
  const leftCount = outcomesIn(REASONS).reduce((sum, outcome) => sum + counts[outcome], 0);
  return [
    `${restore} ${counted(writtenCount(counts), "key")}${details(counts, CHANGES)}`,
    ...(counts.removed > 0 ? [`${remove} ${countText(counts.removed)} ${why}`] : []),
    ...(leftCount > 0 ? [`${leave} ${countText(leftCount)}${details(counts, REASONS)}`] : []),
  ].join(", ");
}

function details(counts: RestoreCounts, words: Partial<Record<RestoreOutcome, string>>): string {
  const parts = outcomesIn(words)
    .filter((outcome) => counts[outcome] > 0)
    .map((outcome) => `${countText(counts[outcome])} ${words[outcome]}`);
  return parts.length === 0 ? "" : ` (${parts.join(", ")})`;
}

function outcomesIn(words: Partial<Record<RestoreOutcome, unknown>>): readonly RestoreOutcome[] {
  return Object.keys(words) as RestoreOutcome[]; // its type allows no others
}

/** The options that would restore the keys which were left. */
export function adviceOn(
  { newer, deleted, maybeDeleted }: RestoreCounts,
  undelete: string,
  overwrite: string,
): readonly string[] {
  return [
    ...(deleted + maybeDeleted > 0 ? [`${undelete} brings deleted keys back`] : []),
    ...(newer > 0 ? [`${overwrite} writes the saved values over newer ones`] : []),
  ];
}
