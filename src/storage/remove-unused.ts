/**
 * Removes files that nothing refers to any more. A removal can fail for lack of space on a file system that writes
 * before it frees. The operation that made the file obsolete is complete by then, and must not be treated as failed.
 */
import { attempt } from "../base/errors.ts";
import { type Disk, DiskError } from "../ports/disk.ts";
import { fileName } from "./file-names.ts";
import type { TableMetadata } from "./table/table-metadata.ts";

/** A file that cannot be removed does no harm, and is removed at the next start. */
export function removeUnused(disk: Disk, name: string): void {
  attempt(DiskError, () => disk.unlink(name));
}

/** Removes an SSTable that was never installed, and the blob that was written with it. */
export function removeTable(disk: Disk, { id, blobs }: TableMetadata): void {
  removeUnused(disk, fileName("table", id));
  if (blobs.some((use) => use.id === id)) removeUnused(disk, fileName("blob", id));
}

/** Removes an SSTable or log segment off the event loop. The store must not be reopened before this has resolved. */
export function removeUnusedSoon(disk: Disk, name: string): Promise<void> {
  try {
    return disk.unlinkSoon(name).catch(unlessKept);
  } catch (thrown) {
    unlessKept(thrown);
    return Promise.resolve();
  }
}

function unlessKept(thrown: unknown): void {
  if (!(thrown instanceof DiskError)) throw thrown;
}
