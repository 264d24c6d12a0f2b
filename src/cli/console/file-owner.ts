/** A command that root runs must leave files that the user of the service can open. */

import { type Stats, lchownSync, lstatSync, readdirSync, statSync } from "node:fs";
import { join } from "node:path";

const ROOT_UID = 0;
/** It belongs to the file system. */
const LOST_AND_FOUND = "lost+found";

export type Owner = Pick<Stats, "uid" | "gid">;

/** The owner of the first path that exists, if root runs this process and that is another user. */
export function ownerToKeep(...paths: readonly string[]): Owner | undefined {
  if (process.geteuid?.() !== ROOT_UID) return undefined;
  const owner = paths.map((path) => statSync(path, { throwIfNoEntry: false })).find(Boolean);
  return owner?.uid === ROOT_UID ? undefined : owner;
}

/** Gives `owner` the files of root below `folder`. It follows no link. */
export function handOver(folder: string, owner: Owner): void {
  for (const name of readdirSync(folder).filter((one) => one !== LOST_AND_FOUND)) {
    const path = join(folder, name);
    const stats = lstatSync(path);
    if (stats.uid === ROOT_UID) lchownSync(path, owner.uid, owner.gid);
    if (stats.isDirectory()) handOver(path, owner);
  }
}
