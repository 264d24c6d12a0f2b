/**
 * Where the data of several nodes of one machine are (`hutch serve --cores`), all within one data directory:
 *
 *   DIR/core1   DIR/core2   ...    a folder for each
 *   DIR         DIR/core2   ...    where a lone node was there before: its data stay where they are, as those of the
 *                                  first node
 */
import { existsSync, mkdirSync } from "node:fs";
import { join } from "node:path";
import { HutchError } from "../../base/errors.ts";
import type { Config } from "../../config.ts";
import { LOCK_FILE } from "../../storage/file-names.ts";

/** More nodes would exceed the limit on seeds, and not find each other. */
export const CORES_MAX = 64;

/** The default location of the data, in the user's working directory. */
const DEFAULT_PARENT = ".hutch";

export function dataDirOf({ dataDir, nodeId }: Config): string {
  return dataDir || `${DEFAULT_PARENT}/${nodeId}`;
}

/** For an explicitly named directory, only the last path component is created. */
export function makeParent({ dataDir }: Config): void {
  if (dataDir === "") mkdirSync(DEFAULT_PARENT, { recursive: true, mode: 0o700 });
}

/** If this fails, the first node reports the reason. */
export function makeFolder(dataDir: string): void {
  try {
    mkdirSync(dataDir, { mode: 0o700 });
  } catch {
    // Usually the folder exists already.
  }
}

const hasData = (folder: string): boolean => existsSync(join(folder, LOCK_FILE));

/** The folder of the node with this number; the first is 1. */
export function coreFolder(dataDir: string, core: number): string {
  return core === 1 && hasData(dataDir) ? dataDir : join(dataDir, `core${core}`);
}

/** The numbers of the nodes that have data there. */
export function coresIn(dataDir: string): number[] {
  const all = Array.from({ length: CORES_MAX }, (_, index) => index + 1);
  return all.filter((core) => hasData(coreFolder(dataDir, core)));
}

/**
 * For a node that is to have the machine for itself.
 *
 * @throws HutchError `data-refused` where others are there, too
 */
export function loneFolder(dataDir: string): string {
  const cores = coresIn(dataDir);
  if (cores.length === 0) return dataDir;
  if (cores.length > 1) throw tooFew(dataDir, 1, cores.length);
  return coreFolder(dataDir, cores[0]!);
}

/** The cluster would miss the data of nodes that do not run. */
export function tooFew(dataDir: string, wanted: number, found: number): HutchError {
  return new HutchError(
    "data-refused",
    `Cannot start ${wanted === 1 ? "one node" : `${wanted} nodes`} on "${dataDir}": it has the data of ` +
      `${found}; start with --cores ${found}, then run \`hutch leave NODE\` for each node to remove`,
  );
}
