/** The real program on a real file system that misbehaves. */
// Needs real time.
import { afterAll, afterEach, expect, test } from "bun:test";
import {
  cpSync,
  mkdirSync,
  mkdtempSync,
  rmSync,
  truncateSync,
  writeFileSync,
  statSync,
  statfsSync,
  readdirSync,
  readFileSync,
} from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { until } from "../../harness/until.ts";
import { lacking, testUnless } from "../../harness/skips.ts";
import { hintsSeenBy, put, untilAllUp } from "../../harness/cluster-eyes.ts";
import {
  type ClusterProcess,
  hutch,
  NodeProcess,
  withCluster,
} from "../../harness/node-process.ts";
import { DEFAULT_THRESHOLDS } from "../../harness/timeouts.ts";
import { EXCUSES } from "../../harness/excuses.ts";

const root = mkdtempSync(join(tmpdir(), "hutch-disk-"));
const mounts: string[] = [];
afterAll(() => {
  for (const mount of mounts) Bun.spawnSync(["umount", "-l", mount]);
  rmSync(root, { recursive: true, force: true });
});

const started: NodeProcess[] = [];
afterEach(() => Promise.all(started.splice(0).map((node) => node.end("SIGKILL"))));

/** Starts a node that ends with its test at the latest. */
function start(dataDir: string, ...args: readonly string[]): Promise<NodeProcess> {
  return NodeProcess.start(dataDir, {
    args: ["--partitions", "16", ...args],
    onSpawn: (node) => started.push(node),
  });
}

/** A tmpfs of `mebibytes`, or `undefined` where this machine does not let us mount. */
function mountTmpfs(name: string, mebibytes: number): string | undefined {
  const path = join(root, name);
  mkdirSync(path);
  const { exitCode } = Bun.spawnSync(
    ["mount", "-t", "tmpfs", "-o", `size=${mebibytes}m`, "hutch-test", path],
    { stderr: "ignore" },
  );
  if (exitCode !== 0) return undefined;
  mounts.push(path);
  return path;
}

async function problemCode(answer: Response): Promise<string> {
  return ((await answer.json()) as { code: string }).code;
}

const tmpfs = mountTmpfs("small", 64);

testUnless(tmpfs === undefined ? EXCUSES.mounts : undefined)(
  "a tmpfs of 64 MiB filled by somebody else: 507, nothing written, reads fine, writes again when space is back, no restart",
  async () => {
    const node = await start(join(tmpfs!, "data"));
    expect((await fetch(node.key("b", "kept"), { method: "PUT", body: "1" })).status).toBe(204);
    const filler = join(tmpfs!, "filler");
    fillUp(filler);
    const refused = await untilRefused(node);
    expect(await problemCode(refused)).toBe("disk-full");
    await expectToldWhy(node, /closed to writes: the disk has [\d.]+ \w+ free, want [\d.]+ MiB/);
    expect((await fetch(node.key("b", "refused"))).status).toBe(404);
    expect(await (await fetch(node.key("b", "kept"))).text()).toBe("1");
    rmSync(filler);
    const deadline = Date.now() + 30_000;
    let status = 0;
    while (status !== 204 && Date.now() < deadline) {
      status = (await fetch(node.key("b", "again"), { method: "PUT", body: "2" })).status;
      await Bun.sleep(100);
    }
    expect(status).toBe(204);
    await expectToldWhy(node, undefined);
    expect(await node.end("SIGTERM")).toBe(0);
  },
);

const full = mountTmpfs("full", 64);

testUnless(full === undefined ? EXCUSES.mounts : undefined)(
  "with no byte free a stopped node starts, again and again, and is read; it writes when there is room",
  async () => {
    const data = join(full!, "data");
    let node = await start(data);
    const put = async (key: string): Promise<number> =>
      (await fetch(node.key("b", key), { method: "PUT", body: key })).status;
    expect(await put("kept")).toBe(204);
    const filler = join(full!, "filler");
    for (const signal of ["SIGTERM", "SIGKILL", "SIGTERM", "SIGKILL"] as const) {
      fillUp(filler);
      await node.end(signal);
      fillUp(filler);
      node = await start(data);
      expect(await (await fetch(node.key("b", "kept"))).text()).toBe("kept");
      expect(await put("refused")).toBe(507);
    }
    rmSync(filler);
    for (const untilMs = Date.now() + 30_000; (await put("again")) !== 204;) {
      expect(Date.now()).toBeLessThan(untilMs);
      await Bun.sleep(100);
    }
    // There is a whole one for the next time.
    const spareBytes = async (): Promise<number> => statSync(join(data, "SPARE")).size;
    await until("the spare file has 1 MiB", spareBytes, (bytes) => bytes === 2 ** 20);
    await node.end("SIGKILL");
  },
);

