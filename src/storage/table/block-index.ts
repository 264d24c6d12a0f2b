/**
 * The index of a table: for each data block a *separator*, and the block's length.
 *
 *   index content | (separator bytes | block bytes varint) per block        block bytes include the trailer
 *
 * From table version 2 on, the index is stored in pieces that each name the common prefix of their separators once:
 *
 *   piece | prefix bytes | (rest of the separator bytes | block bytes varint) per block
 *
 * separator(0) is the smallest key; separator(i) is the shortest prefix of the first key of block i that sorts after
 * the last key of block i - 1. So block i holds exactly the keys of the table in [separator(i), separator(i + 1)).
 *
 * In memory: the content as it is, and where in it each separator lies. An open table holds no whole index, but one of
 * its runs and one piece (`sparse-index.ts`); a piece is decoded for every lookup, so that loop calls nothing. The
 * search halves [low, high) and skips what the key has in common with both ends (Manber and Myers, "Suffix arrays"):
 * after a few steps it compares one or two bytes per step, however long the common prefix of a table's keys is.
 */
import { assert } from "../../base/assert.ts";
import { ByteReader, DecodeError } from "../../base/encoding/byte-reader.ts";
import { ByteWriter } from "../../base/encoding/byte-writer.ts";
import { concatBytes, EMPTY_BYTES, equalBytes } from "../../base/bytes.ts";
import { TRAILER_BYTES } from "./section.ts";

export class BlockIndex {
  blockCount = 0;
  private content: Uint8Array = EMPTY_BYTES;
  private prefixStart = 0;
  private prefixLength = 0;
  /** Separator i is the prefix, followed by `content[keyStarts[i], keyEnds[i])`. */
  private readonly keyStarts: Uint32Array;
  private readonly keyEnds: Uint32Array;
  /** Block i with its trailer is at `[blockOffsets[i], blockOffsets[i + 1])` of the file. */
  private readonly blockOffsets: Float64Array;

  /** An empty index that can `load` up to `blockCountMax` blocks. */
  constructor(blockCountMax: number) {
    this.keyStarts = new Uint32Array(blockCountMax);
    this.keyEnds = new Uint32Array(blockCountMax);
    this.blockOffsets = new Float64Array(blockCountMax + 1);
  }

  /** Throws `DecodeError` unless `content`, kept from now on, describes `blockCount` blocks that end at `dataEnd`. */
  static decode(content: Uint8Array, blockCount: number, dataEnd: number): BlockIndex {
    // Each block takes at least two bytes, so a corrupt count cannot cause a large allocation.
    if (blockCount < 1 || blockCount > content.length / 2) throw damaged(`${blockCount} blocks`);
    const index = new BlockIndex(blockCount);
    index.load(content, false, blockCount, 0, dataEnd);
    return index;
  }

  /** Becomes the index of `blockCount` blocks that fill `[dataStart, dataEnd)`, or throws `DecodeError`. */
  load(
    content: Uint8Array,
    hasPrefix: boolean,
    blockCount: number,
    dataStart: number,
    dataEnd: number,
  ): void {
    const { keyStarts, keyEnds, blockOffsets } = this;
    const contentEnd = content.length;
    let at = this.loadPrefix(content, hasPrefix);
    let blockEnd = dataStart;
    blockOffsets[0] = dataStart;
    for (let index = 0; index < blockCount; index++) {
      let byte = content[at++]!;
      let keyBytes = byte & 127;
      for (let scale = 128; byte > 127; scale *= 128) {
        byte = content[at++]!;
        keyBytes += (byte & 127) * scale;
      }
      keyStarts[index] = at;
      at += keyBytes;
      keyEnds[index] = at;
      byte = content[at++]!;
      let blockBytes = byte & 127;
      for (let scale = 128; byte > 127; scale *= 128) {
        byte = content[at++]!;
        blockBytes += (byte & 127) * scale;
      }
      // Bytes past the end read as 0, which ends every varint.
      if (at > contentEnd) throw damaged(`it ends within block ${index}`);
      if (blockBytes <= TRAILER_BYTES) throw damaged(`block of ${blockBytes} bytes`);
      blockEnd += blockBytes;
      blockOffsets[index + 1] = blockEnd;
    }
    if (at !== contentEnd) throw damaged(`${contentEnd - at} bytes left over`);
    if (blockEnd !== dataEnd) throw damaged("blocks do not fill the file");
    this.content = content;
    this.blockCount = blockCount;
  }

  /** Returns where the blocks begin. */
  private loadPrefix(content: Uint8Array, hasPrefix: boolean): number {
    let at = 0;
    let length = 0;
    for (let scale = 1, isMore = hasPrefix; isMore; scale *= 128) {
      const byte = content[at++]!;
      length += (byte & 127) * scale;
      isMore = byte > 127;
    }
    this.prefixStart = at;
    this.prefixLength = length;
    return at + length;
  }

  /** Releases the content. The offsets of the blocks stay. */
  clear(): void {
    this.content = EMPTY_BYTES;
    this.blockCount = 0;
  }

