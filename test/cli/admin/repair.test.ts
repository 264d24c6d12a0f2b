/** `hutch repair` on a node that has nobody to compare with. */
// Needs real time.
import { expect, test } from "bun:test";
import { start } from "../../../src/cli/dev/start.ts";
import { hutch, withDirectory } from "../../harness/node-process.ts";

test("hutch repair --show says that a node alone has nothing to compare", async () => {
  await withDirectory(async (directory) => {
    await using node = await start();
    const said = await hutch(["repair", "--show"], {
      directory,
      environment: { HUTCH_URL: node.url },
    });
    expect(said).toEqual({
      exitCode: 0,
      stdout: "a single node has no other replicas to compare with\n",
      stderr: "",
    });
  });
});
