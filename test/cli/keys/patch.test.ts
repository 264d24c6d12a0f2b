/** `hutch patch` on a node of its own. */
// Needs real time.
import { expect, test } from "bun:test";
import { hutch, NodeProcess, withDirectory } from "../../harness/node-process.ts";

test("hutch patch prints the value after the change, nothing where none is left, and why it cannot", async () => {
  await withDirectory(async (directory) => {
    const node = await NodeProcess.start("n1", { directory });
    const patch = async (...args: readonly string[]): Promise<string> => {
      const environment = { HUTCH_URL: node.url };
      const said = await hutch(["patch", ...args], { directory, environment });
      return `${said.exitCode} ${said.stdout}${said.stderr.split("\n")[0]}`;
    };
    try {
      expect(await patch("cart/7", '{"increment":{"tea":2}}')).toBe('0 {"tea":2}');
      expect(await patch("cart/7", '{"add":["tea"]}')).toStartWith(
        "78 hutch: Cannot change the key: it has fields, want an object with their names",
      );
      expect(await patch("cart/7", '{"delete":["tea"]}')).toBe("0 ");
      expect(await patch("cart/7", '{"add":["tea"]}', "--json")).toContain(
        '"value": "[\\"tea\\"]"',
      );
    } finally {
      await node.end("SIGKILL");
    }
  });
});
