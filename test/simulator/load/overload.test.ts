/** Overload in virtual time (docs/internals/decisions/load.md#admission-control). */
import { expect, test } from "bun:test";
import { Admission } from "../../../src/http/gate/admission.ts";
import type { Clock } from "../../../src/ports/clock.ts";
import type { NodeSummary } from "../../../src/administration/reports.ts";
import type { Answer, Heard } from "../../../src/simulator/clients.ts";
import { FloodRun, runFlood } from "./flood.scenes.ts";
import { freshSeeds } from "../../support/fresh-seeds.ts";
import { SimRedis } from "../../support/sim-redis.ts";

interface OpenApi {
  paths: Record<string, { get: { responses: { 503: { description: string } } } }>;
}

test.each(freshSeeds(1))(
  "at three times the capacity 80 %% of it succeeds, a quiet bucket is served, and all recovers: seed %d",
  (seed) => expect(runFlood(seed)).toBe(""),
);

function busyCluster(name: string, recordMs?: number) {
  const { cluster } = new FloodRun(name, recordMs);
  const put = (path: string, headers = {}) =>
    cluster.send(0, `/v1/kv/${path}`, { method: "PUT", body: "x", headers });
  const statusesOf = (sent: readonly Promise<Heard>[]) =>
    cluster.world.runUntil(Promise.all(sent)).map((heard) => (heard as Answer).status);
  return { cluster, put, statusesOf };
}

test("a burst that the node can work off in time waits, and nothing is refused", () => {
  const { cluster, put, statusesOf } = busyCluster("burst");
  const sent = Array.from({ length: 200 }, (_, at) =>
    cluster.sleep(at / 2).then(() => put(`loud/k${at}`)),
  );
  expect(new Set(statusesOf(sent))).toEqual(new Set([204]));
  cluster.world.run(1000);
  expect(cluster.request(0, "/metrics").text).toMatch(
    /hutch_admission_waiting 0\n[^]*hutch_admission_in_flight 0\n|hutch_admission_in_flight 0\n[^]*hutch_admission_waiting 0\n/,
  );
});

test("a new cluster that needs more than a second for 1,000 simultaneous PUTs fails none", () => {
  const { cluster, statusesOf } = busyCluster("new", 1.2);
  const sent = Array.from({ length: 1000 }, (_, at) =>
    cluster.send(at % 3, `/v1/kv/loud/k${at}`, { method: "PUT", body: "x" }),
  );
  expect(new Set(statusesOf(sent))).toEqual(new Set([204]));
});

test("a slow node serves a long burst whose requests have long timeouts, and sheds it otherwise", () => {
  const statusesWith = (headers: Record<string, string>) => {
    const { cluster, put, statusesOf } = busyCluster("patient", 10);
    const sent = Array.from({ length: 500 }, (_, at) =>
      cluster.sleep(3 * at).then(() => put(`loud/k${at}`, headers)),
    );
    return new Set(statusesOf(sent));
  };
  expect(statusesWith({ "X-Timeout": "60s" })).toEqual(new Set([204]));
  expect(statusesWith({})).toContain(503);
});

test("a pool of 64 connections is not refused while a slow node serves each request in time", () => {
  const { cluster, put } = busyCluster("pool", 6);
  const statuses = new Set<number>();
  const connection = async (_: unknown, at: number) => {
    for (let count = 0; count < 8; count++)
      statuses.add(((await put(`loud/k${at}.${count}`)) as Answer).status);
  };
  cluster.world.runUntil(Promise.all(Array.from({ length: 64 }, connection)));
  expect(statuses).toEqual(new Set([204]));
});

test("callers that return at once after a refusal are held back", () => {
  const { cluster, put } = busyCluster("loops", 4);
  const untilMs = cluster.nowMs + 5000;
  const loop = async (_: unknown, at: number) => {
    for (; cluster.nowMs < untilMs; await cluster.sleep(25)) await put(`loud/k${at}`);
  };
  const loops = Promise.all(Array.from({ length: 1500 }, loop));
  cluster.world.run(5000);
  expect(cluster.request(0, "/metrics").text).toMatch(/^hutch_admission_refusals_held \d{3}/m);
  cluster.world.runUntil(loops);
});

