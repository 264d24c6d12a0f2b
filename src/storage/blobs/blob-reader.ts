/** Reads values out of blobs, each verified. */
import { SecondChanceCache } from "../../base/collections/second-chance.ts";
import type { Disk, DiskFile } from "../../ports/disk.ts";
import { fileName } from "../file-names.ts";
import { BLOCKS_PER_TABLE_MAX, BlockCache } from "../table/block-cache.ts";
import type { Compression } from "../table/compression.ts";
import { isSectionIntact } from "../table/section.ts";
import {
  closeQuietly,
  damagedSection,
  readBytes,
  reading,
  unpackBlock,
} from "../table/table-file.ts";
import { type BlobReference, blobSalt } from "./blob.ts";
import type { CacheProbe } from "../cold/cache-probe.ts";

/** For the jobs of workers, which may read in any number of blobs. */
const OPEN_FILES_MAX = 64;
/** The chunks of a download are larger, and would only displace other entries. */
const CACHED_VALUE_BYTES_MAX = 512 * 1024;
const HOT_BYTES_MAX = 4 * CACHED_VALUE_BYTES_MAX;
/** No section is shorter, so an offset in this unit identifies a value in the cache. */
const SECTION_BYTES_MIN = 16;

export class BlobReader {
  private readonly disk: Disk;
  private readonly compression: Compression;
  private readonly openFilesMax: number;
  /** By blob id, with the most recently read last. */
  private readonly files = new Map<number, DiskFile>();
  private readonly cache: BlockCache;
  /** The `tableKey` of each blob that has had a value in the cache. */
  private readonly cacheKeys = new Map<number, number>();
  /** Each hit in the block cache costs a copy, so readers share the latest copies. A stored value never changes. */
  readonly #hot = new SecondChanceCache<number, Uint8Array>(HOT_BYTES_MAX);

  /** @param openFilesMax beyond it, the least recently read file is closed */
  constructor(
    disk: Disk,
    compression: Compression,
    openFilesMax = OPEN_FILES_MAX,
    cache = new BlockCache(0),
  ) {
    this.cache = cache;
    this.disk = disk;
    this.compression = compression;
    this.openFilesMax = openFilesMax;
  }

  /** Throws a `CorruptionError` that names the blob if the value is corrupt. */
  read({ blobId, offset, sectionBytes, valueBytes }: BlobReference): Uint8Array {
    const file = this.open(blobId);
    const section = readBytes(file, offset, sectionBytes);
    if (!isSectionIntact(section, 0, sectionBytes, blobSalt(blobId), offset))
      throw damagedSection(file.path, offset);
    const value = unpackBlock(section, this.compression, file.path, offset);
    if (value.length !== valueBytes) throw damagedSection(file.path, offset);
    return value;
  }

  /** As `read`, for a point read: the block cache keeps a value that had to be decompressed. */
  get(reference: BlobReference): Uint8Array {
    const { blobId, offset, sectionBytes, valueBytes } = reference;
    const index = Math.floor(offset / SECTION_BYTES_MIN);
    const isWorthKeeping = sectionBytes < valueBytes && valueBytes <= CACHED_VALUE_BYTES_MAX;
    if (!isWorthKeeping || index >= BLOCKS_PER_TABLE_MAX) return this.read(reference);
    const cacheKey = this.cacheKeys.get(blobId) ?? this.cache.tableKey();
    this.cacheKeys.set(blobId, cacheKey);
    const hot = this.#hot.get(cacheKey + index);
    if (hot !== undefined) return hot;
    const kept = this.cache.get(cacheKey, index);
    if (kept !== undefined) {
      this.#hot.set(cacheKey + index, kept, kept.length);
      return kept;
    }
    const value = this.read(reference);
    this.cache.add(cacheKey, index, value);
    return value;
  }

  /** Whether `read` would find the value in the page cache. Throws as `open`. */
  isCached({ blobId, offset, sectionBytes }: BlobReference, probe: CacheProbe): boolean {
    return probe.isCached(this.open(blobId), offset, sectionBytes);
  }

  /** Closes a file that is about to be removed. */
  forget(blobId: number): void {
    const file = this.files.get(blobId);
    if (file === undefined) return;
    this.files.delete(blobId);
    this.cacheKeys.delete(blobId);
    closeQuietly(file);
  }

  close(): void {
    for (const id of this.files.keys()) this.forget(id);
  }

  /** An open blob stays readable even if descriptors run out. Throws as `read` does, and `DiskError`. */
  open(blobId: number): DiskFile {
    const path = fileName("blob", blobId);
    const file = this.files.get(blobId) ?? reading(path, -1, () => this.disk.open(path, "read"));
    this.files.delete(blobId);
    this.files.set(blobId, file);
    if (this.files.size > this.openFilesMax) this.forget(this.files.keys().next().value!);
    return file;
  }
}
