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
    find: "ring.bytes.slice(",
    replace: "ring.bytes.subarray(",
  }),
  bug("overwritten-block-found", "A block counts as intact until its whole slab is overwritten.", {
    file: "base/collections/slab-ring.ts",
    find: "(this.#head - position) / this.#ringBytes",
    replace: "(this.#head - position) / (this.#ringBytes + this.slabBytes)",
  }),
];
