/** The requests that a deletion by prefix makes. They are those of any client. */
import type {
  ListPage,
  ListRequest,
  ReadRequest,
  ReadResult,
  WriteRequest,
  WriteResult,
} from "../../../quorum/operation.ts";

export interface KeyOperations {
  readonly keys: {
    effectiveN(bucket: string): number;
    read(bucket: string, key: Uint8Array, request: ReadRequest): ReadResult | Promise<ReadResult>;
    write(bucket: string, key: Uint8Array, request: WriteRequest): Promise<WriteResult>;
  };
  readonly listings: {
    list(bucket: string, request: ListRequest): Promise<ListPage>;
    /** See `Listing.storedKeys`. */
    storedKeys(
      bucket: string,
      prefix: Uint8Array,
      start: Uint8Array,
      limit: number,
    ): Promise<readonly Uint8Array[]>;
  };
  readonly buckets: { flushCache(bucket: string): Promise<void> };
}
