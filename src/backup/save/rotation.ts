/** The dated folders of a place: the one for the next backup, and the removal of old ones. */

import { visible } from "../../base/text/visible.ts";
import {
  type Entry,
  datedName,
  newestEntry,
  readCatalogue,
  removeBackup,
  timeOfName,
} from "../catalogue/catalogue.ts";
import { abandonedIn, retentionOf } from "../catalogue/retention.ts";
import { type BackupSubject, whyNotResumed, writeCheckpoint } from "../format/checkpoint.ts";
import { MANIFEST } from "../format/manifest.ts";
import { observer } from "../observer/observer.ts";
import { type Place, isRefused } from "../places/place.ts";
import { noteNotContinued } from "./save-progress.ts";

/** The newest folder if its backup can be continued, else a new one. */
export async function nextFolder(place: Place, subject: BackupSubject, now: Date): Promise<string> {
  const newest = await newestEntry(place);
  if (newest !== undefined && (await reopen(newest, subject))) return newest.name;
  if (newest === undefined || datedName(now) > newest.name) return datedName(now);
  // The order of the names decides which backup is restored and which ones are removed.
  observer.warn(`${newest.name} lies in the future; check the clock of this machine`);
  return datedName(new Date(timeOfName(newest.name) + 1));
}

/** A continued backup replaces files, which a retention lock forbids. */
async function reopen({ place, checkpoint }: Entry, subject: BackupSubject): Promise<boolean> {
  if (checkpoint === undefined) return false;
  const why = whyNotResumed(checkpoint, subject);
  if (why !== undefined) {
    noteNotContinued(why);
    return false;
  }
  try {
    await writeCheckpoint(place, { ...checkpoint, run: crypto.randomUUID() });
    return true;
  } catch (error) {
    if (!isRefused(error)) throw error;
    noteNotContinued(error.message);
    return false;
  }
}

/** Applies `abandonedIn`. A refusal does not keep the new backup from being tried. */
export async function removeAbandoned(series: Place, subject: BackupSubject): Promise<void> {
  for (const { name, place } of abandonedIn(await readCatalogue(series), subject, Date.now()))
    try {
      // A backup that ends between the reads of its manifest and its checkpoint seems to have neither.
      if ((await place.read(MANIFEST)) !== undefined) continue;
      await place.removeAll();
      observer.note(`removed the unfinished backup ${name}`);
    } catch (error) {
      if (!isRefused(error)) throw error;
      observer.note(`leaving ${name} for now: ${visible(error.message)}`);
    }
}

/** Applies `retentionOf`. A locked backup is left to a later run. */
export async function removeOldBackups(
  series: Place,
  newest: string,
  subject: BackupSubject,
  count: number,
): Promise<void> {
  const catalogue = await readCatalogue(series);
  const { removed, notes } = retentionOf(catalogue, newest, subject, count, Date.now());
  for (const text of notes) observer.note(visible(text));
  for (const { name, place, backup } of removed)
    try {
      await removeBackup(place);
      observer.note(`removed the ${backup === undefined ? "unfinished" : "old"} backup ${name}`);
    } catch (error) {
      if (!isRefused(error) || error.data["isLocked"] !== true) throw error;
      observer.note(`leaving ${name} to a later run: ${visible(error.message)}`);
    }
}
