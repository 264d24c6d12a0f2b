/**
 * Advice for a data directory whose files belong to another user, as after one start with `sudo`. The usual advice, to
 * take another directory, would start the node without its data.
 */
import { accessSync, constants, readFileSync, type Stats, statSync } from "node:fs";
import { basename, dirname, isAbsolute } from "node:path";
import { attempt } from "../../base/errors.ts";
import { DiskError } from "../../ports/disk.ts";
import { shellWord } from "../../base/text/shell-word.ts";

/** The default parent of data directories, which holds nothing else. */
const OWN_FOLDER = ".hutch";
const ROOT_UID = 0;

/** Returns "" unless `thrown` is a refusal of the disk that the owner of a file explains. */
export function ownerAdvice(thrown: unknown): string {
  if (!(thrown instanceof DiskError) || thrown.kind !== "permission") return "";
  const refused: unknown = Object(thrown.cause).path;
  const uid = process.geteuid?.();
  if (typeof refused !== "string" || !refused.endsWith(thrown.path) || uid === undefined) return "";
  const { path, stats } = obstacleTo(refused);
  if (stats.uid === uid) return "";
  const [owner, user] = [nameOf(stats.uid), nameOf(uid)];
  const fact = `"${path}" belongs to the user ${owner}, and this process runs as ${user}`;
  const folder = basename(path) === OWN_FOLDER ? path : dataDirectoryOf(refused, thrown.path);
  if (path.length < folder.length)
    // The data directory may be hidden behind a closed folder. In an open one, it does not exist yet.
    return isOpen(path)
      ? `${fact}; create the data directory with ` +
          `\`sudo install -d -m 700 -o ${user} ${shellWord(folder)}\`, or choose another --data-dir`
      : `${fact}; let ${user} enter that folder, or run the command as ${owner}`;
  const chown = `\`sudo chown -R -H ${user} ${shellWord(folder)}\``;
  return stats.uid === ROOT_UID
    ? `${fact}; run ${chown}, and try again`
    : `${fact}; run the command as ${owner}, or ${chown} if ${user} is to run the node from now on`;
}

/** The file itself, or else the nearest folder above it that this process can see. */
function obstacleTo(path: string): { readonly path: string; readonly stats: Stats } {
  const stats = dirname(path) === path ? statSync(path) : attempt(Error, () => statSync(path));
  return stats === undefined ? obstacleTo(dirname(path)) : { path, stats };
}

/** @param named the path in the disk's error: relative to the data directory, or that directory itself */
function dataDirectoryOf(refused: string, named: string): string {
  return named === "" || isAbsolute(named) ? refused : refused.slice(0, -named.length - 1);
}

function isOpen(folder: string): boolean {
  const enter = (): boolean => (accessSync(folder, constants.X_OK), true);
  return attempt(Error, enter) ?? false;
}

/** A container may have no name for its user. `chown` takes the number too. */
function nameOf(uid: number): string {
  const users = attempt(Error, () => readFileSync("/etc/passwd", "utf8")) ?? "";
  return new RegExp(`^([\\w.-]+):[^:\\n]*:${uid}:`, "m").exec(users)?.[1] ?? String(uid);
}
