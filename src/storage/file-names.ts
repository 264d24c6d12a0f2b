/**
 * Names of the files of a data directory: numbers and fixed suffixes only, never anything a client chose.
 *
 *   LOCK IDENTITY CURRENT ALIVE    one each
 *   SPARE                          space for a start on a full disk (spare-room.ts)
 *   CLAIMS                         what a clean stop has left for the next start (claims-file.ts)
 *   SCRUB                          how far the scrub has read the values in blobs (scrub/scrub-mark.ts)
 *   000000000042.wal               write-ahead log segment 42
 *   000000000043.sst               SSTable 43
 *   000000000043.blob              large values that were written together with table 43 (blobs/blob.ts)
 *   000000000044.manifest          manifest 44
 *   snapshots/NAME/                a snapshot: tables, a manifest, CURRENT, IDENTITY and SNAPSHOT (snapshot-files.ts)
 *   NAME.tmp                       being written; removed at start
 *   NAME.corrupt                   quarantined; never removed automatically
 */
import type { Disk } from "../ports/disk.ts";

export const LOCK_FILE = "LOCK";
export const IDENTITY_FILE = "IDENTITY";
export const CURRENT_FILE = "CURRENT";
export const ALIVE_FILE = "ALIVE";
export const SPARE_FILE = "SPARE";
export const SCRUB_FILE = "SCRUB";
/** What a clean stop has left for the next start (`claims-file.ts`). */
export const CLAIMS_FILE = "CLAIMS";
export const SNAPSHOTS_DIRECTORY = "snapshots";
/** The summary file in each snapshot. */
export const SNAPSHOT_FILE = "SNAPSHOT";

const SUFFIXES = { wal: ".wal", table: ".sst", blob: ".blob", manifest: ".manifest" } as const;
const DIGITS = 12;

export type NumberedFile = keyof typeof SUFFIXES;

/** Allocates the numbers of new files, each once. */
export interface FileIds {
  /** Returns the first of `count` consecutive numbers. */
  reserveFileIds(count: number): number;
}

export function fileName(kind: NumberedFile, id: number): string {
  return String(id).padStart(DIGITS, "0") + SUFFIXES[kind];
}

/** The kind and number in `name`, or `undefined` for any other file. */
export function parseFileName(name: string): { kind: NumberedFile; id: number } | undefined {
  for (const kind of Object.keys(SUFFIXES) as NumberedFile[]) {
    const suffix = SUFFIXES[kind];
    const digits = name.slice(0, -suffix.length);
    if (name.endsWith(suffix) && /^\d{12,16}$/.test(digits)) return { kind, id: Number(digits) };
  }
  return undefined;
}

/** The files of one kind in a data directory, sorted by name. */
export function filesOf(disk: Disk, kind: NumberedFile): { name: string; id: number }[] {
  return disk.list("").flatMap((name) => {
    const parsed = parseFileName(name);
    return parsed?.kind === kind ? [{ name, id: parsed.id }] : [];
  });
}

export const temporaryName = (name: string): string => `${name}.tmp`;
export const quarantinedName = (name: string): string => `${name}.corrupt`;
