/**
 * Makes what programs import from hutch as plain JavaScript with types, for whoever does not run Bun:
 *
 *   client.js                         `hutch/client`, bundled, without imports
 *   workers.js unstorage.js next.js   `hutch/workers` and so on, which import the client: its classes are there once
 *   dev.js                            `hutch/dev` on Node
 *   types/client/index.d.ts           and the declarations that it leads to, each from its own source; so for the others
 *
 *   bun scripts/builds/build-plain.ts       makes `scripts/built-client` anew
 *
 * That folder is committed, since an installation from git builds nothing: `test/tidy.test.ts` holds that it is current. Lines stay lines there, so that
 * changes merge as those of the sources do. Declarations come from one source at a time, which works because exports say their types; where one does not,
 * the build fails.
 */

import { mkdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { dirname, join, relative } from "node:path";
import type { BunPlugin } from "bun";
import { isolatedDeclarationSync } from "oxc-transform";
import { BundleSources } from "./build-sources.ts";

const source = join(import.meta.dir, "..", "..", "src");
export const PLAIN = join(import.meta.dir, "..", "built-client");

/** Names of the files, what each is made of, and for whom: what browsers, Workers, Deno, Node and Bun have in common, or Node. */
const ENTRIES = {
  client: ["client/index.ts", "browser"],
  workers: ["adapters/workers.ts", "browser"],
  unstorage: ["adapters/unstorage.ts", "browser"],
  next: ["adapters/next/index.ts", "browser"],
  dev: ["cli/dev/start-on-node.ts", "node"],
} as const;
/** The same types as on Node. */
const TYPED = [
  "client/index.ts",
  "adapters/workers.ts",
  "adapters/unstorage.ts",
  "adapters/next/index.ts",
  "cli/dev/start.ts",
] as const;

const besideClient: BunPlugin = {
  name: "client stays a file of its own",
  setup(build) {
    build.onResolve({ filter: /^\.\.(?:.*\/client)?\/index\.ts$/ }, () => ({
      path: "./client.js",
      external: true,
    }));
  },
};

const sources = new BundleSources("plain");

export const isPlainCurrent = (): boolean => sources.areUnchanged();

/** Fills `folder`, which is emptied first, and returns the files that it has read. Rejects if the bundler fails. */
export async function buildPlain(folder: string): Promise<string[]> {
  const inputs = [import.meta.path];
  rmSync(folder, { recursive: true, force: true });
  mkdirSync(folder, { recursive: true });
  for (const [name, [entry, target]] of Object.entries(ENTRIES))
    writeFileSync(join(folder, `${name}.js`), await bundled(join(source, entry), target, inputs));
  return [...inputs, ...writeDeclarations(join(folder, "types"))];
}

async function bundled(
  entry: string,
  target: "browser" | "node",
  inputs: string[],
): Promise<string> {
  const { outputs, metafile } = await Bun.build({
    entrypoints: [entry],
    target,
    format: "esm",
    plugins: [besideClient],
    metafile: true,
  });
  inputs.push(...Object.keys(metafile!.inputs)); // asked for above
  // The bundler names sources as they lie below the working directory.
  return (await outputs[0]!.text()).replace(/^\/\/ .*?(src\/\S+)$/gm, "// $1");
}

/** Returns their sources. */
function writeDeclarations(folder: string): Set<string> {
  const files = new Set(TYPED.map((entry) => join(source, entry)));
  // A set that grows while it is walked is walked to its end.
  for (const file of files) {
    const { code, errors } = isolatedDeclarationSync(file, readFileSync(file, "utf8"));
    if (errors.length > 0)
      throw new Error(`Cannot declare the types of ${file}: ${errors[0]!.message}`);
    for (const [, specifier] of code.matchAll(/ from "(\.[^"]+\.ts)"/g))
      files.add(join(dirname(file), specifier!));
    const path = join(folder, relative(source, file).replace(/\.ts$/, ".d.ts"));
    mkdirSync(dirname(path), { recursive: true });
    writeFileSync(path, code.replaceAll(/( from "\.[^"]+)\.ts"/g, '$1.js"'));
  }
  return files;
}

if (import.meta.main) sources.record(await buildPlain(PLAIN));
