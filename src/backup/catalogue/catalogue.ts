/**
 * The backups of a place: one in the place itself, or one in each dated folder. A command reads them once, and decides
 * on the result (`choice.ts`, `retention.ts`). A backup that cannot be read is an entry too, so it blocks no other.
 */

import { HutchError } from "../../base/errors.ts";
import { type Checkpoint, checkpointIn } from "../format/checkpoint.ts";
import { type Backup, MANIFEST, readBackup } from "../format/manifest.ts";
import { type Place, isRefused } from "../places/place.ts";
import { Chain } from "./chain.ts";
import { readAhead } from "./read-ahead.ts";

/** The name of a backup that is in the place itself. */
export const UNDATED = ".";
const DATED = /^\d{4}-\d\d-\d\dt\d\d-\d\d-\d\d(?:-\d{3})?z$/;

/** `2026-12-25t02-00-00-123z`; later names sort after earlier ones. */
export function datedName(date: Date): string {
  return date.toISOString().toLowerCase().replaceAll(/[:.]/g, "-");
}

export function timeOfName(name: string): number {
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

export interface Entry {
  readonly name: string;
  readonly place: Place;
  /** An `unfinished` backup is running or was interrupted. The storage refuses an `unreadable` one. */
  readonly state: "complete" | "unfinished" | "damaged" | "unreadable";
  readonly backup?: Backup;
  readonly chain?: Chain | undefined;
  /** Only for an unfinished backup. */
  readonly checkpoint?: Checkpoint | undefined;
  /** Only for a damaged or unreadable one. */
  readonly fault?: HutchError;
}

/** The backup in the place itself, and then the dated ones from the newest on. */
export type Catalogue = readonly Entry[];

export async function readCatalogue(place: Place): Promise<Catalogue> {
  const own = await readEntry(place, UNDATED);
  if (own.state === "unreadable") throw own.fault;
  const dated = await Array.fromAsync(
    readAhead(await datedFolders(place), (name) => readEntry(place, name)),
  );
  return own.state === "unfinished" && own.checkpoint === undefined ? dated : [own, ...dated];
}

/** Reads the dated backups from the newest on, and no further than the first that matches. */
export async function newestEntry(
  place: Place,
  matches: (entry: Entry) => boolean = () => true,
): Promise<Entry | undefined> {
  for (const name of await datedFolders(place)) {
    const entry = await readEntry(place, name);
    if (matches(entry)) return entry;
  }
  return undefined;
}

async function readEntry(series: Place, name: string): Promise<Entry> {
  const place = name === UNDATED ? series : series.child(name);
  try {
    const backup = await readBackup(place);
    if (backup === undefined)
      return { name, place, state: "unfinished", checkpoint: await checkpointIn(place) };
    return { name, place, state: "complete", backup, chain: await Chain.of(backup) };
  } catch (fault) {
    if (fault instanceof HutchError && fault.code.startsWith("data-"))
      return { name, place, state: "damaged", fault };
    if (isRefused(fault)) return { name, place, state: "unreadable", fault };
    throw fault;
  }
}

/** The manifest goes first, so an interruption leaves no backup that looks whole. */
export async function removeBackup(folder: Place): Promise<void> {
  await folder.remove(MANIFEST);
  await folder.removeAll();
}

export function noBackup(verb: string, place: Place): HutchError {
  return new HutchError(
    "usage",
    `Cannot ${verb} "${place.shown}": no ${MANIFEST} there; \`hutch snapshot save\` writes it last`,
  );
}
