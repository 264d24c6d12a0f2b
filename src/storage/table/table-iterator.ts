/**
 * A position in one table.
 *
 * Forward it moves a cursor through the block. Prefix compression has no way back, so for `previous` the whole block is
 * decoded once into arrays (`DecodedBlock`), in which the position then moves freely in both directions.
 *
 * Values are ranges of the block itself: of the map, or of a heap copy that no other block will overwrite. The iterator
 * does not fill the block cache, so that a scan cannot evict the hot blocks. Large values are loaded lazily and
 * released at the next move: those in blobs, and those in blocks of their own, as older tables have them
 * (`block-stub.ts`).
 */
import { assert } from "../../base/assert.ts";
import { BlockCursor, searchBlock } from "../../kernels/block-kernels.ts";
import { type BlobReference, decodeReference } from "../blobs/blob.ts";
import {
  BLOB_ENTRY,
  EntryIterator,
  type EntryKind,
  PUT_ENTRY,
} from "../iterators/entry-iterator.ts";
import { BlockSelector } from "./block-selector.ts";
import type { Selection } from "./block-summary.ts";
import { RUN_BLOCKS } from "./run-directory.ts";
import { runOf } from "./sparse-index.ts";
import { DecodedBlock } from "./decoded-block.ts";
import { valueEndIn, valueStartIn } from "./block-stub.ts";
import { LoadedBlock, type Table } from "./table.ts";
import type { CacheProbe } from "../cold/cache-probe.ts";

/** More than a seek meets in all levels. */
const RECENT_TABLES_MAX = 32;

export class TableIterator extends EntryIterator {
  private readonly table: Table;
  private readonly isForMerge: boolean;
  private readonly probe: CacheProbe | undefined;
  private readonly selector: BlockSelector | undefined;
  private readonly cursor = new BlockCursor();
  private readonly block = new LoadedBlock();
  private readonly decoded = new DecodedBlock();
  /** A run whose blocks were all in the page cache when the iterator entered it, or -1. */
  private cachedRun = -1;
  private blockIndex = -1;
  private isStub = false;
  /** The location of the value, if it is in a blob. */
  private reference: BlobReference | undefined = undefined;
  /** The bytes of a value outside the loaded block, once it has been read. */
  private farBytes: Uint8Array | undefined = undefined;
  /** The position in `decoded`, or -1 while the cursor is the position. */
  private decodedAt = -1;

  /**
   * On no entry yet.
   *
   * @param isForMerge references to blobs are not followed, but are the values of entries of kind `BLOB_ENTRY`; large
   *   blocks are loaded whole at once
   * @param probe is asked before each block; where the block is cold, the iterator ends
   * @param selection for forward moves only: blocks that it does not want may be skipped
   */
  constructor(table: Table, isForMerge = false, probe?: CacheProbe, selection?: Selection) {
    super();
    this.selector = selection && new BlockSelector(table, selection, probe);
    this.probe = probe;
    this.table = table;
    this.isForMerge = isForMerge;
  }

  get valueBytes(): Uint8Array {
    if (this.reference !== undefined)
      return (this.farBytes ??= this.table.blobs.read(this.reference));
    return this.isStub ? (this.farBytes ??= this.loadWholeBlock()) : this.block.bytes;
  }

  /** The block whose first entry a forward move has just reached; `undefined` on any other entry. */
  get enteredBlock(): LoadedBlock | undefined {
    return this.cursor.entryOffset === this.cursor.start ? this.block : undefined;
  }

  override isValueCached(): boolean {
    const { reference, probe } = this;
    if (reference === undefined || probe === undefined || this.farBytes !== undefined) return true;
    return this.table.blobs.isCached(reference, probe);
  }

  /** Is the piece of the index cold that a seek to `key` searches? */
  private isIndexCold(key: Uint8Array, find: "find" | "findBefore"): boolean {
    const { probe, table } = this;
    if (probe?.isOn !== true) return false;
    return !table.isRunCached(table.index.directory.runs[find](key), probe.isCached);
  }

  private isDataCold(index: number): boolean {
    return this.probe?.isOn === true && !this.table.isDataCached(index, this.probe.isCached);
  }

  private isBlockCold(index: number): boolean {
    const { probe, table } = this;
    const run = runOf(index);
    if (probe?.isOn !== true || run === this.cachedRun) return false;
    const { runs } = table.index.directory;
    const offset = runs.blockOffset(run);
    const length = runs.blockEnd(run) - offset;
    if (index % RUN_BLOCKS !== 0 || length > probe.aheadBytes)
      return !table.isBlockCached(index, probe.isCached);
    // A long scan asks once for each run: two system calls for each block took most of its time.
    if (!table.isRunCached(run, probe.isCached)) return true;
    if (!table.isRangeCached({ offset, length }, probe.isCached)) return true;
    this.cachedRun = run;
    return false;
  }

  private loadWholeBlock(): Uint8Array {
    const whole = new LoadedBlock();
    this.table.loadBlock(this.blockIndex, whole);
    return whole.bytes.subarray(whole.start, whole.end);
  }

  override blobHead(): Uint8Array | undefined {
    return this.reference?.head;
  }

  seek(key: Uint8Array): void {
    if (this.isIndexCold(key, "find")) return this.end();
    const index = this.table.index.find(key);
    if (index < 0) return this.firstOfBlock(0);
    const selected = this.selector?.from(index) ?? index;
    if (selected !== index) return this.enter(selected);
    if (!this.loadForSeek(index)) return this.end();
    if (this.search(key)) this.takeFromCursor();
    else this.firstOfBlock(index + 1);
  }

