/** Which blobs the open tables refer to, and how much of each: one goes with the last table that needs it. */
import type { Disk } from "../../ports/disk.ts";
import type { StorePorts } from "../store-ports.ts";
import { fileName } from "../file-names.ts";
import { removeUnusedSoon } from "../remove-unused.ts";
import type { TableMetadata } from "../table/table-metadata.ts";
import { BlobReader } from "./blob-reader.ts";

interface Use {
  readonly fileBytes: number;
  usedBytes: number;
  tables: number;
}

/** A blob of which less is needed is written anew: so all of them together take at most twice what is needed. */
const USED_SHARE_MIN = 0.5;

export class BlobUses {
  /** Keeps all of them open, as the tables are: reading needs no more descriptors. */
  readonly reader: BlobReader;
  private readonly disk: Disk;
  private readonly uses = new Map<number, Use>();
  /** Those of which less than `USED_SHARE_MIN` is needed. Every flush asks, so they are not searched for. */
  private readonly sparse = new Map<number, Use>();

  constructor({ disk, compression }: StorePorts) {
    this.disk = disk;
    this.reader = new BlobReader(disk, compression, Infinity);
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

  /** The manifest no longer lists the table, and no reader has it. Settles when its files are gone. */
  letGo({ blobs }: TableMetadata): Promise<unknown> {
    const removals: Promise<void>[] = [];
    for (const { id, bytes } of blobs) {
      const use = this.uses.get(id)!; // `hold` has made it
      use.usedBytes -= bytes;
      use.tables--;
      this.classify(id, use);
      if (use.tables > 0) continue;
      this.uses.delete(id);
      this.reader.forget(id);
      removals.push(removeUnusedSoon(this.disk, fileName("blob", id)));
    }
    return Promise.all(removals);
  }

  /**
   * Those to write anew next: one, or as many as need no more than `bytesMax` of new room before they go. What counts
   * is the most that can be left of each, which does not change while one table after the other is written.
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

  private classify(id: number, use: Use): void {
    if (use.tables > 0 && use.usedBytes < use.fileBytes * USED_SHARE_MIN) this.sparse.set(id, use);
    else this.sparse.delete(id);
  }
}
