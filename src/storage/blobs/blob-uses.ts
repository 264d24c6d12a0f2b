/**
 * Counts how much of each blob the open SSTables refer to. A blob is removed with the last SSTable or memtable that
 * needs it.
 */
import type { Disk } from "../../ports/disk.ts";
import type { StorePorts } from "../store-ports.ts";
import { fileName } from "../file-names.ts";
import { removeUnusedSoon } from "../remove-unused.ts";
import type { BlockCache } from "../table/block-cache.ts";
import type { TableMetadata } from "../table/table-metadata.ts";
import { BlobReader } from "./blob-reader.ts";

interface Use {
  readonly fileBytes: number;
  usedBytes: number;
  tables: number;
}

/** A blob with a smaller live share is rewritten, so all blobs together take at most twice their live data. */
const USED_SHARE_MIN = 0.5;
/** The same on a full disk. */
const USED_SHARE_MIN_WHEN_FULL = 0.9;

export class BlobUses {
  /** Keeps all blobs open, like the SSTables, so that a read needs no new descriptor. */
  readonly reader: BlobReader;
  private readonly disk: Disk;
  private readonly uses = new Map<number, Use>();
  /** The blobs with a live share below `USED_SHARE_MIN`. They are tracked here because every flush needs them. */
  private readonly sparse = new Map<number, Use>();
  /** The blobs of log segments whose memtables are not flushed yet, or still have readers. */
  private readonly logged = new Set<number>();

  constructor({ disk, compression }: StorePorts, cache?: BlockCache) {
    this.disk = disk;
    this.reader = new BlobReader(disk, compression, Infinity, cache);
  }

  hold({ blobs }: TableMetadata): void {
    for (const { id, bytes } of blobs) {
      let use = this.uses.get(id);
      if (use === undefined) {
        use = { fileBytes: this.disk.sizeOf(fileName("blob", id)), usedBytes: 0, tables: 0 };
        this.uses.set(id, use);
      }
      use.usedBytes += bytes;
      use.tables++;
      this.classify(id, use);
    }
  }

  /** The manifest no longer lists the table, and no reader has it. Resolves when its files are gone. */
  letGo({ blobs }: TableMetadata): Promise<unknown> {
    const removals: Promise<void>[] = [];
    for (const { id, bytes } of blobs) {
      const use = this.uses.get(id)!; // `hold` has made it
      use.usedBytes -= bytes;
      use.tables--;
      this.classify(id, use);
      if (use.tables > 0) continue;
      this.uses.delete(id);
      if (!this.logged.has(id)) removals.push(this.remove(id));
    }
    return Promise.all(removals);
  }

  holdForMemtable(id: number): void {
    this.logged.add(id);
  }

  /** The manifest no longer lists the memtable's log segment, and no reader has the memtable. */
  letGoOfMemtable(id: number): Promise<void> | undefined {
    this.logged.delete(id);
    return this.uses.has(id) ? undefined : this.remove(id);
  }

  /**
   * The blobs to rewrite next: one, or as many as need at most `bytesMax` of new disk space before they are removed.
   * Each counts with its maximum live size, which does not change while the tables are rewritten one by one.
   */
  wasted(bytesMax: number): ReadonlySet<number> {
    const wasted = new Set<number>();
    let copiedBytes = 0;
    for (const [id, { fileBytes }] of this.sparse) {
      copiedBytes += fileBytes * USED_SHARE_MIN;
      if (wasted.size > 0 && copiedBytes > bytesMax) break;
      wasted.add(id);
    }
    return wasted;
  }

  /** For a full disk: blobs with little garbage too, with at most `bytesMax` to copy. None is kept by `level0`. */
  reclaimable(level0: readonly TableMetadata[], bytesMax: number): ReadonlySet<number> {
    const kept = new Set(level0.flatMap(({ blobs }) => blobs.map(({ id }) => id)));
    const chosen = new Set<number>();
    let leftBytes = bytesMax;
    for (const [id, { fileBytes, usedBytes }] of this.uses) {
      if (kept.has(id) || usedBytes > Math.min(leftBytes, fileBytes * USED_SHARE_MIN_WHEN_FULL))
        continue;
      leftBytes -= usedBytes;
      chosen.add(id);
    }
    return chosen;
  }

  /** The disk space that a rewrite of all sparse blobs would free. */
  get wastedBytes(): number {
    return this.sparse.values().reduce((sum, use) => sum + use.fileBytes - use.usedBytes, 0);
  }

  /**
   * The blobs below `smallBytes` that a merge of `inputs` should join, copying at most `bytesMax`. Each takes a
   * descriptor and any flush can add one, so they are joined when they outnumber their tables.
   */
  crowded(
    inputs: readonly TableMetadata[],
    smallBytes: number,
    bytesMax: number,
  ): ReadonlySet<number> {
    const small = new Map<number, number>();
    for (const { blobs } of inputs)
      for (const { id, bytes } of blobs)
        if (this.uses.get(id)!.fileBytes < smallBytes) small.set(id, bytes + (small.get(id) ?? 0));
    if (small.size <= inputs.length) return new Set();
    let copiedBytes = 0;
    return new Set(small.keys().filter((id) => (copiedBytes += small.get(id)!) <= bytesMax));
  }

  private remove(id: number): Promise<void> {
    this.reader.forget(id);
    return removeUnusedSoon(this.disk, fileName("blob", id));
  }

  private classify(id: number, use: Use): void {
    if (use.tables > 0 && use.usedBytes < use.fileBytes * USED_SHARE_MIN) this.sparse.set(id, use);
    else this.sparse.delete(id);
  }
}
