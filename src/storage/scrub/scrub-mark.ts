/**
 * SCRUB records how far the scrub has read the values in blobs, as a checked line of `reachedMs startMs sinceMs key`,
 * with the key in hex. It is not synced: without it, the next start begins a new round.
 */
import { hex } from "../../base/bytes.ts";
import { attempt, CorruptionError } from "../../base/errors.ts";
import { type Disk, DiskError } from "../../ports/disk.ts";
import { checkedLine, lineIn } from "../checked-line.ts";
import { SCRUB_FILE, temporaryName } from "../file-names.ts";
import { readWholeFile } from "../log/log-scan.ts";

/** Times are Unix ms. */
export interface ScrubMark {
  /** Where the next step begins; empty between two rounds. */
  readonly key: Uint8Array;
  /** The place of `key` in the schedule of this round. */
  readonly reachedMs: number;
  /** The beginning of that schedule. */
  readonly startMs: number;
  /** The same for the last round that has ended. */
  readonly sinceMs: number;
}

/** `undefined` if the file is missing or unreadable. */
export function readScrubMark(disk: Disk): ScrubMark | undefined {
  const read = (): Uint8Array | undefined =>
    disk.sizeOf(SCRUB_FILE) < 0 ? undefined : readWholeFile(disk, SCRUB_FILE);
  const bytes = attempt(DiskError, () => attempt(CorruptionError, read));
  const fields = /^(\d+) (\d+) (\d+) ((?:[\da-f]{2})*)$/.exec((bytes && lineIn(bytes)) ?? "");
  if (fields === null) return undefined;
  const [reachedMs, startMs, sinceMs] = [Number(fields[1]), Number(fields[2]), Number(fields[3])];
  return { key: Uint8Array.fromHex(fields[4]!), reachedMs, startMs, sinceMs };
}

/** Throws `DiskError`. */
export function writeScrubMark(disk: Disk, { key, reachedMs, startMs, sinceMs }: ScrubMark): void {
  const temporary = temporaryName(SCRUB_FILE);
  if (disk.sizeOf(temporary) >= 0) disk.unlink(temporary);
  const file = disk.create(temporary);
  try {
    const times = [reachedMs, startMs, sinceMs].map((ms) => Math.max(0, Math.floor(ms)));
    file.append(checkedLine(`${times.join(" ")} ${hex(key)}`));
  } finally {
    file.close();
  }
  disk.rename(temporary, SCRUB_FILE);
}
