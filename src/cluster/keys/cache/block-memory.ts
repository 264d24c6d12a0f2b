/**
 * The memory of one cache: words in blocks of 64 bytes, which the operating system commits on first write.
 *
 *   block   next block of the same entry | 15 words
 *
 * An entry is a chain of blocks, so any free blocks will do. Data never moves, and an operation takes time proportional
 * to the size of its entry. The garbage collector sees a single object. Block 0 means none.
 */
import { assert } from "../../../base/assert.ts";

export const BLOCK_BYTES = 64;
export const BLOCK_WORDS = 16;
/** 0 at the end of a chain. */
const NEXT = 0;
const FIRST_WORD = 1;
/** The size of the staging buffer through which bytes are copied. */
const STAGE_WORDS = 4096;
const stage = new Int32Array(STAGE_WORDS);
const stageBytes = new Uint8Array(stage.buffer);
const STAGE_BYTES = stageBytes.length;

export class BlockMemory {
  readonly words: Int32Array;
  readonly blockCount: number;
  freeCount: number;
  /** The head of the free list. */
  private freed = 0;
  /** The first block that has never been used. */
  private fresh = 1;

  constructor(bytesMax: number) {
    const count = Math.floor(bytesMax / BLOCK_BYTES);
    assert(count > 1, "a cache has room for a block");
    // A resizable buffer gets fresh pages from the system. Another may get used ones, and commit them all to zero them.
    const buffer = new ArrayBuffer(count * BLOCK_BYTES, { maxByteLength: count * BLOCK_BYTES });
    this.words = new Int32Array(buffer, 0, count * BLOCK_WORDS);
    this.blockCount = count - 1;
    this.freeCount = this.blockCount;
  }

  get usedCount(): number {
    return this.blockCount - this.freeCount;
  }

  /** The blocks that take memory of the process: the most that were ever in use at once. */
  get committedCount(): number {
    return this.fresh - 1;
  }

  /** Allocates a chain of `count` blocks. That many must be free. */
  take(count: number): number {
    assert(count <= this.freeCount, "blocks are taken when they are free");
    const { words } = this;
    let first = 0;
    for (let i = 0; i < count; i++) {
      const block = this.freed === 0 ? this.fresh++ : this.freed;
      if (block === this.freed) this.freed = words[block * BLOCK_WORDS + NEXT]!;
      words[block * BLOCK_WORDS + NEXT] = first;
      first = block;
    }
    this.freeCount -= count;
    return first;
  }

  release(first: number): void {
    const { words } = this;
    let last = first;
    this.freeCount++;
    for (let next = words[last * BLOCK_WORDS]!; next !== 0; next = words[last * BLOCK_WORDS]!) {
      last = next;
      this.freeCount++;
    }
    words[last * BLOCK_WORDS + NEXT] = this.freed;
    this.freed = first;
  }
}

/** A position in a chain of blocks, which advances with each read and write. Byte strings start at word boundaries. */
export class BlockCursor {
  private readonly words: Int32Array;
  private at = 0;
  private end = 0;

  constructor({ words }: BlockMemory) {
    this.words = words;
  }

  /** @param headWords the words at the start of the first block that the cursor skips */
  begin(block: number, headWords: number): this {
    this.at = block * BLOCK_WORDS + headWords;
    this.end = (block + 1) * BLOCK_WORDS;
    return this;
  }

  write(bytes: Uint8Array): void {
    for (let from = 0; from < bytes.length; from += STAGE_BYTES) {
      const length = Math.min(STAGE_BYTES, bytes.length - from);
      stageBytes.set(length === bytes.length ? bytes : bytes.subarray(from, from + length));
      const count = wordsOf(length);
      // Zero padding makes equal bytes give equal words.
      stageBytes.fill(0, length, count * 4);
      for (let i = 0; i < count;) i += this.copy(i, count - i, true);
    }
  }

  /** Copies up to `count` words between the stage and one block, and returns their number. */
  private copy(staged: number, count: number, isWrite: boolean): number {
    if (this.at === this.end) this.turn();
    const { words, at } = this;
    const copied = Math.min(count, this.end - at);
    if (isWrite) for (let i = 0; i < copied; i++) words[at + i] = stage[staged + i]!;
    else for (let i = 0; i < copied; i++) stage[staged + i] = words[at + i]!;
    this.at += copied;
    return copied;
  }

  /** A copy, which belongs to the caller. */
  read(length: number): Uint8Array {
    if (length <= STAGE_BYTES) {
      this.readStage(length);
      return stageBytes.slice(0, length);
    }
    const bytes = new Uint8Array(length);
    for (let from = 0; from < length; from += STAGE_BYTES) {
      const piece = Math.min(STAGE_BYTES, length - from);
      this.readStage(piece);
      bytes.set(stageBytes.subarray(0, piece), from);
    }
    return bytes;
  }

  private readStage(length: number): void {
    const count = wordsOf(length);
    for (let i = 0; i < count;) i += this.copy(i, count - i, false);
  }

  /** True if `bytes` comes next, in which case the cursor has moved past it. */
  matches(bytes: Uint8Array): boolean {
    assert(bytes.length <= STAGE_BYTES, "keys are short");
    const count = wordsOf(bytes.length);
    stage[count - 1] = 0;
    stageBytes.set(bytes);
    for (let i = 0; i < count; i++) {
      if (this.at === this.end) this.turn();
      if (this.words[this.at++] !== stage[i]) return false;
    }
    return true;
  }

  private turn(): void {
    const next = this.words[this.end - BLOCK_WORDS + NEXT]!;
    assert(next !== 0, "an entry has as many blocks as it needs");
    this.at = next * BLOCK_WORDS + FIRST_WORD;
    this.end = (next + 1) * BLOCK_WORDS;
  }
}

export const wordsOf = (bytes: number): number => (bytes + 3) >>> 2;

/** The number of blocks for an entry with `words` words after the `headWords` of the first block. */
export function blocksFor(words: number, headWords: number): number {
  const more = words - (BLOCK_WORDS - headWords);
  return more <= 0 ? 1 : 1 + Math.ceil(more / (BLOCK_WORDS - FIRST_WORD));
}
