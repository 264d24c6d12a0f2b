/**
 * The *stub* of a large block: the same one entry in a block of the same form, with the place of the value instead of
 * the value.
 *
 *   block   | key, kind, sequence | value of many MiB          | restart |    in the table
 *   stub    | key, kind, sequence | value start u32, end u32   | restart |    in the block cache, never written
 *
 * A seek hits large blocks in every table and needs only their keys. A stub is made from the first bytes of the block,
 * once the section has passed its checksum. The rest is decompressed only if the value is read.
 */
import { ByteReader, readU32 } from "../../base/encoding/byte-reader.ts";
import { attempt } from "../../base/errors.ts";
import { BlockBuilder } from "../../kernels/block-kernels.ts";
import { type Compression, contentBytesOf, startOfContent } from "./compression.ts";

/**
 * The content size from which a block is large. Smaller ones decompress faster than a stub helps, and above the block
 * size a block holds one entry.
 */
export const LARGE_BLOCK_BYTES = 128 * 1024;
/** After the entry: the offset of the only restart, and the restart count. */
const RESTARTS_BYTES = 8;
const PLACE_BYTES = 8;

/** May the block in `bytes[start, end)`, trailer included, have a stub? It need not be verified yet. */
export function isLargeBlock(bytes: Uint8Array, start: number, end: number): boolean {
  return contentBytesOf(bytes, start, end) >= LARGE_BLOCK_BYTES;
}

/** The stub of the block in `section`, which has passed its checksum; `undefined` where it has none. */
export function stubOf(section: Uint8Array, compression: Compression): Uint8Array | undefined {
  const contentBytes = contentBytesOf(section, 0, section.length);
  if (contentBytes < LARGE_BLOCK_BYTES) return undefined;
  // If this fails, decompressing the whole block reports any real error.
  return attempt(Error, () => stubFrom(startOfContent(compression, section), contentBytes));
}

function stubFrom(start: Uint8Array, contentBytes: number): Uint8Array | undefined {
  const reader = new ByteReader(start);
  const shared = reader.varint();
  const keyBytes = reader.varint();
  const valueBytes = reader.varint();
  const kind = reader.u8();
  const sequence = reader.varint();
  const key = reader.raw(keyBytes);
  const valueStart = reader.offset;
  const valueEnd = valueStart + valueBytes;
  const isOnlyEntry = shared === 0 && valueEnd + RESTARTS_BYTES === contentBytes;
  if (!isOnlyEntry) return undefined;
  const place = new Uint8Array(new Uint32Array([valueStart, valueEnd]).buffer);
  const block = new BlockBuilder();
  block.add(key, 0, keyBytes, kind, sequence, place, 0, PLACE_BYTES);
  return block.finish().slice();
}

/** Where the value lies in the content of the block, by the value at `at` of its stub. */
export function valueStartIn(stub: Uint8Array, at: number): number {
  return readU32(stub, at);
}

export function valueEndIn(stub: Uint8Array, at: number): number {
  return readU32(stub, at + 4);
}
