/** The names that a release has taught are still there, and a comparison of shapes finds each loss. */
import { expect, test } from "bun:test";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { ROOT } from "../harness/pages.ts";
import { lossesOf, shapeOf } from "./answers.ts";
import { type Names, namesIn } from "./names.ts";
import { COMMITS, releaseOf } from "./releases.ts";

test.each([...COMMITS])("the exports, commands and options of %s are there", async (commit) => {
  const was = JSON.parse(readFileSync(join(releaseOf(commit), "names.json"), "utf8")) as Names;
  const now = await namesIn(ROOT);
  for (const kind of ["exports", "commands"] as const)
    for (const [place, names] of Object.entries(was[kind]))
      expect([place, now[kind][place]]).toEqual([place, expect.arrayContaining([...names])]);
});

test("what is gone, or of another kind, is found; what is new is none of it", () => {
  const was = shapeOf({ a: 1, b: [{ c: "x" }, { d: null }], e: [] });
  expect(lossesOf(shapeOf({ a: 2, b: [{ c: "y", d: 1, f: 1 }], e: [1], g: 1 }), was)).toEqual([]);
  expect(lossesOf(shapeOf({ a: "1", b: [{ d: 1 }] }), was)).toEqual([
    '.a was "number", is "string"',
    ".b[].c is gone",
    ".e is gone",
  ]);
});
