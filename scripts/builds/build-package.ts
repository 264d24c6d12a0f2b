/**
 * Makes `dist/package`, which `npm pack` makes a tarball of: the program bundled for Bun with all that it needs, the client as plain JavaScript with
 * types, and the script `hutch` of the checkout, which finds a Bun for it (docs/internals/decisions/packages.md).
 *
 *   bun run build:package                          dist/package and dist/hutch-VERSION.tgz
 *
 * The manifest of the package is made here from that of the checkout: nothing of the checkout's scripts and development is in it, and no dependencies.
 */

import { copyFileSync, mkdirSync, rmSync, writeFileSync } from "node:fs";
import { join, resolve } from "node:path";
import manifest from "../../package.json" with { type: "json" };
import { LOADED_BY_ADDRESS, MAIN } from "../../src/bun/own-files.ts";
import { packageManual } from "../manual/package-manual.ts";
import { buildPlain } from "./build-plain.ts";
import { licenceTexts } from "./licences.ts";

const root = join(import.meta.dir, "..", "..");
const source = join(root, "src");
/** `hutch/dev` on Bun. */
const DEV = "cli/dev/start.ts";
/** The package has the built client once, at the released path that configurations of `workerd` embed. */
const PLAIN_FOLDER = "scripts/plain";

/** Fills `folder`, which is emptied first. Rejects with what the bundler complains of. */
export async function buildPackage(folder: string): Promise<void> {
  rmSync(folder, { recursive: true, force: true });
  mkdirSync(folder, { recursive: true });
  writeFileSync(join(folder, "THIRD-PARTY-LICENSES.txt"), await licenceTexts());
  await buildProgram(join(folder, "program"));
  await buildPlain(join(folder, PLAIN_FOLDER));
  for (const file of ["hutch", "LICENSE"]) copyFileSync(join(root, file), join(folder, file));
  packageManual(root, folder);
  writeFileSync(join(folder, "package.json"), `${JSON.stringify(packageManifest(), null, 2)}\n`);
}

/** The program alone, with `cli/main.js` to start it by. */
async function buildProgram(outdir: string): Promise<void> {
  await Bun.build({
    entrypoints: [MAIN, ...LOADED_BY_ADDRESS, "index.ts", DEV].map((path) => join(source, path)),
    root: source,
    outdir,
    target: "bun",
    // Commands are loaded when they run, as in the checkout. Chunks lie one folder deep, which `own-files.ts` counts on.
    splitting: true,
    naming: { chunk: "chunks/[name]-[hash].[ext]" },
    // Names stay: what goes wrong is told in words of the source.
    minify: { whitespace: true, syntax: true, identifiers: false },
  });
}

function packageManifest(): Readonly<Record<string, unknown>> {
  const { name, version, description, license } = manifest;
  return {
    ...{ name, version, description, license, type: "module" },
    // Taken away by whoever means to publish.
    private: true,
    engines: { node: ">=20", bun: manifest.engines.bun },
    bin: { hutch: "hutch" },
    exports: {
      ".": { bun: "./program/index.js" },
      "./dev": {
        bun: `./program/${DEV.replace(/ts$/, "js")}`,
        types: `./${PLAIN_FOLDER}/types/cli/dev/start.d.ts`,
        default: `./${PLAIN_FOLDER}/dev.js`,
      },
      "./client": plain("client", "client/index"),
      "./workers": plain("workers", "adapters/workers"),
      "./unstorage": plain("unstorage", "adapters/unstorage"),
      "./next": plain("next", "adapters/next/index"),
      "./package.json": "./package.json",
    },
    peerDependencies: { bun: manifest.engines.bun },
    peerDependenciesMeta: { bun: { optional: true } },
    sideEffects: false,
  };
}

function plain(name: string, types: string): Readonly<Record<string, string>> {
  return {
    types: `./${PLAIN_FOLDER}/types/${types}.d.ts`,
    default: `./${PLAIN_FOLDER}/${name}.js`,
  };
}

/** Makes the tarball in `destination` and returns its path. */
export async function packPackage(folder: string, destination: string): Promise<string> {
  mkdirSync(destination, { recursive: true });
  const pack = Bun.spawn(["npm", "pack", "--silent", "--pack-destination", destination, folder], {
    stdio: ["ignore", "pipe", "inherit"],
  });
  const name = (await pack.stdout.text()).trim();
  if ((await pack.exited) !== 0) throw new Error(`Cannot pack ${folder}: npm pack failed`);
  return resolve(destination, name);
}

if (import.meta.main) {
  const folder = join(root, "dist", "package");
  await buildPackage(folder);
  console.log(`packed ${await packPackage(folder, join(root, "dist"))}`);
}