/** The node is ready; all that people look at say why it takes no writes, or nothing of it. */
async function expectToldWhy(node: NodeProcess, why: RegExp | undefined): Promise<void> {
  const ready = await fetch(`${node.url}/readyz?verbose=1`);
  const { checks } = (await ready.json()) as { checks: { storage: string } };
  expect([ready.status, checks.storage]).toEqual([200, why ? expect.stringMatching(why) : "ok"]);
  const health = await hutch(["health", "--url", node.url]);
  expect(health).toMatchObject({ exitCode: 0, stdout: why ? expect.stringMatching(why) : "up\n" });
  const { stdout } = await hutch(["status", "--url", node.url]);
  if (why) expect(stdout).toMatch(/refused by n1.*: the disk has/);
  else expect(stdout).not.toContain("refused by");
}

const smallDisks = [0, 1].map((index) => mountTmpfs(`node${index}`, 64));

testUnless(smallDisks.includes(undefined) ? EXCUSES.mounts : undefined)(
  "two full nodes of three serve quorum reads after a restart and a pause, although they refuse their hints",
  async () => {
    const body = async (cluster: ClusterProcess): Promise<void> => {
      await untilAllUp(cluster);
      expect((await put(cluster.key(2, "b", "kept"), "1", { "X-Consistency": "ALL" })).status).toBe(
        204,
      );
      for (const index of [0, 1]) {
        await cluster.kill(index, "SIGTERM");
        writeFileSync(
          join(smallDisks[index]!, "filler"),
          new Uint8Array(freeBytesOf(smallDisks[index]!) - 8 * 2 ** 20),
        );
      }
      const session = { "X-Consistency": "ONE", "X-TTL": "1h" };
      for (let at = 0; at < 20; at++)
        expect((await put(cluster.key(2, "b", `s${at}`), "v", session)).status).toBe(204);
      await Promise.all([0, 1].map((index) => cluster.restart(index)));
      const read = async () => (await fetch(cluster.key(0, "b", "kept"))).text();
      await until("a quorum read succeeds", read, (text) => text === "1");
      for (const index of [0, 1]) await cluster.kill(index, "SIGSTOP");
      await Bun.sleep(1500);
      for (const index of [0, 1]) await cluster.kill(index, "SIGCONT");
      await Bun.sleep(200);
      await untilAllUp(cluster);
      await until("a quorum read succeeds again", read, (text) => text === "1");
      expect(await hintsSeenBy(cluster, 2)).not.toBe("");
    };
    const dataDirOf = (index: number) => join(smallDisks[index] ?? root, "node");
    await withCluster(3, body, {
      args: ["--partitions", "16"],
      dataDirOf,
      environmentOf: () => DEFAULT_THRESHOLDS,
    });
  },
);

function freeBytesOf(path: string): number {
  const { bavail, bsize } = statfsSync(path);
  return bavail * bsize;
}

function fillUp(path: string): void {
  const chunk = new Uint8Array(1 << 20);
  try {
    for (let i = 0; ; i++) writeFileSync(path, chunk, { flag: "a" });
  } catch {
    // Full but for less than a MiB, and now to the last byte.
  }
  try {
    for (;;) writeFileSync(path, chunk.subarray(0, 4096), { flag: "a" });
  } catch {
    // full, which is what was wanted
  }
}

async function untilRefused(node: NodeProcess): Promise<Response> {
  for (let i = 0; i < 2000; i++) {
    const answer = await fetch(node.key("b", "refused"), {
      method: "PUT",
      body: "x".repeat(100_000),
    });
    if (answer.status === 507) return answer;
    await fetch(node.key("b", "refused"), { method: "DELETE" });
  }
  throw new Error("the node never refused a write");
}

/** Only the soft limit: a hard one that was lowered cannot always be raised again. */
function limitFiles(node: NodeProcess, count: number): void {
  const command = ["prlimit", "--pid", String(node.child.pid), `--nofile=${count}:`];
  expect(Bun.spawnSync(command).exitCode).toBe(0);
}

