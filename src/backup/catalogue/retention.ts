/** Decides which old backups are removed. It reads, removes and prints nothing. */

import { type BackupSubject, resumableUntilMs } from "../format/checkpoint.ts";
import { isSameSelection } from "../format/manifest.ts";
import { type Catalogue, type Entry, UNDATED } from "./catalogue.ts";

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
