/**
 * The index of a table: for each data block a *separator*, and the block's length.
 *
 *   index content | (separator bytes | block bytes varint) per block        block bytes include the trailer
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
import { DecodeError } from "../../base/byte-reader.ts";
import { ByteWriter } from "../../base/byte-writer.ts";
import { EMPTY_BYTES } from "../../base/bytes.ts";
import { TRAILER_BYTES } from "./section.ts";

export class BlockIndex {
  blockCount = 0;
  private content: Uint8Array = EMPTY_BYTES;
  /** Separator i is `content[keyStarts[i], keyEnds[i])`. */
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
    // Each block takes two bytes at least, so a damaged count cannot make us allocate.
    if (blockCount < 1 || blockCount > content.length / 2) throw damaged(`${blockCount} blocks`);
    const index = new BlockIndex(blockCount);
    index.load(content, blockCount, 0, dataEnd);
    return index;
  }

  /** Becomes the index of `blockCount` blocks that fill `[dataStart, dataEnd)`, or throws `DecodeError`. */
  load(content: Uint8Array, blockCount: number, dataStart: number, dataEnd: number): void {
    const { keyStarts, keyEnds, blockOffsets } = this;
    const contentEnd = content.length;
    let at = 0;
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
      // What lies behind the end reads as 0, and ends every number.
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

  /** Lets go of the content. */
  clear(): void {
    this.content = EMPTY_BYTES;
    this.blockCount = 0;
  }

  /** The part of the content that describes the blocks `[first, end)`. */
  contentOf(first: number, end: number): Uint8Array {
    return this.content.subarray(this.entryStart(first), this.entryStart(end));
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
    return this.content.slice(this.keyStarts[index], this.keyEnds[index]);
  }

  /** The block that holds `key` if any does: the last one whose separator is <= `key`, or -1. */
  find(key: Uint8Array): number {
    const { content, keyStarts, keyEnds } = this;
    const keyLength = key.length;
    let low = -1;
    let high = this.blockCount;
    let lowShared = 0;
    let highShared = 0;
    // separator(low) <= key < separator(high), and the key shares that many bytes with each.
    while (high - low > 1) {
      const middle = (low + high) >>> 1;
      const start = keyStarts[middle]!;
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
    return index >= 0 && this.isSeparator(index, key) ? index - 1 : index;
  }

  private isSeparator(index: number, key: Uint8Array): boolean {
    const start = this.keyStarts[index]!;
    if (this.keyEnds[index]! - start !== key.length) return false;
    for (let at = 0; at < key.length; at++) if (this.content[start + at] !== key[at]) return false;
    return true;
  }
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