/** Room for the connections of the test and for nothing else, and room for some files. */
for (const spare of [4, 8])
  testUnless(lacking("prlimit"))(
    `out of file descriptors under load, ${spare} left: answers are 204 or 503, the node stays up and recovers`,
    async () => {
      const node = await start(join(root, `emfile-${spare}`), "--memtable-bytes", "64KiB");
      const put = (key: string, body: string): Promise<Response> =>
        // A connection that nobody can accept is no answer.
        fetch(node.key("b", key), { method: "PUT", body, signal: AbortSignal.timeout(5000) });
      const open = readdirSync(`/proc/${node.child.pid}/fd`).length;
      limitFiles(node, open + spare);
      const statuses = new Set<number>();
      const acknowledged: string[] = [];
      for (let round = 0; round < 30; round++) {
        const keys = Array.from({ length: 4 }, (_, i) => `k${round}-${i}`);
        const answers = await Promise.allSettled(keys.map((key) => put(key, "x".repeat(2000))));
        answers.forEach((answer, i) => {
          if (answer.status !== "fulfilled") return;
          statuses.add(answer.value.status);
          if (answer.value.status === 204) acknowledged.push(keys[i]!);
        });
      }
      // The node samples its memory once a second, which takes a descriptor too.
      limitFiles(node, 3);
      await Bun.sleep(1200);
      for (const status of statuses) expect([204, 503, 507]).toContain(status);
      limitFiles(node, 1024);
      const untilMs = performance.now() + 30_000;
      while ((await put("again", "1")).status !== 204)
        expect(performance.now()).toBeLessThan(untilMs);
      expect(node.child.exitCode ?? node.child.signalCode).toBeNull();
      expect((await put("after", "1")).status).toBe(204);
      for (const key of acknowledged) expect((await fetch(node.key("b", key))).status).toBe(200);
      expect(await node.end("SIGTERM")).toBe(0);
    },
  );

test("a table truncated under a running node: at worst it dies by a signal; the restart answers right or data-corrupt", async () => {
  const dataDir = join(root, "truncated");
  const first = await start(dataDir);
  for (let i = 0; i < 300; i++)
    expect(
      (await fetch(first.key("b", `k${i}`), { method: "PUT", body: `value ${i} `.repeat(20) }))
        .status,
    ).toBe(204);
  // The command ends when the manifest has the table, which is read from then on.
  expect(await hutch(["maintain", "flush", "--url", first.url])).toMatchObject({ exitCode: 0 });
  const table = readdirSync(dataDir).find((name) => name.endsWith(".sst"))!;
  truncateSync(join(dataDir, table), Math.floor(statSync(join(dataDir, table)).size / 2));
  for (let i = 0; i < 300; i += 10) {
    const answer = await fetch(first.key("b", `k${i}`)).catch(() => undefined);
    if (answer === undefined) break; // died by SIGBUS
    if (answer.status === 200) expect(await answer.text()).toBe(`value ${i} `.repeat(20));
    else expect(answer.status).toBe(500);
  }
  await first.end("SIGKILL");
  const second = await start(dataDir);
  let corrupt = 0;
  for (let i = 0; i < 300; i += 10) {
    const answer = await fetch(second.key("b", `k${i}`));
    if (answer.status === 500) {
      expect(await problemCode(answer)).toBe("data-corrupt");
      corrupt++;
    } else
      expect(`${answer.status} ${await answer.text()}`).toBe(`200 ${`value ${i} `.repeat(20)}`);
  }
  expect(corrupt).toBeGreaterThan(0);
  await second.end("SIGTERM");
});

function isTraced({ child: { pid } }: NodeProcess): boolean {
  return readdirSync(`/proc/${pid}/task`).every((thread) =>
    /^TracerPid:\s+[1-9]/m.test(readFileSync(`/proc/${pid}/task/${thread}/status`, "utf8")),
  );
}

