/**
 * The properties section: the table's origin and a copy of its manifest entry, so that `repair` can rebuild a manifest
 * from the tables alone.
 *
 *   version u8 = 1 | origin u8 | table id u64 | entry count u64 | deletion count u64 | smallest sequence u64 |
 *   largest sequence u64 | smallest key bytes | largest key bytes | uncompressed data bytes u64 | created, Unix ms u64
 *
 * In a table that refers to blobs the version is 2, and this follows:
 *
 *   blob count varint | (blob id varint | bytes varint) for each
 *
 * In a table with a prefix filter the version is 3. It has that list, which may be empty, and then:
 *
 *   bytes of the prefix filter varint
 */
import { ByteReader, DecodeError } from "../../base/encoding/byte-reader.ts";
import { ByteWriter } from "../../base/encoding/byte-writer.ts";
import { bytes, choice, list, struct, u64, varint } from "../../base/encoding/message-table.ts";
import type { BlobUse } from "../blobs/blob.ts";
import type { TableMetadata } from "./table-metadata.ts";

const PROPERTIES_VERSION = 1;
const VERSION_WITH_BLOBS = 2;
const VERSION_WITH_PREFIX_FILTER = 3;

/** Frozen: the index is the byte on disk. */
export const TABLE_ORIGINS = ["flush", "compaction", "salvage"] as const;
export type TableOrigin = (typeof TABLE_ORIGINS)[number];

/** The table's manifest entry without the fields that describe the file, plus its origin. */
export interface TableProperties extends Omit<TableMetadata, "version" | "fileBytes" | "checksum"> {
  readonly origin: TableOrigin;
  /** The size of the data blocks before compression. */
  readonly contentBytes: number;
  /** Unix time, for operators and for scheduling the first scrub. */
  readonly createdMs: number;
  /** Trailer included; absent if the table has no such section. */
  readonly prefixFilterBytes?: number | undefined;
}

const FIELDS = struct<Omit<TableProperties, "blobs" | "prefixFilterBytes">>({
  origin: choice(TABLE_ORIGINS, "origin of a table"),
  id: u64,
  entryCount: u64,
  deletionCount: u64,
  smallestSequence: u64,
  largestSequence: u64,
  smallestKey: bytes,
  largestKey: bytes,
  contentBytes: u64,
  createdMs: u64,
});
const BLOBS = list(struct<BlobUse>({ id: varint, bytes: varint }), Infinity);

export function encodeProperties(
  properties: TableProperties & { readonly prefixFilterBytes: number },
): Uint8Array {
  const writer = new ByteWriter(128);
  writer.u8(VERSION_WITH_PREFIX_FILTER);
  FIELDS.write(writer, properties);
  BLOBS.write(writer, properties.blobs);
  writer.varint(properties.prefixFilterBytes);
  return writer.finish();
}

/** Throws `DecodeError`. Keys are views. */
export function decodeProperties(content: Uint8Array): TableProperties {
  const reader = new ByteReader(content);
  const version = reader.u8();
  if (version < PROPERTIES_VERSION || version > VERSION_WITH_PREFIX_FILTER)
    throw new DecodeError(`Cannot read table properties: version ${version}`);
  const fields = FIELDS.read(reader);
  const blobs = version >= VERSION_WITH_BLOBS ? BLOBS.read(reader) : [];
  const filter = version === VERSION_WITH_PREFIX_FILTER && { prefixFilterBytes: reader.varint() };
  reader.expectEnd();
  return { ...fields, blobs, ...filter };
}
