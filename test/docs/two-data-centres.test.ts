/** docs/two-data-centres.md: its commands in their order, on the two clusters that it starts. */
import { expect, setDefaultTimeout } from "bun:test";
import { withDirectory } from "../harness/node-process.ts";
import { blocksOf, pageText } from "../harness/pages.ts";
import { testUnless } from "../harness/skips.ts";
import { Walk, WHY_NO_WALK } from "../support/walk.ts";

/** Six nodes start and stop here, on a machine that may be busy. */
setDefaultTimeout(180_000);

testUnless(WHY_NO_WALK)("docs/two-data-centres.md", async () => {
  await withDirectory(async (directory) => {
    const walk = new Walk(directory, { HUTCH_PARTITIONS: "16" });
    try {
      await walk.run(blocksOf(pageText("docs/two-data-centres.md")));
      expect(walk.count).toBeGreaterThan(12);
    } finally {
      await walk.close();
    }
  });
});
