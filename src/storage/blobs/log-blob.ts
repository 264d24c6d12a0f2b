/**
 * The blob of a log segment: large values are appended to it when they are applied, and the log and the memtable hold
 * only references. It has the number of its segment, and stops growing when the log continues in the next one.
 *
 * Invariants:
 * - the log writes a record only after the values that it refers to are synced (`log/write-ahead-log.ts`);
 * - the file is created with its segment, so its name is durable before the manifest lists either;
 * - a value that the memtable refers to is never overwritten or truncated, even if its batch is rolled back.
 *
 * A value still goes through the log if it exceeds 2 MiB, because its compression would block the event loop. It also
 * does if the blob is full or cannot be created, and with `fsync=os`, where no sync orders the
 * value before its reference. So does a key's third version in one memtable, which spares a hot collection the
 * compression of each update.
 */
import type { DiskFile } from "../../ports/disk.ts";
import { fileName } from "../file-names.ts";
import { BLOB_ENTRY } from "../iterators/entry-iterator.ts";
import { isFull } from "../log/segment-tail.ts";
import type { StoreOptions } from "../options.ts";
import { removeUnused } from "../remove-unused.ts";
import type { StorePorts } from "../store-ports.ts";
import { encodedBatchBytes, WriteBatch } from "../write-batch.ts";
import type { BlobReader } from "./blob-reader.ts";
import { type BlobReference, BlobSections, encodeReference, REFERENCE_BYTES_MAX } from "./blob.ts";
import { LOG_BLOB_VALUE_BYTES_MAX, contentFor } from "./compressed-values.ts";

export class LogBlob {
  readonly id: number;
  /** Appended so far. */
  bytes = 0;
  syncedBytes = 0;
  private readonly options: StoreOptions;
  readonly reader: BlobReader;
  private readonly file: DiskFile;
  private readonly sections: BlobSections;

  /** Creates the file, and opens it in `reader`. Throws `DiskError`, and leaves no file then. */
  constructor(ports: StorePorts, options: StoreOptions, reader: BlobReader, id: number) {
    this.id = id;
    this.options = options;
    this.reader = reader;
    this.sections = new BlobSections(id, ports.compression);
    this.file = ports.disk.create(fileName("blob", id));
    try {
      reader.open(id);
    } catch (error) {
      this.file.close();
      removeUnused(ports.disk, fileName("blob", id));
      throw error;
    }
  }

  /** An upper bound of the size that `separate` leaves of `batch`. */
  separatedBytes(batch: WriteBatch): number {
    let bytes = encodedBatchBytes(batch);
    for (const value of batch.values)
      if (this.takes(value)) bytes += REFERENCE_BYTES_MAX - value.length;
    return bytes;
  }

  /** Appends the large values of `batch`, and returns the batch with references in their place. Throws `DiskError`. */
  separate(batch: WriteBatch): WriteBatch {
    if (!batch.values.some((value) => this.takes(value))) return batch;
    const separated = new WriteBatch();
    const start = this.bytes;
    try {
      for (const [at, key] of batch.keys.entries()) {
        const value = batch.values[at]!;
        if (this.takes(value)) separated.add(BLOB_ENTRY, key, this.add(key, value));
        else separated.add(batch.kinds[at]!, key, value);
      }
    } catch (error) {
      // A part of the batch would keep the last free space, which deletes and the manifest need.
      this.bytes = start;
      if (isFull(error) && this.file.size() > start) this.file.truncate(start);
      throw error;
    }
    return separated;
  }

  /** Throws a `CorruptionError` that names the blob if the value is corrupt. */
  read(reference: BlobReference): Uint8Array {
    return this.reader.read(reference);
  }

  async sync(): Promise<void> {
    const { bytes } = this;
    await this.file.sync();
    this.syncedBytes = Math.max(this.syncedBytes, bytes);
  }

  /** Uses the reader's descriptor: the kernel reports a failure once per descriptor, and `sync` may be in flight. */
  syncNow(): void {
    if (this.syncedBytes === this.bytes) return;
    this.reader.open(this.id).syncNow();
    this.syncedBytes = this.bytes;
  }

  /** Ends writing. The values stay readable. */
  close(): void {
    this.file.close();
  }

  private takes({ length }: Uint8Array): boolean {
    return length >= this.options.blobValueBytes && length <= LOG_BLOB_VALUE_BYTES_MAX;
  }

  /** Returns the encoded reference. */
  private add(key: Uint8Array, value: Uint8Array): Uint8Array {
    const content = contentFor(value, (plain) => this.sections.compress(plain));
    const { section, reference } = this.sections.encode(value, content, this.bytes);
    this.file.write(section, this.bytes);
    this.bytes += section.length;
    const dueMs = this.options.dueOf?.(key, 0, key.length, value, 0, value.length);
    return encodeReference({ ...reference, dueMs });
  }
}
