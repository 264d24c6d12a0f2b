/**
 * The cache of blocks that were decompressed or read by `pread`; every block in it has passed its checksum.
 * Uncompressed blocks of mapped tables never come here: the page cache holds them already.
 *
 * The blocks lie in slabs, where the next block may overwrite them, even without an `await`. A lookup searches a block
 * in place and copies its value. Every other reader gets a copy of the block.
 *
 * A block larger than a slab is not kept, but its stub is (`block-stub.ts`).
 */
import { assert } from "../../base/assert.ts";
import { SlabCache } from "../../base/collections/slab-cache.ts";

/** Blocks per table that get a key of their own; a table of 64 MiB has about 16,000. */
export const BLOCKS_PER_TABLE_MAX = 2 ** 24;

export class BlockCache {
  readonly slabs: SlabCache;
  private tableCount = 0;

  /** @param bytesMax zero keeps nothing */
  constructor(bytesMax: number) {
    this.slabs = new SlabCache(bytesMax);
  }

  /**
   * A key range of its own for a table that is being opened; never given out twice, so that nothing has to be purged.
   */
  tableKey(): number {
    return this.tableCount++ * BLOCKS_PER_TABLE_MAX;
  }

  /** True if `slabs.ring` points to the block now. */
  find(tableKey: number, blockIndex: number): boolean {
    return this.slabs.find(tableKey + blockIndex);
  }

  /** A copy of the block. */
  get(tableKey: number, blockIndex: number): Uint8Array | undefined {
    return this.copyOf(tableKey + blockIndex);
  }

  /** Caches `bytes`, which the caller has verified. */
  add(tableKey: number, blockIndex: number, bytes: Uint8Array): void {
    assert(blockIndex < BLOCKS_PER_TABLE_MAX, "a table has fewer than 2^24 blocks");
    this.slabs.add(tableKey + blockIndex, bytes);
  }

  getStub(tableKey: number, blockIndex: number): Uint8Array | undefined {
    return this.copyOf(stubKey(tableKey, blockIndex));
  }

  addStub(tableKey: number, blockIndex: number, stub: Uint8Array): void {
    this.slabs.add(stubKey(tableKey, blockIndex), stub);
  }

  private copyOf(key: number): Uint8Array | undefined {
    const { ring } = this.slabs;
    return this.slabs.find(key) ? ring.bytes.slice(ring.start, ring.end) : undefined;
  }
}

/** Below zero, where no block has its key. */
function stubKey(tableKey: number, blockIndex: number): number {
  return -1 - tableKey - blockIndex;
}
