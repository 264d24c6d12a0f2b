// Needs real time.
import { afterAll, beforeAll, describe, expect, test } from "bun:test";
import { rmSync, writeFileSync, readFileSync, readdirSync, existsSync, mkdtempSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { NodeProcess, hutch, withDirectory, withNode } from "../../harness/node-process.ts";
import { freePort } from "../../harness/free-port.ts";

/** Whole programs start and stop here, on a machine that may be busy. */

/** The tests that leave their node running share this one, each with buckets of its own. */
let shared: NodeProcess;
let url = "";
let scratch = "";

beforeAll(async () => {
  scratch = mkdtempSync(join(tmpdir(), "hutch-e2e-"));
  shared = await NodeProcess.start(join(scratch, "n1"));
  url = shared.url;
});

afterAll(async () => {
  await shared?.end("SIGKILL");
  rmSync(scratch, { recursive: true, force: true });
});

describe("the first five minutes", () => {
  test("the lines of the contract answer as it says", async () => {
    const put = await fetch(`${url}/v1/kv/demo/hello`, { method: "PUT", body: "world" });
    expect(put.status).toBe(204);
    expect(put.headers.get("X-Acks")).toBe("n=1, ok=1, primary=1, hinted=0, durable=1");
    expect(put.headers.get("X-Node")).toBe("n1");

    const all = await fetch(`${url}/v1/kv/demo/hello`, { headers: { "X-Consistency": "ALL" } });
    expect([all.status, await all.text()]).toEqual([200, "world"]);

    const soon = `${url}/v1/kv/demo/soon`;
    await fetch(`${soon}?ttl=1`, { method: "PUT", body: "gone in a second" });
    expect((await fetch(soon)).headers.get("X-Expires-At")).not.toBeNull();
    const listed = (await (await fetch(`${url}/v1/kv/demo?prefix=h`)).json()) as {
      keys: { key: string }[];
    };
    expect(listed.keys.map(({ key }) => key)).toEqual(["hello"]);

    const gone = await fetch(`${url}/v1/kv/demo/none`);
    expect(gone.status).toBe(404);
    expect(((await gone.json()) as { code: string }).code).toBe("key-not-found");
    // An expired key may be visible for up to one second longer.
    const deadlineMs = performance.now() + 4000;
    while ((await fetch(soon)).status === 200 && performance.now() < deadlineMs)
      await Bun.sleep(50);
    expect((await fetch(soon)).status).toBe(404);
  });

  test("a key from the shell: put, get, list, delete", async () => {
    const environment = { HUTCH_URL: `http://127.0.0.1:${freePort()},${url}` };
    const run = (args: readonly string[], input?: string) =>
      hutch(args, { environment, ...(input === undefined ? {} : { input }) });
    expect((await run(["put", "shell/a", "1"])).exitCode).toBe(0);
    expect((await run(["put", "shell/b/c"], "from\0stdin")).exitCode).toBe(0);
    const file = join(scratch, "value");
    writeFileSync(file, "from a file");
    expect((await run(["put", "shell/../d", "--file", file, "--ttl", "60s"])).exitCode).toBe(0);
    expect(await run(["get", "shell/b/c"])).toEqual({
      exitCode: 0,
      stdout: "from\0stdin",
      stderr: "",
    });
    expect(JSON.parse((await run(["get", "shell/../d", "--json"])).stdout)).toMatchObject({
      value: "from a file",
    });
    expect((await run(["list", "shell"])).stdout).toBe("../d\na\nb/c\n");
    expect((await run(["list", "shell", "--delimiter", "/"])).stdout).toBe("../\nb/\na\n");
    expect((await run(["delete", "shell/a"])).exitCode).toBe(0);
    expect((await run(["get", "shell/a"])).exitCode).toBe(1);
    expect((await run(["get", "shell/b/c", "--consistency", "r=9"])).exitCode).toBe(78);
  });

  test("- is standard input and output; a place in a bucket lists what is under it", async () => {
    await withDirectory(async (directory) => {
      const run = (args: readonly string[], input = "") =>
        hutch(args, { environment: { HUTCH_URL: url }, input, directory });
      expect((await run(["put", "piped/x/1", "-"], "one")).exitCode).toBe(0);
      expect((await run(["put", "piped/y", "--file", "-"], "two")).exitCode).toBe(0);
      const exported = await run(["export", "piped", "-"]);
      expect([exported.exitCode, readdirSync(directory)]).toEqual([0, []]);
      expect((await run(["import", "copy", "-"], exported.stdout)).exitCode).toBe(0);
      expect((await run(["list", "copy", "--values"])).stdout).toBe("x/1\tone\ny\ttwo\n");
      expect((await run(["list", "copy/x"])).stdout).toBe("x/1\n");
      expect((await run(["list", "copy/x/2"])).stdout).toBe("");
      for (const args of [["list"], ["import", "-"], ["export", "-"]]) {
        const { exitCode, stderr } = await run([args[0]!, "no?bucket", ...args.slice(1)]);
        expect([exitCode, stderr]).toEqual([78, expect.stringContaining('"no?bucket"')]);
      }
    });
  });

  test("siblings are shown with the line that resolves them", async () => {
    const environment = { HUTCH_URL: url };
    const properties = {
      method: "PUT",
      body: '{"blindPut":"sibling"}',
      headers: { "Content-Type": "application/json" },
    };
    await fetch(`${url}/v1/buckets/cart`, properties);
    await hutch(["put", "cart/7", "apple"], { environment });
    await hutch(["put", "cart/7", "pear"], { environment });
    const { exitCode, stdout, stderr } = await hutch(["get", "cart/7"], { environment });
    expect([exitCode, stdout]).toEqual([78, ""]);
    expect(stderr).toContain("cart/7 has 2 concurrent values (siblings):");
    expect(stderr).toMatch(/  \S+  apple\n/);
    const context = /--context (\S+)/.exec(stderr)![1]!;
    await hutch(["put", "cart/7", "both", "--context", context], { environment });
    expect((await hutch(["get", "cart/7"], { environment })).stdout).toBe("both");
  });
});

describe("import and export", () => {
  test("an import that was interrupted goes on where it was, bad lines are told by number", async () => {
    const environment = { HUTCH_URL: url };
    const file = join(scratch, "numbered.ndjson");
    const lines = Array.from({ length: 2500 }, (_, index) =>
      JSON.stringify({ key: `k${index}`, value: `${index}` }),
    );
    lines[1699] = "not json";
    writeFileSync(file, lines.join("\n"));
    const first = await hutch(["import", "numbered", file], { environment });
    expect([first.exitCode, first.stderr]).toEqual([
      78,
      expect.stringContaining("line 1700: bad-json"),
    ]);
    expect(first.stderr).toContain("imported 2499, failed 1");
    expect(existsSync(`${file}.hutch-progress`)).toBe(false);

    const from = await hutch(["import", "other", file, "--from-line", "2001"], { environment });
    expect([from.exitCode, from.stderr]).toEqual([
      0,
      expect.stringContaining("imported 500, failed 0"),
    ]);
  });

  test("an import survives a restart of the node in its middle", async () => {
    await withDirectory(async (directory) => {
      const port = freePort();
      const dataDir = join(directory, "n1");
      const file = join(directory, "rows.csv");
      const rows = Array.from(
        { length: 20_000 },
        (_, index) => `k${String(index).padStart(5, "0")},"value, ${index}"`,
      );
      writeFileSync(file, `key,value\n${rows.join("\n")}\n`);
      const first = await NodeProcess.start(dataDir, { port });
      const importing = hutch(["import", "demo", file], { environment: { HUTCH_URL: first.url } });
      while (!existsSync(`${file}.hutch-progress`)) await Bun.sleep(1);
      await first.end("SIGKILL");
      const second = await NodeProcess.start(dataDir, { port });
      try {
        const { exitCode, stderr } = await importing;
        expect([exitCode, stderr]).toEqual([
          0,
          expect.stringContaining("imported 20000, failed 0"),
        ]);
        expect(stderr).toContain("trying again");
        const exported = join(directory, "out.csv");
        const environment = { HUTCH_URL: second.url };
        expect((await hutch(["export", "demo", exported], { environment })).exitCode).toBe(0);
        const columns = readFileSync(exported, "utf8").trimEnd().split("\r\n");
        expect(columns).toHaveLength(20_001);
        expect(columns[1]).toStartWith('k00000,,"value, 0",,');
      } finally {
        await second.end("SIGKILL");
      }
    });
  });

  test("an export goes on behind the last whole line of its file, and a merge of it changes nothing", async () => {
    const environment = { HUTCH_URL: url };
    const source = join(scratch, "source.in");
    writeFileSync(
      source,
      Array.from({ length: 50 }, (_, index) => `{"key":"k${index}","value":"v"}`).join("\n"),
    );
    await hutch(["import", "source", source], { environment });
    const whole = join(scratch, "whole.ndjson");
    const broken = join(scratch, "part.ndjson");
    await hutch(["export", "source", whole], { environment });
    const content = readFileSync(whole, "utf8");
    writeFileSync(broken, content.slice(0, content.length / 2));
    expect((await hutch(["export", "source", broken], { environment })).exitCode).toBe(0);
    expect(readFileSync(broken, "utf8")).toBe(content);

    await hutch(["import", "merged", whole], { environment });
    await hutch(["import", "merged", whole], { environment });
    const again = join(scratch, "again.ndjson");
    await hutch(["export", "merged", again], { environment });
    expect(readFileSync(again, "utf8")).toBe(content);
  });
});

describe("the data directory", () => {
  test("a node whose disk fails under it ends with 74", async () => {
    await withNode(async (node, dataDir) => {
      await fetch(node.key("demo", "k"), { method: "PUT", body: "v" });
      rmSync(dataDir, { recursive: true });
      await fetch(`${node.url}/v1/admin/flush`, { method: "POST" }).catch(() => undefined);
      expect(await node.child.exited).toBe(74);
      expect(await node.log()).toContain("node_failed");
    });
  });

  test("its files can be inspected, and damage shows in the exit code", async () => {
    await withDirectory(async (directory) => {
      const dataDir = join(directory, "n1");
      const node = await NodeProcess.start(dataDir);
      await fetch(node.key("demo", "k"), { method: "PUT", body: "v" });
      await node.end("SIGTERM");
      const wal = [...new Bun.Glob("*.wal").scanSync(dataDir)].sort().at(-1)!;
      const sound = await hutch(["inspect", "wal", join(dataDir, wal)]);
      expect([sound.exitCode, sound.stdout]).toEqual([0, expect.stringContaining("all sound")]);
      const bytes = readFileSync(join(dataDir, wal));
      bytes[3]! ^= 1;
      const damaged = join(directory, wal);
      writeFileSync(damaged, bytes);
      const found = await hutch(["inspect", "wal", damaged]);
      expect([found.exitCode, found.stdout]).toEqual([74, expect.stringContaining("DAMAGED")]);
      const repaired = await hutch(["repair", "--data-dir", dataDir]);
      expect([repaired.exitCode, repaired.stdout]).toEqual([
        0,
        expect.stringContaining("nothing that was acknowledged is missing"),
      ]);
      const again = await NodeProcess.start(dataDir);
      expect(await (await fetch(again.key("demo", "k"))).text()).toBe("v");
      await again.end("SIGKILL");
    });
  });
});
