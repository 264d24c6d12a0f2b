import { expect, test } from "bun:test";
import { utf8 } from "../../src/base/bytes.ts";
import { SimCluster } from "../../src/simulator/cluster.ts";
import { chunksIn, writeRequest } from "./large.scenes.ts";

const GC_DELAY_MS = 7000;

function upload(cluster: SimCluster, key: string) {
  const { clients } = cluster.clusterOf(0);
  async function* body() {
    yield utf8("x".repeat(100));
  }
  const request = writeRequest("put", clients);
  cluster.world.runUntil(clients.keys.writeLarge("films", utf8(key), request, body(), 64));
}

function withValues(count: number) {
  const cluster = new SimCluster("chunk sweep", {
    nodes: 3,
    flags: { gcDelayMs: "7s", requestTimeoutMaxMs: "2s", hintTtlMs: "3s", driftMaxMs: "1s" },
    ports: () => ({ parameters: { sweepPageTickets: 1 } }),
  }).form();
  cluster.request(0, "/v1/buckets/films", { method: "PUT", body: `{"valueBytesMax":"1GiB"}` });
  for (let at = 0; at < count; at++) upload(cluster, `${at}`);
  expect(chunksIn(cluster).size).toBe(count);
  return cluster;
}

test("the sweep frees deleted values behind a page of live ones", () => {
  const cluster = withValues(40);
  for (let at = 0; at < 40; at += 2) {
    const path = `/v1/kv/films/${at}`;
    const context = cluster.request(0, path).headers.get("X-Causal-Context")!;
    const headers = { "X-Causal-Context": context };
    expect(cluster.request(0, path, { method: "DELETE", headers }).status).toBeLessThan(300);
  }
  cluster.world.run(3 * GC_DELAY_MS);
  expect(chunksIn(cluster).size).toBe(20);
});

test("while a replica is down, a node warns of the postponed sweep once a minute", () => {
  const cluster = withValues(10);
  cluster.crash(2);
  cluster.world.run(30_000);
  const lines = cluster.world.log.filter(({ event }) => event === "chunk_sweep_postponed");
  expect(lines.length).toBeWithin(1, 3);
});
