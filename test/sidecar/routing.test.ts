/** Which nodes a sidecar uses, and what it sends them of its own. */
// Needs real time.
import { expect, test } from "bun:test";
import { READS_IN_ROW } from "../../src/sidecar/nodes.ts";
import { freePort } from "../harness/free-port.ts";
import { MockCluster, MockNode, soon, startRouting, startSidecar, stopAfterEach } from "./mocks.ts";

stopAfterEach();

const PUT = { method: "PUT", body: "v" };
const AS_ALICE = { headers: { Authorization: "Bearer alice" } };

test("a key's request goes to its replica, also from one URL and in every spelling", async () => {
  const cluster = new MockCluster(3);
  cluster.replicas = [2];
  const side = await startRouting(cluster);
  await side.call("/v1/kv/b/k", PUT);
  for (const path of ["/v1/kv/b/k", "/v1/kv64/b/aw", "/v1/kv/b/%6b"]) await side.call(path);
  await side.call("/v1/touch/b/k", { method: "POST" });
  expect(cluster.seen.map(({ node }) => node)).toEqual(Array(5).fill("n3"));
});

test("reads stay with one replica for a batch, and all replicas get their share", async () => {
  const cluster = new MockCluster(3);
  const side = await startRouting(cluster);
  for (let count = 0; count < 3 * READS_IN_ROW; count++) await side.call(`/v1/kv/b/k${count}`);
  expect(cluster.seen.map(({ node }) => node)).toEqual(
    cluster.nodes.flatMap(({ id }) => Array(READS_IN_ROW).fill(id)),
  );
});

test("an idle sidecar learns a new node, and all routes outlive the nodes that it knew", async () => {
  const cluster = new MockCluster(2);
  const side = await startRouting(cluster);
  cluster.nodes.push(new MockNode("n3", cluster));
  await soon("the new node", async () => (await side.metric("nodes")) === 3);
  for (const node of cluster.nodes.splice(0, 2)) node.kill();
  cluster.replicas = [0];
  for (const [path, init] of [["/v1/kv/b/k", PUT], ["/v1/kv/b"], ["/v1/buckets"], ["/ui"]] as const)
    expect((await side.call(path, init)).headers.get("X-Node")).toBe("n3");
  expect((await side.call("/readyz")).status).toBe(200);
  // The given address stays.
  side.skip(11 * 60_000);
  await soon("n2 is forgotten", async () => (await side.metric("nodes")) === 2);
});

test("without the right to read the ring, it uses only the given nodes, and logs that once", async () => {
  const cluster = new MockCluster(3);
  cluster.ringToken = "alice";
  const side = startSidecar(cluster.urls.slice(0, 1));
  await soon("three refusals", () => cluster.all.length >= 3);
  for (let count = 0; count < 4; count++) await side.call(`/v1/kv/b/${count}`, AS_ALICE);
  expect(new Set(cluster.all.map(({ node }) => node))).toEqual(new Set(["n1"]));
  expect(side.events).toEqual(["ring_refused"]);
  expect(await side.metric("layout_version")).toBe(0);
});

test("its own token reads the ring, and travels with nothing else", async () => {
  const cluster = new MockCluster(2);
  cluster.ringToken = "own";
  const side = await startRouting(cluster, { ringToken: () => "own" });
  cluster.handler = (_, node) =>
    cluster.seen.length % 2 === 1 ? node.unknownOutcome() : undefined;
  await side.call("/v1/kv/b/k", { method: "PATCH", body: "{}" });
  await side.call("/v1/kv/b/k", { headers: { "X-Max-Staleness": "1s" } });
  await side.call("/v1/kv/b/k", AS_ALICE);
  await side.call("/readyz");
  expect((await side.call("/v1/cluster/ring")).status).toBe(401);
  expect(cluster.seen.map(({ headers }) => headers["authorization"])).toEqual([
    ...Array(4).fill(undefined),
    ...Array(2).fill("Bearer alice"),
  ]);
  const own = cluster.all.filter(({ headers }) => headers["authorization"] === "Bearer own");
  expect(new Set(own.map(({ target }) => target))).toEqual(
    new Set(["/v1/cluster", "/v1/cluster/ring?compact=1"]),
  );
});