  /** Of a whole index: the piece that describes the blocks `[first, end)`, as a table stores it. */
  pieceOf(first: number, end: number, hasPrefix: boolean): Uint8Array {
    const { content, keyStarts, keyEnds } = this;
    const plain = content.subarray(this.entryStart(first), this.entryStart(end));
    if (!hasPrefix) return plain;
    const [lowest, highest] = [this.separator(first), this.separator(end - 1)];
    let shared = 0;
    while (shared < lowest.length && lowest[shared] === highest[shared]) shared++;
    const writer = new ByteWriter(plain.length + 8);
    writer.bytes(lowest.subarray(0, shared));
    for (let index = first; index < end; index++) {
      writer.varint(keyEnds[index]! - keyStarts[index]! - shared);
      for (let at = keyStarts[index]! + shared; at < keyEnds[index]!; at++) writer.u8(content[at]!);
      writer.varint(this.blockEnd(index) - this.blockOffset(index));
    }
    return writer.view();
  }

  private entryStart(index: number): number {
    if (index === 0) return 0;
    let at = this.keyEnds[index - 1]!;
    while (this.content[at]! > 127) at++;
    return at + 1;
  }

  blockOffset(index: number): number {
    return this.blockOffsets[index]!;
  }

  /** The end of the block's trailer. */
  blockEnd(index: number): number {
    return this.blockOffsets[index + 1]!;
  }

  separator(index: number): Uint8Array {
    const { content, prefixStart, prefixLength } = this;
    const prefix = content.subarray(prefixStart, prefixStart + prefixLength);
    return concatBytes(prefix, content.subarray(this.keyStarts[index], this.keyEnds[index]));
  }

  /** The block that holds `key` if any does: the last one whose separator is <= `key`, or -1. */
  find(key: Uint8Array): number {
    const { content, keyStarts, keyEnds, prefixStart, prefixLength } = this;
    const keyLength = key.length;
    for (let at = 0; at < prefixLength; at++) {
      const order = at < keyLength ? key[at]! - content[prefixStart + at]! : -1;
      if (order !== 0) return order < 0 ? -1 : this.blockCount - 1;
    }
    let low = -1;
    let high = this.blockCount;
    let lowShared = prefixLength;
    let highShared = prefixLength;
    // separator(low) <= key < separator(high), and the key shares that many bytes with each.
    while (high - low > 1) {
      const middle = (low + high) >>> 1;
      // As if the prefix stood before the rest; no byte of it is read there.
      const start = keyStarts[middle]! - prefixLength;
      const length = keyEnds[middle]! - start;
      const limit = length < keyLength ? length : keyLength;
      let shared = lowShared < highShared ? lowShared : highShared;
      while (shared < limit && content[start + shared] === key[shared]) shared++;
      const order = shared < limit ? content[start + shared]! - key[shared]! : length - keyLength;
      if (order <= 0) {
        low = middle;
        lowShared = shared;
      } else {
        high = middle;
        highShared = shared;
      }
    }
    return low;
  }

  /** The last block that can hold keys < `key`: the last one whose separator is < `key`, or -1. */
  findBefore(key: Uint8Array): number {
    const index = this.find(key);
    return index >= 0 && equalBytes(this.separator(index), key) ? index - 1 : index;
  }
}

/** A whole index from pieces with prefixes, each of `pieceBlocks` blocks. Throws `DecodeError`. */
export function joinPieces(content: Uint8Array, pieceBlocks: number): Uint8Array {
  const reader = new ByteReader(content);
  const writer = new ByteWriter(2 * content.length);
  let prefix: Uint8Array = EMPTY_BYTES;
  for (let index = 0; reader.remaining > 0; index++) {
    if (index % pieceBlocks === 0) prefix = reader.view();
    const rest = reader.view();
    writer.varint(prefix.length + rest.length);
    writer.raw(prefix);
    writer.raw(rest);
    writer.varint(reader.varint());
  }
  return writer.view();
}

function damaged(what: string): DecodeError {
  return new DecodeError(`Cannot read table index: ${what}`);
}

/** Collects the index while the blocks are written. */
export class BlockIndexWriter {
  private readonly writer = new ByteWriter(4096);
  private isBlockOpen = false;
  blockCount = 0;

  get bytes(): number {
    return this.writer.length;
  }

  /** A block begins whose first key is `key[0, length)`; the one before it ended with `previous[0, previousLength)`. */
  begin(
    key: Uint8Array,
    start: number,
    length: number,
    previous: Uint8Array,
    previousLength: number,
  ): void {
    let shared = 0;
    while (shared < previousLength && key[start + shared] === previous[shared]) shared++;
    const separatorLength = this.blockCount === 0 ? length : shared + 1;
    this.beginAt(key.subarray(start, start + separatorLength));
  }

  /** A block begins that has this separator. */
  beginAt(separator: Uint8Array): void {
    assert(!this.isBlockOpen, "the index knows the length of the block before");
    this.writer.bytes(separator);
    this.isBlockOpen = true;
    this.blockCount++;
  }

  /** The block that began last takes `bytes` bytes, trailer included. */
  end(bytes: number): void {
    assert(this.isBlockOpen, "a block has begun");
    this.writer.varint(bytes);
    this.isBlockOpen = false;
  }

  /** The content of the index section. */
  content(): Uint8Array {
    assert(!this.isBlockOpen, "the last block has ended");
    return this.writer.view();
  }
}
