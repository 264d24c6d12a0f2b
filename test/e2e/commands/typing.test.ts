/** What a person meets who types: the line with what to type instead, and the exit code. */
// Needs real time.
import { expect, test } from "bun:test";
import { freePort } from "../../harness/free-port.ts";
import { hutch, withNode } from "../../harness/node-process.ts";

test("a slip is one sentence and one line to copy, and ends with 64", async () => {
  expect(await hutch(["ls", "demo"])).toEqual({
    exitCode: 64,
    stdout: "",
    stderr: 'hutch: There is no command "hutch ls"\ntry: hutch list BUCKET\n',
  });
});

test("a node that cannot be reached: why, and what helps", async () => {
  await withNode(async (node) => {
    const port = new URL(node.url).port;
    const shut = freePort();
    for (const [url, why, advice] of [
      [`localhost:${shut}`, `nothing is listening on port ${shut}`, "hutch serve"],
      [`https://localhost:${port}`, "it does not speak https", "--url http://HOST:PORT"],
    ] as const) {
      const { exitCode, stderr } = await hutch(["get", "demo/hello", "--url", url]);
      expect([url, exitCode, stderr]).toEqual([url, 69, expect.stringContaining(`(${why})`)]);
      expect(stderr).toContain(advice);
    }
  });
});

test("hutch list --start --end gives the keys between them", async () => {
  await withNode(async (node) => {
    for (const key of ["a", "b", "c", "d"]) await fetch(node.key("demo", key), { method: "PUT" });
    const between = ["--start", "b", "--end", "d", "--url", node.url];
    expect((await hutch(["list", "demo", ...between])).stdout).toBe("b\nc\n");
  });
});

test("what the system says of a file or folder is told in words, once, with its path", async () => {
  const file = await hutch(["put", "demo/x", "--file", "nosuch"]);
  expect(file.stderr).toBe('hutch: Cannot read --file "nosuch": no such file or directory\n');
  const [listen, peer] = [freePort(), freePort()].map((port) => `127.0.0.1:${port}`);
  const ports = ["--listen", listen!, "--peer", peer!];
  const folder = await hutch(["serve", "--data-dir", "/nosuch/deep", ...ports]);
  expect(folder.exitCode).toBe(73);
  expect(folder.stderr).toContain("another --data-dir DIR");
  expect(folder.stderr).toStartWith('hutch: Cannot open data directory "/nosuch/deep": no such');
});
