/** `hutch sidecar` as a process: its start, its refusals, and its end. */
// Needs real time.
import { expect, test } from "bun:test";
import { mkdirSync, mkdtempSync, readFileSync, rmSync, statSync } from "node:fs";
import { connect } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { startHttpServer } from "../../src/bun/socket/http-server.ts";
import { sidecarPlatform } from "../../src/cli/sidecar/run-sidecar.ts";
import { OUTAGE_MS_MAX } from "../../src/client/transport/retry-policy.ts";
import { loggerTo, silentLogger } from "../../src/ports/logger.ts";
import { STALL_MS } from "../../src/sidecar/limits.ts";
import { freePort } from "../harness/free-port.ts";
import { pageText } from "../harness/pages.ts";
import { hutchProgram } from "../harness/program.ts";
import { until } from "../harness/until.ts";
import {
  MockCluster,
  MockNode,
  NEVER,
  problemIn,
  soon,
  startRouting,
  startSidecar,
  stopAfterEach,
} from "./mocks.ts";
import { DEFAULT_THRESHOLDS, STRETCHED_THRESHOLDS } from "../harness/timeouts.ts";

stopAfterEach();

const WATCHES = 1000;

function spawn(words: readonly string[], env: Record<string, string> = {}) {
  const program = hutchProgram();
  return Bun.spawn([...program.words, "sidecar", ...words], {
    env: { PATH: process.env["PATH"], ...program.environment, ...STRETCHED_THRESHOLDS, ...env },
    stderr: "pipe",
  });
}

test("it starts before its cluster, refuses quickly in a lasting outage, and serves when a node is up", async () => {
  const port = freePort();
  const side = startSidecar([`http://127.0.0.1:${port}`]);
  expect((await side.call("/healthz")).status).toBe(200);
  expect(await problemIn(await side.call("/readyz"))).toEqual([
    503,
    "unavailable",
    "safe",
    "sidecar",
  ]);
  side.skip(OUTAGE_MS_MAX);
  const startMs = performance.now();
  const refused = await side.call("/v1/kv/b/k", { method: "PUT", body: "v" });
  expect(await problemIn(refused)).toEqual([503, "unavailable", "safe", "sidecar"]);
  expect(performance.now() - startMs).toBeLessThan(2000);
  const cluster = new MockCluster(0);
  cluster.nodes.push(new MockNode("n1", cluster, port));
  expect((await side.call("/readyz?quorum")).status).toBe(200);
  expect(cluster.all.map(({ target }) => target)).toContain("/readyz?quorum");
  expect(await (await side.call("/v1/kv/b/k")).text()).toBe("ok");
  expect(await side.metric('errors_total{code="unavailable"}')).toBe(2);
  const namesIn = (text: string): Set<string> =>
    new Set(text.replaceAll(/_(?:bucket|count|sum)\b/g, "").match(/hutch_sidecar_\w+/g));
  const page = readFileSync(join(import.meta.dir, "../../docs/reference/metrics.md"), "utf8");
  expect(namesIn(await (await side.call("/metrics")).text())).toEqual(namesIn(page));
});

test.each([
  [[], 64, "--url"],
  [["--url", "localhost:7001"], 78, "the sidecar itself"],
  [["--url", "127.0.0.1:1", "--listen", "0.0.0.0:7001"], 78, "--insecure-bind-public"],
  [["--url", "127.0.0.1:1", "--metrics-listen", "0.0.0.0:7001"], 78, "another port"],
])("it refuses to start with %j", async (words, code, remedy) => {
  const child = spawn(words);
  expect([await child.exited, await child.stderr.text()]).toEqual([
    code,
    expect.stringContaining(remedy),
  ]);
});

