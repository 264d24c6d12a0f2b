/**
 * The data of a release is kept as one archive beside its programs. It includes the private keys and tokens of its
 * clusters, which were generated for these tests and protect nothing.
 */
import { execFileSync } from "node:child_process";
import {
  cpSync,
  existsSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  renameSync,
  rmSync,
} from "node:fs";
import { basename, join } from "node:path";
import { ROOT } from "../harness/pages.ts";

export const ARCHIVE = "data.tar.gz";

/** Writes the archive of the release in `folder`. It needs GNU tar. */
export function pack(directory: string, folder: string): void {
  const neutral = ["--sort=name", "--owner=0", "--group=0", "--numeric-owner", "--mode=a+rX"];
  execFileSync("tar", ["-czf", join(folder, ARCHIVE), ...neutral, "-C", directory, "."]);
}

/** Returns a folder of the same name with all files of the release. All tests share it, so none may write to it. */
export function unpacked(folder: string): string {
  const hashes = readdirSync(folder).map((name) => Bun.hash(readFileSync(join(folder, name))));
  const builds = process.env["TEST_BUILDS"] || join(ROOT, "build");
  const parent = join(builds, "released", Bun.hash(hashes.join()).toString(16));
  const shared = join(parent, basename(folder));
  if (existsSync(shared)) return shared;
  mkdirSync(parent, { recursive: true });
  const unfinished = mkdtempSync(`${shared}-`);
  try {
    cpSync(folder, unfinished, { recursive: true, filter: (path) => basename(path) !== ARCHIVE });
    execFileSync("tar", ["-xmzf", join(folder, ARCHIVE), "--no-same-owner", "-C", unfinished]);
    renameSync(unfinished, shared);
  } catch (error) {
    rmSync(unfinished, { recursive: true, force: true });
    // Another process may have finished first.
    if (!existsSync(shared)) throw error;
  }
  return shared;
}
