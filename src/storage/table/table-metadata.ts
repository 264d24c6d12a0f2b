import type { BlobUse } from "../blobs/blob.ts";

/** The manifest's record of one SSTable. It is plain data, so that it can be sent to workers and back. */
export interface TableMetadata {
  /** Also the file's name, `fileName("table", id)`; never used twice in one data directory. */
  readonly id: number;
  /**
   * The version of the table format (`footer.ts`). Releases that know only version 1 refuse a store with a later one.
   */
  readonly version: number;
  readonly fileBytes: number;
  readonly entryCount: number;
  /** Entries of kind delete. */
  readonly deletionCount: number;
  readonly smallestKey: Uint8Array;
  readonly largestKey: Uint8Array;
  readonly smallestSequence: number;
  readonly largestSequence: number;
  /** CRC-32 of the whole file before the footer's own checksum fields; see FORMATS.md. */
  readonly checksum: number;
  /** Sorted by id. The table's own blob, if it has one, has the table's id. */
  readonly blobs: readonly BlobUse[];
}

/** The table's disk space, including its values in blobs. */
export function dataBytesOf({ fileBytes, blobs }: TableMetadata): number {
  return blobs.reduce((sum, { bytes }) => sum + bytes, fileBytes);
}

/** The bytes that were written to make the table. */
export function writtenBytesOf({ id, fileBytes, blobs }: TableMetadata): number {
  return fileBytes + (blobs.find((use) => use.id === id)?.bytes ?? 0);
}
