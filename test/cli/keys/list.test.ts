/** `hutch list` on a node of its own. */
// Needs real time.
import { expect, test } from "bun:test";
import { start } from "../../../src/cli/dev/start.ts";
import { hutch, withDirectory } from "../../harness/node-process.ts";
import { hutchProgram } from "../../harness/program.ts";

test("hutch list shows folders and keys that are not UTF-8 by their bytes", async () => {
  await withDirectory(async (directory) => {
    await using node = await start();
    // \xff/x and \xfe
    for (const key of ["_y94", "_g"])
      await fetch(`${node.url}/v1/kv64/demo/${key}`, { method: "PUT", body: "v" });
    const environment = { HUTCH_URL: node.url };
    const said = await hutch(["list", "demo", "--delimiter", "/"], { directory, environment });
    expect(said).toEqual({ exitCode: 0, stdout: "base64:_y8\nbase64:_g\n", stderr: "" });
  });
});

test("hutch list says that there are more keys, unless it was told how many to show, or makes a copy", async () => {
  await withDirectory(async (directory) => {
    await using node = await start();
    const body = Array.from({ length: 1001 }, (_, index) => `{"key":"k${index}","value":"v"}\n`);
    await fetch(`${node.url}/v1/import/demo`, { method: "POST", body: body.join("") });
    const list = async (...more: string[]) => {
      const environment = { HUTCH_URL: node.url };
      const { stdout, stderr } = await hutch(["list", "demo", ...more], { directory, environment });
      return [stdout.split("\n").length - 1, stderr];
    };
    expect(await list()).toEqual([1000, "there are more keys; --limit NUMBER shows more\n"]);
    expect(await list("--limit", "1000")).toEqual([1000, ""]);
    expect(await list("--limit", "9999")).toEqual([1001, ""]);
    expect(await list("--values", "--json")).toEqual([1001, ""]);
    expect(await list("--values", "--json", "--limit", "1000")).toEqual([1000, ""]);
    expect(await list("--prefix", "k99")).toEqual([11, ""]);
  });
});

test("a listing without an end streams, and stops quietly when its reader closes", async () => {
  const keys = Array.from({ length: 1000 }, (_, at) => ({ key: `k${at}`, value: "v".repeat(200) }));
  using node = Bun.serve({
    hostname: "127.0.0.1",
    port: 0,
    fetch: () =>
      Response.json({ keys, cursor: "next", complete: false }, { headers: { "X-Node": "n1" } }),
  });
  const { words, environment } = hutchProgram();
  const list = [...words, "list", "demo", "--values", "--json", "--url", node.url.origin];
  const script = 'set -o pipefail; "$@" | head -n 2500 | wc -l';
  const child = Bun.spawn(["bash", "-c", script, "-", ...list], {
    env: { ...environment, PATH: process.env["PATH"] },
    stderr: "pipe",
  });
  const [count, stderr] = await Promise.all([child.stdout.text(), child.stderr.text()]);
  expect([await child.exited, count.trim(), stderr]).toEqual([0, "2500", ""]);
});
