/** A request is followed through the cluster: its spans at a collector, its slowness in the log of the node that took it. */
// Needs real time.
import { expect, test } from "bun:test";
import {
  type ClusterProcess,
  hutch,
  NodeProcess,
  withCluster,
  withDirectory,
} from "../../harness/node-process.ts";
import { until } from "../../harness/until.ts";

interface Span {
  readonly traceId: string;
  readonly spanId: string;
  readonly parentSpanId?: string;
  readonly traceState?: string;
  readonly name: string;
  readonly kind: number;
  readonly startTimeUnixNano: string;
  readonly endTimeUnixNano: string;
  readonly node: string;
  readonly attributes: Readonly<Record<string, unknown>>;
}

const TRACE = "4bf92f3577b34da6a3ce929d0e0e4736";
const CALLER = "00f067aa0ba902b7";
const SERVER = 2;
/** Nobody listens there. */
const AWAY = "http://127.0.0.1:9/v1/traces";
const CLIENT = 3;

/** Takes OTLP over HTTP in JSON. */
function startCollector() {
  const spans: Span[] = [];
  const headers = new Headers();
  const flat = (attributes: any[]): Record<string, unknown> =>
    Object.fromEntries(attributes.map(({ key, value }) => [key, Object.values(value)[0]]));
  const server = Bun.serve({
    hostname: "127.0.0.1",
    port: 0,
    fetch: async (request) => {
      const body = (await request.json()) as any;
      request.headers.forEach((value, name) => headers.set(name, value));
      for (const { resource, scopeSpans } of body.resourceSpans)
        for (const span of scopeSpans[0].spans)
          spans.push({
            ...span,
            node: flat(resource.attributes)["service.instance.id"],
            attributes: flat(span.attributes),
          });
      return new Response("{}");
    },
  });
  const url = `http://127.0.0.1:${server.port}/v1/traces`;
  return { spans, headers, url, stop: () => server.stop(true) };
}

const isOf = (trace: string) => (span: Span) => span.traceId === trace;
const traced = (trace: string, flags = "01") => ({
  traceparent: `00-${trace}-${CALLER}-${flags}`,
  tracestate: "vendor=opaque",
});

/** A write at ALL: the client's span, then a call and its answer for each other owner. */
async function checkTree(cluster: ClusterProcess, spans: readonly Span[]): Promise<void> {
  const headers = { "X-Consistency": "ALL", ...traced(TRACE) };
  const key = cluster.key(0, "demo", "secret-name");
  const untraced = { method: "PUT", body: "v", headers: { "X-Consistency": "ALL" } };
  await until("all links are open", async () => (await fetch(key, untraced)).ok);
  expect((await fetch(key, { method: "PUT", body: "v", headers })).status).toBe(204);
  await until("the spans arrive", () =>
    spans.filter(isOf(TRACE)).some(({ name }) => name === "PUT /v1/kv/{bucket}/{key}"),
  );
  for (const wanted of ["answer merge", "peer merge"])
    await until(
      `two spans "${wanted}" arrive`,
      () => spans.filter(isOf(TRACE)).filter(({ name }) => name === wanted),
      ({ length }) => length === 2,
    );
  // The span of a forwarded write ends after those of its replication, and may be in a later export.
  const own = await until(
    "the parent of each span arrives",
    () => spans.filter(isOf(TRACE)),
    (all) => {
      const known = new Set([CALLER, ...all.map(({ spanId }) => spanId)]);
      return all.every(({ parentSpanId }) => known.has(parentSpanId!));
    },
  );
  const parentOf = (span: Span) => own.find(({ spanId }) => spanId === span.parentSpanId);
  const root = own.find(({ name }) => name === "PUT /v1/kv/{bucket}/{key}")!;
  expect(root).toMatchObject({ node: "n1", kind: SERVER, parentSpanId: CALLER });
  expect(root.attributes).toMatchObject({ "db.system.name": "hutch", "db.namespace": "demo" });
  expect(root.attributes["hutch.key.hash"]).toMatch(/^[0-9a-f]{16}$/);
  const answers = own.filter(({ name }) => name === "answer merge");
  for (const answer of answers) {
    const call = parentOf(answer)!;
    expect(call).toMatchObject({ name: "peer merge", kind: CLIENT });
    expect(answer.node).not.toBe(call.node);
    expect(BigInt(call.endTimeUnixNano)).toBeGreaterThan(BigInt(call.startTimeUnixNano));
    // The client's node forwards to the first owner where it is not that itself.
    let above = parentOf(call);
    while (above !== undefined && above !== root) above = parentOf(above);
    expect(above).toBe(root);
  }
  expect(new Set([root.node, ...own.map(({ node }) => node)])).toEqual(new Set(["n1", "n2", "n3"]));
  expect(own.every(({ traceState }) => traceState === "vendor=opaque")).toBe(true);
  expect(JSON.stringify(own)).not.toContain("secret-name");
}

