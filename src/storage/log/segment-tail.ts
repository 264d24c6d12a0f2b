/**
 * The end of the log segment that is being written, with the zeros that are prepared behind it.
 *
 *   | header | records ... | zeros ... |
 *                          ^ bytes     ^ fileBytes
 *
 * A write that grows a file makes the next fdatasync write the file's metadata too. A write over zeros does not, so the
 * file grows in steps, and only the first commit of each step pays for that (docs/internals/decisions/storage.md).
 *
 * Invariants:
 * - the file holds only zeros behind `bytes`, except between a failed `write` and `cutBack`;
 * - there are never more zeros than `bytes`, nor more than `PREPARED_BYTES_MAX`;
 * - recovery reads zeros as the end of the log. A segment is therefore trimmed, and synced after that, before a write
 *   in a later segment is acknowledged.
 */
import { DiskError, type DiskFile } from "../../ports/disk.ts";
import { RECORD_HEADER_BYTES } from "./log-format.ts";

export const PREPARED_BYTES_MAX = 256 * 1024;
/** A smaller step would last for too few commits. */
const PREPARED_BYTES_MIN = 1024;
/** A larger write prepares nothing: writing such groups twice, first as zeros, would use up what the syncs save. */
export const PREPARING_WRITE_BYTES_MAX = PREPARED_BYTES_MAX / 8;
const ZEROS = new Uint8Array(PREPARED_BYTES_MAX);

export class SegmentTail {
  /** Of the header and the records. */
  bytes: number;
  /** The file is no longer than this, except between a failed `write` and `cutBack`. */
  private fileBytes: number;
  private readonly file: DiskFile;
  private readonly isPrepared: boolean;

  /** @param isPrepared false where commits do not sync, and so have nothing to gain */
  constructor(file: DiskFile, isPrepared: boolean) {
    this.file = file;
    this.isPrepared = isPrepared;
    this.bytes = file.size();
    this.fileBytes = this.bytes;
  }

  /** After a failure a part of the records may be in the file: the caller cuts back or gives the file up. */
  write(records: Uint8Array): void {
    this.file.write(records, this.bytes);
    this.bytes += records.length;
    if (this.bytes <= this.fileBytes) return;
    this.fileBytes = this.bytes;
    // A mark alone says nothing about the size of the groups to come.
    const isSmallGroup =
      records.length > RECORD_HEADER_BYTES && records.length <= PREPARING_WRITE_BYTES_MAX;
    if (this.isPrepared && isSmallGroup) this.prepare();
  }

  /** Removes the zeros; durable with the next sync of the file. */
  trim(): void {
    if (this.fileBytes === this.bytes) return;
    this.file.truncate(this.bytes);
    this.fileBytes = this.bytes;
  }

  /** Removes what a failed write has left. A file that it has not changed stays untouched, as it may be read-only. */
  cutBack(): void {
    const rest = new Uint8Array(this.fileBytes - this.bytes);
    this.file.read(rest, this.bytes);
    if (this.file.size() <= this.fileBytes && rest.every((byte) => byte === 0)) return;
    this.file.truncate(this.bytes);
    this.file.syncNow(); // or a power loss could bring back what was refused
    this.fileBytes = this.bytes;
  }

  /** A disk without space for the zeros refuses no write: the records that find no space are refused. */
  private prepare(): void {
    if (this.bytes < PREPARED_BYTES_MIN) return;
    const zeros = ZEROS.subarray(0, this.bytes);
    try {
      this.file.write(zeros, this.bytes);
      this.fileBytes += zeros.length;
    } catch (error) {
      if (!isFull(error)) throw error;
      this.fileBytes = this.file.size();
    }
  }
}

/** The disk takes no more just now. */
export const isFull = (error: unknown): error is DiskError =>
  error instanceof DiskError && (error.kind === "no-space" || error.kind === "read-only");
