/**
 * The reading side of one SSTable: point lookups and iterators over an immutable file, mapped or read.
 *
 *   get:  Bloom filter (heap) -> index (`sparse-index.ts`) -> one block, checksum verified -> search inside the block
 *
 * Invariants:
 * - A block is verified on *every* read from the map or the file: the page cache drops and re-reads pages, so a bit
 *   may flip at any time. Only blocks in the block cache skip it: they were verified on their way in.
 * - A lookup leaves no object in the table, where the garbage collector would promote it, and returns no view of the
 *   block cache.
 * - Damage is never "absent" and never wrong bytes: it is a `CorruptionError`. A damaged Bloom filter or run directory
 *   alone is not fatal: the table does without it, and `needsRewrite` tells the store.
 * - Run directory and Bloom filter are copies in the heap for the same reason: nothing that decides "absent" stays on
 *   a map unverified.
 *
 * A bad sector under a map ends the process with SIGBUS, which the next process cannot tell from `kill -9`. After an
 * unclean stop, tables are therefore read with `pread`, where a bad sector is an error that quarantines the table. Each
 * miss of the block cache then needs a system call. A table is verified and mapped once readers have read as many bytes
 * from it as it holds, which at most doubles the bytes read. The other tables wait for the regular scrub, because
 * verifying a terabyte at the start would take over four hours.
 */
import { assert } from "../../base/assert.ts";
import { pooledCopy } from "../../base/collections/byte-pool.ts";
import { DecodeError } from "../../base/encoding/byte-reader.ts";
import { EMPTY_BYTES } from "../../base/bytes.ts";
import { attempt, CorruptionError } from "../../base/errors.ts";
import { BlockCursor, searchBlock } from "../../kernels/block-kernels.ts";
import { bloomMayContain } from "../../kernels/kernels.ts";
import { type Disk, DiskError, type DiskFile } from "../../ports/disk.ts";
import type { BlobReader } from "../blobs/blob-reader.ts";
import { type BlobReference, decodeReference } from "../blobs/blob.ts";
import {
  BLOB_ENTRY,
  type EntryKind,
  type EntryLookup,
  PUT_ENTRY,
} from "../iterators/entry-iterator.ts";
import type { BlockCache } from "./block-cache.ts";
import { isLargeBlock, stubOf } from "./block-stub.ts";
import { type Compression, UNCOMPRESSED } from "./compression.ts";
import type { PrefixFilter } from "./prefix-filter.ts";
import { isSectionIntact, TRAILER_BYTES } from "./section.ts";
import { runOf, SparseIndex } from "./sparse-index.ts";
import { damagedSection, type FileRange, TableFile, unpackBlock } from "./table-file.ts";
import type { TableMetadata } from "./table-metadata.ts";
import type { CacheProbe } from "../cold/cache-probe.ts";

/** `map`: uncompressed blocks are served from the page cache. `read`: every block by `pread`, for unverified files. */
export type ReadMode = "map" | "read";

export interface TableOptions {
  /** `scan` is `read` for a job that only iterates forwards: it reads ahead, and loads no Bloom filter. */
  readonly mode: ReadMode | "scan";
  readonly cache: BlockCache;
  readonly compression: Compression;
  readonly blobs: BlobReader;
}

/** Tells whether a range of a file can be read without waiting for the disk. */
export type IsCached = (file: DiskFile, offset: number, length: number) => boolean;

/** The verified, uncompressed content of a block is `bytes[start, end)`. */
export class LoadedBlock {
  bytes: Uint8Array = EMPTY_BYTES;
  start = 0;
  end = 0;
  /** The block as its file has it; only in mode `scan`. */
  section: Uint8Array = EMPTY_BYTES;

  set(bytes: Uint8Array, start = 0, end: number = bytes.length): void {
    this.bytes = bytes;
    this.start = start;
    this.end = end;
  }
}

/** Lookups are synchronous, so all tables share the block and the cursor of the current one. */
const searched = new LoadedBlock();
const cursor = new BlockCursor();

/** A map or a large block must not stay alive until the next lookup. */
function endLookup(): void {
  searched.bytes = EMPTY_BYTES;
  cursor.bytes = EMPTY_BYTES;
}

