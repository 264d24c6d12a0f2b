/**
 * zstd (RFC 8878) for SSTable blocks, level 1: at 4 KiB a block, higher levels cost time and gain
 * little.
 *
 * The decoder allocates what the frame header announces, and unpacks every frame that follows. So
 * the headers are read first: a frame that announces another size than the caller expects, or that
 * is not the only one, is refused before anything is unpacked.
 */
import { readU32 } from "../base/encoding/byte-reader.ts";
import { concatBytes } from "../base/bytes.ts";
import type { Compression } from "../storage/table/compression.ts";

const LEVEL = 1;
const FRAME_MAGIC = 0xfd2fb528;
/** Magic, descriptor, and at least one byte more. */
const HEADER_BYTES_MIN = 6;
const BLOCK_HEADER_BYTES = 3;
const LAST_BLOCK = 1;
const RLE_BLOCK = 1;
const CHECKSUM_BYTES = 4;

export const zstdCompression: Compression = {
  compress: (bytes) => Bun.zstdCompressSync(bytes, { level: LEVEL }),
  decompress(frame, decodedBytes) {
    const { announcedBytes, headerBytes, hasChecksum } = headerOf(frame);
    if (announcedBytes !== decodedBytes) {
      throw new RangeError(
        `Cannot decompress zstd frame: it announces ${announcedBytes} bytes, expected ${decodedBytes}`,
      );
    }
    const end = blocksEnd(frame, headerBytes) + (hasChecksum ? CHECKSUM_BYTES : 0);
    if (end !== frame.length) {
      throw new RangeError(
        `Cannot decompress zstd frame: it has ${end} bytes, there are ${frame.length}`,
      );
    }
    const decoded = Bun.zstdDecompressSync(frame);
    if (decoded.length !== decodedBytes) {
      throw new RangeError(
        `Cannot decompress zstd frame: ${decoded.length} bytes came out, expected ${decodedBytes}`,
      );
    }
    // Buffer is a subclass: one shape for all blocks keeps the block search monomorphic.
    return new Uint8Array(decoded.buffer, decoded.byteOffset, decoded.length);
  },
  decompressStart: (frame) => Bun.zstdDecompressSync(firstBlockOf(frame)),
};

/** Magic, no announced size, no checksum, a window of 128 KiB: the largest block. */
const ONE_BLOCK_HEADER = new Uint8Array([0x28, 0xb5, 0x2f, 0xfd, 0, 7 << 3]);

/** A frame that ends with the first block of `frame`. */
function firstBlockOf(frame: Uint8Array): Uint8Array {
  const { headerBytes } = headerOf(frame);
  if (headerBytes === 0) throw new RangeError("Cannot decompress zstd frame: it has no header");
  const block = frame.slice(headerBytes, blockEnd(frame, headerBytes));
  block[0]! |= LAST_BLOCK;
  return concatBytes(ONE_BLOCK_HEADER, block);
}

interface FrameHeader {
  /** -1 if the header announces no size. */
  readonly announcedBytes: number;
  /** Where the first block begins. */
  readonly headerBytes: number;
  readonly hasChecksum: boolean;
}

const NO_HEADER: FrameHeader = { announcedBytes: -1, headerBytes: 0, hasChecksum: false };

/** The sizes of a header's fields, by their two bits in the descriptor. */
const DICTIONARY_BYTES = [0, 1, 2, 4];
const SIZE_BYTES = [0, 2, 4, 8];

/** The header of a frame (RFC 8878, 3.1.1.1). */
function headerOf(frame: Uint8Array): FrameHeader {
  if (frame.length < HEADER_BYTES_MIN || readU32(frame, 0) !== FRAME_MAGIC) return NO_HEADER;
  const descriptor = frame[4]!;
  const isSingleSegment = (descriptor & 0x20) !== 0;
  const at = 5 + (isSingleSegment ? 0 : 1) + DICTIONARY_BYTES[descriptor & 3]!;
  const sizeFlag = descriptor >>> 6;
  const sizeBytes = sizeFlag === 0 && isSingleSegment ? 1 : SIZE_BYTES[sizeFlag]!;
  const headerBytes = at + sizeBytes;
  if (headerBytes > frame.length) return NO_HEADER;
  const hasChecksum = (descriptor & 4) !== 0;
  return { announcedBytes: announcedAt(frame, at, sizeBytes), headerBytes, hasChecksum };
}

function announcedAt(frame: Uint8Array, at: number, sizeBytes: number): number {
  if (sizeBytes === 1) return frame[at]!;
  if (sizeBytes === 2) return (frame[at]! | (frame[at + 1]! << 8)) + 256;
  if (sizeBytes === 4) return readU32(frame, at);
  return -1;
}

/** The offset after the frame's last block, or after `frame` if it is truncated. */
function blocksEnd(frame: Uint8Array, start: number): number {
  let at = start;
  for (let isLast = false; !isLast;) {
    if (at + BLOCK_HEADER_BYTES > frame.length) return Infinity;
    isLast = (frame[at]! & LAST_BLOCK) !== 0;
    at = blockEnd(frame, at);
  }
  return at;
}

/** The offset after the block at `at` (3.1.1.2). */
function blockEnd(frame: Uint8Array, at: number): number {
  const header = frame[at]! | (frame[at + 1]! << 8) | (frame[at + 2]! << 16);
  const contentBytes = ((header >>> 1) & 3) === RLE_BLOCK ? 1 : header >>> 3;
  return at + BLOCK_HEADER_BYTES + contentBytes;
}
