/** Since when somebody can be told, and what. */
import { expect, test } from "bun:test";
import { EMPTY_BYTES } from "../../../../src/base/bytes.ts";
import { SimCluster } from "../../../../src/simulator/cluster.ts";
import { listen } from "../../../support/listen.ts";
import { Reader } from "./watch.scenes.ts";
import { errorOf, OneNode } from "../../../harness/parts/one-node.ts";

const DAY_MS = 86_400_000;

test("a time that is too long ago, or still to come, is refused by how far it is away", async () => {
  const node = await OneNode.start();
  Object.assign(node.local.config, { gcDelayMs: DAY_MS });
  const refusalOf = async (agoMs) => {
    const since = `${node.clock.wallMs() - agoMs}`;
    const request = { prefix: EMPTY_BYTES, since, withValues: false };
    const error = await errorOf(async () => {
      const events = await node.clients.listings.watch("demo", request);
      await events.return();
    });
    return error && `${error.code}: ${error.message}`;
  };
  expect(await refusalOf(1000)).toBeUndefined();
  expect(await refusalOf(30 * DAY_MS + 5)).toStartWith("too-old: Cannot watch since 30d ago: ");
  expect(await refusalOf(-2 * DAY_MS)).toStartWith("bad-request: Cannot watch since 2d from now");
  await node.close();
});

test("a value is told with all that a listing says of it", () => {
  const cluster = new SimCluster("told as listed", { nodes: 3 }).form();
  const send = (path, method = "GET", body?) => cluster.request(0, path, { method, body });
  send("/v1/buckets/b", "PATCH", '{"blindPut":"sibling"}');
  let told;
  const watch = async () => {
    const lines = { headers: { Accept: "application/x-ndjson" } };
    for await (const text of listen(cluster, 0, "/v1/watch/b?values=1", lines))
      for (const line of text.trim().split("\n")) if (line.includes('"key"')) told = line;
  };
  void watch();
  cluster.world.run(3000);
  expect(send("/v1/kv/b/k", "PATCH", '{"increment":1}').status).toBe(200);
  expect(send("/v1/kv/b/k?replace-crdt=true", "PUT", "x").status).toBe(204);
  cluster.world.run(3000);
  const { keys } = JSON.parse(send("/v1/kv/b?values=1").text);
  expect(keys[0].siblings).toContainEqual(expect.objectContaining({ merged: true }));
  expect(JSON.parse(told)).toEqual(keys[0]);
});

test("a watch follows and catches up with a node behind a broken link", () => {
  const cluster = new SimCluster("watched around", { nodes: 3 }).form();
  const put = (path, body) => cluster.request(2, path, { method: "PUT", body }).status;
  // Other replicas would report the same keys.
  expect(put("/v1/buckets/b", '{"n":1}')).toBeLessThan(300);
  const [staying, resuming] = [new Reader(cluster), new Reader(cluster)];
  staying.connect(0);
  cluster.world.run(3000);
  resuming.marker = staying.marker;
  cluster.world.network.partition([cluster.names[0]], [cluster.names[1]]);
  cluster.world.run(20_000);
  for (let key = 1; key <= 20; key++) {
    expect(put(`/v1/kv/b/${key}`, "x")).toBe(204);
    cluster.world.run(500);
    expect(staying.events).toHaveLength(key);
  }
  resuming.connect(0);
  cluster.world.run(3000);
  expect(resuming.events).toHaveLength(20);
  // No node counts as away.
  for (const { marker } of [staying, resuming]) expect(marker).toMatch(/^\d+@\w+$/);
});

function markerAt(cluster: SimCluster, node: number, since = ""): string {
  const reader = new Reader(cluster);
  reader.marker = since;
  reader.connect(node);
  cluster.world.run(2000);
  reader.disconnect();
  expect(reader.failure).toBe("");
  return reader.marker;
}

test("a marker of another cluster is too old, and a bare time is not", () => {
  const [lost, next] = ["lost", "next"].map((seed) => new SimCluster(seed, { nodes: 3 }).form());
  const [foreign, own] = [markerAt(lost, 0), markerAt(next, 0)];
  const [time, tag] = own.split("@");
  const statusOf = (query, headers = {}) => {
    const request = new Request(`http://localhost/v1/watch/b${query}`, { headers });
    return next.world.runUntil(next.ask(1, request, async (response) => response)).status;
  };
  const statusesOf = (id) => [
    statusOf(`?since=${encodeURIComponent(id)}`, { Accept: "application/x-ndjson" }),
    statusOf("?since=0", { "Last-Event-ID": id }),
    statusOf(`?last-event-id=${id}`),
  ];
  const withException = `${time};${"0".repeat(16)}=${time}`;
  const dismissed = lost.node(0).inside.cluster.clients.listings.markerOfNow;
  for (const id of [foreign, dismissed, foreign.replace(/\d+/, withException)])
    expect(statusesOf(id)).toEqual([410, 410, 410]);
  for (const id of [own, time, withException, `${withException}@${tag}`])
    expect(statusesOf(id)).toEqual([200, 200, 200]);
  expect(markerAt(next, 2, time)).toEndWith(`@${tag}`);
});
