/**
 * An open SSTable file below the level of keys: footer and verified sections, always by `pread`, so that a bad sector
 * is an exception and not a signal. Data that is unreadable or does not verify is a `CorruptionError` that names file
 * and offset. Errors that say nothing about the data (no descriptors, no permission) stay `DiskError`.
 */
import { DecodeError } from "../../base/encoding/byte-reader.ts";
import { EMPTY_BYTES } from "../../base/bytes.ts";
import { attempt, CorruptionError } from "../../base/errors.ts";
import { type Disk, DiskError, type DiskFile } from "../../ports/disk.ts";
import { fileName } from "../file-names.ts";
import { BlockIndex, joinPieces } from "./block-index.ts";
import {
  bloomOffset,
  decodeFooter,
  directoryOffset,
  type Footer,
  FOOTER_BYTES,
  PREFIX_FILTER_VERSION,
  propertiesOffset,
  summariesBytes,
  SUMMARY_VERSION,
} from "./footer.ts";
import { type Compression, decompressContent, UNCOMPRESSED, ZSTD } from "./compression.ts";
import { PrefixFilter } from "./prefix-filter.ts";
import {
  encodeRunDirectory,
  indexPiecesOf,
  RUN_BLOCKS,
  RunDirectory,
  type TableExtent,
} from "./run-directory.ts";
import { isSectionIntact, tableSalt, TRAILER_BYTES } from "./section.ts";
import type { TableMetadata } from "./table-metadata.ts";
import { decodeProperties, type TableProperties } from "./table-properties.ts";

/** A system call for each block would take a fifth of a compaction's time. */
const AHEAD_BYTES = 256 * 1024;

/** A range of the table's file. */
export interface FileRange {
  readonly offset: number;
  readonly length: number;
}

export class TableFile {
  readonly file: DiskFile;
  readonly footer: Footer;
  readonly footerBytes: Uint8Array;
  readonly salt: number;
  /** The bytes from `aheadOffset` on that `readSectionAhead` has read last, and not verified. */
  private ahead: Uint8Array = EMPTY_BYTES;
  private aheadOffset = 0;
  #prefixFilterRange: FileRange | undefined = undefined;

  private constructor(file: DiskFile, footer: Footer, footerBytes: Uint8Array) {
    this.file = file;
    this.footer = footer;
    this.footerBytes = footerBytes;
    this.salt = tableSalt(footer.tableId);
  }

  /** Opens table `metadata.id`, which must be the very file that the manifest means: length, id and checksum. */
  static open(disk: Disk, metadata: TableMetadata): TableFile {
    const path = fileName("table", metadata.id);
    const size = reading(path, -1, () => disk.sizeOf(path));
    if (size !== metadata.fileBytes)
      throw new CorruptionError(
        `Cannot open table "${path}": ${size < 0 ? "no such file" : `${size} bytes`}, ` +
          `expected ${metadata.fileBytes} bytes`,
        path,
        -1,
      );
    const opened = TableFile.openPath(disk, path, metadata.id);
    if (opened.footer.checksum === metadata.checksum) return opened;
    opened.close();
    throw new CorruptionError(
      `Cannot open table "${path}": checksum ${opened.footer.checksum}, expected ${metadata.checksum}`,
      path,
      -1,
    );
  }

  /** Opens the table at `path` with nothing to compare it with but its id, where that is known (>= 0). */
  static openPath(disk: Disk, path: string, expectedId: number): TableFile {
    const file = reading(path, -1, () => disk.open(path, "read"));
    try {
      const size = reading(path, -1, () => file.size());
      const bytes = readBytes(file, Math.max(0, size - FOOTER_BYTES), Math.min(size, FOOTER_BYTES));
      const footer = decodeFooter(bytes, path, size);
      if (expectedId >= 0 && footer.tableId !== expectedId)
        throw new CorruptionError(
          `Cannot open table "${path}": it is table ${footer.tableId}, expected ${expectedId}`,
          path,
          size - FOOTER_BYTES,
        );
      return new TableFile(file, footer, bytes);
    } catch (thrown) {
      closeQuietly(file);
      throw thrown;
    }
  }

