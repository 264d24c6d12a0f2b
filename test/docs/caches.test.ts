/** docs/caches.md, on a cluster of three: its commands in their order. */
import { expect } from "bun:test";
import { withDirectory } from "../harness/node-process.ts";
import { blocksOf, pageText } from "../harness/pages.ts";
import { testUnless } from "../harness/skips.ts";
import { Walk, WHY_NO_WALK } from "../support/walk.ts";

const CLUSTER = `
\`\`\`console stays
$ hutch cluster
hutch: a cluster of 3 nodes is running
...
\`\`\`
`;

testUnless(WHY_NO_WALK)("docs/caches.md", async () => {
  await withDirectory(async (directory) => {
    const walk = new Walk(directory);
    try {
      await walk.run([...blocksOf(CLUSTER), ...blocksOf(pageText("docs/caches.md"))]);
      expect(walk.count).toBeGreaterThan(5);
    } finally {
      await walk.close();
    }
  });
});
