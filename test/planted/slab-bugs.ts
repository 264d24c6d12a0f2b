/** Mistakes with the slabs of the block cache. */
import type { Edit, PlantedBug } from "./bugs.ts";

function bug(name: string, what: string, edit: Edit): PlantedBug {
  return { name, what, foundBy: "block cache", edits: [edit] };
}

export const SLABS: readonly PlantedBug[] = [
  bug("value-left-in-slab", "A lookup returns a view of the block cache.", {
    file: "storage/table/table.ts",
    find: "pooledCopy(bytes.subarray(valueStart, valueEnd))",
    replace: "bytes.subarray(valueStart, valueEnd)",
  }),
  bug("iterator-reads-slab", "An iterator holds a view of the block cache.", {
    file: "storage/table/block-cache.ts",
    find: "slabs.bytes.slice(",
    replace: "slabs.bytes.subarray(",
  }),
  bug("overwritten-block-found", "A block counts as intact until its end is overwritten.", {
    file: "base/slab-cache.ts",
    find: "passedBytes > this.#ringBytes) return false;",
    replace: "passedBytes > this.#ringBytes + this.#index[slot + LENGTH]!) return false;",
  }),
];
