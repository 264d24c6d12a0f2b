/** Features that write by themselves, above a quota: acknowledged data is neither lost nor stalled. */
import { describe, expect, test } from "bun:test";
import { SimCluster } from "../../../../src/simulator/cluster.ts";
import { LinkedClusters } from "../../../support/linked-clusters.ts";
import { expectStatus, freshSize } from "./quota.scenes.ts";
import { SimRedis } from "../../../support/sim-redis.ts";

const NODES = [0, 1, 2, 3];
const KINDS = { plain: {}, strong: { strong: true }, cache: { cache: { bytesMax: "1MiB" } } };

/** Four nodes with the bucket `app`. */
function site(properties: object) {
  const cluster = new SimCluster("quota features", { nodes: NODES.length }).form();
  expectStatus(cluster, 0, "PUT buckets/app", 200, JSON.stringify(properties));
  cluster.world.run(1000);
  const send = (node: number, request: string, body: string | null = null, headers = {}) => {
    const [method, key] = request.split(" ");
    return cluster.request(node, `/v1/kv/app/${key}`, { method: method!, body, headers });
  };
  const exceedQuota = (): void => {
    send(0, "PUT ballast", "ballast");
    expectStatus(cluster, 0, "PATCH buckets/app", 200, '{"quotaBytes":1}');
    freshSize(cluster, "app");
    expect(send(0, "PUT other", "1").status).toBe(507);
  };
  return { cluster, send, exceedQuota };
}

describe.each(Object.entries(KINDS))("above the quota of a %s bucket", (kind, properties) => {
  test("a PUT with If-Match passes unless it enlarges the value", () => {
    const { send, exceedQuota } = site(properties);
    const first = send(0, "PUT lease", "holder", { "X-TTL": "60" }).headers.get("ETag")!;
    exceedQuota();
    let etag = first;
    for (const node of NODES) {
      const renewed = send(node, "PUT lease", "1234", { "If-Match": etag, "X-TTL": "60" });
      expect(renewed.status).toBe(204);
      etag = renewed.headers.get("ETag")!;
      expect(send(node, "PUT lease", "12345", { "If-Match": etag }).status).toBe(507);
    }
    expect(send(1, "PUT lease", "1", { "If-Match": first }).status).toBe(412);
    expect(send(1, "DELETE lease", null, { "If-Match": etag }).status).toBe(204);
    expect(send(1, "PUT lease", "1", { "If-Match": etag }).status).toBe(412);
    expect(send(1, "PUT lease", "1", { "If-None-Match": "*" }).status).toBe(507);
  });

  // A cache keeps no idempotency entries.
  if (kind !== "cache")
    test("the retry of an applied write gets its first result", () => {
      const { send, exceedQuota } = site(properties);
      const writes = [
        ["PUT order", "tea", { "Idempotency-Key": "a" }],
        ["PUT once", "tea", { "Idempotency-Key": "b", "If-None-Match": "*" }],
        ["PATCH hits", '{"increment":1}', { "Idempotency-Key": "c" }],
      ] as const;
      const statuses = writes.map(
        ([request, body, headers]) => send(0, request, body, headers).status,
      );
      expect(statuses).toEqual([204, 204, 200]);
      exceedQuota();
      for (const node of NODES)
        for (const [at, [request, body, headers]] of writes.entries()) {
          expect(send(node, request, body, headers).status).toBe(statuses[at]!);
          const other = { ...headers, "Idempotency-Key": `new${node}` };
          expect(send(node, request, body, other).status).toBe(507);
          expect(send(node, `${request}-new`, body, other).status).toBe(507);
        }
      expect([send(1, "GET hits").text, send(1, "GET hits-new").status]).toEqual(["1", 404]);
    });

  test("a lock of Redis is extended and released by scripts, and expiry frees the bucket", () => {
    const { cluster, send, exceedQuota } = site(properties);
    const redis = new SimRedis(cluster, 1);
    redis.ask("SET lock me NX PX 30000", "SET session data EX 30");
    exceedQuota();
    const ifHeld = (call: string) => [
      ...["EVAL", `if redis.call('GET', KEYS[1]) == 'me' then return redis.call(${call}) end`],
      ...["1", "lock"],
    ];
    expect(redis.ask(ifHeld("'PEXPIRE', KEYS[1], 60000"), "TTL lock")).toEqual([1, 60]);
    expect(String(redis.ask(ifHeld("'APPEND', KEYS[1], 'x'"))[0])).toContain("quota");
    expect(redis.ask(ifHeld("'DEL', KEYS[1]"))).toEqual([1]);
    expect(redis.ask("GETEX session EX 5", "EXPIRE ballast 5")).toEqual(["data", 1]);
    cluster.world.run(15_000);
    expect(freshSize(cluster, "app").keys).toBe(0);
    expect(send(0, "PUT other", "1").status).toBe(204);
  });
});

test("above the quota, siblings can be resolved into a value that is no longer than they are", () => {
  const { send, exceedQuota } = site({ blindPut: "sibling" });
  for (const value of ["tea", "milk"]) send(0, "PUT cart", value);
  exceedQuota();
  const read = { "X-Causal-Context": send(1, "GET cart").headers.get("X-Causal-Context")! };
  expect(send(2, "PUT cart", "tea, milk", read).status).toBe(507);
  expect(send(2, "PUT cart", "teamilk", read).status).toBe(204);
  // The same context again would add a sibling, as would a write without one.
  expect(send(3, "PUT cart", "x", read).status).toBe(507);
  expect(send(3, "PUT cart", "x").status).toBe(507);
  expect(send(3, "PUT cart", "x", { "If-Match": "*" }).status).toBe(507);
  expect(send(0, "GET cart").text).toBe("teamilk");
});

test("above the quota, a session reads its write, and a replica that missed it catches up", () => {
  const cluster = new SimCluster("quota repair", { nodes: 3 }).form();
  const everyReplica = { headers: { "X-Consistency": "ALL" } };
  expectStatus(cluster, 0, "PUT buckets/app", 200, '{"quotaBytes":1}');
  cluster.crash(2);
  const write = { method: "PUT", body: "value", headers: { "X-Session": "new" } };
  const session = cluster.request(0, "/v1/kv/app/key", write).headers.get("X-Session")!;
  expect(freshSize(cluster, "app").keys).toBe(1);
  cluster.restart(2);
  cluster.quiesce();
  expectStatus(cluster, 2, "PUT kv/app/other", 507, "1");
  expect(cluster.request(2, "/v1/kv/app/key", everyReplica).text).toBe("value");
  for (const node of [0, 1]) cluster.crash(node);
  const headers = { "X-Session": session, "X-Consistency": "ONE" };
  expect(cluster.request(2, "/v1/kv/app/key", { headers }).text).toBe("value");
});

test("above the quota, the writes of a linked cluster arrive, also after a partition", () => {
  const both = new LinkedClusters("quota links");
  const [eu, us] = both.sides as [SimCluster, SimCluster];
  both.link();
  both.put(eu, "ballast", "ballast");
  expectStatus(us, 0, "PATCH buckets/shop", 200, '{"quotaBytes":1}');
  both.world.run(10_000);
  expect(both.put(us, "own", "1").status).toBe(507);
  expect(both.put(eu, "pushed", "1", { "X-Consistency": "EACH_QUORUM" }).status).toBe(204);
  const heal = both.cut();
  both.world.run(10_000);
  both.put(eu, "repaired", "2");
  heal();
  both.world.run(20_000);
  expect([both.get(us, "pushed").text, both.get(us, "repaired").text]).toEqual(["1", "2"]);
});
