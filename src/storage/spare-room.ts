/**
 * SPARE is a file that reserves disk space for a start. If another program has filled the disk completely, a starting
 * node truncates it: IDENTITY, a log segment and a manifest edit need a few KiB, and without them the data could not be
 * read. It is recreated when the disk has space.
 *
 * A log segment that the manifest cannot list uses it too. Flush and compaction use the reserve (`space-guard.ts`).
 *
 * SPARE has 1 MiB, and exists only if the reserve is at least 16 MiB.
 */
import { Prng } from "../base/prng.ts";
import { type Disk, DiskError } from "../ports/disk.ts";
import { SPARE_FILE } from "./file-names.ts";
import { removeUnused } from "./remove-unused.ts";

export const SPARE_BYTES = 1024 * 1024;
/** The space released per start. The other program may take the remainder, so the next start needs its own share. */
const START_BYTES = SPARE_BYTES / 8;
/** A disk with a smaller reserve cannot spare a MiB. */
const RESERVE_BYTES_MIN = 16 * SPARE_BYTES;

/** Creates the file if it is missing. If that fails, the disk has no space to reserve. */
export function keepSpareRoom(disk: Disk, reserveBytes: number): void {
  if (reserveBytes < RESERVE_BYTES_MIN || disk.sizeOf(SPARE_FILE) >= SPARE_BYTES) return;
  removeUnused(disk, SPARE_FILE);
  try {
    const file = disk.create(SPARE_FILE);
    try {
      file.append(incompressible(SPARE_BYTES));
    } finally {
      file.close();
    }
  } catch (error) {
    if (!(error instanceof DiskError)) throw error;
    removeUnused(disk, SPARE_FILE);
  }
}

/** Frees disk space if there is none. The caller holds the lock. */
export function useSpareRoom(disk: Disk): void {
  const leftBytes = disk.sizeOf(SPARE_FILE) - START_BYTES;
  if (leftBytes < 0 || disk.space().freeBytes >= START_BYTES) return;
  const file = disk.open(SPARE_FILE, "read-write");
  try {
    file.truncate(leftBytes);
  } finally {
    file.close();
  }
}

/** Some file systems store zeros without using space. */
function incompressible(byteCount: number): Uint8Array {
  const prng = new Prng(SPARE_FILE);
  return new Uint8Array(Uint32Array.from({ length: byteCount / 4 }, () => prng.u32()).buffer);
}
