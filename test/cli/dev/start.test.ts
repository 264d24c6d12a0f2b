/** `hutch/dev` within this process, and within programs that are loaded anew or killed. */
// Needs real time.
import { afterAll, describe, expect, test } from "bun:test";
import { mkdtempSync, readdirSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { start } from "../../../src/cli/dev/start.ts";
import { HutchClient, text } from "../../../src/client/index.ts";
import { freePort } from "../../harness/free-port.ts";
import { withDirectory } from "../../harness/node-process.ts";
import { ROOT } from "../../harness/pages.ts";

const bucketOf = ({ url }) => new HutchClient({ urls: [url] }).bucket("demo", { codec: text() });

/** Where these nodes have their folders, and nobody else's. */
const temporary = mkdtempSync(join(tmpdir(), "hutch-temporary-"));
const { TMPDIR } = process.env;
process.env.TMPDIR = temporary;
afterAll(() => {
  if (TMPDIR === undefined) delete process.env.TMPDIR;
  else process.env.TMPDIR = TMPDIR;
  rmSync(temporary, { recursive: true });
});
const folders = () => readdirSync(temporary).filter((name) => name.startsWith("hutch-dev-"));

describe("start()", () => {
  test("gives nodes of their own, whose folders go away with them", async () => {
    const nodes = await Promise.all([start(), start()]);
    const buckets = nodes.map(bucketOf);
    await buckets[0].put("k", "first");
    await buckets[1].put("k", "second");
    expect(await Promise.all(buckets.map((bucket) => bucket.get("k")))).toEqual([
      "first",
      "second",
    ]);
    expect(folders()).toHaveLength(2);
    await Promise.all(nodes.map((node) => node.stop()));
    expect(folders()).toEqual([]);
    await expect(fetch(nodes[0].url)).rejects.toThrow();
  });

  test("clients are told the address at which it is", async () => {
    await using node = await start();
    const { nodes } = await (await fetch(`${node.url}/v1/cluster/nodes`)).json();
    expect(nodes.map(({ address }) => `http://${address}`)).toEqual([node.url]);
  });

  test("with a folder keeps the data, and is one node for all who name it", async () => {
    await withDirectory(async (directory) => {
      const dataDir = join(directory, "below", "node");
      const node = await start({ dataDir });
      expect(await start({ dataDir })).toBe(node);
      await bucketOf(node).put("k", "kept");
      await node.stop();
      await using again = await start({ dataDir });
      expect(again).not.toBe(node);
      expect(await bucketOf(again).get("k")).toBe("kept");
    });
  });

  test("takes the given ports, and keeps them while it runs", async () => {
    await withDirectory(async (dataDir) => {
      const [port, redisPort] = [freePort(), freePort()];
      await using node = await start({ dataDir, port, redisPort });
      expect(node.url).toBe(`http://127.0.0.1:${port}`);
      expect(node.redisUrl).toBe(`redis://127.0.0.1:${redisPort}`);
      const redis = new Bun.RedisClient(node.redisUrl);
      await redis.set("k", "v");
      redis.close();
      expect(await (await fetch(`${node.url}/v1/kv/app/k`)).text()).toBe("v");
      expect(await start({ dataDir, port, redisPort: 0 })).toBe(node);
      await expect(start({ dataDir, port: port + 1 })).rejects.toThrow(`running at ${node.url}`);
      await expect(start({ port })).rejects.toThrow("another process has the port");
      const free = freePort();
      await expect(start({ port: free, redisPort })).rejects.toThrow(`:${redisPort}"`);
      await using other = await start({ port: free });
      expect(other.redisUrl).toBeUndefined();
    });
    for (const port of [-1, 1.5, 65_536, NaN, "80"])
      await expect(start({ redisPort: port })).rejects.toThrow("want a number from 0 to 65535");
  });

  test("says why it cannot start, and can be asked again", async () => {
    await withDirectory(async (directory) => {
      const dataDir = join(directory, "node");
      writeFileSync(dataDir, "a file");
      for (const _ of [1, 2]) await expect(start({ dataDir })).rejects.toThrow("EEXIST");
    });
  });
});

/** Runs a program that says the address of its node each time that it is loaded. */
async function withProgram(flags, use): Promise<void> {
  await withDirectory(async (directory) => {
    const path = join(directory, "program.ts");
    const source = join(ROOT, "src", "cli", "dev", "start.ts");
    writeFileSync(path, `import { start } from "${source}";\nconsole.log((await start()).url);\n`);
    const child = Bun.spawn([process.execPath, ...flags, path], {
      env: process.env,
      stdout: "pipe",
      stderr: "inherit",
    });
    const lines = child.stdout.pipeThrough(new TextDecoderStream()).getReader();
    try {
      await use({ path, child, line: async () => (await lines.read()).value.trim() });
    } finally {
      child.kill("SIGKILL");
      await child.exited;
    }
  });
}

test("a program that `bun --hot` loads anew gets the running node back", () =>
  withProgram(["--hot"], async ({ path, line }) => {
    const url = await line();
    await bucketOf({ url }).put("k", "still here");
    writeFileSync(path, `${await Bun.file(path).text()}// changed\n`);
    expect(await line()).toBe(url);
    expect(await bucketOf({ url }).get("k")).toBe("still here");
  }));

test("nothing is left of a program that is killed", async () => {
  await withProgram([], async ({ line }) => {
    await line();
    expect(folders().length).toBeGreaterThan(0);
  });
  while (folders().length > 0) await Bun.sleep(10);
});
