/** Commands for people on one small cluster: bench, buckets, snapshot, top, maintain, scale; and the tour, which has a cluster of its own. */
// Needs real time.
import { afterAll, beforeAll, describe, expect, test } from "bun:test";
import { existsSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { encodeManifest, parseManifest } from "../../../src/backup/format/manifest.ts";
import { pageText } from "../../harness/pages.ts";
import type { BenchReport } from "../../../src/cli/bench/bench-report.ts";
import { NodeProcess, hutch, runInTerminal, startCommand } from "../../harness/node-process.ts";
import { freePort } from "../../harness/free-port.ts";
import { until } from "../../harness/until.ts";

/** Whole programs start and stop here, on a machine that may be busy. */

let directory = "";
let dataDir = "";
let ports: readonly string[] = [];
let url = "";
let command: ReturnType<typeof startCommand>;

const run = (...args: readonly string[]) => hutch(args, { environment: { HUTCH_URL: url } });

async function startCluster(): Promise<string> {
  const own = ["--data-dir", dataDir, "--partitions", "16", "--log-level", "info"];
  command = startCommand(["cluster", ...ports, ...own]);
  return command.until("Ctrl-C stops it");
}

beforeAll(async () => {
  directory = mkdtempSync(join(tmpdir(), "hutch-e2e-"));
  dataDir = join(directory, "data");
  const port = freePort();
  ports = ["--base-port", `${port}`, "--peer-base-port", `${freePort()}`];
  url = `http://127.0.0.1:${port}`;
  expect(await startCluster()).toContain(`dashboard: ${url}/ui`);
});

afterAll(async () => {
  await command?.end("SIGINT");
  rmSync(directory, { recursive: true, force: true });
});

describe("hutch bench", () => {
  const small = ["--keys", "200", "--value-bytes", "64", "--connections", "4", "--warmup", "0"];

  test("loads, measures, writes a report, and compares with it", async () => {
    const file = join(directory, "bench.json");
    const first = await run("bench", ...small, "--duration", "500ms", "--json", file);
    expect([first.exitCode, first.stderr]).toEqual([0, expect.stringContaining("loaded 200 keys")]);
    expect(first.stdout).toContain("no errors");
    expect(first.stderr).not.toContain("warning");
    expect(first.stderr).toContain("hutch delete bench --prefix user00000\n");
    const report = JSON.parse(readFileSync(file, "utf8")) as BenchReport;
    expect(report.succeeded).toBe(
      report.latencies["read"]!.count + report.latencies["write"]!.count,
    );
    expect(Math.abs(report.rate * report.seconds - report.succeeded)).toBeLessThan(1);
    const open = ["--no-load", "--workload", "d", "--rate", "100", "--processes", "2"];
    const second = await run("bench", ...small, "--duration", "500ms", ...open, "--compare", file);
    expect([second.exitCode, second.stderr]).toEqual([0, expect.not.stringContaining("loaded")]);
    expect(second.stdout).toContain("not the same load: workload was a, is d");
    expect(second.stdout).toMatch(/operations\/s +[\d,]+ +[\d,]+ +\d+\.\d\dx/);
  });

  const brief = ["--keys", "10", "--connections", "2", "--warmup", "0", "--duration", "200ms"];
  const removalIn = (stderr: string) => /hutch (delete .*)/.exec(stderr)![1]!.split(" ");

  test("warns of a bucket with data, and its command removes inserted keys too", async () => {
    await fetch(`${url}/v1/kv/sessions/user01`, { method: "PUT", body: "mine" });
    const { stderr } = await hutch([
      "bench",
      ...brief,
      "--bucket",
      "sessions",
      "--workload",
      "d",
      "--url",
      url,
    ]);
    expect(stderr).toStartWith('hutch: warning: bucket "sessions" already has keys');
    expect(removalIn(stderr).slice(-2)).toEqual(["--url", url]);
    expect((await run(...removalIn(stderr), "--yes")).exitCode).toBe(0);
    expect((await run("list", "sessions")).stdout).toBe("user01\n");
  });

  test("warns of evictions from a cache, and its command empties the cache", async () => {
    await run("buckets", "set", "pages", "--cache", "1MiB");
    const { stderr } = await run("bench", ...brief, "--bucket", "pages");
    expect(stderr).toContain(
      "evicted; the benchmark writes the keys from user00000000 to user00000009",
    );
    expect((await run(...removalIn(stderr), "--yes")).exitCode).toBe(0);
    expect((await fetch(`${url}/v1/kv/pages/user00000000`)).status).toBe(404);
    await fetch(`${url}/v1/buckets/pages`, { method: "DELETE" });
  });

  test("errors are shown by code: 69 where nothing was answered well, or nobody answers", async () => {
    const none = ["--no-load", "--bucket", "empty", "--read-ratio", "1", "--duration", "200ms"];
    const missing = await run("bench", ...small, ...none);
    expect([missing.exitCode, missing.stdout]).toEqual([
      69,
      expect.stringContaining("404 key-not-found"),
    ]);
    expect(missing.stderr).not.toContain("hutch delete");
    const away = await run("bench", "--url", `http://127.0.0.1:${freePort()}`);
    expect([away.exitCode, away.stderr]).toEqual([69, expect.stringContaining("Cannot reach")]);
    expect((await run("bench", "--consistency", "r=9")).exitCode).toBe(78);
    expect((await run("bench", "--compare", join(directory, "no-such-file"))).exitCode).toBe(64);
  });

  test("on a terminal the picture is drawn in place and gone at the end; Ctrl-C ends it early", async () => {
    const args = ["bench", ...small, "--url", url, "--duration", "60s"];
    const { exitCode, output } = await runInTerminal(args, 80, "of 1m");
    expect(exitCode).toBe(0);
    expect(output).toContain("stopped early");
    expect(output).toContain("p99.9 ms");
  });
});

describe("hutch buckets and snapshot", () => {
  test("properties are set, shown, listed and forgotten", async () => {
    const set = await run("buckets", "set", "carts", "--ttl", "7d", "--siblings-max", "5");
    expect([set.exitCode, set.stdout]).toEqual([0, expect.stringMatching(/--ttl +7d/)]);
    expect((await run("buckets")).stdout).toMatch(/^carts .* 7d/m);
    const shown = await run("buckets", "show", "carts");
    expect(shown.stderr).toMatch(/^size: \d+ keys?, \d+ B$/m);
    const flags = shown.stdout.slice(shown.stdout.indexOf("--")).trim().split(/\s+/);
    expect(await run("buckets", "set", "carts", ...flags)).toMatchObject({
      exitCode: 0,
      stdout: shown.stdout,
    });
    expect(JSON.parse((await run("buckets", "show", "carts", "--json")).stdout)).toMatchObject({
      ttl: 604_800,
      siblingsMax: 5,
    });
    expect((await run("buckets", "set", "carts")).exitCode).toBe(0);
    expect(JSON.parse((await run("buckets", "show", "carts", "--json")).stdout).ttl).toBe(604_800);
    expect((await run("buckets", "set", "carts", "--n", "99")).exitCode).toBe(78);
    expect((await run("buckets", "delete", "carts")).exitCode).toBe(64); // nobody to ask
    expect((await run("buckets", "delete", "carts", "--yes")).exitCode).toBe(0);
    expect((await run("buckets")).stdout).not.toContain("carts");
  });

  test("a snapshot is restored: what is newer stays, another cluster gets all of it", async () => {
    const saved = join(directory, "saved");
    await run("buckets", "set", "kept", "--siblings-max", "7");
    await run("put", "kept/a", "1");
    await run("put", "kept/b", "1");
    expect((await run("snapshot", "save", saved)).exitCode).toBe(0);
    expect((await run("snapshot", "save", saved)).exitCode).toBe(64);
    await run("put", "kept/a", "2");
    expect((await run("snapshot", "restore", saved, "--yes")).exitCode).toBe(0);
    expect((await run("get", "kept/a")).stdout).toBe("2");
    const other = await NodeProcess.start(join(directory, "other"));
    try {
      const there = { environment: { HUTCH_URL: other.url } };
      expect((await hutch(["snapshot", "restore", saved, "--yes"], there)).exitCode).toBe(0);
      expect((await hutch(["get", "kept/b"], there)).stdout).toBe("1");
      expect((await hutch(["buckets", "show", "kept"], there)).stdout).toMatch(/siblings-max +7/);
    } finally {
      await other.end("SIGKILL");
    }
    expect((await run("snapshot", "restore", directory, "--yes")).exitCode).toBe(64);
  });

  test("a snapshot has buckets of every kind: a cache comes back empty, one that is read only with its keys", async () => {
    const saved = join(directory, "every-kind");
    await run("buckets", "set", "pages", "--cache", "1MiB", "--ttl", "3600");
    await run("put", "pages/home", "1");
    await run("buckets", "set", "names", "--strong", "true");
    await run("put", "names/ann", "1");
    await run("put", "followed/a", "1");
    await run("buckets", "set", "followed", "--read-only", "true");
    const save = await run("snapshot", "save", saved);
    expect([save.exitCode, save.stderr]).toEqual([0, expect.stringContaining("pages")]);
    const other = await NodeProcess.start(join(directory, "every-kind-there"));
    try {
      for (const at of [url, other.url]) {
        const there = { environment: { HUTCH_URL: at } };
        const restored = await hutch(["snapshot", "restore", saved, "--yes"], there);
        expect([restored.exitCode, restored.stderr]).toEqual([0, expect.any(String)]);
        for (const key of ["names/ann", "followed/a"])
          expect((await hutch(["get", key], there)).stdout).toBe("1");
        expect((await hutch(["put", "followed/a", "2"], there)).stderr).toContain("readOnly");
        const pages = JSON.parse(
          (await hutch(["buckets", "show", "pages", "--json"], there)).stdout,
        );
        expect(pages).toMatchObject({ cache: { bytesMax: 1024 * 1024 }, ttl: 3600 });
      }
      // What the cache holds is nobody's to take away.
      expect((await run("get", "pages/home")).stdout).toBe("1");
    } finally {
      await other.end("SIGKILL");
    }
  });
});

test("a snapshot has values that no line has room for, with all that belongs to them, and a copy is linked to nobody", async () => {
  const saved = join(directory, "with-films");
  await run("buckets", "set", "films", "--value-bytes-max", "20MiB");
  const film = new Uint8Array(1_500_000).fill(7);
  const put = (path: string, body: BodyInit, headers = {}) =>
    fetch(`${url}/v1/${path}`, { method: "PUT", body, headers });
  await put("kv/films/a", film, { "Content-Type": "video/mp4", "X-Meta-Title": "Alice" });
  await put("kv64/films/_w8", film);
  const { headers } = await put("kv/films/two", "what both have seen");
  const seen = { "X-Causal-Context": headers.get("x-causal-context") };
  await put("kv/films/two", film, seen);
  await put("kv/films/two", "another", seen);
  await put("kv/films/gone", film);
  await put("kv/films/small", "small");
  // No runtime can undo the encodings.
  const encodings = { gzip: "kv/films/no-gzip", aes128gcm: "kv/films/sealed" };
  for (const [encoding, path] of Object.entries(encodings))
    await put(path, film, { "Content-Encoding": encoding });
  await run("buckets", "set", "films", "--value-bytes-max", "1MiB");
  const save = await run("snapshot", "save", saved);
  expect([save.exitCode, save.stderr]).toEqual([
    0,
    expect.stringContaining("films: 7 keys, 6 large values"),
  ]);
  await run("delete", "films/gone");
  const list = join(saved, "snapshot.json");
  const manifest = parseManifest(readFileSync(list, "utf8"));
  const buckets = manifest.buckets.map((bucket) => ({ ...bucket, links: ["http://eu:1"] }));
  writeFileSync(list, encodeManifest({ ...manifest, buckets }));
  const other = await NodeProcess.start(join(directory, "films-there"));
  try {
    for (const [at, said] of [
      [other.url, "films: restored 7 keys"],
      [url, "films: restored 0 keys, left 7 (6 unchanged, 1 deleted in the cluster)"],
    ] as const) {
      const there = { environment: { HUTCH_URL: at } };
      const restored = await hutch(["snapshot", "restore", saved, "--yes"], there);
      expect([restored.exitCode, restored.stderr]).toEqual([0, expect.stringContaining(said)]);
      const found = await fetch(`${at}/v1/kv/films/a`);
      expect([found.headers.get("content-type"), found.headers.get("x-meta-title")]).toEqual([
        "video/mp4",
        "Alice",
      ]);
      for (const answer of [found, await fetch(`${at}/v1/kv64/films/_w8`)])
        expect(Bun.deepEquals(new Uint8Array(await answer.arrayBuffer()), film)).toBe(true);
      for (const [encoding, path] of Object.entries(encodings)) {
        const stored = await fetch(`${at}/v1/${path}`, { decompress: false });
        expect(stored.headers.get("content-encoding")).toBe(encoding);
        expect(Bun.deepEquals(new Uint8Array(await stored.arrayBuffer()), film)).toBe(true);
      }
      const { siblings } = await (await fetch(`${at}/v1/kv/films/two`)).json();
      expect(siblings.map(({ value, size }) => value ?? size)).toEqual(["another", film.length]);
    }
    expect((await fetch(`${url}/v1/kv/films/gone`)).status).toBe(404);
    const copy = await (await fetch(`${other.url}/v1/buckets/films`)).json();
    expect([copy.links, copy.valueBytesMax]).toEqual([[], 1024 * 1024]);
  } finally {
    await other.end("SIGKILL");
    await run("buckets", "delete", "films", "--yes");
  }
});

test("a command that is named in a message can be typed as it stands", async () => {
  const environment = { HUTCH_URL: url, _HUTCH: "./hutch" };
  const tooLarge = { environment, input: "v".repeat(1024 * 1024 + 1) };
  for (const [args, options = { environment }] of [
    [["snapshot", "ls"]],
    [["links"]],
    [["get", "no-key"]],
    [["put", "demo/large"], tooLarge],
    [["snapshot", "restore", directory, "--yes"]],
  ] as const) {
    const { stdout, stderr } = await hutch(args, options);
    expect(`${stdout}${stderr}`).toMatch(/`\.\/hutch [a-z]/);
    expect(`${stdout}${stderr}`).not.toMatch(/(?<!\.\/)hutch [a-z]/);
  }
});

describe("hutch top and maintain", () => {
  test("top shows every node", async () => {
    const { exitCode, stdout } = await run("top", "--once", "--json");
    expect(exitCode).toBe(0);
    const { samples } = JSON.parse(stdout) as { samples: { node: string }[] };
    expect(samples.map(({ node }) => node)).toEqual(["n1", "n2", "n3"]);
  });

  test("maintain follows its work to the end, and asks before it drains", async () => {
    expect((await run("maintain", "flush")).stderr).toContain("done");
    expect((await run("maintain", "scrub", "--json")).stdout).toContain('"state": "done"');
    expect((await run("maintain", "drain")).exitCode).toBe(64);
    expect((await run("maintain", "polish")).exitCode).toBe(64);
  });

  test("maintain names its node, and takes every node with --all", async () => {
    const headingsOf = async (...options: readonly string[]) => {
      const { exitCode, stderr } = await run("maintain", "compact", ...options);
      expect(exitCode).toBe(0);
      return stderr.match(/^compacting .*/gm);
    };
    const compactionsAt = async (node: string): Promise<number> => {
      const { jobs } = await (await fetch(`${url}/v1/admin/jobs?node=${node}`)).json();
      return jobs.filter(({ kind, state }) => kind === "compact" && state === "done").length;
    };
    const nodes = ["n1", "n2", "n3"];
    expect(await headingsOf()).toEqual(["compacting node n1 only; add --all for every node"]);
    expect(await headingsOf("--node", "n2")).toEqual(["compacting node n2"]);
    expect(await headingsOf("--all")).toEqual(nodes.map((node) => `compacting node ${node}`));
    expect(await Promise.all(nodes.map(compactionsAt))).toEqual([2, 2, 1]);
    expect((await run("maintain", "drain", "--all", "--yes")).exitCode).toBe(64);
    expect((await run("maintain", "compact", "--all", "--node", "n2")).exitCode).toBe(64);
  });
});

describe("hutch cluster --scale", () => {
  /** A step that is stuck prints where, before the test times out. */
  async function scale(count: number) {
    const stuck = setTimeout(async () => {
      console.log(await command.untilNoted(""));
      for (const view of ["status", "nodes", "doctor"]) console.log((await run(view)).stdout);
    }, 50_000);
    const result = await hutch(["cluster", "--scale", `${count}`, "--data-dir", dataDir]);
    clearTimeout(stuck);
    return result;
  }

  test("a node joins, is killed, and removed while it is down: it begins anew by --scale, and is left out at the next start; data survive", async () => {
    const order = (...args: readonly string[]) =>
      hutch(["cluster", ...args, "--data-dir", dataDir]);
    const removeDead = async (id: string): Promise<void> => {
      expect((await order("--kill", id)).exitCode).toBe(0);
      const down = new RegExp(`^down +${id} `, "m");
      await until(
        `${id} is down`,
        () => run("nodes"),
        ({ stdout }) => down.test(stdout),
        30_000,
      );
      let removal;
      void run("remove", id, "--yes").then((result) => (removal = result));
      await until(
        `${id} is removed`,
        () => run("layout"),
        () => removal !== undefined,
        60_000,
        1000,
      );
      expect(removal).toMatchObject({ exitCode: 0 });
    };
    await run("put", "scaled/key", "value");
    const grown = await scale(4);
    expect([grown.exitCode, grown.stderr]).toEqual([0, expect.stringContaining("n4 has joined")]);
    await order("--kill", "n4");
    const refused = await scale(5);
    expect([refused.exitCode, refused.stderr]).toEqual([69, expect.stringContaining("--start n4")]);
    expect((await order("--start", "n4")).exitCode).toBe(0);

    await removeDead("n4");
    const anew = await scale(4);
    expect([anew.exitCode, anew.stderr]).toEqual([0, expect.stringContaining("n4 has joined")]);
    expect(anew.stderr).toContain(`its old data are in ${dataDir}/n4.removed`);

    await removeDead("n4");
    expect(await command.end("SIGINT")).toBe(0);
    expect(existsSync(join(dataDir, "cluster.sock"))).toBe(false);
    expect(await startCluster()).toContain("a cluster of 3 nodes");
    expect(await command.untilNoted("n4.removed")).toContain(
      "n4 was removed from the cluster and is left out",
    );
    expect(JSON.parse(readFileSync(join(dataDir, "cluster.json"), "utf8")).nodes).toBe(3);
    expect((await run("get", "scaled/key")).stdout).toBe("value");
    expect((await scale(4)).exitCode).toBe(0);
    const shrunk = await scale(3);
    expect([shrunk.exitCode, shrunk.stderr]).toEqual([0, expect.stringContaining("n4 has left")]);
    expect(existsSync(join(dataDir, "n4"))).toBe(false);
    expect((await run("get", "scaled/key", "--consistency", "ALL")).stdout).toBe("value");
  });

  test("fewer nodes than copies are refused, and all stay", async () => {
    const refused = await scale(2);
    expect([refused.exitCode, refused.stderr]).toEqual([78, expect.stringContaining("3 replicas")]);
    expect((await run("nodes")).stdout.match(/^up /gm)).toHaveLength(3);
    expect((await scale(0)).exitCode).toBe(78);
  });

  test("without a cluster on the directory: 69", async () => {
    const { exitCode, stderr } = await hutch(["cluster", "--scale", "4", "--data-dir", directory]);
    expect([exitCode, stderr]).toEqual([69, expect.stringContaining("no `hutch cluster` runs")]);
  });
});

describe("hutch tour", () => {
  test("its steps are those of docs/start.md, and each is answered as it says", async () => {
    // Of another node, as a container has them.
    const environment = { HUTCH_AUTH_TOKENS: "/etc/hutch/tokens.json" };
    const { exitCode, stdout, stderr } = await hutch(["tour", "--yes"], { environment });
    expect([exitCode, stderr]).toEqual([0, "starting three nodes for the tour ...\n"]);
    const page = pageText("docs/start.md");
    expect(stdout.match(/^\d\. /gm)).toHaveLength(7);
    const writesIn = (text: string) =>
      [...text.matchAll(/\$ (?:curl .*PUT \S+kv\/(\S+).* -d|hutch put (\S+)) ('.+?'|\w+)/g)].map(
        ([, sent, put, value]) => `${sent ?? put} ${value!.replaceAll("'", "")}`,
      );
    expect(writesIn(stdout)).toEqual(writesIn(page));
    expect(writesIn(stdout)).toContain("cart/7 tea, honey, sugar");
    expect(stdout.match(/n4 is a replica/g)).toHaveLength(1);
    expect(stdout).toContain('"equal": true');
  });
});
