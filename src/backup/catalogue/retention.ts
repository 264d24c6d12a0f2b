/** Decides which old backups are removed. It reads, removes and prints nothing. */

import { type BackupSubject, resumableUntilMs, whyNotResumed } from "../format/checkpoint.ts";
import { isSameSelection } from "../format/manifest.ts";
import { type Catalogue, type Entry, UNDATED } from "./catalogue.ts";

/** A running backup writes its checkpoint every few seconds, unless it waits for a node or verifies its files. */
const SILENT_MS_MIN = 3_600_000;

export interface Retention {
  readonly removed: Entry[];
  /** The reasons for backups that stay without being counted. */
  readonly notes: string[];
}

/**
 * A backup rotates only those of its own cluster, buckets and kind. An empty replacement of a lost cluster therefore
 * removes none of its backups, and a plain backup removes no recovery points.
 *
 * @param newest the folder that was just finished; folders with later names are left alone
 */
export function retentionOf(
  catalogue: Catalogue,
  newest: string,
  subject: BackupSubject,
  count: number,
  nowMs: number,
): Retention {
  const retention: Retention = { removed: [], notes: [] };
  let keptCount = 1;
  for (const entry of catalogue) {
    const { name, backup, checkpoint, fault } = entry;
    // A folder with neither file is left over from an interrupted removal.
    const owner = backup?.manifest ?? checkpoint ?? subject;
    if (name === UNDATED || name >= newest || !isSameSelection(owner, subject)) continue;
    const isSameKind = (owner.chain === undefined) === (subject.chain === undefined);
    const isAbandoned = checkpoint !== undefined && resumableUntilMs(checkpoint) <= nowMs;
    if (fault !== undefined) retention.notes.push(`keeping ${name}: ${fault.message}`);
    else if (owner.clusterId !== subject.clusterId)
      retention.notes.push(`keeping ${name}, which is a backup of another cluster`);
    else if (isSameKind && backup !== undefined && keptCount < count) keptCount++;
    else if (isSameKind || isAbandoned) retention.removed.push(entry);
  }
  return retention;
}

/**
 * The unfinished backups of this cluster that no command writes or will continue. They go before a new backup begins,
 * which may need their space. One that is merely slow stays, or each night's run would end that of the night before.
 */
export function abandonedIn(catalogue: Catalogue, subject: BackupSubject, nowMs: number): Entry[] {
  const dated = catalogue.filter(({ name }) => name !== UNDATED);
  const lastComplete = dated.findIndex(
    ({ backup }) =>
      backup?.manifest.clusterId === subject.clusterId && isSameSelection(backup.manifest, subject),
  );
  return dated.filter(({ state, checkpoint }, at) => {
    if (state !== "unfinished") return false;
    // The removal that followed a complete backup was interrupted.
    if (checkpoint === undefined) return lastComplete >= 0 && at > lastComplete;
    if (checkpoint.clusterId !== subject.clusterId) return false;
    // Only the newest folder is continued.
    const isPassedOver = at > 0 && whyNotResumed(checkpoint, subject) === undefined;
    const isOver = isPassedOver || resumableUntilMs(checkpoint) <= nowMs;
    return isOver && nowMs - checkpoint.savedMs >= SILENT_MS_MIN;
  });
}
