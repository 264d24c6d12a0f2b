/**
 * Where the data of several nodes of one machine are (`hutch serve --cores`), all within one data directory:
 *
 *   DIR/core1   DIR/core2   ...    a folder for each
 *   DIR         DIR/core2   ...    where a lone node was there before: its data stay where they are, as those of the
 *                                  first node
 */
import { existsSync, mkdirSync } from "node:fs";
import { dirname, join, resolve } from "node:path";
import { HutchError } from "../../base/errors.ts";
import { atHome } from "../../base/machine/home.ts";
import type { Config } from "../../config.ts";
import { LOCK_FILE } from "../../storage/file-names.ts";
import { homeFolder } from "../../bun/home-folder.ts";
import type { Options } from "../console/option-values.ts";
import { ownVariable, settingText } from "../console/setting-options.ts";

/** More nodes would exceed the limit on seeds, and not find each other. */
export const CORES_MAX = 64;

/** The default location of the data, in the user's working directory. */
const DEFAULT_PARENT = ".hutch";

export function dataDirOf({ dataDir, nodeId }: Config): string {
  if (dataDir !== "") return dataDir;
  const places = defaultPlaces(nodeId);
  return places.find(hasNodes) ?? places.at(-1)!;
}

/**
 * The image names the directory of its own command, for users who replace that command. It cannot set `HUTCH_DATA_DIR`,
 * which would override their configuration files, and hide the data that they have in `.hutch`.
 */
function defaultPlaces(nodeId: string): string[] {
  return [`${DEFAULT_PARENT}/${nodeId}`, ownVariable("HUTCH_IMAGE_DATA_DIR")].filter(Boolean);
}

const hasNodes = (dataDir: string): boolean => coresIn(dataDir).length > 0;

/** Names the directories that the operator may take for the one in use. */
export function dataDirWarnings(config: Config, options: Options): string[] {
  const used = dataDirOf(config);
  const isOther = (place: string): boolean =>
    resolve(atHome(place, homeFolder())) !== resolve(used);
  const named = settingText({ config: options["config"] }, "dataDir");
  if (named !== "" && isOther(named)) {
    const origin = ownVariable("HUTCH_DATA_DIR") === "" ? "data-dir" : "HUTCH_DATA_DIR";
    return [`${origin}: "${named}" is ignored, because the command has --data-dir ${used}`];
  }
  const places = defaultPlaces(config.nodeId);
  if (places.every(isOther)) return [];
  return places
    .filter((place) => isOther(place) && hasNodes(place))
    .map((place) => `"${place}" has data, but the node uses "${used}"; choose with --data-dir`);
}

/** For an explicitly named directory, only the last path component is created. */
export function makeParent(config: Config): void {
  if (config.dataDir === "")
    mkdirSync(dirname(dataDirOf(config)), { recursive: true, mode: 0o700 });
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
