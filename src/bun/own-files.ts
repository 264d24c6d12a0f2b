/**
 * Where the program's own files are: in a checkout, bundled in a package
 * (scripts/builds/build-package.ts), or inside an executable that `bun build --compile` has made
 * (scripts/builds/build-executable.ts).
 *
 * A bundle says nothing of the files it was made of. Each file that is loaded by its own address
 * (workers, their imports, and the program itself as a child process) is an entry point of its own
 * and keeps its path below `src`; in a package it is JavaScript, as this file is then.
 */

import { existsSync } from "node:fs";
import { fileURLToPath } from "node:url";

/** Where an executable keeps the files that it is made of. */
const EMBEDDED_ROOT = "/$bunfs/root/";

/** The equivalent of `src` in a checkout. Chunks of a bundle lie one folder deep too. */
const FILES_ROOT = new URL("../", import.meta.url);
const EXTENSION = import.meta.url.endsWith(".ts") ? ".ts" : ".js";

/** Whether this program is one file. */
export const isExecutable = `${import.meta.dir}/`.startsWith(EMBEDDED_ROOT);

/** Paths below `src` of the files that are loaded by their address. Builds make them entry points. */
export const LOADED_BY_ADDRESS = [
  "bun/workers/worker-main.ts",
  "cli/serve/storage-jobs.ts",
] as const;

/** The program; an executable is started by its own name instead. */
export const MAIN = "cli/main.ts";

/** For `new Worker`, `import`, and, outside of an executable, a child process. */
export function addressOf(file: (typeof LOADED_BY_ADDRESS)[number] | typeof MAIN): string {
  const path = file.replace(/\.ts$/, isExecutable ? ".js" : EXTENSION);
  return isExecutable ? EMBEDDED_ROOT + path : new URL(path, FILES_ROOT).href;
}

/** False inside the bundle or executable of an application, which has hutch's modules but not these files. */
export function hasWorkerFiles(): boolean {
  return LOADED_BY_ADDRESS.map(addressOf).every((address) =>
    existsSync(isExecutable ? address : fileURLToPath(address)),
  );
}

/** The licences of the libraries in a package, which has them beside its program. Other builds lack the file. */
export const PACKAGE_LICENCES: URL = new URL("../THIRD-PARTY-LICENSES.txt", FILES_ROOT);
