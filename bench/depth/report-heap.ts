/** Preloaded into a node: at SIGUSR2 it collects garbage and writes the size of the heap beside the data directory. */
import { heapSize } from "bun:jsc";
import { readFileSync, renameSync, statSync, writeFileSync } from "node:fs";

if (Bun.isMainThread)
  process.on("SIGUSR2", () => {
    const file = `${process.argv[process.argv.indexOf("--data-dir") + 1]}.heap`;
    Bun.gc(true);
    writeFileSync(`${file}.tmp`, String(heapSize() - mappedBytes()));
    renameSync(`${file}.tmp`, file);
  });

/** The runtime counts a mapped table as a buffer of the heap, though its pages belong to the page cache. */
function mappedBytes(): number {
  const tables = new Set(readFileSync("/proc/self/maps", "utf8").match(/\/.*\.sst$/gm));
  return [...tables].reduce((sum, table) => sum + statSync(table).size, 0);
}