  get path(): string {
    return this.file.path;
  }

  /** The pieces of the index name the common prefix of their separators once. */
  get hasPrefixes(): boolean {
    return this.footer.version >= SUMMARY_VERSION;
  }

  close(): void {
    closeQuietly(this.file);
  }

  /** The `length` bytes of the section at `offset`, trailer included, verified. */
  readSection(offset: number, length: number): Uint8Array {
    const bytes = readBytes(this.file, offset, length);
    if (!isSectionIntact(bytes, 0, length, this.salt, offset))
      throw damagedSection(this.path, offset);
    return bytes;
  }

  /** As `readSection`, for a data block whose successors are read next. */
  readSectionAhead(offset: number, length: number): Uint8Array {
    if (offset < this.aheadOffset || offset + length > this.aheadOffset + this.ahead.length) {
      // The piece doubles, because a reader of a short range needs few blocks of the upper levels.
      const wanted = Math.min(2 * this.ahead.length, AHEAD_BYTES, this.footer.indexOffset - offset);
      this.ahead = readBytes(this.file, offset, Math.max(length, wanted));
      this.aheadOffset = offset;
    }
    const start = offset - this.aheadOffset;
    if (!isSectionIntact(this.ahead, start, start + length, this.salt, offset))
      throw damagedSection(this.path, offset);
    return this.ahead.subarray(start, start + length);
  }

  /** The uncompressed content of the block at `[offset, end)`, verified. */
  readBlock(offset: number, end: number, compression: Compression): Uint8Array {
    const section = this.readSection(offset, end - offset);
    return unpackBlock(section, compression, this.path, offset);
  }

  readIndex(): BlockIndex {
    const { indexOffset, indexBytes, blockCount } = this.footer;
    const content = this.readContent(indexOffset, indexBytes);
    return this.decoding(indexOffset, () => {
      const whole = this.hasPrefixes ? joinPieces(content, RUN_BLOCKS) : content;
      return BlockIndex.decode(whole, blockCount, indexOffset);
    });
  }

  /** The run directory that the table stores; `undefined` in version 1. */
  readDirectory(): RunDirectory | undefined {
    const { footer } = this;
    if (footer.directoryBytes === 0) return undefined;
    const offset = directoryOffset(footer);
    const content = this.readContent(offset, footer.directoryBytes);
    const extent = this.extent(summariesBytes(footer) - TRAILER_BYTES);
    return this.decoding(offset, () => new RunDirectory(content, extent));
  }

  /** A run directory without summaries, computed from the whole index. */
  deriveDirectory(): RunDirectory {
    const index = this.readIndex();
    const pieces = indexPiecesOf(index, this.hasPrefixes);
    return new RunDirectory(encodeRunDirectory(index, pieces, EMPTY_BYTES), this.extent(0));
  }

  private extent(summaryBytes: number): TableExtent {
    const { blockCount, indexOffset, indexBytes } = this.footer;
    return {
      blockCount,
      dataBytes: indexOffset,
      indexBytes: indexBytes - TRAILER_BYTES,
      summaryBytes,
    };
  }

  readBloomFilter(): Uint8Array {
    const offset = bloomOffset(this.footer);
    return this.readContent(offset, this.prefixFilterRange.offset - offset);
  }

