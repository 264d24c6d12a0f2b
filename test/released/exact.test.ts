/** The first and the latest released format of backups serve a rollback, which needs their keys in order. */
// Needs real time.
import { expect, test } from "bun:test";
import { hutch } from "../harness/node-process.ts";
import { releaseOf } from "./releases.ts";
import { withRestoredBackup } from "./restored.ts";

test.each(["1f0a7ed", "7176083"])("--exact finds only the changes since a backup of %s", (name) =>
  withRestoredBackup(releaseOf(name), async (node, run, directory) => {
    await run("put", "media/added", "later");
    const args = ["snapshot", "restore", "backup", "--exact", "--list", "--url", node.url];
    expect(await hutch(args, { directory })).toMatchObject({
      exitCode: 0,
      stdout: "delete\tmedia/added\n",
    });
  }),
);
