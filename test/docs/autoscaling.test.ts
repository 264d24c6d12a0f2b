/** docs/reference/autoscaling.md: its commands in their order. */
// Needs real time.
import { expect } from "bun:test";
import { SPAN_COUNT } from "../../src/cluster/membership/scale/adviser.ts";
import { withDirectory } from "../harness/node-process.ts";
import { blocksOf, pageText } from "../harness/pages.ts";
import { testUnless } from "../harness/skips.ts";
import { Walk, WHY_NO_WALK } from "../support/walk.ts";

testUnless(WHY_NO_WALK)("docs/reference/autoscaling.md", async () => {
  const page = pageText("docs/reference/autoscaling.md");
  expect(page).toContain(`for ${SPAN_COUNT} minutes`);
  await withDirectory(async (directory) => {
    const walk = new Walk(directory);
    try {
      await walk.run(blocksOf(page));
      expect(walk.count).toBe(5);
    } finally {
      await walk.close();
    }
  });
});
