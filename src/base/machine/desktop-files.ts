/** The files that a file manager leaves in the folders that it shows. */

const NAMES: ReadonlySet<string> = new Set([".DS_Store", ".localized", ".directory", "Thumbs.db"]);
/** On a file system without extended attributes, macOS keeps those of `NAME` in `._NAME`. */
const ATTRIBUTES_PREFIX = "._";

/** Such a file is nobody's data, so a folder that has nothing else counts as empty. */
export function isDesktopFile(name: string): boolean {
  return NAMES.has(name) || name.startsWith(ATTRIBUTES_PREFIX);
}
