/**
 * Counts how much of each blob the SSTables of the manifest refer to. The rest is its *garbage*. A blob is removed with
 * the last SSTable or memtable that needs it, which a reader may keep open after it has left the manifest.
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

export class BlobUses {
  /** Keeps all blobs open, like the SSTables, so that a read needs no new descriptor. */
  readonly reader: BlobReader;
  /** Of the blobs that are in use. */
  garbageBytes = 0;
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
      use.tables++;
      this.count(id, use, bytes);
    }
  }

  /** The manifest no longer lists the table. */
  unlist({ blobs }: TableMetadata): void {
    for (const { id, bytes } of blobs) this.count(id, this.uses.get(id)!, -bytes);
  }

  /** The table is unlisted, and no reader has it. Resolves when its files are gone. */
  letGo({ blobs }: TableMetadata): Promise<unknown> {
    const removals: Promise<void>[] = [];
    for (const { id } of blobs) {
      const use = this.uses.get(id)!; // `hold` has made it
      use.tables--;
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
   * The sparse blobs to rewrite next: one, or as many as need at most `bytesMax` of new disk space before they are
   * removed, and never more than `roomBytes`. Each counts with its maximum live size, which does not change while the
   * tables are rewritten one by one.
   */
  wasted(
    bytesMax: number,
    roomBytes: number,
    mayMove: (id: number) => boolean,
  ): ReadonlySet<number> {
    const wasted = new Set<number>();
    let [countedBytes, copiedBytes] = [0, 0];
    for (const [id, { fileBytes, usedBytes }] of this.sparse) {
      if (copiedBytes + usedBytes > roomBytes || !mayMove(id)) continue;
      countedBytes += fileBytes * USED_SHARE_MIN;
      if (wasted.size > 0 && countedBytes > bytesMax) break;
      copiedBytes += usedBytes;
      wasted.add(id);
    }
    return wasted;
  }

  /** As `wasted`, for the blobs of which less than `usedShareMax` is used, beginning with the lowest share. */
  sparsest(
    usedShareMax: number,
    bytesMax: number,
    roomBytes: number,
    mayMove: (id: number) => boolean,
  ): ReadonlySet<number> {
    const shareOf = ({ usedBytes, fileBytes }: Use): number => usedBytes / fileBytes;
    const candidates = [...this.uses]
      .filter(([id, use]) => garbageOf(use) > 0 && shareOf(use) < usedShareMax && mayMove(id))
      .sort(([, a], [, b]) => shareOf(a) - shareOf(b));
    const chosen = new Set<number>();
    let copiedBytes = 0;
    for (const [id, { usedBytes }] of candidates) {
      if (copiedBytes >= bytesMax) break;
      if (copiedBytes + usedBytes > roomBytes) continue;
      copiedBytes += usedBytes;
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

  private count(id: number, use: Use, bytes: number): void {
    this.garbageBytes -= garbageOf(use);
    use.usedBytes += bytes;
    this.garbageBytes += garbageOf(use);
    if (use.usedBytes > 0 && use.usedBytes < use.fileBytes * USED_SHARE_MIN)
      this.sparse.set(id, use);
    else this.sparse.delete(id);
  }
}

/** A blob that is not used at all is about to be removed. */
function garbageOf({ fileBytes, usedBytes }: Use): number {
  return usedBytes === 0 ? 0 : Math.max(0, fileBytes - usedBytes);
}
