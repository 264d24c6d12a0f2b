import type { BlobUse } from "../blobs/blob.ts";

/** What the manifest knows of one table; plain data, so that it travels to workers and back. */
export interface TableMetadata {
  /** Also the file's name, `fileName("table", id)`; never used twice in one data directory. */
  readonly id: number;
  /** Of the table format (`footer.ts`). Programs that know only version 1 refuse a store with a later one. */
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
  /** By id; its own, if it has one, is that of its own id. */
  readonly blobs: readonly BlobUse[];
}

/** What the table takes on disk, with its values in blobs. */
export function dataBytesOf({ fileBytes, blobs }: TableMetadata): number {
  return blobs.reduce((sum, { bytes }) => sum + bytes, fileBytes);
}

/** What was written to make the table. */
export function writtenBytesOf({ id, fileBytes, blobs }: TableMetadata): number {
  return fileBytes + (blobs.find((use) => use.id === id)?.bytes ?? 0);
}
