/** docs/backup.md: its commands in their order, against a real S3 server. */
import { expect } from "bun:test";
import { withDirectory } from "../harness/node-process.ts";
import { blocksOf, pageText } from "../harness/pages.ts";
import { S3Server, WHY_NO_S3 } from "../harness/s3-server.ts";
import { testUnless } from "../harness/skips.ts";
import { Walk, WHY_NO_WALK } from "../support/walk.ts";

testUnless(WHY_NO_WALK ?? WHY_NO_S3)(
  "docs/backup.md: save, verify, rehearse, recover a lost cluster, undo a mistake",
  async () => {
    await withDirectory(async (directory) => {
      const s3 = await S3Server.start();
      const page = pageText("docs/backup.md").split("\n## Node snapshots\n")[0]!;
      const variables = {
        HUTCH_PRESET: "local",
        HUTCH_PARTITIONS: "16",
        XDG_STATE_HOME: `${directory}/state`,
        ...s3.environment,
      };
      const walk = new Walk(directory, variables);
      try {
        await walk.run(blocksOf(page));
        expect(walk.count).toBeGreaterThan(15);
      } finally {
        await walk.close();
        await s3.stop();
      }
    });
  },
);