export class Table {
  readonly metadata: TableMetadata;
  /**
   * Bloom filter or run directory did not verify. The table serves reads correctly, but slowly, until it is rewritten.
   */
  readonly needsRewrite: boolean;
  readonly index: SparseIndex;
  /** Unix ms. */
  readonly createdMs: number;
  /** Bytes of blocks that were read by `pread`. */
  unmappedBytesRead = 0;
  /** Set between `denyMap` and `allowMap`. */
  isMapDenied = false;
  /** Empty if the table has no prefix filter. */
  readonly prefixFilterRange: FileRange;
  /** Set by `loadPrefixFilter`. */
  prefixFilter: PrefixFilter | undefined = undefined;
  private readonly disk: Disk;
  private readonly tableFile: TableFile;
  private readonly salt: number;
  private readonly bloom: Uint8Array;
  private readonly cache: BlockCache;
  private readonly cacheKey: number;
  private readonly compression: Compression;
  readonly blobs: BlobReader;
  /** Empty while blocks are read by `pread`. */
  private map: Uint8Array = EMPTY_BYTES;
  /** `switchToMap` was called, so the file is trusted not to raise SIGBUS. */
  private isMapWanted = false;
  private readonly isScanned: boolean;
  private isOpen = true;

  private constructor(
    disk: Disk,
    tableFile: TableFile,
    metadata: TableMetadata,
    options: TableOptions,
  ) {
    this.disk = disk;
    this.tableFile = tableFile;
    this.metadata = metadata;
    this.salt = tableFile.salt;
    this.cache = options.cache;
    this.cacheKey = options.cache.tableKey();
    this.compression = options.compression;
    this.blobs = options.blobs;
    const stored = attempt(CorruptionError, () => tableFile.readDirectory());
    this.index = new SparseIndex(tableFile, stored ?? tableFile.deriveDirectory(), options.cache);
    this.createdMs = tableFile.readProperties().createdMs;
    this.prefixFilterRange = tableFile.prefixFilterRange;
    this.isScanned = options.mode === "scan";
    const bloom = this.isScanned
      ? EMPTY_BYTES
      : attempt(CorruptionError, () => tableFile.readBloomFilter());
    const hasLostDirectory = stored === undefined && tableFile.footer.directoryBytes > 0;
    this.needsRewrite = bloom === undefined || hasLostDirectory;
    this.bloom = bloom ?? EMPTY_BYTES;
  }

  /**
   * Opens the table that `metadata` describes. Throws `CorruptionError`, `HutchError` `data-refused`, or `DiskError`.
   */
  static open(disk: Disk, metadata: TableMetadata, options: TableOptions): Table {
    const tableFile = TableFile.open(disk, metadata);
    try {
      const table = new Table(disk, tableFile, metadata, options);
      if (options.mode === "map") table.switchToMap();
      return table;
    } catch (thrown) {
      tableFile.close();
      throw thrown;
    }
  }

  get isMapped(): boolean {
    return this.map.length > 0;
  }

  /**
   * Serves uncompressed blocks from a map from now on; iterators and views on blocks stay valid. If the file cannot be
   * mapped (a read-only file system), or its map is denied, reading goes on: `isMapped` tells.
   */
  switchToMap(): void {
    assert(this.isOpen, "the table is open");
    this.isMapWanted = true;
    if (this.isMapped || this.isMapDenied) return;
    // The size once more, right before the map: reading a map past the end of its file is SIGBUS.
    if (this.disk.sizeOf(this.tableFile.path) !== this.metadata.fileBytes)
      throw new CorruptionError(
        `Cannot map table "${this.tableFile.path}": its size has changed`,
        this.tableFile.path,
        -1,
      );
    this.map = attempt(DiskError, () => this.disk.map(this.tableFile.path)) ?? EMPTY_BYTES;
    this.index.map = this.map;
  }

  /**
   * Reads by `pread` until `allowMap`. Iterators and views on blocks stay valid. The map ends with the first garbage
   * collection after the last of those views.
   */
  denyMap(): void {
    this.isMapDenied = true;
    if (this.isMapped) this.dropMap();
  }

  /** A table that has not been verified since an unclean stop still waits for `switchToMap`. */
  allowMap(): void {
    this.isMapDenied = false;
    // A file whose size has changed stays without a map, and the read or scrub that meets the damage reports it.
    if (this.isMapWanted) attempt(CorruptionError, () => this.switchToMap());
  }

  private dropMap(): void {
    this.map = EMPTY_BYTES;
    this.index.dropMap();
  }

  get file(): DiskFile {
    return this.tableFile.file;
  }

