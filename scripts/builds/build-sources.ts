/**
 * Records the sources of a committed bundle with their hashes, in `scripts/builds/bundled/NAME.txt`.
 *
 * Each version of Bun bundles the same sources into other bytes, so the bytes cannot show whether a bundle is current.
 * The list stays complete while its hashes match, because a new import changes a file that is already on it. Each file
 * has a paragraph of its own, so that changes to different files merge.
 */

import { createHash } from "node:crypto";
import { existsSync, readFileSync, renameSync, writeFileSync } from "node:fs";
import { join, relative, resolve } from "node:path";

const root = join(import.meta.dir, "..", "..");

export class BundleSources {
  readonly #list: string;
  readonly #folder: string;

  /** @param folder the checkout, to which the recorded paths are relative */
  constructor(name: string, folder: string = root) {
    this.#list = join(folder, "scripts", "builds", "bundled", `${name}.txt`);
    this.#folder = folder;
  }

  /** @param files absolute, or relative to the working directory, as the bundler names its inputs */
  record(files: readonly string[]): void {
    const paths = files.map((file) =>
      // The dependencies may lie behind a symbolic link.
      relative(this.#folder, resolve(file)).replace(/^.*?(?=node_modules\/)/, ""),
    );
    const temporary = `${this.#list}.${process.pid}`;
    writeFileSync(temporary, this.#textOf([...new Set(paths)].sort()));
    renameSync(temporary, this.#list);
  }

  /** @param mayLackPackages whether a package that is not installed counts as unchanged */
  areUnchanged(mayLackPackages = false): boolean {
    if (!existsSync(this.#list)) return false;
    const text = readFileSync(this.#list, "utf8");
    const paths = text.match(/(?<=^[0-9a-f]{16} ).+$/gm) ?? [];
    const isAbsentPackage = (path: string): boolean =>
      path.startsWith("node_modules/") && !existsSync(join(this.#folder, path));
    if (paths.length === 0) return false;
    if (!mayLackPackages) return text === this.#textOf(paths);
    return paths.every((path) => isAbsentPackage(path) || text.includes(this.#textOf([path])));
  }

  #textOf(paths: readonly string[]): string {
    return paths.map((path) => `${this.#hashOf(path)} ${path}\n`).join("\n");
  }

  #hashOf(path: string): string {
    const file = join(this.#folder, path);
    if (!existsSync(file)) return "missing";
    return createHash("sha256").update(readFileSync(file)).digest("hex").slice(0, 16);
  }
}
