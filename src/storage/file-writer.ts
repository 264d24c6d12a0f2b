/**
 * Writes an immutable file by ordinary appends, under a temporary name until it is complete:
 *
 *   NAME.tmp, appended to and synced now and then -> last sync -> rename to NAME; the caller syncs the directory
 *
 * A power loss before that leaves a `.tmp` or an orphan, which start-up removes. After any error the writer is
 * unusable: call `abandon`.
 */
import { attempt } from "../base/errors.ts";
import { type Disk, DiskError, type DiskFile } from "../ports/disk.ts";
import { temporaryName } from "./file-names.ts";

/** Atomically replaces the small file at `path`. The caller syncs the directory. */
export function replaceFile(disk: Disk, path: string, bytes: Uint8Array): void {
  if (disk.sizeOf(temporaryName(path)) >= 0) disk.unlink(temporaryName(path));
  const writer = new FileWriter(disk, path);
  try {
    writer.append(bytes);
    writer.finish();
  } catch (thrown) {
    writer.abandon();
    throw thrown;
  }
}

/** The file is synced at this interval, so that the last sync is short and does not delay the write-ahead log. */
const SYNC_BYTES = 8 * 1024 * 1024;

export class FileWriter {
  private readonly disk: Disk;
  private readonly path: string;
  private readonly file: DiskFile;
  private unsyncedBytes = 0;
  private isNamed = false;
  /** Appended so far. */
  bytes = 0;

  constructor(disk: Disk, path: string) {
    this.disk = disk;
    this.path = path;
    this.file = disk.create(temporaryName(path));
  }

  append(bytes: Uint8Array): void {
    this.file.append(bytes);
    this.bytes += bytes.length;
    this.unsyncedBytes += bytes.length;
    if (this.unsyncedBytes < SYNC_BYTES) return;
    this.file.syncNow();
    this.unsyncedBytes = 0;
  }

  /** Afterwards the content is durable, but the name is not yet. */
  finish(): void {
    this.file.syncNow();
    this.file.close();
    this.disk.rename(temporaryName(this.path), this.path);
    this.isNamed = true;
  }

  /**
   * Removes the file, as far as the disk allows. The caller reports the original error, and start-up removes any
   * leftovers.
   */
  abandon(): void {
    attempt(DiskError, () => {
      this.file.close();
      this.disk.unlink(this.isNamed ? this.path : temporaryName(this.path));
    });
  }
}
