/**
 * The state that a reader needs, as one immutable value, and the owner that swaps in the next.
 *
 * A view names the memtables and the open tables of one moment. Readers that live longer than one call (iterators,
 * snapshots) pin the view; a table that no live view names any more is closed, and its file unlinked when the manifest
 * no longer lists it.
 *
 * Uses are counted in two steps, views of a level and levels of a table. A level that the next view shares costs one
 * count, whatever its size.
 */
import { assert } from "../base/assert.ts";
import { compareBytes } from "../base/bytes.ts";
import type { Disk } from "../ports/disk.ts";
import type { BlobUses } from "./blobs/blob-uses.ts";
import { fileName } from "./file-names.ts";
import type { LostRange } from "./levels/lost-ranges.ts";
import type { Memtable } from "./memory/memtable.ts";
import { UsedArena } from "./memory/used-arena.ts";
import type { StorePorts } from "./store-ports.ts";
import { removeUnusedSoon } from "./remove-unused.ts";
import type { Table } from "./table/table.ts";

export interface StoreView {
  readonly active: Memtable;
  /** Newest first. */
  readonly frozen: readonly Memtable[];
  /** By level; level 0 newest first, others in key order. */
  readonly levels: readonly (readonly Table[])[];
  readonly lostRanges: readonly LostRange[];
}

/**
 * The table of a disjoint, sorted level whose range may hold `key`. Every GET calls this, so there is no closure here.
 */
export function tableFor(tables: readonly Table[], key: Uint8Array): Table | undefined {
  let low = 0;
  let high = tables.length;
  while (low < high) {
    const middle = (low + high) >>> 1;
    if (compareBytes(tables[middle]!.metadata.largestKey, key) < 0) low = middle + 1;
    else high = middle;
  }
  const table = tables[low];
  return table !== undefined && compareBytes(table.metadata.smallestKey, key) <= 0
    ? table
    : undefined;
}

export class ViewOwner {
  current: StoreView;
  readonly usedArena: UsedArena;
  private readonly disk: Disk;
  private readonly blobs: BlobUses;
  private readonly pins = new Map<StoreView, number>();
  private readonly levelUses = new UseCounts<readonly Table[]>();
  private readonly tableUses = new UseCounts<Table>();
  /** Tables that the manifest no longer lists. They are unlinked when the last view releases them. */
  private readonly obsolete = new Set<Table>();
  /** Resolves when the files of all released tables are gone. */
  removals: Promise<unknown> = Promise.resolve();

  constructor({ disk, clock }: StorePorts, blobs: BlobUses, first: StoreView) {
    this.usedArena = new UsedArena(clock, this);
    this.disk = disk;
    this.blobs = blobs;
    this.current = first;
    this.hold(first);
  }

  /** Readers that hold a view other than the current one, for the metrics. */
  get pinnedCount(): number {
    return this.pins.size - 1;
  }

  pin(): StoreView {
    const view = this.current;
    this.pins.set(view, this.pins.get(view)! + 1);
    return view;
  }

  release(view: StoreView): void {
    const count = this.pins.get(view);
    assert(count !== undefined && count > 0, "a released view is pinned");
    if (count > 1) {
      this.pins.set(view, count - 1);
      return;
    }
    this.pins.delete(view);
    this.closeUnused(view);
  }

  /** Makes `next` current; `removed` are tables that the manifest no longer lists. */
  swap(next: StoreView, removed: readonly Table[] = []): void {
    const before = this.current;
    this.current = next;
    this.hold(next);
    for (const table of removed) this.obsolete.add(table);
    this.release(before);
  }

  /** Closes every table of the current view. No reader may hold another view. */
  closeAll(): void {
    for (const view of this.pins.keys())
      for (const level of view.levels) for (const table of level) table.close();
    this.pins.clear();
    this.usedArena.drop();
  }

  private hold(view: StoreView): void {
    this.pins.set(view, 1);
    for (const level of view.levels)
      if (this.levelUses.add(level)) for (const table of level) this.tableUses.add(table);
  }

  private closeUnused(released: StoreView): void {
    const views = [...this.pins.keys()];
    for (const memtable of [released.active, ...released.frozen]) {
      if (views.some(({ active, frozen }) => active === memtable || frozen.includes(memtable)))
        continue;
      if (memtable !== released.active)
        this.usedArena.keep(memtable.bytes.buffer as SharedArrayBuffer); // made by Memtable
      if (memtable.blob !== undefined)
        this.removals = Promise.all([this.removals, this.blobs.letGoOfMemtable(memtable.blob.id)]);
    }
    for (const level of released.levels) {
      if (!this.levelUses.remove(level)) continue;
      for (const table of level) if (this.tableUses.remove(table)) this.drop(table);
    }
  }

  private drop(table: Table): void {
    table.close();
    if (!this.obsolete.delete(table)) return;
    const removal = removeUnusedSoon(this.disk, fileName("table", table.metadata.id));
    this.removals = Promise.all([this.removals, removal, this.blobs.letGo(table.metadata)]);
  }
}

class UseCounts<Item> {
  private readonly counts = new Map<Item, number>();

  /** True for the first use. */
  add(item: Item): boolean {
    const count = this.counts.get(item) ?? 0;
    this.counts.set(item, count + 1);
    return count === 0;
  }

  /** True for the last use. */
  remove(item: Item): boolean {
    const count = this.counts.get(item);
    assert(count !== undefined, "a use that ends was counted");
    if (count === 1) return this.counts.delete(item);
    this.counts.set(item, count - 1);
    return false;
  }
}
