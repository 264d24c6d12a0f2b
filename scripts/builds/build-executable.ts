/**
 * Makes `dist/hutch`: the whole program in one file, with Bun, the WASM kernels and the dashboard inside.
 *
 *   bun run build:executable                                  for this machine
 *   bun run build:executable --target bun-linux-arm64         for another one; Bun fetches its own binary for it
 *   bun run build:executable --outfile somewhere/hutch
 *   bun run build:executable --aot                            compiled ahead of time, without a JIT
 *
 * The file is made beside its name and renamed, so that a running one is never written to. In the working directory of whoever runs it, nothing is
 * read that was not asked for: `.env` and `bunfig.toml` are for programs under development.
 */

import { mkdirSync, mkdtempSync, renameSync, rmSync, statSync } from "node:fs";
import { basename, dirname, join, resolve } from "node:path";
import { parseArgs } from "node:util";
import { LOADED_BY_ADDRESS, MAIN } from "../../src/bun/own-files.ts";
import { licenceTexts } from "./licences.ts";

const root = join(import.meta.dir, "..", "..");

/** Everything that Bun can make executables for, such as `bun-linux-x64-baseline` and `bun-darwin-arm64`. */
const TARGET_PATTERN = /^bun-(linux|darwin|windows)-(x64|arm64)(-baseline|-modern)?(-musl)?$/;

export interface ExecutableOptions {
  readonly outfile: string;
  /** Of this machine without it. */
  readonly target?: string;
  /** Compiles the program to machine code, which Bun can do only for this machine. */
  readonly isAot?: boolean;
  /** Whose source is built; this one without it. */
  readonly checkout?: string;
}

/**
 * Commands are loaded when they run, and read instead of parsed: one ends after a sixth of the time.
 * Without `splitting` the jobs of a worker are missing in the bytecode (Bun 1.4.5).
 */
const FOR_THE_JIT = { minify: true, splitting: true, bytecode: true } as const;

/** Returns the size of the file. Rejects with what the bundler complains of. */
export async function buildExecutable(options: ExecutableOptions): Promise<number> {
  const { outfile, target, isAot = false, checkout = root } = options;
  if (isAot && target !== undefined)
    throw new Error("Cannot combine --aot with --target: run the build on a machine of that kind");
  const [file, source] = [resolve(outfile), join(checkout, "src")];
  mkdirSync(dirname(file), { recursive: true });
  // The bundler names the program inside by the file, and may leave files beside it.
  const folder = mkdtempSync(join(dirname(file), ".build-"));
  const made = join(folder, basename(file));
  try {
    await Bun.build({
      entrypoints: [MAIN, ...LOADED_BY_ADDRESS].map((path) => join(source, path)),
      root: source,
      target: "bun",
      ...(!isAot && FOR_THE_JIT),
      format: "esm",
      // Inside the file: what goes wrong is told by the lines of the source.
      sourcemap: "inline",
      define: {
        LICENCE_TEXTS: JSON.stringify(await licenceTexts({ isExecutable: true })),
        IS_AOT: `${isAot}`,
      },
      compile: {
        outfile: made,
        autoloadDotenv: false,
        autoloadBunfig: false,
        ...(isAot && { aot: true }),
        ...(target !== undefined && { target: targetOf(target) }),
      },
    });
    renameSync(made, file);
  } finally {
    rmSync(folder, { recursive: true, force: true });
  }
  return statSync(file).size;
}

function targetOf(target: string): Bun.Build.CompileTarget {
  if (!TARGET_PATTERN.test(target))
    throw new Error(`"${target}" is no target; write one such as bun-linux-arm64`);
  return target as Bun.Build.CompileTarget;
}

if (import.meta.main) {
  const { values } = parseArgs({
    options: {
      outfile: { type: "string", default: join(root, "dist", "hutch") },
      target: { type: "string" },
      aot: { type: "boolean", default: false },
    },
  });
  const { outfile, target, aot: isAot } = values;
  const bytes = await buildExecutable({ outfile, isAot, ...(target !== undefined && { target }) });
  console.log(`built ${outfile}: ${(bytes / 1024 ** 2).toFixed(0)} MiB`);
}
