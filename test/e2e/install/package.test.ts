/** The packed npm package: installed in an empty directory, started as people start it, by Node without Bun, with Bun beside it, and by Bun alone. */
// Needs real time.
import { afterAll, beforeAll, describe, expect, test } from "bun:test";
import {
  cpSync,
  existsSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  rmSync,
  symlinkSync,
  writeFileSync,
} from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import manifest from "../../../package.json" with { type: "json" };
import { buildPackage, packPackage } from "../../../scripts/builds/build-package.ts";
import { blocksOf, deadLinksOf, pageText, ROOT } from "../../harness/pages.ts";
import { adaptersWorkIn, clientWorksIn, nodeWorksIn, typesAreWhole } from "./applications.ts";
import { OtherMachine, useAll } from "./other-machine.ts";
import { required } from "../../harness/prerequisites.ts";

const withNode = new OtherMachine("node", "npm", "npx");
const withBun = new OtherMachine("bun");
const installed = join(withNode.home, "node_modules", "hutch");

beforeAll(async () => {
  const folder = mkdtempSync(join(tmpdir(), "hutch-package-"));
  await buildPackage(join(folder, "package"));
  const tarball = await packPackage(join(folder, "package"), folder);
  for (const machine of [withNode, withBun]) {
    const flags = ["--offline", "--no-audit", "--no-fund", "--ignore-scripts"];
    const install = [required("npm"), "install", ...flags, "--prefix", machine.home, tarball];
    const { exitCode, stderr } = await withNode.run(install);
    if (exitCode !== 0) throw new Error(stderr);
  }
  rmSync(folder, { recursive: true });
});
afterAll(() => {
  withNode.close();
  withBun.close();
});

/** Packages of the checkout with all that they need, by their own manifests. */
function closureOf(names) {
  const all = new Set(names);
  for (const name of all) {
    const path = join(ROOT, "node_modules", name, "package.json");
    const { dependencies = {} } = JSON.parse(readFileSync(path, "utf8"));
    for (const needed of Object.keys(dependencies)) all.add(needed);
  }
  return [...all].sort();
}

describe("the package", () => {
  test("brings nothing else, and no more than 5 MiB of its own besides the manual", () => {
    const names = readdirSync(join(installed, ".."));
    expect(names.filter((name) => !name.startsWith("."))).toEqual(["hutch"]);
    const files = [...new Bun.Glob("**/*").scanSync(installed)].filter(
      (file) => !file.startsWith("docs/") && file !== "bench/README.md",
    );
    const bytes = files.reduce((sum, file) => sum + Bun.file(join(installed, file)).size, 0);
    expect(bytes).toBeLessThan(5 * 1024 ** 2);
    for (const file of ["hutch", "LICENSE", "README.md", "program/cli/main.js"])
      expect(existsSync(join(installed, file))).toBe(true);
    expect(files.filter((file) => file.includes("test") || file.endsWith(".map"))).toEqual([]);
  });

  test("has the pages that its README links to, in no more than 2 MiB", () => {
    const links = readFileSync(join(installed, "README.md"), "utf8").match(
      /(?<=[("])docs\/[\w./-]+/g,
    );
    expect(links.length).toBeGreaterThan(10);
    expect(links.filter((link) => !existsSync(join(installed, link)))).toEqual([]);
    expect(manifest.files).toContain("docs");
    const pages = [...new Bun.Glob("docs/**/*").scanSync({ cwd: installed, absolute: true })];
    pages.push(join(installed, "bench/README.md"));
    expect(pages.reduce((sum, page) => sum + Bun.file(page).size, 0)).toBeLessThan(2 * 1024 ** 2);
  });

  test("has a manual without dead links, and with its examples unchanged", () => {
    const textOf = (page: string): string => readFileSync(join(installed, page), "utf8");
    const pages = [...new Bun.Glob("**/*.md").scanSync(installed)];
    expect(pages.flatMap((page) => deadLinksOf(installed, page))).toEqual([]);
    for (const page of pages) expect(blocksOf(textOf(page))).toEqual(blocksOf(pageText(page)));
    expect(textOf("docs/README.md")).toContain("](../bench/README.md)");
    expect(textOf("docs/README.md")).toContain("(`src/README.md` in the repository)");
  });

  test("has the licence text of every library that is in it", async () => {
    const wanted = closureOf([...Object.keys(manifest.dependencies), "diff", "preact", "uplot"]);
    const texts = readFileSync(join(installed, "THIRD-PARTY-LICENSES.txt"), "utf8");
    const parts = texts.split(`\n${"-".repeat(80)}\n`).map((part) => part.trim());
    expect(parts.map((part) => part.split(" ")[0])).toEqual(wanted);
    for (const part of parts) expect(part).toMatch(/Copyright[^]*(AS IS|as is)/);
    const { stdout } = await withBun.run(["bun", "x", "--bun", "hutch", "version", "--licenses"]);
    expect(stdout.trim()).toBe(texts.trim());
  });

  test("by npx on Node alone: put, flush, get, Ctrl-C", async () => {
    const said = await withNode.serve(["npx", "--no-install", "hutch"], useAll);
    expect(said).toContain(`hutch: fetching Bun ${Bun.version}`);
    const { stdout, stderr } = await withNode.run(["npx", "--no-install", "hutch", "version"]);
    expect(stdout).toStartWith(`hutch ${manifest.version} (bun ${Bun.version}`);
    expect(stderr).not.toContain("fetching");
  });

  test("with the package bun beside it, and without the preload of the application", async () => {
    const machine = new OtherMachine("node", "npm", "npx");
    const modules = join(machine.home, "node_modules");
    mkdirSync(join(modules, "bun", "bin"), { recursive: true });
    symlinkSync(process.execPath, join(modules, "bun", "bin", "bun.exe"));
    cpSync(installed, join(modules, "hutch"), { recursive: true });
    writeFileSync(join(machine.home, "bunfig.toml"), 'preload = ["./preload.js"]');
    writeFileSync(join(machine.home, "preload.js"), 'console.log("preloaded");');
    const { stdout, stderr } = await machine.run([join(modules, "hutch", "hutch"), "version"]);
    expect(stdout).toStartWith(`hutch ${manifest.version} (bun ${Bun.version}`);
    expect(stderr).toBe("");
    machine.close();
  });

  test("by bunx, without Node", async () => {
    await withBun.serve(["bun", "x", "--bun", "hutch"], useAll);
  });

  test("hutch/client works in Node and in a browser's bundle, and its types are whole", async () => {
    await clientWorksIn(withNode, ["node"]);
    await typesAreWhole(withNode);
  });

  test("hutch/workers, hutch/next and hutch/unstorage work in Node and in Bun", async () => {
    await adaptersWorkIn(withNode, "node");
    await adaptersWorkIn(withBun, "bun");
  });

  test("hutch/dev gives programs a node of their own, in Node and in Bun", async () => {
    await nodeWorksIn(withNode, "node");
    await nodeWorksIn(withBun, "bun");
  });
});