test("requests that cannot wait overtake a burst together, and a standing queue one at a time", async () => {
  let nowMs = 0;
  const admission = new Admission({ monoMs: () => nowMs } as Clock);
  const nothing = () => undefined;
  const waiting = { token: "", bucket: "", bytes: 0, deadlineMs: Infinity, signal: undefined };
  admission.wait({ ...waiting, begin: nothing, refuse: nothing });
  const { promise, resolve } = Promise.withResolvers<void>();
  const uploads = [admission.overtake(() => promise), admission.overtake(() => promise)];
  expect(uploads).not.toContain(undefined);
  nowMs = 100;
  expect(admission.overtake(() => promise)).toBeUndefined();
  resolve();
  await Promise.all(uploads);
  expect(await admission.overtake(() => "alone")).toBe("alone");
});

test("every interface of keys is refused alike, and health and administration are not", () => {
  const { cluster, put } = busyCluster("doors");
  for (let at = 0; at < 8000; at++) cluster.after(at / 4, () => void put(`loud/k${at}`));
  cluster.world.run(1200);
  const doors = [
    ["GET", "/v1/kv/loud/a"],
    ["PUT", "/v1/kv64/loud/YQ", "x"],
    ["GET", "/v1/kv/loud"],
    ["POST", "/redis/loud", `["SET","a","x"]`],
    ["PUT", "/unstorage/loud/a", "x"],
    ["POST", "/v1/import/loud", `{"key":"a","value":"x"}`],
  ] as const;
  // The operations of a turn end together, so the lane has free places at some moments.
  const tries = doors.map(([method, path, body]) =>
    Promise.all(
      Array.from({ length: 20 }, (_, at) =>
        cluster.sleep(10 * at).then(() => cluster.send(0, path, { method, ...(body && { body }) })),
      ),
    ),
  );
  const others = ["/healthz", "/readyz", "/metrics", "/v1/cluster/nodes"].map((path) =>
    cluster.send(0, path),
  );
  for (const heard of cluster.world.runUntil(Promise.all(tries))) {
    const refused = (heard as Answer[]).find(({ status }) => status === 503)!;
    expect(refused.headers.get("retry-after")).toBe("1");
    expect(JSON.parse(refused.text)).toMatchObject({
      code: "overloaded",
      retry: "safe",
      requestId: refused.headers.get("x-request-id"),
    });
  }
  for (const heard of cluster.world.runUntil(Promise.all(others)))
    expect(heard).toMatchObject({ status: 200 });
  const refusedSeenBy = (node: number) =>
    cluster
      .json<{ nodes: NodeSummary[] }>(node, "/v1/cluster/nodes")
      .nodes.map(({ refusedLastMinute }) => refusedLastMinute);
  cluster.world.run(5000);
  const [, total] = /^hutch_admission_refused_total (\d+)/m.exec(
    cluster.request(0, "/metrics").text,
  )!;
  expect(refusedSeenBy(1)).toEqual([Number(total), undefined, undefined]);
  cluster.world.run(60_000);
  expect(refusedSeenBy(1)).toEqual([undefined, undefined, undefined]);
  const { paths } = cluster.json<OpenApi>(0, "/v1/openapi.json");
  for (const path of [
    "/v1/kv/{bucket}/{key}",
    "/v1/kv64/{bucket}/{key}",
    "/unstorage/{bucket}/{key}",
  ])
    expect(paths[path]!.get.responses[503].description).toContain("overloaded");
});

test("a flood on the Redis port is held back: every command succeeds, and another bucket is served", () => {
  const { cluster, put } = busyCluster("port", 0.25);
  const pipelines = Array.from({ length: 8 }, (_, client) =>
    new SimRedis(cluster, 0).send(
      ...Array.from({ length: 1200 }, (__, at) => `SET k${client}.${at} x`),
    ),
  );
  cluster.world.run(1200);
  const startMs = cluster.nowMs;
  expect(cluster.world.runUntil(put("quiet/k"))).toMatchObject({ status: 204 });
  expect(cluster.nowMs - startMs).toBeLessThan(500);
  expect(new Set(cluster.world.runUntil(Promise.all(pipelines)).flat())).toEqual(new Set(["OK"]));
});
