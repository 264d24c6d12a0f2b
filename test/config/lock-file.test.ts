/** A lock file that was written from one machine's cache lacks the native packages of other platforms. */
import { expect, test } from "bun:test";
import { pageText } from "../harness/pages.ts";

test("bun.lock has every optional dependency of its packages, and so all their platforms", () => {
  const entries = Object.values(Bun.JSONC.parse(pageText("bun.lock")).packages);
  const locked = new Set(entries.map(([id]) => id.slice(0, id.lastIndexOf("@"))));
  const optional = entries.flatMap((entry) => Object.keys(entry[2].optionalDependencies ?? {}));
  expect(optional).toContain("@oxc-transform/binding-darwin-arm64");
  expect(optional.filter((name) => !locked.has(name))).toEqual([]);
});
