/** `hutch put` and `hutch get` with files of some MB, over connections that break. */
// Needs real time.
import { afterAll, beforeAll, describe, expect, test } from "bun:test";
import { mkdtempSync, readFileSync, readdirSync, rmSync, writeFileSync } from "node:fs";
import { connect, createServer } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { hutchInShell } from "../../harness/program.ts";
import { NodeProcess, hutch, runInTerminal, startCommand } from "../../harness/node-process.ts";

const FILM_BYTES = 6 * 1024 * 1024;
const film = Buffer.alloc(FILM_BYTES);
for (let place = 0; place < FILM_BYTES; place += 4)
  film.writeUInt32LE((place * 2_654_435_761) % 2 ** 32, place);
let directory = "";
let node;

beforeAll(async () => {
  directory = mkdtempSync(join(tmpdir(), "hutch-value-files-"));
  node = await NodeProcess.start(join(directory, "n1"));
  writeFileSync(path("film.webm"), film);
  const set = await run("buckets", "set", "media", "--value-bytes-max", "16MiB");
  expect(set.stderr).toBe("");
});
afterAll(async () => {
  await node?.end("SIGKILL");
  rmSync(directory, { recursive: true, force: true });
});

const path = (name) => join(directory, name);
const run = (...args) => hutch(args, { environment: { HUTCH_URL: node.url } });
const beside = () => readdirSync(directory).filter((name) => name.includes("hutch-part"));

/** A way to the node that ends each connection after so many bytes of an answer, and then calls `onCut`. */
async function breakingProxy(bytesMax, onCut = () => undefined) {
  let cutCount = 0;
  const proxy = createServer((client) => {
    const server = connect(Number(new URL(node.url).port), "127.0.0.1");
    let bytes = 0;
    client.pipe(server);
    server.on("data", async (data) => {
      bytes += data.length;
      if (bytes < bytesMax) return void client.write(data);
      server.destroy();
      cutCount++;
      await onCut();
      client.destroy();
    });
    server.on("close", () => bytes < bytesMax && client.end());
    for (const socket of [client, server]) socket.on("error", () => undefined);
    client.on("close", () => server.destroy());
  });
  await new Promise((resolve) => proxy.listen(0, "127.0.0.1", resolve));
  return {
    url: `http://127.0.0.1:${proxy.address().port}`,
    get cutCount() {
      return cutCount;
    },
    [Symbol.dispose]: () => void proxy.close(),
  };
}

describe("hutch put --file, hutch get --file", () => {
  test("take a film there and back, with its type", async () => {
    expect(await run("put", "media/film.webm", "--file", path("film.webm"))).toEqual({
      exitCode: 0,
      stdout: "",
      stderr: "",
    });
    const { headers } = await fetch(`${node.url}/v1/kv/media/film.webm`, { method: "HEAD" });
    expect([headers.get("content-type"), headers.get("content-length")]).toEqual([
      "video/webm",
      String(FILM_BYTES),
    ]);
    const got = await run("get", "media/film.webm", "--file", path("back.webm"));
    expect([got, readFileSync(path("back.webm")).equals(film)]).toEqual([
      { exitCode: 0, stdout: "", stderr: "" },
      true,
    ]);
    expect(beside()).toEqual([]);
  });

  test("a pipe is as good as a file, in both directions", async () => {
    const program = hutchInShell();
    const lines = `cat film.webm | ${program} put media/piped
      ${program} put media/named --file <(cat film.webm)
      for key in piped named; do ${program} get media/$key | cmp - film.webm && echo same; done`;
    const { stdout, stderr } = Bun.spawnSync(["bash", "-c", lines], {
      cwd: directory,
      env: { ...process.env, BUN_BE_BUN: "1", HUTCH_URL: node.url },
    });
    expect([stdout.toString(), stderr.toString()]).toEqual(["same\nsame\n", ""]);
  });

  test("a bar shows how far it is, on a terminal", async () => {
    const file = ["--file", path("film.webm"), "--url", node.url];
    for (const command of ["put", "get"]) {
      const { exitCode, output } = await runInTerminal([command, "media/film.webm", ...file], 100);
      expect([exitCode, output]).toEqual([
        0,
        expect.stringMatching(/[█░]+ \d+% \| .* of 6\.0 MiB/),
      ]);
    }
  });

  test("a download goes on where its connection broke", async () => {
    using way = await breakingProxy(2_000_000);
    const file = ["--file", path("whole.webm"), "--url", way.url];
    expect((await run("get", "media/film.webm", ...file)).stderr).toBe("");
    expect(readFileSync(path("whole.webm")).equals(film)).toBe(true);
    expect(way.cutCount).toBeGreaterThan(2);
  });

  test("one that cannot go on leaves the file as it was, and says why", async () => {
    await run("put", "media/changing", "--file", path("film.webm"));
    writeFileSync(path("old.webm"), "old");
    const replace = () => run("put", "media/changing", "new");
    using way = await breakingProxy(2_000_000, replace);
    const file = ["--file", path("old.webm"), "--url", way.url];
    const { exitCode, stderr } = await run("get", "media/changing", ...file);
    expect(exitCode).toBeGreaterThan(0);
    expect(stderr).toMatch(/Cannot read the value beyond byte \d+: it has been replaced meanwhile/);
    expect([readFileSync(path("old.webm"), "utf8"), beside()]).toEqual(["old", []]);
  });

  test("Ctrl-C in the middle leaves nothing either", async () => {
    let isThere = () => undefined;
    const half = new Promise((resolve) => (isThere = resolve));
    const forEver = new Promise(() => undefined);
    using way = await breakingProxy(2_000_000, () => (isThere(), forEver));
    const file = ["--file", path("old.webm"), "--url", way.url];
    const command = startCommand(["get", "media/film.webm", ...file]);
    await half;
    while (beside().length === 0) await Bun.sleep(5);
    expect(await command.end("SIGINT")).toBe(130);
    expect([readFileSync(path("old.webm"), "utf8"), beside()]).toEqual(["old", []]);
  });

  test("an export says which values it leaves out, as lines and as a table", async () => {
    await run("buckets", "set", "films", "--value-bytes-max", "1GiB");
    await run("put", "films/film", "--file", path("film.webm"));
    await run("put", "films/name", "Zoo");
    for (const name of ["films.ndjson", "films.csv"]) {
      const { exitCode, stderr } = await run("export", "films", path(name));
      expect([exitCode, stderr]).toEqual([0, expect.stringContaining("not in the file: 1;")]);
      expect(readFileSync(path(name), "utf8")).toContain("Zoo");
    }
    expect(readFileSync(path("films.csv"), "utf8")).not.toContain("film,");
  });

  test("what has no single value is no file", async () => {
    const none = await run("get", "media/none", "--file", path("none"));
    expect([none.exitCode, none.stderr]).toEqual([1, "hutch: media/none: not found\n"]);
    await run("buckets", "set", "two", "--blind-put", "sibling");
    for (const value of ["a", "b"]) await run("put", "two/k", value);
    const several = await run("get", "two/k", "--file", path("none"));
    expect([several.exitCode, several.stderr]).toEqual([78, expect.stringContaining("siblings")]);
    expect(readdirSync(directory)).not.toContain("none");
    const printed = await run("get", "media/film.webm", "--json", "--file", path("none"));
    expect(printed.exitCode).toBe(64);
  });
});
