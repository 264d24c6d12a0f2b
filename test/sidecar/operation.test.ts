/** `hutch sidecar` as a process: its start, its refusals, and its end. */
import { expect, test } from "bun:test";
import { mkdtempSync, readFileSync, rmSync, statSync } from "node:fs";
import { connect } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { OUTAGE_MS_MAX } from "../../src/client/transport/retry-policy.ts";
import { freePort } from "../harness/free-port.ts";
import { hutchProgram } from "../harness/program.ts";
import { MockCluster, MockNode, problemIn, soon, startSidecar, stopAfterEach } from "./mocks.ts";

stopAfterEach();

const WATCHES = 1000;

function spawn(words: readonly string[], env: Record<string, string> = {}) {
  const program = hutchProgram();
  return Bun.spawn([...program.words, "sidecar", ...words], {
    env: { PATH: process.env["PATH"], ...program.environment, ...env },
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
  const namesIn = (text: string): Set<string> => new Set(text.match(/hutch_sidecar_\w+/g));
  const page = readFileSync(join(import.meta.dir, "../../docs/reference/metrics.md"), "utf8");
  expect(namesIn(await (await side.call("/metrics")).text())).toEqual(namesIn(page));
});

test.each([
  [[], 64, "--url"],
  [["--url", "localhost:7001"], 78, "the sidecar itself"],
  [["--url", "127.0.0.1:1", "--listen", "0.0.0.0:7001"], 78, "--insecure-bind-public"],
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
