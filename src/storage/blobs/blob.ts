/**
 * Large values are stored beside the SSTables, in *blobs* (WiscKey): compaction moves references to them, and never the
 * values.
 *
 *   blob        section | section | ...      each as in a table (`table/section.ts`), with the value as its content
 *   reference   blob id varint | offset varint | section bytes varint | value bytes varint | head 32
 *               | due varint, only in tables of version 2 (`table/block-summary.ts`)
 *
 * An entry of kind 2 has a reference in place of its value. A blob is written together with one table or one log
 * segment (`log-blob.ts`), has its number, and never changes once a table refers to it. It is removed when nothing
 * refers to it any more (`blob-uses.ts`). The live part of a sparse blob is rewritten (`reclaim/reclaimer.ts`).
 */
import { ByteReader } from "../../base/encoding/byte-reader.ts";
import { ByteWriter } from "../../base/encoding/byte-writer.ts";
import type { Disk } from "../../ports/disk.ts";
import { FileWriter } from "../file-writer.ts";
import { fileName } from "../file-names.ts";
import { DUE } from "../table/block-summary.ts";
import { type Compression, compressContent, UNCOMPRESSED, ZSTD } from "../table/compression.ts";
import { endSection, tableSalt } from "../table/section.ts";

/** How much of a blob one table refers to; sections as they are on disk. */
export interface BlobUse {
  readonly id: number;
  readonly bytes: number;
}

export interface BlobReference {
  readonly blobId: number;
  readonly offset: number;
  readonly sectionBytes: number;
  readonly valueBytes: number;
  /** The first bytes of the value, for a compaction that only needs its type. */
  readonly head: Uint8Array;
  /** The value's due time, so that compaction need not read the value; `undefined` where it is not known. */
  readonly dueMs: number | undefined;
}

/** Frozen. No shorter value lies in a blob. */
export const HEAD_BYTES = 32;
/** The head, and five varints of at most 8 bytes. */
export const REFERENCE_BYTES_MAX = HEAD_BYTES + 5 * 8;
const SAMPLE_BYTES = 4096;
/** A section of a table does not verify in the blob of the same number. */
const BLOB_MARK = 0x626c6f62;

export const blobSalt = (id: number): number => tableSalt(id) ^ BLOB_MARK;

/** Throws `DecodeError`. The head is a view. */
export function decodeReference(bytes: Uint8Array, start: number, end: number): BlobReference {
  const reader = new ByteReader(bytes, start, end);
  const reference = {
    blobId: reader.varint(),
    offset: reader.varint(),
    sectionBytes: reader.varint(),
    valueBytes: reader.varint(),
    head: reader.raw(HEAD_BYTES),
    dueMs: reader.remaining > 0 ? DUE.read(reader) : undefined,
  };
  reader.expectEnd();
  return reference;
}

export function encodeReference(reference: BlobReference): Uint8Array {
  const writer = new ByteWriter(64);
  writer.varint(reference.blobId);
  writer.varint(reference.offset);
  writer.varint(reference.sectionBytes);
  writer.varint(reference.valueBytes);
  writer.raw(reference.head);
  if (reference.dueMs !== undefined) DUE.write(writer, reference.dueMs);
  return writer.view();
}

export class BlobWriter extends FileWriter {
  private readonly sections: BlobSections;

  constructor(disk: Disk, id: number, compression: Compression | undefined) {
    super(disk, fileName("blob", id));
    this.sections = new BlobSections(id, compression);
  }

  /** Writes a value of at least `HEAD_BYTES`; returns its reference, whose head is a view of the value. */
  add(value: Uint8Array): BlobReference {
    const { section, reference } = this.sections.encode(
      value,
      this.sections.compress(value),
      this.bytes,
    );
    this.append(section);
    return reference;
  }
}

/** Encodes the values of one blob. */
export class BlobSections {
  private readonly id: number;
  private readonly salt: number;
  private readonly compression: Compression | undefined;
  private readonly section = new ByteWriter();
  private wasIncompressible = false;

  constructor(id: number, compression: Compression | undefined) {
    this.id = id;
    this.salt = blobSalt(id);
    this.compression = compression;
  }

  /**
   * The section that belongs at `offset`, as a view that is valid until the next call.
   *
   * @param packed the result of `compress`
   */
  encode(
    value: Uint8Array,
    packed: Uint8Array | undefined,
    offset: number,
  ): { section: Uint8Array; reference: BlobReference } {
    const { section } = this;
    section.reset();
    section.raw(packed ?? value);
    endSection(section, 0, packed === undefined ? UNCOMPRESSED : ZSTD, this.salt, offset);
    const reference = {
      blobId: this.id,
      offset,
      sectionBytes: section.length,
      valueBytes: value.length,
      head: value.subarray(0, HEAD_BYTES),
      dueMs: undefined,
    };
    return { section: section.view(), reference };
  }

  /** After an incompressible value, such as a chunk of a video, the next is tried only if a sample of it shrinks. */
  compress(value: Uint8Array): Uint8Array | undefined {
    const { compression } = this;
    if (compression === undefined) return undefined;
    if (this.wasIncompressible && value.length > 2 * SAMPLE_BYTES) {
      const middle = value.length >>> 1;
      const sample = value.subarray(middle, middle + SAMPLE_BYTES);
      if (compressContent(compression, this.unshared(sample)) === undefined) return undefined;
    }
    const packed = compressContent(compression, this.unshared(value));
    this.wasIncompressible = packed === undefined;
    return packed;
  }

  /** A codec may not take shared memory, such as that of a memtable. */
  private unshared(bytes: Uint8Array): Uint8Array {
    if (bytes.buffer instanceof ArrayBuffer) return bytes;
    this.section.reset();
    this.section.raw(bytes);
    return this.section.view();
  }
}
