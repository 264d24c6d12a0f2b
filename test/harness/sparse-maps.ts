/** A sparse file that stands in for terabytes of SSTables in a node that preloads `map-sparse-file.ts`. */
import { readFileSync, truncateSync, writeFileSync } from "node:fs";
import { join } from "node:path";

const FILE = "sparse";
const FILE_BYTES = 1e9;

export const SPARSE_PRELOAD: string = join(import.meta.dir, "map-sparse-file.ts");

/** Makes the file in `directory`, and returns the environment variables for the preload. */
export function makeSparseFile(directory: string, terabytes: number): Record<string, string> {
  const file = join(directory, FILE);
  writeFileSync(file, "");
  truncateSync(file, FILE_BYTES);
  return { SPARSE_FILE: file, SPARSE_MAP_COUNT: `${mapCountOf(terabytes)}` };
}

/** A node replaces its process when it starts, and the preload has to survive that. */
export function expectSparseMaps(pid: number, terabytes: number): void {
  const maps = readFileSync(`/proc/${pid}/maps`, "utf8").split("\n");
  const count = maps.filter((line) => line.endsWith(`/${FILE}`)).length;
  if (count !== mapCountOf(terabytes))
    throw new Error(`Cannot map the sparse file: ${count} of ${mapCountOf(terabytes)} maps exist`);
}

function mapCountOf(terabytes: number): number {
  return Math.ceil((terabytes * 1e12) / FILE_BYTES);
}