test.each([
  ["another name", { "X-Node": "n9", "X-Cluster": "c0ffee00" }],
  ["another cluster", { "X-Node": "n2", "X-Cluster": "deadbeef" }],
  ["a node that is starting", { "X-Node": "n2", "X-Cluster": "starting" }],
  ["no node", {}],
])("a learned address gets no token while it shows %s", async (_, identity) => {
  const cluster = new MockCluster(2);
  cluster.nodes[1]!.identity = identity;
  cluster.replicas = [1];
  const side = startSidecar(cluster.urls.slice(0, 1), { ringToken: () => "own" });
  const atStranger = () => cluster.all.filter(({ node }) => node === "n2");
  await soon("a probe", () => atStranger().length > 0);
  for (let count = 0; count < 4; count++)
    expect((await side.call("/v1/kv/b/k", AS_ALICE)).headers.get("X-Node")).toBe("n1");
  for (const { target, headers } of atStranger())
    expect([target, headers["authorization"]]).toEqual(["/healthz", undefined]);
});

test.each(["after a failure", "after a silence"])(
  "a stranger at a learned address gets no token %s",
  async (when) => {
    const cluster = new MockCluster(2);
    cluster.replicas = [1];
    const side = await startRouting(cluster);
    // The ring would be read at that address too.
    side.sidecar.stop();
    const taken = cluster.nodes[1]!;
    taken.kill();
    if (when === "after a failure") await side.call("/v1/kv/b/k");
    const tokens: unknown[] = [];
    using stranger = Bun.serve({
      hostname: "127.0.0.1",
      port: new URL(taken.url).port,
      fetch: ({ headers }) => (
        tokens.push(headers.get("Authorization")),
        new Response(null, { status: 404 })
      ),
    });
    side.skip(when === "after a failure" ? 2000 : 11_000);
    await soon(`port ${stranger.port} is forgotten`, async () => {
      expect((await side.call("/v1/kv/b/k", { ...PUT, ...AS_ALICE })).status).toBe(200);
      return (await side.metric("nodes")) === 1;
    });
    expect(new Set(tokens)).toEqual(new Set([null]));
  },
);

test("the addresses of two clusters are asked with the caller's token, and refused for an unlinked bucket", async () => {
  const cluster = new MockCluster(2);
  cluster.nodes[1]!.identity["X-Cluster"] = "deadbeef";
  cluster.handler = (_, node) => node.respond("ok", 200, { "X-Batch": "1" });
  const side = startSidecar(cluster.urls);
  await side.call("/v1/kv/other/k");
  await soon("the warning", () => side.events.includes("different_clusters"));
  expect((await side.call("/v1/kv/b/k", { ...PUT, ...AS_ALICE })).status).toBe(503);
  const asked = cluster.all.filter(({ target }) => target === "/v1/buckets/b");
  expect(asked.map(({ headers }) => headers["authorization"])).toEqual(
    Array(2).fill("Bearer alice"),
  );
});

test("it never learns its own address, even under its own name", async () => {
  const [cluster, port] = [new MockCluster(1), freePort()];
  cluster.nodes.push({ id: "sidecar", url: `http://127.0.0.1:${port}` } as MockNode);
  cluster.replicas = [1];
  const side = startSidecar(cluster.urls.slice(0, 1), {}, port);
  await soon("the ring", () => side.events.includes("ring_followed"));
  await Bun.sleep(50);
  expect((await side.call("/v1/kv/b/k")).headers.get("X-Node")).toBe("n1");
  expect(await side.metric("nodes")).toBe(1);
});

test("no part of a request is taken for a destination, and no redirect is followed", async () => {
  const [cluster, other] = [new MockCluster(1), new MockCluster(1)];
  const side = await startRouting(cluster);
  const { host } = new URL(other.urls[0]!);
  cluster.handler = (_, node) => node.respond(null, 307, { Location: `http://${host}/` });
  const headers = { Host: host, "X-Node": host, "X-Forwarded-Host": host };
  for (const path of [`//${host}/x`, `/@${host}/x`, `/v1/kv/b/k?node=${host}`])
    expect((await side.call(path, { headers, redirect: "manual" })).status).toBe(307);
  expect([cluster.seen.length, other.all.length]).toEqual([3, 0]);
});