  /** Its section follows that of the Bloom filter, and is empty before version 3. Throws `CorruptionError`. */
  get prefixFilterRange(): FileRange {
    if (this.#prefixFilterRange !== undefined) return this.#prefixFilterRange;
    const { footer } = this;
    const end = propertiesOffset(footer);
    const hasFilter = footer.version >= PREFIX_FILTER_VERSION;
    const length = hasFilter ? (this.readProperties().prefixFilterBytes ?? 0) : 0;
    if (length > footer.bloomBytes - TRAILER_BYTES)
      throw damagedSection(
        this.path,
        end,
        new DecodeError("Cannot read filters: no room for both"),
      );
    return (this.#prefixFilterRange = { offset: end - length, length });
  }

  readPrefixFilter(): PrefixFilter {
    const { offset, length } = this.prefixFilterRange;
    const content = this.readContent(offset, length);
    return this.decoding(offset, () => PrefixFilter.decode(content));
  }

  readProperties(): TableProperties {
    const offset = propertiesOffset(this.footer);
    const content = this.readContent(offset, this.footer.propertiesBytes);
    return this.decoding(offset, () => decodeProperties(content));
  }

  /** The table's metadata, as the manifest has it. Data blocks are not read. */
  readMetadata(): TableMetadata {
    const { footer, path } = this;
    const properties = this.readProperties();
    if (properties.id !== footer.tableId)
      throw new CorruptionError(
        `Cannot read properties of table "${path}": they are of table ${properties.id}`,
        path,
        propertiesOffset(footer),
      );
    const { version, fileBytes, checksum } = footer;
    return { ...properties, version, fileBytes, checksum };
  }

  private readContent(offset: number, length: number): Uint8Array {
    return this.readSection(offset, length).subarray(0, length - TRAILER_BYTES);
  }

  private decoding<T>(offset: number, decode: () => T): T {
    try {
      return decode();
    } catch (thrown) {
      if (thrown instanceof DecodeError) throw damagedSection(this.path, offset, thrown);
      throw thrown;
    }
  }
}

/**
 * Reads the metadata of table `id` from the table itself, which is how `hutch repair` rebuilds a manifest. Throws
 * `CorruptionError` if footer or properties do not verify.
 */
export function readTableMetadata(disk: Disk, id: number): TableMetadata {
  const tableFile = TableFile.openPath(disk, fileName("table", id), id);
  try {
    return tableFile.readMetadata();
  } finally {
    tableFile.close();
  }
}

/** The content of a data block from its verified section in `bytes[start, end)`. Throws `CorruptionError`. */
export function unpackBlock(
  bytes: Uint8Array,
  compression: Compression,
  path: string,
  offset: number,
  start = 0,
  end: number = bytes.length,
): Uint8Array {
  const contentEnd = end - TRAILER_BYTES;
  const type = bytes[contentEnd];
  if (type === UNCOMPRESSED) return bytes.subarray(start, contentEnd);
  try {
    if (type !== ZSTD) throw new DecodeError(`Cannot read block: type ${type}`);
    return decompressContent(compression, bytes, start, contentEnd);
  } catch (thrown) {
    // Any codec error for a block that has passed its checksum means that the block is unreadable.
    throw damagedSection(path, offset, thrown);
  }
}

/** The error for a corrupt section. */
export function damagedSection(path: string, offset: number, cause?: unknown): CorruptionError {
  const state = cause === undefined ? "checksum mismatch" : "content does not decode";
  return new CorruptionError(`Cannot read "${path}" at ${offset}: ${state}`, path, offset, cause);
}

/** Exactly `length` bytes from `offset`. */
export function readBytes(file: DiskFile, offset: number, length: number): Uint8Array {
  const bytes = new Uint8Array(length);
  const count = reading(file.path, offset, () => file.read(bytes, offset));
  if (count === length) return bytes;
  throw new CorruptionError(
    `Cannot read "${file.path}" at ${offset}: ${count} bytes there, expected ${length}`,
    file.path,
    offset,
  );
}

/** The file was only read, so an error on close says nothing about the data, and must not hide one that does. */
export function closeQuietly(file: DiskFile): void {
  attempt(DiskError, () => file.close());
}

/** Runs a disk call; a file that is gone or a sector that cannot be read is corruption. */
export function reading<T>(path: string, offset: number, call: () => T): T {
  try {
    return call();
  } catch (thrown) {
    if (!(thrown instanceof DiskError)) throw thrown;
    if (thrown.kind !== "io" && thrown.kind !== "not-found") throw thrown;
    throw new CorruptionError(`Cannot read "${path}": ${thrown.message}`, path, offset, thrown);
  }
}
