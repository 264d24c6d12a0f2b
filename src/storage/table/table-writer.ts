/**
 * Writes one SSTable, key by key: data blocks as they fill up, then the other sections and the footer. Large values go
 * into a blob beside it. Table and blob are durable under their names before `finish` returns the metadata for the
 * manifest (`file-writer.ts`). After any error the writer is unusable: call `abandon`.
 *
 * A block is closed before the entry that would take it past `blockBytes`, so a large value gets a block to itself and
 * does not make its small neighbours expensive to read.
 */
import { assert } from "../../base/assert.ts";
import { ByteWriter } from "../../base/encoding/byte-writer.ts";
import { compareRanges, equalBytes } from "../../base/bytes.ts";
import { BlockBuilder } from "../../kernels/block-kernels.ts";
import { bloomAdd, bloomBytesFor, hashKey } from "../../kernels/kernels.ts";
import type { Disk } from "../../ports/disk.ts";
import { type BlobReference, BlobWriter, decodeReference, encodeReference } from "../blobs/blob.ts";
import { fileName } from "../file-names.ts";
import { FileWriter } from "../file-writer.ts";
import {
  BLOB_ENTRY,
  DELETE_ENTRY,
  type EntryKind,
  PUT_ENTRY,
} from "../iterators/entry-iterator.ts";
import { BlockIndex, BlockIndexWriter } from "./block-index.ts";
import { alwaysDue, BlockSummaryWriter, type DueOf } from "./block-summary.ts";
import {
  BLOCK_BYTES_MAX,
  type Compression,
  compressContent,
  UNCOMPRESSED,
  ZSTD,
} from "./compression.ts";
import { encodeFooter, FOOTER_BYTES, TABLE_FORMAT_VERSION } from "./footer.ts";
import { PrefixFilterWriter } from "./prefix-filter.ts";
import { encodeRunDirectory, indexPiecesOf } from "./run-directory.ts";
import { endSection, tableSalt, TRAILER_BYTES } from "./section.ts";
import type { TableMetadata } from "./table-metadata.ts";
import { encodeProperties, type TableOrigin } from "./table-properties.ts";

export interface TableWriterOptions {
  /** Content of a data block before compression; 2 KiB. Larger: smaller files, slower point reads. */
  readonly blockBytes: number;
  /**
   * Used for blocks that shrink by an eighth. `undefined` stores all blocks uncompressed, which a map serves fastest.
   */
  readonly compression: Compression | undefined;
  readonly origin: TableOrigin;
  /** Unix time, stored in the properties. */
  readonly createdMs: number;
  /** Values of at least this length are stored in a blob. */
  readonly blobValueBytes: number;
  /** For the block summaries. */
  readonly dueOf: DueOf;
}

export const TABLE_WRITER_DEFAULTS: TableWriterOptions = {
  blockBytes: 2048,
  compression: undefined,
  origin: "flush",
  createdMs: 0,
  blobValueBytes: Infinity,
  dueOf: alwaysDue,
};

/** Appends are collected to about this much: a system call per block would cost more than the block. */
const APPEND_BYTES = 256 * 1024;
/** Key and value; leaves room for what a block adds to its only entry. */
const ENTRY_BYTES_MAX = BLOCK_BYTES_MAX - 64;
const PROPERTIES_BYTES_ESTIMATE = 128;
const HASH_WORDS = 4;

/** A verified block of another table. */
export interface OriginalBlock {
  readonly content: Uint8Array;
  /** With its trailer. */
  readonly section: Uint8Array;
}

export class TableWriter {
  private readonly disk: Disk;
  private readonly id: number;
  private readonly options: TableWriterOptions;
  private readonly file: FileWriter;
  private readonly salt: number;
  private readonly block = new BlockBuilder();
  private readonly index = new BlockIndexWriter();
  private readonly summaries = new BlockSummaryWriter();
  private readonly output = new ByteWriter(2 * APPEND_BYTES);
  /** The stored checksums of all sections so far, for the whole-file checksum. */
  private readonly checksums = new ByteWriter(4096);
  private readonly keyHash = new Uint32Array(HASH_WORDS);
  private hashes = new Uint32Array(1024 * HASH_WORDS);
  /** Created for the first large value. */
  private blob: BlobWriter | undefined;
  private readonly blobBytes = new Map<number, number>();
  private contentBytes = 0;
  private deletionCount = 0;
  private smallestKey: Uint8Array | undefined;
  private smallestSequence = Number.MAX_SAFE_INTEGER;
  private largestSequence = 0;
  private lastKey = new Uint8Array(256);
  private lastKeyLength = 0;
  /** The block that begins with the next entry, and the one that began with the first entry of the open block. */
  private offered: OriginalBlock | undefined;
  private original: OriginalBlock | undefined;
  private isFinished = false;
  readonly #prefixes = new PrefixFilterWriter();
  entryCount = 0;

