/** Root file systems of Debian 12, which are built once and kept in the user's cache. */
import { existsSync, mkdirSync, renameSync, rmSync } from "node:fs";
import { join } from "node:path";
import { run } from "./programs.ts";
import { CACHE } from "../../test/harness/prerequisites.ts";

/** Returns the path of a minimal root with `packages`. The first call for a `name` takes minutes. */
export async function debianRoot(name: string, packages: readonly string[] = []): Promise<string> {
  const root = join(CACHE, name);
  if (existsSync(root)) return root;
  console.log(`installing Debian 12 into ${root}`);
  const unfinished = `${root}.unfinished`;
  mkdirSync(CACHE, { recursive: true });
  rmSync(unfinished, { recursive: true, force: true });
  const included = packages.length === 0 ? [] : [`--include=${packages.join()}`];
  const options = ["--variant=minbase", ...included];
  // In a mount namespace of its own, an interrupted build leaves nothing mounted.
  await run(["unshare", "--mount", "debootstrap", ...options, "bookworm", unfinished]);
  renameSync(unfinished, root);
  return root;
}