testUnless(lacking("strace"))(
  "every 204 has an fdatasync of the log between the write and the answer, seen from outside",
  async () => {
    const node = await start(join(root, "traced"));
    await fetch(node.key("b", "warm"), { method: "PUT", body: "1" });
    const trace = join(root, "trace.txt");
    const tracer = Bun.spawn(
      [
        "strace",
        "-f",
        "-q",
        "-y",
        "-o",
        trace,
        "-e",
        "trace=fdatasync,write,pwrite64,sendto,writev",
        "-p",
        String(node.child.pid),
      ],
      { stdout: "ignore", stderr: "ignore" },
    );
    // A thread may end while it is looked at.
    await until(
      "strace has attached",
      () => Promise.try(isTraced, node).catch(() => false),
      Boolean,
    );
    for (let i = 0; i < 5; i++)
      expect((await fetch(node.key("b", `k${i}`), { method: "PUT", body: "1" })).status).toBe(204);
    tracer.kill("SIGINT");
    await tracer.exited;
    const lines = (await Bun.file(trace).text()).split("\n");
    let isWritten = false;
    let isSynced = false;
    let answers = 0;
    for (const line of lines) {
      // What the node notes for itself may follow between the sync and the answer, so the first write after an answer counts.
      if (/(write|pwrite64|writev)\(.*\.wal>/.test(line)) isWritten = true;
      if (/fdatasync(\(.*\.wal>\)| resumed>\)).*= 0/.test(line)) isSynced = isWritten;
      if (line.includes("HTTP/1.1 204")) {
        expect(isSynced).toBe(true);
        answers++;
        isWritten = false;
        isSynced = false;
      }
    }
    expect(answers).toBe(5);
    await node.end("SIGTERM");
  },
);

test("a directory that was copied or restored has its data and a new incarnation; a plain restart keeps the old one", async () => {
  const incarnationOf = async (node: NodeProcess): Promise<number> => {
    const { nodes } = (await (await fetch(`${node.url}/v1/cluster/nodes`)).json()) as {
      nodes: { incarnation: number }[];
    };
    return nodes[0]!.incarnation;
  };
  const dataDir = join(root, "original");
  const first = await start(dataDir);
  await fetch(first.key("b", "k"), { method: "PUT", body: "1" });
  const before = await incarnationOf(first);
  await first.end("SIGTERM");
  const second = await start(dataDir);
  expect(await incarnationOf(second)).toBe(before);
  await second.end("SIGTERM");
  const copy = join(root, "restored");
  cpSync(dataDir, copy, { recursive: true });
  const restored = await start(copy);
  expect(await incarnationOf(restored)).toBeGreaterThan(before);
  expect(await (await fetch(restored.key("b", "k"))).text()).toBe("1");
  expect((await fetch(restored.key("b", "k"), { method: "PUT", body: "2" })).status).toBe(204);
  expect(await (await fetch(restored.key("b", "k"))).text()).toBe("2");
  await restored.end("SIGTERM");
});

test("near the end of its memory the node sheds bodies with 503 and goes on reading", async () => {
  const dataDir = join(root, "memory");
  const roomy = await start(dataDir);
  expect((await fetch(roomy.key("b", "k"), { method: "PUT", body: "1" })).status).toBe(204);
  await roomy.end("SIGTERM");
  const node = await start(dataDir, "--memory-limit", "4MiB");
  const answer = await fetch(node.key("b", "k"), { method: "PUT", body: "2" });
  expect(answer.status).toBe(503);
  expect(await problemCode(answer)).toBe("overloaded");
  expect(answer.headers.get("Retry-After")).not.toBeNull();
  expect(await (await fetch(node.key("b", "k"))).text()).toBe("1");
  expect(await node.end("SIGTERM")).toBe(0);
});

test("a hot key with 90 % of the load: the other keys' p99 stays below three times the baseline", async () => {
  const node = await start(join(root, "hot"));
  for (let i = 0; i < 200; i++)
    await fetch(node.key("b", `k${i}`), { method: "PUT", body: "x".repeat(100) });
  const p99Of = async (hotShare: number): Promise<number> => {
    const others: number[] = [];
    const lanes = Array.from({ length: 16 }, async (_, lane) => {
      for (let i = 0; i < 400; i++) {
        const isHot = (i * 7 + lane) % 100 < hotShare * 100;
        const started = performance.now();
        const answer = await fetch(
          node.key("b", isHot ? "hot" : `k${(i * 31 + lane * 17) % 200}`),
          { method: "PUT", body: "y".repeat(100) },
        );
        expect(answer.status).toBe(204);
        if (!isHot) others.push(performance.now() - started);
      }
    });
    await Promise.all(lanes);
    return others.sort((a, b) => a - b)[Math.floor(others.length * 0.99)]!;
  };
  await p99Of(0);
  // The machine has other things to do now and then: the best of three says what the node does.
  const ratios: number[] = [];
  while (ratios.length < 3 && !ratios.some((ratio) => ratio < 3)) {
    const baseline = await p99Of(0);
    ratios.push((await p99Of(0.9)) / baseline);
  }
  expect(Math.min(...ratios)).toBeLessThan(3);
  await node.end("SIGTERM");
});