  constructor(disk: Disk, id: number, options: Partial<TableWriterOptions> = {}) {
    this.disk = disk;
    this.id = id;
    this.options = { ...TABLE_WRITER_DEFAULTS, ...options };
    this.salt = tableSalt(id);
    this.file = new FileWriter(disk, fileName("table", id));
  }

  /** About the size that the table's file would have if it were finished now. */
  get fileBytes(): number {
    return (
      this.writtenBytes +
      this.block.sizeBytes +
      this.index.bytes +
      this.summaries.bytes +
      bloomBytesFor(this.entryCount) +
      this.#prefixes.bytes +
      4 * TRAILER_BYTES +
      PROPERTIES_BYTES_ESTIMATE +
      FOOTER_BYTES
    );
  }

  /** The size of the table's own blob. */
  get ownBlobBytes(): number {
    return this.blob?.bytes ?? 0;
  }

  /** Sections handed to the file or waiting in `output`. */
  private get writtenBytes(): number {
    return this.file.bytes + this.output.length;
  }

  /**
   * Adds an entry of up to 80 MiB; keys ascend strictly. Bytes are copied. Of kind `BLOB_ENTRY` the value is a
   * reference. Throws `DiskError`.
   */
  add(
    keyBytes: Uint8Array,
    keyStart: number,
    keyEnd: number,
    kind: EntryKind,
    sequence: number,
    valueBytes: Uint8Array,
    valueStart: number,
    valueEnd: number,
  ): void {
    if (kind === BLOB_ENTRY) {
      const reference = decodeReference(valueBytes, valueStart, valueEnd);
      return this.addReference(keyBytes, keyStart, keyEnd, sequence, reference);
    }
    const dueMs =
      kind === PUT_ENTRY && true
        ? this.options.dueOf(keyBytes, keyStart, keyEnd, valueBytes, valueStart, valueEnd)
        : Infinity;
    if (kind === PUT_ENTRY && valueEnd - valueStart >= this.options.blobValueBytes) {
      this.blob ??= new BlobWriter(this.disk, this.id, this.options.compression);
      const reference = this.blob.add(valueBytes.subarray(valueStart, valueEnd));
      return this.addReference(keyBytes, keyStart, keyEnd, sequence, { ...reference, dueMs });
    }
    this.addEntry(keyBytes, keyStart, keyEnd, kind, sequence, valueBytes, valueStart, valueEnd);
    this.summaries.add(this.keyHash[2]!, sequence, dueMs);
  }

  /**
   * The next entry is the first of this block. A block that comes out equal to it keeps its compressed bytes.
   *
   * @param isAligned the open block ends here, even if it has room
   */
  offer(block: OriginalBlock, isAligned: boolean): void {
    if (block.section.at(-TRAILER_BYTES) !== ZSTD) return;
    const isWorthKeeping = 2 * block.content.length > this.options.blockBytes;
    if (isAligned && isWorthKeeping && this.block.count > 0) this.endBlock();
    this.offered = block;
  }

  /** Adds an entry whose value already lies in a blob. A reference without a due time counts as always due. */
  addReference(
    keyBytes: Uint8Array,
    keyStart: number,
    keyEnd: number,
    sequence: number,
    reference: BlobReference,
  ): void {
    const { blobId, sectionBytes, dueMs = 0 } = reference;
    const bytes = encodeReference(reference);
    this.addEntry(keyBytes, keyStart, keyEnd, BLOB_ENTRY, sequence, bytes, 0, bytes.length);
    this.summaries.add(this.keyHash[2]!, sequence, dueMs);
    this.blobBytes.set(blobId, (this.blobBytes.get(blobId) ?? 0) + sectionBytes);
  }

