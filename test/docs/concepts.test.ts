/** The pictures of docs/architecture.md are those that the script draws, and each is on its page. */
import { expect, test } from "bun:test";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { IMAGES, drawings } from "../../scripts/manual/draw-concepts.ts";
import { pageText } from "../harness/pages.ts";

test.each([...drawings()])(
  "docs/images/%s is what `bun scripts/manual/draw-concepts.ts` draws",
  (name, text) => {
    expect(readFileSync(join(IMAGES, name), "utf8")).toBe(text);
    expect(pageText("docs/architecture.md")).toContain(`images/${name})`);
    expect(text).toContain("prefers-color-scheme: dark");
  },
);
