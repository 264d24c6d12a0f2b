/** The root file system of a Debian machine with systemd and `sshd`, built once and kept in the user's cache. */
import { existsSync, mkdirSync, renameSync, rmSync } from "node:fs";
import { homedir } from "node:os";
import { dirname, join } from "node:path";
import { run } from "../../../test/nemesis/command.ts";

const SUITE = "bookworm";
const PACKAGES = ["systemd", "systemd-sysv", "dbus", "openssh-server", "sudo"];

/** Returns the path of the root. `debootstrap` needs a few minutes for it the first time. */
export async function debianRoot(): Promise<string> {
  const cache = process.env["XDG_CACHE_HOME"] ?? join(homedir(), ".cache");
  const root = join(cache, "hutch", `debian-${SUITE}-systemd`);
  if (existsSync(root)) return root;
  const unfinished = `${root}.unfinished`;
  mkdirSync(dirname(root), { recursive: true });
  rmSync(unfinished, { recursive: true, force: true });
  // In a mount namespace of its own, an interrupted build leaves nothing mounted.
  const options = ["--variant=minbase", `--include=${PACKAGES.join()}`];
  await run(["unshare", "--mount", "debootstrap", ...options, SUITE, unfinished]);
  renameSync(unfinished, root);
  return root;
}
