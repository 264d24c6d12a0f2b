/** "Node snapshots" in docs/backup.md: its commands in their order, on one cluster that is lost and restored. */
import { expect } from "bun:test";
import { withDirectory } from "../harness/node-process.ts";
import { blocksOf, pageText } from "../harness/pages.ts";
import { testUnless } from "../harness/skips.ts";
import { Walk, WHY_NO_WALK } from "../support/walk.ts";

testUnless(WHY_NO_WALK)(
  "docs/backup.md: take node snapshots, restore one node, restore a whole cluster",
  async () => {
    await withDirectory(async (directory) => {
      const walk = new Walk(directory, { HUTCH_PRESET: "local", HUTCH_PARTITIONS: "16" });
      try {
        await walk.run(blocksOf(pageText("docs/backup.md").split("\n## Node snapshots\n")[1]!));
        expect(walk.count).toBeGreaterThan(10);
      } finally {
        await walk.close();
      }
    });
  },
);
