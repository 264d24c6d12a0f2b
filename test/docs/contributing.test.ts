/** CONTRIBUTING.md names only files, scripts and pages that exist. */
import { expect, test } from "bun:test";
import { existsSync } from "node:fs";
import { join } from "node:path";
import { pageText, ROOT } from "../harness/pages.ts";

const text = pageText("CONTRIBUTING.md");
const found = (pattern: RegExp) => [...text.matchAll(pattern)].map(([, name]) => name!);

test("its paths and links exist", () => {
  const paths = [...found(/[` ]([\w.]+\/[\w./-]+)[` ]/g), ...found(/\]\(([^)]+)\)/g)];
  expect(paths.length).toBeGreaterThan(25);
  const isThere = (path: string) => ["", "src"].some((base) => existsSync(join(ROOT, base, path)));
  expect(paths.filter((path) => !isThere(path))).toEqual([]);
});

test("its commands are scripts of the package", () => {
  const { scripts } = JSON.parse(pageText("package.json"));
  expect(Object.keys(scripts)).toEqual(expect.arrayContaining(found(/`bun run ([\w:]+)/g)));
});
