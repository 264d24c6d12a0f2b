/** A place with one backup in each of its dated folders, as `save --keep` writes them. */

import { HutchError } from "../../base/errors.ts";
import { countText, counted } from "../console/table.ts";
import { note, visible } from "../console/terminal.ts";
import { type Backup, MANIFEST, readBackup } from "./manifest.ts";
import type { Place } from "./place.ts";
import { canResume, checkpointIn } from "./save-progress.ts";

const DATED = /^\d{4}-\d\d-\d\dt\d\d-\d\d-\d\d(?:-\d{3})?z$/;

/** `2026-12-25t02-00-00-123z`; later names sort after earlier ones. */
function datedName(date: Date): string {
  return date.toISOString().toLowerCase().replaceAll(/[:.]/g, "-");
}

function timeOfName(name: string): number {
  const [date, time] = name.slice(0, -1).split("t") as [string, string]; // it is `DATED`
  const [hours, minutes, seconds, ms = "999"] = time.split("-");
  return Date.parse(`${date}T${hours}:${minutes}:${seconds}.${ms}Z`);
}

/** The newest first. */
export async function datedFolders(place: Place): Promise<readonly string[]> {
  const entries = await Array.fromAsync(place.list());
  const dated = entries.filter(({ name, isFolder }) => isFolder && DATED.test(name));
  return dated.map(({ name }) => name).sort((a, b) => (a < b ? 1 : -1));
}

/** The folder for the cluster's next backup: the newest one if it can be continued, else a new one. */
export async function nextFolder(place: Place, clusterId: string, now: Date): Promise<string> {
  const [newest] = await datedFolders(place);
  if (newest === undefined) return datedName(now);
  const folder = place.child(newest);
  const checkpoint = await checkpointIn(folder);
  const isOpen = checkpoint !== undefined && canResume(checkpoint, clusterId);
  if (isOpen && (await folder.read(MANIFEST)) === undefined) return newest;
  if (datedName(now) > newest) return datedName(now);
  // The order of the names decides which backup is restored and which ones are removed.
  note(`hutch: warning: ${newest} lies in the future; check the clock of this machine`);
  return datedName(new Date(timeOfName(newest) + 1));
}

export interface SeriesEntry {
  /** `.` for the place itself. */
  readonly name: string;
  readonly place: Place;
  /** An `unfinished` backup is running or was interrupted. A `damaged` one has an unreadable manifest. */
  readonly state: "complete" | "unfinished" | "damaged";
  readonly backup?: Backup;
}

/** The backup in the place itself, and then the dated ones from the newest on. */
export async function* seriesIn(place: Place): AsyncGenerator<SeriesEntry> {
  const own = await entryOf(".", place);
  if (own.state !== "unfinished" || (await checkpointIn(place)) !== undefined) yield own;
  for (const name of await datedFolders(place)) yield await entryOf(name, place.child(name));
}

async function entryOf(name: string, place: Place): Promise<SeriesEntry> {
  const backup = await readBackup(place).catch(damageOf);
  if (typeof backup === "object") return { name, place, state: "complete", backup };
  return { name, place, state: backup === undefined ? "unfinished" : "damaged" };
}

/** The manifest goes first, so an interruption leaves no backup that looks whole. */
export async function removeBackup(folder: Place): Promise<void> {
  await folder.remove(MANIFEST);
  await folder.removeAll();
}

/** The backup in the place itself, else the newest finished one of its series; `undefined` without any. */
export async function findBackup(place: Place): Promise<Backup | undefined> {
  const own = await readBackup(place);
  if (own !== undefined) return own;
  const names = await datedFolders(place);
  for (const [at, name] of names.entries()) {
    const backup = await readBackup(place.child(name));
    if (backup === undefined) note(`skipping ${name}, which is unfinished`);
    else {
      await expectNoSuccessor(place, backup, names.slice(at + 1));
      note(`the newest backup is ${visible(backup.place.shown)}`);
      return backup;
    }
  }
  return undefined;
}

/** The schedule may have saved the nearly empty successor of a lost cluster, before it was restored. */
async function expectNoSuccessor(
  place: Place,
  newest: Backup,
  older: readonly string[],
): Promise<void> {
  const keysOf = ({ manifest }: Backup): number =>
    (manifest.contents ?? []).reduce((sum, { keys }) => sum + keys, 0);
  const own = keysOf(newest);
  for (const name of older) {
    const backup = await readBackup(place.child(name)).catch(damageOf);
    if (typeof backup !== "object" || backup.manifest.clusterId === newest.manifest.clusterId)
      continue;
    if (2 * own >= keysOf(backup)) return;
    throw new HutchError(
      "usage",
      `Cannot choose a backup: the newest, "${newest.place.shown}", has ${counted(own, "key")}, and ` +
        `"${backup.place.shown}" of an earlier cluster has ${countText(keysOf(backup))}; name one of them`,
    );
  }
}

export function noBackup(verb: string, place: Place): HutchError {
  return new HutchError(
    "usage",
    `Cannot ${verb} "${place.shown}": no ${MANIFEST} there; \`hutch snapshot save\` writes it last`,
  );
}

/**
 * Keeps the newest `count` backups of the cluster, and removes its older and its unfinished ones. The
 * backups of other clusters stay: an empty replacement of a lost cluster must not rotate them away.
 *
 * @param newest the folder that was just finished; folders with later names are left alone
 */
export async function removeOldBackups(
  place: Place,
  newest: string,
  clusterId: string,
  count: number,
): Promise<void> {
  let keptCount = 1;
  for (const name of (await datedFolders(place)).filter((name) => name < newest)) {
    const folder = place.child(name);
    const backup = await readBackup(folder).catch(damageOf);
    if (typeof backup === "string") {
      note(`keeping ${name}: ${visible(backup)}`);
      continue;
    }
    // A folder with neither file is left over from an interrupted removal.
    const owner = backup?.manifest ?? (await checkpointIn(folder)) ?? { clusterId };
    if (owner.clusterId !== clusterId)
      note(`keeping ${name}, which is a backup of another cluster`);
    else if (backup !== undefined && keptCount < count) keptCount++;
    else {
      await removeBackup(folder);
      note(`removed ${backup === undefined ? "the unfinished backup" : "the old backup"} ${name}`);
    }
  }
}

export function damageOf(thrown: unknown): string {
  if (thrown instanceof HutchError && thrown.code.startsWith("data-")) return thrown.message;
  throw thrown;
}
