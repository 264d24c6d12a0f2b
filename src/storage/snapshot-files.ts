/**
 * The on-disk form of a snapshot (drawn in FORMATS.md): a directory whose copy is a data directory.
 *
 *   snapshots/NAME/000000000043.sst ...     hard links to tables and blobs, which never change
 *                  000000000044.manifest    exactly these tables, and no log
 *                  CURRENT IDENTITY         as in a data directory; IDENTITY says that this is a copy
 *                  SNAPSHOT                 name, time, sizes
 *   snapshots/NAME.tmp/                     being written or removed; deleted at start
 *
 * The directory is renamed to NAME once its content is durable, and renamed away before any of it is removed. So NAME
 * is either complete or absent.
 */
import { CorruptionError, HutchError } from "../base/errors.ts";
import type { Disk } from "../ports/disk.ts";
import { checkedLine, lineIn } from "./checked-line.ts";
import { parseFileName, SNAPSHOT_FILE, SNAPSHOTS_DIRECTORY, temporaryName } from "./file-names.ts";
import { readWholeFile } from "./log/log-scan.ts";

/** Further snapshots are refused, because each retains SSTables that compaction would have removed. */
export const SNAPSHOTS_MAX = 64;
const NAME = /^[a-z0-9][a-z0-9._-]{0,62}$/;

export interface SnapshotSummary {
  readonly name: string;
  /** Unix ms; 0 if it is unreadable. */
  readonly createdMs: number;
  readonly tables: number;
  /** The size of its SSTables, which it shares with the store as long as that has them too. */
  readonly bytes: number;
}

/** Throws `bad-request` for a name that a file system could interpret specially. */
export function refuseBadName(name: string): void {
  if (NAME.test(name) && !name.endsWith(temporaryName(""))) return;
  throw new HutchError(
    "bad-request",
    `Cannot have a snapshot "${name.slice(0, 80)}": want 1 to 63 of a-z, 0-9, ".", "_" and ` +
      `"-", a letter or digit first, and no ".tmp" at the end`,
  );
}

export const snapshotPath = (name: string): string => `${SNAPSHOTS_DIRECTORY}/${name}`;
export const unfinishedPath = (name: string): string => temporaryName(snapshotPath(name));

/** The names of the complete snapshots, sorted. */
export function snapshotNames(disk: Disk): string[] {
  return entriesOf(disk).filter((name) => !name.endsWith(temporaryName("")));
}

/** Other programs leave files here, such as `.DS_Store`. A snapshot is a directory, which has no size. */
function entriesOf(disk: Disk): string[] {
  if (!disk.list("").includes(SNAPSHOTS_DIRECTORY)) return [];
  return disk.list(SNAPSHOTS_DIRECTORY).filter((name) => disk.sizeOf(snapshotPath(name)) < 0);
}

export function summaryBytes(summary: SnapshotSummary): Uint8Array {
  return checkedLine(JSON.stringify(summary));
}

/** The content of SNAPSHOT or, if that is corrupt, a summary of the files. */
export function readSummary(disk: Disk, name: string): SnapshotSummary {
  const directory = snapshotPath(name);
  const stored = storedSummary(disk, `${directory}/${SNAPSHOT_FILE}`);
  if (stored !== undefined) return { ...stored, name };
  const kinds = disk.list(directory).map((file) => ({ file, kind: parseFileName(file)?.kind }));
  const data = kinds.filter(({ kind }) => kind === "table" || kind === "blob");
  const bytes = data.reduce((sum, { file }) => sum + disk.sizeOf(`${directory}/${file}`), 0);
  const tables = data.filter(({ kind }) => kind === "table").length;
  return { name, createdMs: 0, tables, bytes };
}

const NOTHING = { createdMs: -1, tables: -1, bytes: -1 };

function storedSummary(disk: Disk, path: string): Omit<SnapshotSummary, "name"> | undefined {
  if (disk.sizeOf(path) < 0) return undefined;
  try {
    const line = lineIn(readWholeFile(disk, path));
    if (line === undefined) return undefined;
    const { createdMs, tables, bytes } = (JSON.parse(line) as SnapshotSummary | null) ?? NOTHING;
    const isCount = (value: number): boolean => Number.isSafeInteger(value) && value >= 0;
    const isSound = [createdMs, tables, bytes].every(isCount);
    return isSound ? { createdMs, tables, bytes } : undefined;
  } catch (error) {
    if (error instanceof CorruptionError || error instanceof SyntaxError) return undefined;
    throw error;
  }
}

/** Creates a file, whole and synced; its name is durable with its directory. */
export async function writeWhole(disk: Disk, path: string, bytes: Uint8Array): Promise<void> {
  const file = disk.create(path);
  try {
    file.append(bytes);
    await file.sync();
  } finally {
    file.close();
  }
}

/** The number of files that are linked or unlinked in one turn of the event loop. */
const FILES_PER_TURN = 64;

/** Does `work` for each item, a few in one turn. */
export async function inTurns<T>(
  items: readonly T[],
  pause: () => Promise<void>,
  work: (item: T) => void,
): Promise<void> {
  for (let start = 0; start < items.length; start += FILES_PER_TURN) {
    if (start > 0) await pause();
    for (const item of items.slice(start, start + FILES_PER_TURN)) work(item);
  }
}

/** At start, removes the snapshots that were being written or removed. */
export function removeUnfinished(disk: Disk): void {
  for (const name of entriesOf(disk)) {
    if (!name.endsWith(temporaryName(""))) continue;
    const directory = snapshotPath(name);
    for (const file of disk.list(directory)) disk.unlink(`${directory}/${file}`);
    disk.removeDirectory(directory);
  }
}
