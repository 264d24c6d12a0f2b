/**
 * Preloaded into a node: maps a sparse file many times, as a node maps its tables, and never touches it. The runtime
 * counts the maps as heap, so its collector behaves as if the node had that much data.
 */
const { SPARSE_FILE: file, SPARSE_MAP_COUNT: count } = process.env;

if (Bun.isMainThread && file !== undefined) {
  const maps = Array.from({ length: Number(count) }, () => Bun.mmap(file, { shared: false }));
  // A map ends when it is collected.
  Object.assign(globalThis, { sparseMaps: maps });
}