test(`beside ${WATCHES} watches it serves other calls, and on SIGTERM it finishes those`, async () => {
  const [cluster, port, folder] = [
    new MockCluster(1),
    freePort(),
    mkdtempSync(join(tmpdir(), "hutch-sidecar-")),
  ];
  const [socket, held] = [join(folder, "hutch.sock"), Promise.withResolvers<undefined>()];
  cluster.ringToken = "own";
  cluster.handler = ({ target, method }, node) => {
    if (!target.startsWith("/v1/watch/")) return method === "PUT" ? held.promise : undefined;
    return node.respond(new ReadableStream({ start: (out) => out.enqueue("{}\n") }));
  };
  const child = spawn(
    [
      "--url",
      cluster.urls[0]!,
      "--listen",
      `127.0.0.1:${port}`,
      "--socket",
      socket,
      "--socket-access",
      "group",
    ],
    { HUTCH_TOKEN: "own", BUN_CONFIG_MAX_HTTP_REQUESTS: "8" },
  );
  try {
    const { value } = await child.stdout.getReader().read();
    expect(Buffer.from(value!).toString()).toStartWith(
      `hutch sidecar is ready on http://127.0.0.1:${port}`,
    );
    expect(statSync(socket).mode & 0o777).toBe(0o660);
    const counts = { open: 0, closed: 0 };
    // The test's own `fetch` has the limit that the sidecar lifts.
    for (let count = 0; count < WATCHES; count++) {
      const watch = connect(port, "127.0.0.1").once("data", () => counts.open++);
      watch.on("error", () => undefined).on("close", () => counts.closed++);
      watch.write("GET /v1/watch/b HTTP/1.1\r\nHost: localhost\r\n\r\n");
      if (count % 200 === 199) await soon("the watches are open", () => counts.open > count);
    }
    expect(await (await fetch("http://localhost/v1/kv/b/k", { unix: socket })).text()).toBe("ok");
    const writing = fetch(`http://127.0.0.1:${port}/v1/kv/b/k`, { method: "PUT", body: "v" });
    await soon("the write", () => cluster.seen.at(-1)!.method === "PUT");
    expect(counts).toEqual({ open: WATCHES, closed: 0 });
    child.kill("SIGTERM");
    await soon("the watches end", () => counts.closed === WATCHES);
    held.resolve(undefined);
    expect((await writing).headers.get("Connection")).toBe("close");
    expect([await (await writing).text(), await child.exited]).toEqual(["ok", 0]);
    expect(await child.stderr.text()).toContain("ring_followed");
  } finally {
    child.kill("SIGKILL");
    rmSync(folder, { recursive: true });
  }
});

test("a slow request is logged with the node that it waited for, and is in the metrics", async () => {
  const cluster = new MockCluster(2);
  const lines: unknown[] = [];
  const logger = loggerTo((_, event, fields) => event === "slow_request" && lines.push(fields));
  const side = await startRouting(cluster, { logger, slowRequestMs: 3000 });
  const upOf = ({ id, url }: MockNode) => side.metric(`node_up{node="${id}",address="${url}"}`);
  expect(await Promise.all(cluster.nodes.map(upOf))).toEqual([1, 1]);
  await side.call("/v1/kv/b/quick");
  cluster.handler = (_, node) => {
    if (node.id === "n2") return undefined;
    side.skip(3000);
    node.kill();
    return NEVER;
  };
  expect((await side.call("/v1/kv/b/private", { method: "PATCH", body: "{}" })).status).toBe(200);
  const expected = { operation: "write", reason: "forward", node: "n1", attempts: 2 };
  expect(lines).toEqual([expect.objectContaining({ ...expected, bucket: "b", requestId: "r1" })]);
  expect(JSON.stringify(lines)).not.toContain("private");
  const times = (part: string, operation: string) =>
    side.metric(`request_seconds_${part}{operation="${operation}",outcome="ok"}`);
  expect([await times("count", "read"), await times("count", "other")]).toEqual([1, 0]);
  expect(await times("sum", "write")).toBeGreaterThanOrEqual(3);
  expect(await side.metric("slow_requests_total")).toBe(1);
  expect(await Promise.all(cluster.nodes.map(upOf))).toEqual([0, 1]);
});

test("a call that its caller gives up counts as failed", async () => {
  const cluster = new MockCluster(1);
  const side = await startRouting(cluster);
  const caller = new AbortController();
  cluster.handler = () => (caller.abort(), NEVER);
  await expect(side.call("/v1/kv/b/k", { signal: caller.signal })).rejects.toThrow();
  const countOf = (outcome: string) =>
    side.metric(`request_seconds_count{operation="read",outcome="${outcome}"}`);
  const counts = () => Promise.all(["failed", "refused"].map(countOf));
  expect(await until("it is counted", counts, (both) => both.includes(1))).toEqual([1, 0]);
});

function sharing(url: string, port: number): string[] {
  return ["--url", url, "--listen", `127.0.0.1:${port}`, "--share-port"];
}

async function untilReady({ stdout }: ReturnType<typeof spawn>): Promise<void> {
  const { value = "" } = await stdout.getReader().read();
  expect(Buffer.from(value).toString()).toContain("is ready");
}