/** What is not to be traced is not: no flag, no traceparent, or something that is none. */
async function checkUntraced(cluster: ClusterProcess, spans: readonly Span[]): Promise<void> {
  const before = spans.length;
  const other = "a".repeat(32);
  const last = "b".repeat(32);
  const headers = [
    traced(other, "00"),
    { traceparent: `00-${"0".repeat(32)}-${CALLER}-01` },
    { traceparent: `ff-${other}-${CALLER}-01` },
    { traceparent: `00-${other}-${CALLER}-01-more` },
    { traceparent: "00-4BF92F3577B34DA6A3CE929D0E0E4736-00f067aa0ba902b7-01" },
    {},
  ];
  for (const each of headers)
    expect((await fetch(cluster.key(0, "demo", "a"), { headers: each })).status).toBe(404);
  await fetch(cluster.key(0, "demo", "a"), { headers: traced(last) });
  await until("the spans arrive", () => spans.some(isOf(last)));
  const since = spans
    .slice(before)
    .filter((span) => span.traceId !== last && span.traceId !== TRACE);
  expect(since).toEqual([]);
}

/** One owner stands still: the line says whom the request waited for. */
async function checkSlow(cluster: ClusterProcess): Promise<void> {
  await cluster.kill(2, "SIGSTOP");
  const headers = { "X-Consistency": "ALL", "X-Timeout": "600ms" };
  const slow = await fetch(cluster.key(0, "demo", "secret-name"), { headers });
  expect(slow.status).toBeGreaterThanOrEqual(500);
  await slow.text();
  const metrics = await (await fetch(`${cluster.url(0)}/metrics`)).text();
  expect(metrics).toMatch(/^hutch_slow_requests_total [1-9]/m);
  const node = cluster.node(0);
  await cluster.kill(0);
  const lines = (await node.log()).split("\n").filter((line) => line.includes("slow_request"));
  const line = JSON.parse(lines.at(-1)!);
  expect(line).toMatchObject({ operation: "read", reason: "replicas", node: "n3" });
  expect(line.ms).toBeGreaterThanOrEqual(300);
  expect(line.replicasMs).toBeGreaterThanOrEqual(300);
  expect(lines.join("\n")).not.toContain("secret-name");
}

test("a traced request is one tree over three nodes, and a slow one is logged with whom it waited for", async () => {
  const collector = startCollector();
  const args = ["--traces-url", collector.url, "--slow-request", "300ms", "--log-format", "json"];
  try {
    await withCluster(
      3,
      async (cluster) => {
        await checkTree(cluster, collector.spans);
        await checkUntraced(cluster, collector.spans);
        await checkSlow(cluster);
      },
      // On a busy machine a replica would be asked twice, and each attempt has its own spans.
      { args: [...args, "--partitions", "16", "--replica-timeout", "2s"] },
    );
  } finally {
    await collector.stop();
  }
});

test("a collector that is away costs nobody anything, and the log says so", async () => {
  await withDirectory(async (directory) => {
    const args = ["--traces-url", AWAY, "--traces-ratio", "1"];
    const node = await NodeProcess.start(directory, { args });
    expect((await fetch(node.key("demo", "a"), { method: "PUT", body: "v" })).status).toBe(204);
    expect(await node.end("SIGTERM")).toBe(0);
    expect(await node.log()).toContain("traces_not_taken");
  });
});

test("a node that ends sends its last spans, with the headers that its collector wants", async () => {
  const collector = startCollector();
  await withDirectory(async (directory) => {
    const args = ["--traces-url", collector.url, "--traces-ratio", "1"];
    const environment = { OTEL_EXPORTER_OTLP_HEADERS: "api-key=a%2Cb, Authorization=Bearer abc=," };
    const node = await NodeProcess.start(directory, { args, environment });
    await fetch(node.key("demo", "a"), { method: "PUT", body: "v" });
    expect(await node.end("SIGTERM")).toBe(0);
    expect(collector.spans.map(({ name }) => name)).toContain("PUT /v1/kv/{bucket}/{key}");
    expect(collector.headers.get("api-key")).toBe("a,b");
    expect(collector.headers.get("authorization")).toBe("Bearer abc=");
  });
  await collector.stop();
});

test("headers that are none stop the start, and are not shown", async () => {
  await withDirectory(async (directory) => {
    for (const headers of [
      "secret-key",
      "=secret-key",
      "a=b,api key=secret-key",
      "a=secret-key%",
    ]) {
      const { exitCode, stderr } = await hutch(["serve", "--traces-url", AWAY], {
        directory,
        environment: { OTEL_EXPORTER_OTLP_HEADERS: headers },
      });
      expect([exitCode, stderr]).toEqual([
        78,
        expect.stringContaining("is no header; want name=value"),
      ]);
      expect(stderr).not.toContain("secret-key");
    }
  });
});
