/** A place with one backup in each of its dated folders, as `save --keep` writes them. */

import { rfc3339 } from "../../../base/text/dates.ts";
import { HutchError } from "../../../base/errors.ts";
import { spanText } from "../../console/progress.ts";
import { countText, counted } from "../../console/table.ts";
import { note, visible } from "../../console/terminal.ts";
import { Chain, backupAt } from "./chain.ts";
import {
  type Backup,
  type BackupScope,
  MANIFEST,
  damageOf,
  isSameSelection,
  readBackup,
  spanOf,
} from "../format/manifest.ts";
import type { Place } from "../places/place.ts";
import { type BackupSubject, canResume, checkpointIn } from "../format/checkpoint.ts";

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
export async function nextFolder(place: Place, subject: BackupSubject, now: Date): Promise<string> {
  const [newest] = await datedFolders(place);
  if (newest === undefined) return datedName(now);
  const folder = place.child(newest);
  const checkpoint = await checkpointIn(folder);
  const isOpen = checkpoint !== undefined && canResume(checkpoint, subject);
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

/** Whether `--incremental` has begun or finished one of the dated backups. */
export async function hasChain(place: Place): Promise<boolean> {
  for (const name of await datedFolders(place)) {
    const { backup, place: folder } = await entryOf(name, place.child(name));
    if ((backup?.manifest ?? (await checkpointIn(folder)))?.chain !== undefined) return true;
  }
  return false;
}

/** The manifest goes first, so an interruption leaves no backup that looks whole. */
export async function removeBackup(folder: Place): Promise<void> {
  await folder.remove(MANIFEST);
  await folder.removeAll();
}

/**
 * The backup in the place itself, else the newest finished one of its series; `undefined` without any. A chain is
 * returned at its newest recovery point.
 *
 * @param atMs only backups and points that have ended by then count; the call rejects if all are later
 */
export async function findBackup(place: Place, atMs = Infinity): Promise<Backup | undefined> {
  const full = await findFullBackup(place, atMs);
  if (full === undefined) return undefined;
  const backup = await backupAt(full, atMs);
  const { at, startedAt = at, chain } = backup.manifest;
  if (chain === undefined && atMs === Infinity) return backup;
  const kind = backup.layers === undefined ? "full backup" : "recovery point";
  const distance =
    atMs === Infinity ? "" : `, ${spanText((atMs - Date.parse(at)) / 1000)} before the given time`;
  note(`the ${kind} began at ${startedAt} and ended at ${at}${distance}`);
  return backup;
}

/** As `findBackup`, but a chain is returned without its points. */
export async function findFullBackup(place: Place, atMs = Infinity): Promise<Backup | undefined> {
  const own = await readBackup(place);
  if (own !== undefined && spanOf(own.manifest).untilMs <= atMs) return own;
  const names = await datedFolders(place);
  let later = own;
  for await (const { backup, older } of candidatesIn(place, names, atMs)) {
    if (spanOf(backup.manifest).untilMs > atMs) {
      later = backup;
      continue;
    }
    const chosen = await laterChainOr(backup, finishedIn(place, older, backup.manifest), atMs);
    await expectNoSuccessor(chosen, finishedIn(place, older, backup.manifest), atMs);
    note(
      `the newest backup ${atMs === Infinity ? "" : "by then "}is ${visible(chosen.place.shown)}`,
    );
    return chosen;
  }
  if (later !== undefined) throw noneBy(place, atMs, later);
  return undefined;
}

/** The whole backups from the newest on, or the partial ones in a series that has no other. */
async function* candidatesIn(
  place: Place,
  names: readonly string[],
  atMs: number,
): AsyncGenerator<{ readonly backup: Backup; readonly older: readonly string[] }> {
  const partial: { backup: Backup; older: readonly string[] }[] = [];
  let hasWhole = false;
  for (const [at, name] of names.entries()) {
    const reading = readBackup(place.child(name));
    // The damage of a backup that began too late does not matter.
    const backup = await (timeOfName(name) > atMs ? reading.catch(damageOf) : reading);
    if (backup === undefined) note(`skipping ${name}, which is unfinished`);
    if (typeof backup !== "object") continue;
    const candidate = { backup, older: names.slice(at + 1) };
    if (backup.manifest.only !== undefined) partial.push(candidate);
    else {
      hasWhole = true;
      for (const { backup: part } of partial.splice(0))
        note(`skipping ${visible(part.place.shown)}, which has only some buckets`);
      yield candidate;
    }
  }
  if (hasWhole) return;
  if (partial.some(({ backup }) => !isSameSelection(backup.manifest, partial[0]!.backup.manifest)))
    throw new HutchError(
      "usage",
      `Cannot choose a backup: those in "${place.shown}" are of different buckets; name one of its folders`,
    );
  yield* partial;
}

/** The readable backups in these folders that have the given selection of buckets. */
export async function* finishedIn(
  place: Place,
  names: readonly string[],
  scope: BackupScope,
): AsyncGenerator<Backup> {
  for (const name of names) {
    const backup = await readBackup(place.child(name)).catch(damageOf);
    if (typeof backup === "object" && isSameSelection(backup.manifest, scope)) yield backup;
  }
}

/** The previous chain goes on during the scan of a full backup, and beside plain ones, so it may have later writes. */
async function laterChainOr(
  newest: Backup,
  older: AsyncIterable<Backup>,
  atMs: number,
): Promise<Backup> {
  if ((await Chain.of(newest))?.lastBy(atMs) !== undefined) return newest;
  for await (const backup of older) {
    const chain =
      backup.manifest.clusterId === newest.manifest.clusterId && (await Chain.of(backup));
    if (!chain) continue;
    return (chain.lastBy(atMs)?.startedMs ?? 0) > spanOf(newest.manifest).fromMs ? backup : newest;
  }
  return newest;
}

function noneBy(place: Place, atMs: number, earliest: Backup): HutchError {
  return new HutchError(
    "no-such-snapshot",
    `Cannot find a backup as of ${rfc3339(atMs)}: the earliest in "${place.shown}" ended at ` +
      `${earliest.manifest.at}; use that time or a later one`,
  );
}

/** The schedule may have saved the nearly empty successor of a lost cluster, before it was restored. */
async function expectNoSuccessor(
  newest: Backup,
  older: AsyncIterable<Backup>,
  atMs: number,
): Promise<void> {
  const keysOf = async (full: Backup): Promise<number> => {
    const backup = await backupAt(full, atMs).catch(damageOf);
    const { manifest, layers = [manifest] } = typeof backup === "string" ? full : backup;
    // The layers of a chain may repeat their keys, so only the largest one is certain.
    return Math.max(
      ...layers.map(({ contents = [] }) => contents.reduce((sum, { keys }) => sum + keys, 0)),
    );
  };
  for await (const backup of older) {
    if (backup.manifest.clusterId === newest.manifest.clusterId) continue;
    const [own, earlier] = [await keysOf(newest), await keysOf(backup)];
    if (own >= earlier) return;
    // The schedule may also have saved a restore that was interrupted in its second half.
    if (2 * own >= earlier)
      return note(
        `hutch: warning: the newest backup has ${counted(own, "key")}, and ${visible(backup.place.shown)} ` +
          `of an earlier cluster has ${countText(earlier)}; name that one to finish an interrupted restore`,
      );
    throw new HutchError(
      "usage",
      `Cannot choose a backup: the newest, "${newest.place.shown}", has ${counted(own, "key")}, and ` +
        `"${backup.place.shown}" of an earlier cluster has ${countText(earlier)}; name one of them`,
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
 * backups of other clusters stay: an empty replacement of a lost cluster must not rotate them away. Each selection of
 * buckets is counted by itself, and a chain goes with its full backup.
 *
 * @param newest the folder that was just finished; folders with later names are left alone
 */
export async function removeOldBackups(
  place: Place,
  newest: string,
  subject: BackupSubject,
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
    const owner = backup?.manifest ?? (await checkpointIn(folder)) ?? subject;
    if (!isSameSelection(owner, subject)) continue;
    if (owner.clusterId !== subject.clusterId)
      note(`keeping ${name}, which is a backup of another cluster`);
    else if (backup !== undefined && keptCount < count) keptCount++;
    else {
      await removeBackup(folder);
      note(`removed ${backup === undefined ? "the unfinished backup" : "the old backup"} ${name}`);
    }
  }
}