test("the address of the metrics serves them under any name, and nothing else", async () => {
  const [cluster, address] = [new MockCluster(1), `127.0.0.1:${freePort()}`];
  await using child = spawn(["--url", cluster.urls[0]!, "--listen", `127.0.0.1:${freePort()}`], {
    HUTCH_METRICS_LISTEN: address,
  });
  await untilReady(child);
  const get = (path: string) => fetch(`http://${address}${path}`, { headers: { Host: "app-1" } });
  for (const path of ["/metrics", "/metrics?node=n1"])
    expect(await (await get(path)).text()).toContain("hutch_sidecar_node_up");
  for (const path of ["/v1/kv/b/k", "/ui", "/readyz"]) expect((await get(path)).status).toBe(404);
  expect(cluster.seen).toEqual([]);
});

/** Sends one write after the other until `isOver`, and reconnects only when it is told to. Rejects if one is lost. */
async function keepWriting(port: number, isOver: () => boolean): Promise<void> {
  while (!isOver())
    await new Promise<void>((resolve, reject) => {
      const socket = connect(port, "127.0.0.1");
      const send = () =>
        socket.write("PUT /v1/kv/b/k HTTP/1.1\r\nHost: localhost\r\nContent-Length: 0\r\n\r\n");
      socket.on("connect", send).on("error", reject);
      socket.on("close", () => reject(new Error("a request got no response")));
      socket.on("data", (bytes) => {
        if (!bytes.includes("HTTP/1.1 204")) return reject(new Error(`${bytes}`));
        if (!isOver() && !/^connection: close/im.test(`${bytes}`)) return void setTimeout(send, 1);
        resolve();
        socket.destroy();
      });
    });
}

test("a request that is on its way on a kept connection when the stop begins gets its response", async () => {
  const app = { fetch: () => new Response(null, { status: 204 }) };
  const options = { app, hostname: "127.0.0.1", port: 0, logger: silentLogger };
  const server = startHttpServer({ ...options, isStopHeld: true });
  const socket = connect(server.port, "127.0.0.1");
  const ask = (): Promise<string> =>
    new Promise((resolve, reject) => {
      socket.once("data", (bytes) => resolve(`${bytes}`)).once("error", reject);
      socket.once("close", () => resolve("")).write("GET / HTTP/1.1\r\nHost: localhost\r\n\r\n");
    });
  await ask();
  const stopped = server.stop();
  expect(await ask()).toMatch(/^HTTP\/1.1 204[^]*connection: close/i);
  await stopped;
});

test("an instance of the systemd unit replaces another, and no write fails", async () => {
  const [cluster, port] = [new MockCluster(1), freePort()];
  const folder = mkdtempSync(join(tmpdir(), "hutch-sidecar-"));
  cluster.handler = (_, node) => node.respond(null, 204);
  const env = { HUTCH_URL: cluster.urls[0]!, HUTCH_LISTEN: `127.0.0.1:${port}` };
  const start = async (instance: string) => {
    const unit = pageText("ops/systemd/hutch-sidecar@.service")
      .replaceAll("%t", folder)
      .replaceAll("%i", instance);
    const line = (key: string): string => new RegExp(`^${key}=(.*)$`, "m").exec(unit)![1]!;
    mkdirSync(join(folder, line("RuntimeDirectory")));
    const child = spawn(
      line("ExecStart")
        .replace(/ --ca \S+/, "")
        .split(" ")
        .slice(2),
      env,
    );
    const post = Bun.spawn(["sh", "-c", line("ExecStartPost")], {
      env: { PATH: process.env["PATH"], MAINPID: `${child.pid}` },
    });
    expect(await post.exited).toBe(0);
    return child;
  };
  let isOver = false;
  try {
    await using old = await start("a");
    const writers = Promise.all(Array.from({ length: 16 }, () => keepWriting(port, () => isOver)));
    await using next = await start("b");
    old.kill("SIGTERM");
    expect(await Promise.race([old.exited, writers])).toBe(0);
    const count = cluster.seen.length;
    await Promise.race([soon("more writes", () => cluster.seen.length > count + 50), writers]);
    isOver = true;
    await writers;
    next.kill("SIGKILL");
  } finally {
    isOver = true;
    rmSync(folder, { recursive: true });
  }
});

