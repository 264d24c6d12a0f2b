/**
 * A position in a sorted run of entries: memtable, SSTable, level, or several merged. Keys are distinct within a run.
 *
 * Fields describe the current entry and are meaningful only while `isValid`; the byte ranges stay valid until the
 * iterator moves. No views are allocated while iterating, and a caller that needs one makes it. All iterators have
 * these fields in one order and of one type for life.
 */
import { EMPTY_BYTES } from "../../base/bytes.ts";

/** Frozen: written to disk. */
export const PUT_ENTRY = 0;
/** The key is gone as far as storage is concerned; hides older entries, dropped at the bottom. */
export const DELETE_ENTRY = 1;
/** A put whose value lies in a blob (`blobs/blob.ts`). Readers of the store see it as a put. */
export const BLOB_ENTRY = 2;
export type EntryKind = typeof PUT_ENTRY | typeof DELETE_ENTRY | typeof BLOB_ENTRY;

/** Sorts after the longest key (`KEY_BYTES_MAX`). */
export const BEHIND_ALL_KEYS = new Uint8Array(4097).fill(0xff);

/** The result of a lookup. One object serves any number of lookups. */
export class EntryLookup {
  kind: EntryKind = PUT_ENTRY;
  sequence = 0;
  /** Of a table: the map or a heap block; copy the range before the next await. A memtable leaves it as it is. */
  valueBytes: Uint8Array = EMPTY_BYTES;
  valueStart = 0;
  valueEnd = 0;
  /** `valueBytes` come from a blob, and are never reused. */
  isLasting = false;
  /** Set by the caller: a blob is not read, and only the length of the range counts. */
  isForSize = false;
}

export abstract class EntryIterator {
  isValid = false;
  keyBytes: Uint8Array = EMPTY_BYTES;
  keyStart = 0;
  keyEnd = 0;
  kind: EntryKind = PUT_ENTRY;
  /** Storage order: the entry with the highest sequence is the newest of its key. */
  sequence = 0;
  /** A large value is loaded lazily by this access, which throws `CorruptionError` if that fails. */
  abstract readonly valueBytes: Uint8Array;
  valueStart = 0;
  valueEnd = 0;

  /** The first entry >= `key`. */
  abstract seek(key: Uint8Array): void;
  /** The last entry < `key`. */
  abstract seekBefore(key: Uint8Array): void;
  /** Requires `isValid`. */
  abstract next(): void;
  /** Requires `isValid`. */
  abstract previous(): void;

  /** Whether `valueBytes` can be read without the disk; its `CacheProbe` notes a miss. Requires `isValid`. */
  isValueCached(): boolean {
    return true;
  }

  /** The first bytes of a value that lies in a blob, which cost no read. Requires `isValid`. */
  blobHead(): Uint8Array | undefined {
    return undefined;
  }

  seekToFirst(): void {
    this.seek(EMPTY_BYTES);
  }

  seekToLast(): void {
    this.seekBefore(BEHIND_ALL_KEYS);
  }

  /**
   * Adopts the entry of `source`, which must be valid. The ranges stay valid until `source` moves. The value is loaded
   * only when it is read, because it may be large and not needed.
   */
  protected standWith(source: EntryIterator): void {
    this.isValid = true;
    this.keyBytes = source.keyBytes;
    this.keyStart = source.keyStart;
    this.keyEnd = source.keyEnd;
    this.kind = source.kind;
    this.sequence = source.sequence;
    this.valueStart = source.valueStart;
    this.valueEnd = source.valueEnd;
  }
}
