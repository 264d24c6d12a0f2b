/** docs/reference/rest.md is made from the routes, and its examples answer as it says. */
// Needs real time.
import { describe, expect, test } from "bun:test";
import { EXAMPLES } from "../../scripts/manual/rest-examples.ts";
import { restPage } from "../../scripts/manual/rest-doc.ts";
import { withDirectory } from "../harness/node-process.ts";
import { blocksOf, pageText } from "../harness/pages.ts";
import { testUnless } from "../harness/skips.ts";
import { Walk, WHY_NO_WALK } from "../support/walk.ts";

describe("docs/reference/rest.md", () => {
  test("is what `bun run docs` makes", () => {
    const page = restPage();
    expect(pageText("docs/reference/rest.md")).toBe(page);
    for (const call of Object.keys(EXAMPLES)) expect(page).toContain(call);
  });

  testUnless(WHY_NO_WALK)("every example, in its order", async () => {
    await withDirectory(async (directory) => {
      const walk = new Walk(directory);
      try {
        await walk.run(blocksOf(pageText("docs/reference/rest.md")));
        expect(walk.count).toBeGreaterThan(25);
      } finally {
        await walk.close();
      }
    });
  });
});
