/** Data that take long to build, and that later runs reuse. */
import { existsSync, mkdirSync, renameSync } from "node:fs";
import { join, resolve } from "node:path";
import { BuiltStore } from "../depth/built-store.ts";
import { keyCountOf } from "../depth/records.ts";
import { removeDirectory, temporaryDirectory } from "../support/cleanup.ts";

/**
 * Returns the path of `name` in `root`. If it is missing, `build` creates a file or a directory at another path, which
 * is then renamed, so that an interrupted build is never reused.
 */
export async function keptData(
  root: string,
  name: string,
  build: (path: string) => Promise<void>,
): Promise<string> {
  const path = join(root, name);
  if (existsSync(path)) return path;
  console.log(`Building ${path}`);
  const startMs = performance.now();
  const scratch = temporaryDirectory("building", root);
  await build(join(scratch, name));
  renameSync(join(scratch, name), path);
  removeDirectory(scratch);
  console.log(`Built it in ${((performance.now() - startMs) / 1000).toFixed(0)} s`);
  return path;
}

/** Returns the tables for `BuiltStore.open`. They stay in the directory `keep`, unless its name is empty. */
export function keptTables(keep: string, checkout: string, gigabytes: number): Promise<string> {
  const root = keep === "" ? temporaryDirectory("stored") : resolve(keep);
  mkdirSync(root, { recursive: true });
  const keyCount = keyCountOf(gigabytes);
  return keptData(root, `hutch-${keyCount}-keys`, (path) =>
    BuiltStore.write(checkout, { keyCount, isExpired: false }, path),
  );
}