  seekBefore(key: Uint8Array): void {
    assert(this.selector === undefined, "a scan with a selection moves forwards");
    if (this.isIndexCold(key, "findBefore")) return this.end();
    const index = this.table.index.findBefore(key);
    if (index < 0 || !this.loadForSeek(index)) return this.end();
    this.decode();
    this.takeDecoded(this.decoded.countBefore(key) - 1);
  }

  next(): void {
    assert(this.isValid, "the iterator stands on an entry");
    if (this.decodedAt >= 0) return this.nextDecoded();
    if (this.advance()) this.takeFromCursor();
    else this.firstOfBlock(this.blockIndex + 1);
  }

  previous(): void {
    assert(this.isValid, "the iterator stands on an entry");
    if (this.decodedAt < 0) {
      const key = this.keyBytes.slice(this.keyStart, this.keyEnd);
      this.decode();
      this.decodedAt = this.decoded.countBefore(key);
    }
    this.takeDecoded(this.decodedAt - 1);
  }

  private nextDecoded(): void {
    if (this.decodedAt + 1 < this.decoded.count) this.takeDecoded(this.decodedAt + 1);
    else this.firstOfBlock(this.blockIndex + 1);
  }

  /** Moves to the first entry of block `index`, or of the next selected one. */
  private firstOfBlock(index: number): void {
    this.enter(this.selector?.from(index) ?? index);
  }

  private enter(index: number): void {
    if (index >= this.table.index.blockCount || this.isBlockCold(index)) return this.end();
    this.load(index);
    this.cursor.open(this.block.bytes, this.block.start, this.block.end);
    if (this.advance()) this.takeFromCursor();
    else this.end();
  }

  private end(): void {
    this.isValid = false;
    this.blockIndex = -1;
    this.decodedAt = -1;
    this.farBytes = undefined;
  }

  /** Loads the block even when it is the one already loaded: on a map, a check is worth only as much as it is fresh. */
  private load(index: number): void {
    this.decodedAt = -1;
    // A block that does not load must not leave the position on the entry before it.
    this.isValid = false;
    this.blockIndex = -1;
    const { table } = this;
    if (this.isForMerge) table.loadBlock(index, this.block);
    else this.isStub = table.loadKeys(index, this.block);
    this.blockIndex = index;
  }

  /** Returns false if the block is cold. */
  private loadForSeek(index: number): boolean {
    const { table, block } = this;
    const recentBlocks = this.probe?.recentBlocks;
    const recent = recentBlocks?.get(table);
    if (recent?.index === index) {
      block.set(recent.bytes);
      [this.blockIndex, this.decodedAt, this.isValid, this.isStub] = [index, -1, false, false];
      return true;
    }
    if (this.isDataCold(index)) return false;
    this.load(index);
    // A range of the map is checked anew for each use.
    if (recentBlocks === undefined || this.isStub || block.end - block.start < block.bytes.length)
      return true;
    if (recentBlocks.size >= RECENT_TABLES_MAX) recentBlocks.clear();
    recentBlocks.set(table, { index, bytes: block.bytes });
    return true;
  }

  private search(key: Uint8Array): boolean {
    try {
      return searchBlock(this.block.bytes, this.block.start, this.block.end, key, this.cursor);
    } catch (thrown) {
      throw this.table.blockError(this.blockIndex, thrown);
    }
  }

  private advance(): boolean {
    try {
      return this.cursor.next();
    } catch (thrown) {
      throw this.table.blockError(this.blockIndex, thrown);
    }
  }

  private decode(): void {
    this.table.decoding(this.blockIndex, () =>
      this.decoded.decode(this.block.bytes, this.block.start, this.block.end, this.cursor),
    );
  }

  private takeFromCursor(): void {
    const { cursor } = this;
    this.isValid = true;
    this.keyBytes = cursor.keyBytes;
    this.keyStart = 0;
    this.keyEnd = cursor.keyLength;
    this.sequence = cursor.sequence;
    this.takeValue(cursor.kind, cursor.valueStart, cursor.valueEnd);
  }

  /** Moves to entry `at` of the decoded block or, if `at` is -1, to the last entry of the previous block. */
  private takeDecoded(at: number): void {
    if (at < 0) {
      if (this.blockIndex === 0 || this.isBlockCold(this.blockIndex - 1)) return this.end();
      this.load(this.blockIndex - 1);
      this.decode();
      return this.takeDecoded(this.decoded.count - 1);
    }
    const { decoded } = this;
    this.decodedAt = at;
    this.isValid = true;
    this.keyBytes = decoded.keys;
    this.keyStart = decoded.keyStarts[at]!;
    this.keyEnd = decoded.keyStarts[at + 1]!;
    this.sequence = decoded.sequences[at]!;
    this.takeValue(decoded.kinds[at]!, decoded.valueStarts[at]!, decoded.valueEnds[at]!);
  }

  /** `[start, end)` of the loaded block holds the value or, in a stub or a reference, its location. */
  private takeValue(kind: number, start: number, end: number): void {
    this.farBytes = undefined;
    this.reference = undefined;
    // Only kinds 0, 1 and 2 are ever written, and the block has passed its checksum.
    this.kind = kind as EntryKind;
    this.valueStart = this.isStub ? valueStartIn(this.block.bytes, start) : start;
    this.valueEnd = this.isStub ? valueEndIn(this.block.bytes, start) : end;
    if (kind === BLOB_ENTRY && !this.isForMerge) this.takeReference(start, end);
  }

  private takeReference(start: number, end: number): void {
    const { table, blockIndex, block } = this;
    this.reference = table.decoding(blockIndex, () => decodeReference(block.bytes, start, end));
    this.kind = PUT_ENTRY;
    this.valueStart = 0;
    this.valueEnd = this.reference.valueBytes;
  }
}