  /** Leaves the key's hash in `keyHash`. */
  private addEntry(
    keyBytes: Uint8Array,
    keyStart: number,
    keyEnd: number,
    kind: EntryKind,
    sequence: number,
    valueBytes: Uint8Array,
    valueStart: number,
    valueEnd: number,
  ): void {
    this.expectAscending(keyBytes, keyStart, keyEnd);
    const entryBytes = keyEnd - keyStart + (valueEnd - valueStart);
    assert(entryBytes <= ENTRY_BYTES_MAX, "an entry fits into a block");
    if (this.block.count > 0 && this.block.sizeBytes + entryBytes > this.options.blockBytes)
      this.endBlock();
    if (this.block.count === 0) {
      this.index.begin(keyBytes, keyStart, keyEnd - keyStart, this.lastKey, this.lastKeyLength);
      this.original = this.offered;
    }
    this.offered = undefined;
    this.block.add(keyBytes, keyStart, keyEnd, kind, sequence, valueBytes, valueStart, valueEnd);
    this.rememberHash(keyBytes, keyStart, keyEnd);
    this.#prefixes.add(keyBytes, keyStart, keyEnd, this.#sharedBytes(keyBytes, keyStart, keyEnd));
    this.rememberKey(keyBytes, keyStart, keyEnd);
    if (sequence < this.smallestSequence) this.smallestSequence = sequence;
    if (sequence > this.largestSequence) this.largestSequence = sequence;
    if (kind === DELETE_ENTRY) this.deletionCount++;
    this.entryCount++;
  }

  /**
   * Writes the rest and makes the table durable under its name. Requires at least one entry. Throws `DiskError`; after
   * a failed sync nothing is known about the file, and only `abandon` may be called.
   */
  finish(): TableMetadata {
    assert(!this.isFinished && this.entryCount > 0, "a table is finished once, with entries");
    if (this.block.count > 0) this.endBlock();
    const { checksum, fileBytes } = this.writeTail();
    this.append();
    this.blob?.finish();
    this.file.finish();
    this.disk.syncDirectory("");
    this.isFinished = true;
    return this.metadata(fileBytes, checksum);
  }

  /** Removes what was written, as far as the disk allows. Does nothing after `finish`. */
  abandon(): void {
    if (this.isFinished) return;
    this.isFinished = true;
    this.blob?.abandon();
    this.file.abandon();
  }

  private expectAscending(keyBytes: Uint8Array, keyStart: number, keyEnd: number): void {
    const { lastKey, lastKeyLength } = this;
    assert(
      this.entryCount === 0 ||
        compareRanges(lastKey, 0, lastKeyLength, keyBytes, keyStart, keyEnd) < 0,
      "keys of a table ascend strictly",
    );
  }

  private rememberHash(keyBytes: Uint8Array, keyStart: number, keyEnd: number): void {
    const { keyHash } = this;
    hashKey(keyBytes, keyStart, keyEnd, keyHash);
    const at = this.entryCount * HASH_WORDS;
    if (at === this.hashes.length) {
      const larger = new Uint32Array(at * 2);
      larger.set(this.hashes);
      this.hashes = larger;
    }
    this.hashes[at] = keyHash[0]!;
    this.hashes[at + 1] = keyHash[1]!;
    this.hashes[at + 2] = keyHash[2]!;
    this.hashes[at + 3] = keyHash[3]!;
  }

