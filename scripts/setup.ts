/**
 * Makes a fresh clone ready: installs the locked dependencies, builds the WASM kernels and the dashboard,
 * each only where its inputs changed since the last time. Runs before every script of `package.json`, so it
 * must be quick when nothing is to do, and before anything is installed, so it imports only what is
 * part of Bun. `process.execPath` is the Bun that runs this, also where it is reachable through npx only.
 *
 * `./hutch` passes `--production`, which leaves out the development dependencies until something has to be built.
 *
 * The stamp says what is installed, and by its time when all was ready: `./hutch` comes here only where something is newer.
 */

import "./right-bun.ts";
import { createHash } from "node:crypto";
import { existsSync, readFileSync, utimesSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { BundleSources } from "./builds/build-sources.ts";
import { isUiCurrent } from "./builds/build-ui.ts";
import { isWasmCurrent } from "./builds/build-wasm.ts";

const began = new Date();
const root = join(import.meta.dir, "..");
const env = { ...process.env, BUN_BE_BUN: "1" };
const stampFile = join(root, "node_modules", ".hutch-ready");

function manifestHash(): string {
  const hash = createHash("sha256");
  for (const file of ["package.json", "bun.lock"]) hash.update(readFileSync(join(root, file)));
  return hash.digest("hex");
}

function isInstalled(hash: string): boolean {
  try {
    return readFileSync(stampFile, "utf8") === hash;
  } catch {
    return false;
  }
}

/** @param ready when this began: what is changed meanwhile is newer */
function stamp(hash: string, ready: Date): void {
  writeFileSync(stampFile, hash);
  utimesSync(stampFile, ready, ready);
}

/** Runs this Bun with `args` and ends the set-up with its output where it fails. */
function runBun(...args: string[]): void {
  const child = Bun.spawnSync([process.execPath, ...args], {
    cwd: root,
    env,
    stdout: "pipe",
    stderr: "pipe",
  });
  if (child.exitCode === 0) return;
  process.stderr.write(`setup: "bun ${args.join(" ")}" failed with exit code ${child.exitCode}\n`);
  process.stderr.write(child.stderr.toString() + child.stdout.toString());
  process.exit(1);
}

function needsDevelopmentPackages(): boolean {
  const script = process.env["npm_lifecycle_event"];
  if (!process.argv.includes("--production") && script !== "cluster" && script !== "hutch")
    return true;
  // A checkout that has them keeps them up to date.
  if (existsSync(join(root, "node_modules", "assemblyscript"))) return true;
  return !isWasmCurrent() || !new BundleSources("ui").areUnchanged(true);
}

const hash = manifestHash();
if (!needsDevelopmentPackages()) {
  const production = `${hash} production`;
  if (!isInstalled(production)) {
    process.stderr.write("setup: installing dependencies (20 MB)\n");
    runBun("install", "--frozen-lockfile", "--production");
  }
  stamp(production, began);
  process.exit(0);
}
if (!isInstalled(hash)) {
  process.stderr.write("setup: installing development dependencies (300 MB)\n");
  runBun("install", "--frozen-lockfile");
  stamp(hash, new Date(0));
  // A process that has looked around before does not see what has come.
  const { exitCode } = Bun.spawnSync([process.execPath, import.meta.path], {
    // The caller's directory may be an application's, whose bunfig.toml has a preload.
    cwd: root,
    env,
    stdio: ["ignore", "inherit", "inherit"],
  });
  process.exit(exitCode);
}
if (!isWasmCurrent()) {
  process.stderr.write("setup: building the wasm kernels\n");
  runBun("scripts/builds/build-wasm.ts");
}
if (!isUiCurrent()) {
  process.stderr.write("setup: building the dashboard\n");
  runBun("scripts/builds/build-ui.ts");
}
stamp(hash, began);
