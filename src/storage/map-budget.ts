/**
 * Limits the bytes of the SSTables that are read through maps, for a process whose page tables take too much memory.
 *
 * The upper levels keep their maps first, because a byte there is read most often. The other tables are read by
 * `pread`, which needs no page table.
 *
 * Invariant: after `fit`, the mapped tables among its levels take at most `bytesMax`.
 */
import type { Table } from "./table/table.ts";

/** One `fit` maps at most this many tables again, which takes about 10 ms. The others wait for the next one. */
export const REMAPS_MAX = 256;

export class MapBudget {
  bytesMax = Infinity;
  #hasDenied = false;

  /** Returns the tables that have lost their maps. */
  fit(levels: readonly (readonly Table[])[]): readonly Table[] {
    if (this.bytesMax === Infinity && !this.#hasDenied) return [];
    const unmapped: Table[] = [];
    let bytes = 0;
    let remapsLeft = REMAPS_MAX;
    this.#hasDenied = false;
    for (const table of levels.flat()) {
      bytes += table.metadata.fileBytes;
      if (bytes > this.bytesMax) {
        if (table.isMapped) unmapped.push(table);
        table.denyMap();
      } else if (table.isMapDenied && remapsLeft-- > 0) table.allowMap();
      this.#hasDenied ||= table.isMapDenied;
    }
    return unmapped;
  }
}
