/**
 * The file with the cluster's keys: it is read only if it is private to its owner, and replaced
 * atomically, so that a node that reads it sees the old or the new keys and never half of them.
 */
import { lchownSync, readFileSync, renameSync, rmSync, statSync, writeFileSync } from "node:fs";
import { textByMark } from "../../base/encoding/byte-order-mark.ts";
import { HutchError } from "../../base/errors.ts";
import { systemReason } from "../../base/machine/system-reason.ts";
import { withoutSecrets } from "../../base/text/secrets.ts";
import { formatKeyFile, parseKeyFile } from "../../cluster/peers/sealed/key-ring.ts";
import { type Owner, ownerToKeep } from "./file-owner.ts";
import { withReason } from "./with-reason.ts";

const PRIVATE_MODE = 0o600;
const OTHERS_MODE = 0o077;

/** Handed over by the parent of the process, as a shell does for `<(...)`. */
const INHERITED = /^\/(?:dev\/fd|proc\/self\/fd)\/\d+$|^\/dev\/stdin$/;

/**
 * Checks the files that a running node reloads. Reading a named pipe blocks until a writer appears,
 * and the node would serve no requests meanwhile.
 * @throws HutchError `bad-config`
 */
export function refusePipes(...paths: readonly string[]): void {
  for (const path of paths) {
    const isPipe = statSync(path, { throwIfNoEntry: false })?.isFIFO() === true;
    if (isPipe && !INHERITED.test(path))
      throw new HutchError("bad-config", `Cannot use "${path}": it is a pipe, want a file`);
  }
}

/**
 * The text of a file that holds a secret. @throws HutchError `bad-config` if others may read it, or
 * it is unreadable
 */
export function readSecretFile(path: string): string {
  try {
    const mode = statSync(path).mode & 0o777;
    if ((mode & OTHERS_MODE) !== 0)
      throw new HutchError(
        "bad-config",
        `Cannot use "${path}": users other than its owner may read it (mode ${mode.toString(8)}); ` +
          `run chmod 600 ${path}`,
      );
    return textByMark(readFileSync(path));
  } catch (cause) {
    if (cause instanceof HutchError) throw cause;
    if (withoutSecrets(path) !== path)
      throw new HutchError(
        "bad-config",
        "Cannot use a secret in the place of its file: want the name of a file that holds it",
      );
    throw new HutchError("bad-config", `Cannot read "${path}": ${systemReason(cause)}`, { cause });
  }
}

/** The text of a file that need not be private. @throws HutchError `bad-config` */
export function readTextFile(path: string): string {
  return withReason("bad-config", `Cannot read "${path}"`, () => textByMark(readFileSync(path)));
}

/** Parses a secret file with `parse`, and adds the file's name to its errors. */
export function parseSecretFile<Content>(path: string, parse: (text: string) => Content): Content {
  const text = readSecretFile(path);
  return withReason("bad-config", path, () => parse(text));
}

/** Returns the keys in file order; the first one encrypts. @throws HutchError `bad-config` */
export function readKeyFile(path: string): Uint8Array[] {
  return parseKeyFile(readSecretFile(path));
}

export function writeKeyFile(path: string, secrets: readonly Uint8Array[]): void {
  writeSecretFile(path, formatKeyFile(secrets), ownerToKeep(path));
}

/**
 * Writes a file that is private from its creation. The file is new, so no other process can have
 * opened or linked it.
 *
 * @param owner of a file that a node reads, and that the command has edited
 */
export function writeSecretFile(path: string, text: string, owner?: Owner): void {
  const beside = `${path}.new`;
  withReason("bad-config", `Cannot write "${path}"`, () => {
    // Removes a file that an interrupted start has left, or that another process has put there.
    rmSync(beside, { force: true });
    writeFileSync(beside, text, { mode: PRIVATE_MODE, flag: "wx" });
    if (owner !== undefined) lchownSync(beside, owner.uid, owner.gid);
    renameSync(beside, path);
  });
}
