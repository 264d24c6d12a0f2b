/** What somebody meets first: `hutch` alone, the lines it prints, and a cluster in which a node dies on request. */
// Needs real time.

import { expect, test } from "bun:test";
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { freePort } from "../../harness/free-port.ts";
import { hutch, startCommand, withDirectory } from "../../harness/node-process.ts";
import { until } from "../../harness/until.ts";

const MAIN = join(import.meta.dir, "../../../src/cli/main.ts");

test("`hutch` alone is a node; what it prints works as it stands, and its log is quiet", async () => {
  await withDirectory(async (directory) => {
    const port = freePort();
    const environment = {
      HUTCH_LISTEN: `127.0.0.1:${port}`,
      HUTCH_PEER: `127.0.0.1:${freePort()}`,
    };
    const node = startCommand([], { environment, directory });
    const shown = await node.until("your data is kept");
    const [, put] = /^try: curl (.*)$/m.exec(shown);
    const curl = Bun.spawnSync(["bash", "-c", `curl -s -w '%{http_code}' ${put}`]);
    expect(curl.stdout.toString()).toBe("204");
    const [, url] = /HUTCH_URL=(\S+)/.exec(shown);
    const { stdout } = await hutch(["env"], { environment: { HUTCH_URL: url } });
    expect(stdout).toBe(`HUTCH_URL=http://127.0.0.1:${port}\n`);
    const file = join(directory, "of-the-app.env");
    writeFileSync(file, "FOO=1");
    Bun.spawnSync([
      "bash",
      "-c",
      `"$0" "$1" env --url ${url} >> "$2"`,
      process.execPath,
      MAIN,
      file,
    ]);
    expect(readFileSync(file, "utf8")).toBe(`FOO=1\nHUTCH_URL=${url}\n`);
    expect(await node.end("SIGTERM")).toBe(0);
    expect(await node.untilNoted("nothing more")).toBe("");
  });
});

test("`hutch env` prints nothing for a node that is not there", async () => {
  const url = `http://127.0.0.1:${freePort()}`;
  const { exitCode, stdout, stderr } = await hutch(["env", "--url", url]);
  expect([exitCode === 0, stdout]).toEqual([false, ""]);
  expect(stderr).toContain(url);
});

test("`hutch env` needs only one of its addresses to respond, and names the others", async () => {
  using node = Bun.serve({ hostname: "127.0.0.1", port: 0, fetch: () => new Response("ok") });
  const down = `http://127.0.0.1:${freePort()}`;
  const urls = `${down},${node.url.origin}`;
  const { exitCode, stdout, stderr } = await hutch(["env", "--url", urls]);
  expect([exitCode, stdout]).toEqual([0, `HUTCH_URL=${urls}\n`]);
  expect(stderr).toContain(`warning: Cannot reach ${down}`);
});

test("a node of a running cluster is killed and started again by its name", async () => {
  await withDirectory(async (directory) => {
    const port = freePort();
    const ports = ["--base-port", `${port}`, "--peer-base-port", `${freePort()}`];
    const place = ["--data-dir", directory];
    const list = () => hutch(["list", "demo", "--url", `http://127.0.0.1:${port}`]);
    const cluster = startCommand(["cluster", ...ports, ...place]);
    await cluster.until("Ctrl-C stops it");
    const order = (...words) => hutch(["cluster", ...place, ...words]);
    expect((await order("--kill", "n2")).exitCode).toBe(0);
    expect(await cluster.untilNoted(`${directory}\n`)).toContain(
      "node n2 was ended by SIGKILL; reads and writes go on; " +
        `start it again: hutch cluster --start n2 --data-dir ${directory}\n`,
    );
    await until(
      "the finding that the dashboard shows names that command",
      async () => (await fetch(`http://127.0.0.1:${port}/v1/cluster/findings`)).text(),
      (text) => text.includes(`as with \`hutch cluster --start n2 --data-dir ${directory}\``),
    );
    expect((await order("--kill", "n2")).stderr).toContain("it is down");
    expect((await order("--start", "n7")).stderr).toContain("there are n1, n2, n3");
    // With a second one gone each key lacks two of its three owners.
    expect((await order("--kill", "n3")).exitCode).toBe(0);
    expect(await cluster.untilNoted("--start n3")).toContain(
      "node n3 was ended by SIGKILL; some keys may have too few nodes left; start it again",
    );
    // A script must not take it for a list of all keys.
    expect(await list()).toMatchObject({ exitCode: 69, stderr: expect.stringContaining("gaps") });
    expect((await order("--start", "n2")).exitCode).toBe(0);
    // If n1 has noticed that it was alone, it syncs when n2 returns, and may end that after n2.
    await until(
      "n1 and n2 serve",
      async () => (await (await fetch(`http://127.0.0.1:${port}/v1/cluster/nodes`)).json()).nodes,
      (nodes) => nodes.every(({ id, state }) => id === "n3" || state === "up"),
    );
    expect((await list()).exitCode).toBe(0);
    expect(await cluster.end("SIGTERM")).toBe(0);
  });
});