  /** Throws `CorruptionError` or `DiskError`. */
  loadPrefixFilter(): void {
    assert(this.isOpen, "the table is open");
    this.prefixFilter = this.tableFile.readPrefixFilter();
  }

  /** False only if the table has no entry of the key with these hash words. Reads nothing. */
  mayContain(h0: number, h1: number, h2: number, h3: number): boolean {
    return bloomMayContain(this.bloom, h0, h1, h2, h3);
  }

  /** Can the run's piece of the index be searched without waiting for the disk? True for -1, which is no run. */
  isRunCached(run: number, isCached: IsCached): boolean {
    return run < 0 || this.isRangeCached(this.index.indexPieceOf(run), isCached);
  }

  /** Checks the block's piece of the index, and then the block. Throws `CorruptionError`. */
  isBlockCached(block: number, isCached: IsCached): boolean {
    return this.isRunCached(runOf(block), isCached) && this.isDataCached(block, isCached);
  }

  isRangeCached({ offset, length }: FileRange, isCached: IsCached): boolean {
    return length === 0 || isCached(this.tableFile.file, offset, length);
  }

  /** Requires that the block's piece of the index is cached. */
  isDataCached(block: number, isCached: IsCached): boolean {
    const offset = this.index.blockOffset(block);
    return isCached(this.tableFile.file, offset, this.index.blockEnd(block) - offset);
  }

  /**
   * Looks `key` up; `h0..h3` are its hash words. True: `result` describes the entry, which may be a delete.
   * False: the table has no entry of that key. Throws `CorruptionError` where it cannot tell.
   *
   * With a `probe`, the lookup ends before bytes that the page cache lacks: the piece of the index, the block or the
   * blob. It then returns true, and `result` is void. It reads no blob, but leaves a `result` of the kind `BLOB_ENTRY`.
   */
  get(
    key: Uint8Array,
    h0: number,
    h1: number,
    h2: number,
    h3: number,
    result: EntryLookup,
    probe?: CacheProbe,
  ): boolean {
    if (!bloomMayContain(this.bloom, h0, h1, h2, h3)) return false;
    const run = this.index.directory.runs.find(key);
    if (run < 0) return false;
    if (probe !== undefined && this.isIndexCold(run, probe)) return true;
    const blockIndex = this.index.findIn(run, key);
    const isInHeap = this.cache.find(this.cacheKey, blockIndex);
    if (probe !== undefined && !isInHeap && !this.isDataCached(blockIndex, probe.isCached))
      return true;
    const isFound = this.search(blockIndex, isInHeap, key);
    if (isFound) this.takeEntry(blockIndex, result, probe);
    endLookup();
    return isFound;
  }

  private isIndexCold(run: number, probe: CacheProbe): boolean {
    if (this.isRunCached(run, probe.isCached)) return false;
    const { file, footer } = this.tableFile;
    const index = { offset: footer.indexOffset, length: footer.indexBytes };
    probe.prefetchIndexAround(file, index, this.index.indexPieceOf(run).offset);
    return true;
  }

  /**
   * Returns true if the cursor is on `key`. It may then point into the block cache.
   *
   * @param isInHeap the block cache has just found the block
   */
  private search(blockIndex: number, isInHeap: boolean, key: Uint8Array): boolean {
    assert(this.isOpen, "the table is open");
    const { cache, cacheKey } = this;
    const { ring } = cache.slabs;
    if (isInHeap) searched.set(ring.bytes, ring.start, ring.end);
    else {
      this.readBlock(blockIndex, searched);
      if (searched.bytes !== this.map) cache.add(cacheKey, blockIndex, searched.bytes);
    }
    try {
      return searchBlock(searched.bytes, searched.start, searched.end, key, cursor) && cursor.exact;
    } catch (thrown) {
      throw this.blockError(blockIndex, thrown);
    }
  }

  private takeEntry(blockIndex: number, result: EntryLookup, probe?: CacheProbe): void {
    result.sequence = cursor.sequence;
    // Only kinds 0, 1 and 2 are ever written, and the block has passed its checksum.
    result.kind = cursor.kind as EntryKind;
    result.isLasting = cursor.kind === BLOB_ENTRY;
    if (cursor.kind === BLOB_ENTRY) return this.followReference(blockIndex, result, probe);
    const { bytes, valueStart, valueEnd } = cursor;
    const isInCache = bytes === this.cache.slabs.ring.bytes;
    result.valueBytes = isInCache ? pooledCopy(bytes.subarray(valueStart, valueEnd)) : bytes;
    result.valueStart = isInCache ? 0 : valueStart;
    result.valueEnd = result.valueStart + valueEnd - valueStart;
  }

