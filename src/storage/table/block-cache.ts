/**
 * The heap cache of blocks that were decompressed or read by `pread`; every block in it has passed its checksum.
 * Uncompressed blocks of mapped tables never come here: the page cache holds them already.
 *
 * A block larger than an eighth of the cache is not kept, so that one large value cannot evict everything else. Its
 * stub is kept instead (`block-stub.ts`).
 */
import { assert } from "../../base/assert.ts";
import { SecondChanceCache } from "../../base/second-chance.ts";

/** Blocks per table that get a key of their own; a table of 64 MiB has about 16,000. */
const BLOCKS_PER_TABLE_MAX = 2 ** 24;
/** The overhead of a cached block: array, map slot, object. */
const BLOCK_OVERHEAD_BYTES = 200;

export class BlockCache {
  readonly bytesMax: number;
  readonly blocks: SecondChanceCache<number, Uint8Array>;
  private tableCount = 0;

  /** @param bytesMax zero keeps nothing */
  constructor(bytesMax: number) {
    this.bytesMax = bytesMax;
    this.blocks = new SecondChanceCache(bytesMax);
  }

  /**
   * A key range of its own for a table that is being opened; never given out twice, so that nothing has to be purged.
   */
  tableKey(): number {
    return this.tableCount++ * BLOCKS_PER_TABLE_MAX;
  }

  get(tableKey: number, blockIndex: number): Uint8Array | undefined {
    return this.blocks.get(tableKey + blockIndex);
  }

  /** Caches `bytes`, which the caller has verified and which must not change. */
  add(tableKey: number, blockIndex: number, bytes: Uint8Array): void {
    assert(blockIndex < BLOCKS_PER_TABLE_MAX, "a table has fewer than 2^24 blocks");
    this.keep(tableKey + blockIndex, bytes);
  }

  getStub(tableKey: number, blockIndex: number): Uint8Array | undefined {
    return this.blocks.get(stubKey(tableKey, blockIndex));
  }

  addStub(tableKey: number, blockIndex: number, stub: Uint8Array): void {
    this.keep(stubKey(tableKey, blockIndex), stub);
  }

  private keep(key: number, bytes: Uint8Array): void {
    const cost = bytes.length + BLOCK_OVERHEAD_BYTES;
    if (cost <= this.bytesMax / 8 && !this.blocks.has(key)) this.blocks.set(key, bytes, cost);
  }
}

/** Below zero, where no block has its key. */
function stubKey(tableKey: number, blockIndex: number): number {
  return -1 - tableKey - blockIndex;
}