  /** The length of the common prefix with the key before. */
  #sharedBytes(keyBytes: Uint8Array, keyStart: number, keyEnd: number): number {
    const { lastKey } = this;
    const length = Math.min(this.lastKeyLength, keyEnd - keyStart);
    let shared = 0;
    while (shared < length && lastKey[shared] === keyBytes[keyStart + shared]) shared++;
    return shared;
  }

  private rememberKey(keyBytes: Uint8Array, keyStart: number, keyEnd: number): void {
    const length = keyEnd - keyStart;
    if (this.entryCount === 0) this.smallestKey = keyBytes.slice(keyStart, keyEnd);
    if (length > this.lastKey.length) this.lastKey = new Uint8Array(length * 2);
    const { lastKey } = this;
    for (let at = 0; at < length; at++) lastKey[at] = keyBytes[keyStart + at]!;
    this.lastKeyLength = length;
  }

  private endBlock(): void {
    const content = this.block.finish();
    const packed = this.pack(content);
    const bytes =
      packed === undefined
        ? this.writeSection(content, UNCOMPRESSED)
        : this.writeSection(packed, ZSTD);
    this.index.end(bytes);
    this.summaries.endBlock();
    this.contentBytes += content.length;
    this.block.reset();
    if (this.output.length >= APPEND_BYTES) this.append();
  }

  private pack(content: Uint8Array): Uint8Array | undefined {
    const { original } = this;
    const { compression } = this.options;
    if (original !== undefined && equalBytes(original.content, content))
      return original.section.subarray(0, -TRAILER_BYTES);
    return compression === undefined ? undefined : compressContent(compression, content);
  }

  /** Puts a section with its trailer into the output; returns its length. */
  private writeSection(content: Uint8Array, type: number): number {
    const { output } = this;
    const offset = this.writtenBytes;
    const start = output.length;
    output.raw(content);
    const checksum = endSection(output, start, type, this.salt, offset);
    this.checksums.u32(checksum);
    return output.length - start;
  }

  private writeTail(): { checksum: number; fileBytes: number } {
    const indexOffset = this.writtenBytes;
    const index = BlockIndex.decode(this.index.content(), this.index.blockCount, indexOffset);
    const pieces = indexPiecesOf(index, this.summaries !== undefined);
    const content = new ByteWriter(this.index.bytes);
    for (const piece of pieces) content.raw(piece);
    const indexBytes = this.writeSection(content.view(), UNCOMPRESSED);
    const keyFilterBytes = this.writeSection(this.bloomFilter(), UNCOMPRESSED);
    const prefixFilterBytes = this.writeSection(this.#prefixes.content(), UNCOMPRESSED);
    const bloomBytes = keyFilterBytes + prefixFilterBytes;
    const propertiesBytes = this.writeSection(this.properties(prefixFilterBytes), UNCOMPRESSED);
    const directoryBytes = this.writeSummaries(index, pieces);
    const fileBytes = this.writtenBytes + FOOTER_BYTES;
    const { id: tableId, checksums } = this;
    const { blockCount } = this.index;
    const usesBlobs = this.blobBytes.size > 0;
    const sections = { blockCount, indexOffset, indexBytes, bloomBytes, propertiesBytes };
    const { bytes, checksum } = encodeFooter(
      { version: TABLE_FORMAT_VERSION, tableId, fileBytes, usesBlobs, directoryBytes, ...sections },
      checksums.view(),
    );
    this.output.raw(bytes);
    return { checksum, fileBytes };
  }

  /** Writes the block summaries and the run directory; returns the bytes of the directory. */
  private writeSummaries(index: BlockIndex, pieces: readonly Uint8Array[]): number {
    const summaries = this.summaries.content();
    this.writeSection(summaries, UNCOMPRESSED);
    return this.writeSection(encodeRunDirectory(index, pieces, summaries), UNCOMPRESSED);
  }

  private bloomFilter(): Uint8Array {
    const filter = new Uint8Array(bloomBytesFor(this.entryCount));
    const { hashes } = this;
    const end = this.entryCount * HASH_WORDS;
    for (let at = 0; at < end; at += HASH_WORDS)
      bloomAdd(filter, hashes[at]!, hashes[at + 1]!, hashes[at + 2]!, hashes[at + 3]!);
    return filter;
  }

  private properties(prefixFilterBytes: number): Uint8Array {
    const { contentBytes } = this;
    const { origin, createdMs } = this.options;
    return encodeProperties({
      ...this.metadata(0, 0),
      origin,
      contentBytes,
      createdMs,
      prefixFilterBytes,
    });
  }

  private metadata(fileBytes: number, checksum: number): TableMetadata {
    return {
      id: this.id,
      version: TABLE_FORMAT_VERSION,
      fileBytes,
      entryCount: this.entryCount,
      deletionCount: this.deletionCount,
      smallestKey: this.smallestKey!,
      largestKey: this.lastKey.slice(0, this.lastKeyLength),
      smallestSequence: this.smallestSequence,
      largestSequence: this.largestSequence,
      checksum,
      blobs: [...this.blobBytes].map(([id, bytes]) => ({ id, bytes })).sort((a, b) => a.id - b.id),
    };
  }

  private append(): void {
    this.file.append(this.output.view());
    this.output.reset();
  }
}