  private referenceIn(blockIndex: number): BlobReference {
    const { bytes, valueStart, valueEnd } = cursor;
    return this.decoding(blockIndex, () => decodeReference(bytes, valueStart, valueEnd));
  }

  private followReference(blockIndex: number, result: EntryLookup, probe?: CacheProbe): void {
    const reference = this.referenceIn(blockIndex);
    const { isForSize } = result;
    if (probe !== undefined && !isForSize) return void this.blobs.isCached(reference, probe);
    result.kind = PUT_ENTRY;
    if (!isForSize) result.valueBytes = this.blobs.get(reference);
    result.valueStart = 0;
    result.valueEnd = reference.valueBytes;
  }

  /** Runs `decode` on the loaded block `index`, and reports a decoding error as corruption. */
  decoding<T>(index: number, decode: () => T): T {
    try {
      return decode();
    } catch (thrown) {
      throw this.blockError(index, thrown);
    }
  }

  /** Releases the descriptor and the map. No lookup or iterator may be used afterwards; views on blocks stay valid. */
  close(): void {
    if (!this.isOpen) return;
    this.isOpen = false;
    this.prefixFilter = undefined;
    this.dropMap();
    this.tableFile.close();
  }

  /** Loads block `index` for an iterator: it stays valid, and does not enter the block cache. */
  loadBlock(index: number, block: LoadedBlock): void {
    assert(this.isOpen, "the table is open");
    const cached = this.cache.get(this.cacheKey, index);
    if (cached === undefined) this.readBlock(index, block);
    else block.set(cached);
  }

  /** Like `loadBlock`, for a search that needs only keys, so a large block's stub suffices. Returns true for a stub. */
  loadKeys(index: number, block: LoadedBlock): boolean {
    const { cache, cacheKey, compression } = this;
    const offset = this.index.blockOffset(index);
    const end = this.index.blockEnd(index);
    if (this.isScanned || (this.isMapped && !isLargeBlock(this.map, offset, end))) {
      this.loadBlock(index, block);
      return false;
    }
    let stub = cache.getStub(cacheKey, index);
    let content = stub ?? cache.get(cacheKey, index);
    if (content === undefined) {
      const section = this.readSection(offset, end);
      stub = stubOf(section, compression);
      if (stub !== undefined) cache.addStub(cacheKey, index, stub);
      content = stub ?? unpackBlock(section, compression, this.tableFile.path, offset);
    }
    block.set(content);
    return stub !== undefined;
  }

  /** Loads block `index` past the block cache: as a range of the map, or as an array of its own. */
  private readBlock(index: number, block: LoadedBlock): void {
    const offset = this.index.blockOffset(index);
    const end = this.index.blockEnd(index);
    const { map, compression } = this;
    const { path } = this.tableFile;
    if (!this.isMapped) {
      const section = this.readSection(offset, end);
      if (this.isScanned) block.section = section;
      return block.set(unpackBlock(section, compression, path, offset));
    }
    this.expectIntact(offset, end);
    if (map[end - TRAILER_BYTES] === UNCOMPRESSED) block.set(map, offset, end - TRAILER_BYTES);
    else block.set(unpackBlock(map, compression, path, offset, offset, end));
  }

  /** The error to throw for a failure in block `index`. A `DecodeError` is corruption. */
  blockError(index: number, thrown: unknown): unknown {
    if (!(thrown instanceof DecodeError)) return thrown;
    return damagedSection(this.tableFile.path, this.index.blockOffset(index), thrown);
  }

  /** The section at `[offset, end)` of the file, verified. */
  private readSection(offset: number, end: number): Uint8Array {
    if (this.isScanned) return this.tableFile.readSectionAhead(offset, end - offset);
    if (!this.isMapped) {
      this.unmappedBytesRead += end - offset;
      return this.tableFile.readSection(offset, end - offset);
    }
    this.expectIntact(offset, end);
    return this.map.subarray(offset, end);
  }

  private expectIntact(offset: number, end: number): void {
    if (!isSectionIntact(this.map, offset, end, this.salt, offset))
      throw damagedSection(this.tableFile.path, offset);
  }
}