test("it shares a port only on request, only with a sidecar, and only if it reaches a node", async () => {
  const [cluster, port] = [new MockCluster(2), freePort()];
  const [url, ofNode] = [cluster.urls[0]!, Number(new URL(cluster.urls[1]!).port)];
  await using running = spawn(sharing(url, port));
  await untilReady(running);
  const refusals = [
    [sharing(url, port).slice(0, -1), "another process has the port"],
    [sharing(url, ofNode), "is no sidecar"],
    [sharing(`127.0.0.1:${freePort()}`, port), "leave that one running"],
  ] as const;
  for (const [words, reason] of refusals) {
    await using child = spawn(words);
    expect([await child.stdout.text(), await child.stderr.text()]).toEqual([
      "",
      expect.stringContaining(reason),
    ]);
    expect(await child.exited).toBeGreaterThan(0);
  }
  running.kill("SIGKILL");
});

test("before it closes a shared port, it goes on serving and asks callers to reconnect", async () => {
  const [cluster, port] = [new MockCluster(1), freePort()];
  await using child = spawn(sharing(cluster.urls[0]!, port));
  await untilReady(child);
  const connection = async () =>
    (await fetch(`http://127.0.0.1:${port}/readyz`)).headers.get("Connection");
  expect(await connection()).toBeNull();
  child.kill("SIGTERM");
  await soon("the drain", async () => (await connection()) === "close");
  expect([await connection(), await connection()]).toEqual(["close", "close"]);
  child.kill("SIGKILL");
});

/** Resolves when a PUT and the end of the caller's half of the connection are with the kernel. */
function putAndHalfClose(port: number, key: string): Promise<void> {
  const request = `PUT /v1/kv/b/${key} HTTP/1.1\r\nHost: localhost\r\nContent-Length: 1\r\n\r\nv`;
  return new Promise((resolve, reject) => {
    connect(port, "127.0.0.1").on("error", reject).resume().end(request, resolve);
  });
}

test("a write whose caller closes at once gets one attempt, and its node sees the close", async () => {
  const cluster = new MockCluster(2);
  const values: string[] = [];
  cluster.handler = async ({ target, request }, node) => {
    values.push(await request.text());
    return target.endsWith("/hung") ? NEVER : node.problem(503, "unavailable", "safe");
  };
  // Its clock stands, so a busy machine is no stall.
  const platform = { ...sidecarPlatform(cluster.urls, "", silentLogger), nowMs: () => 0 };
  const side = startSidecar(cluster.urls, { platform });
  const keys = ["a", "b", "c", "d", "e", "f", "g", "hung"];
  for (const [index, key] of keys.entries()) {
    await putAndHalfClose(side.server.port, key);
    await soon(`the write of ${key}`, () => values.length > index);
  }
  await soon("their end", async () => (await side.metric("waiting_requests")) === 0);
  await soon("the close", () => cluster.seen.at(-1)!.request.signal.aborted);
  expect(cluster.seen.map(({ target }) => target)).toEqual(keys.map((key) => `/v1/kv/b/${key}`));
  expect(values).toEqual(keys.map(() => "v"));
});

test("a write whose caller has left during a stall does not begin, and that of a caller who waits does", async () => {
  const [cluster, port] = [new MockCluster(1), freePort()];
  const child = spawn(
    ["--url", cluster.urls[0]!, "--listen", `127.0.0.1:${port}`],
    DEFAULT_THRESHOLDS,
  );
  const put = (key: string) =>
    fetch(`http://127.0.0.1:${port}/v1/kv/b/${key}`, { method: "PUT", body: "v", proxy: false });
  try {
    await child.stdout.getReader().read();
    await put("before");
    child.kill("SIGSTOP");
    await Bun.sleep(2 * STALL_MS);
    for (let count = 0; count < 8; count++) await putAndHalfClose(port, "left");
    const waiting = put("waiting");
    child.kill("SIGCONT");
    expect((await waiting).status).toBe(200);
    await put("after");
    const keys = cluster.seen.map(({ target }) => target.split("/").at(-1));
    expect(keys).toEqual(["before", "waiting", "after"]);
  } finally {
    child.kill("SIGKILL");
  }
});

test("it loads no module of a node", () => {
  const transpiler = new Bun.Transpiler({ loader: "ts" });
  const loaded = new Set([join(import.meta.dir, "../../src/cli/sidecar/run-sidecar.ts")]);
  for (const file of loaded)
    for (const { path, kind } of transpiler.scan(readFileSync(file)).imports)
      if (kind === "import-statement" && /^\..*\.ts$/.test(path))
        loaded.add(join(file, "..", path));
  // The reader of token files also reads those of cluster keys.
  expect(loaded.size).toBeGreaterThan(50);
  expect(
    [...loaded].filter((file) =>
      /src\/(?:node\.ts|cluster\/(?!peers\/sealed\/key-ring)|storage\/|http\/routes)/.test(file),
    ),
  ).toEqual([]);
});
