/** What a cache bucket does for its clients, through any node of a simulated cluster, and what it refuses. */
import { describe, expect, test } from "bun:test";
import { SimCluster } from "../../../../src/simulator/cluster.ts";

const JSON_TYPE = { "Content-Type": "application/json" };

function cacheCluster(seed, properties = {}, options = {}) {
  const cluster = new SimCluster(seed, { nodes: 3, ...options }).form();
  const set = (node, bucket, body, method = "PATCH") =>
    cluster.request(node, `/v1/buckets/${bucket}`, {
      method,
      body: JSON.stringify(body),
      headers: JSON_TYPE,
    });
  const made = set(0, "c", { cache: { bytesMax: "1MiB" }, ...properties });
  expect(made.text).toContain('"cache":{');
  const send = (node, key, sent = {}) => cluster.request(node, `/v1/kv/c/${key}`, sent);
  const put = (node, key, body, headers = {}) => send(node, key, { method: "PUT", body, headers });
  return { cluster, set, send, put };
}

const codeOf = ({ text }) => JSON.parse(text).code;
const reportOf = (cluster) => JSON.parse(cluster.request(0, "/v1/caches").text);

describe("cache buckets", () => {
  test("what one node is given all show, exactly and with all that belongs to it", () => {
    const { cluster, send, put } = cacheCluster("all");
    for (let i = 0; i < 30; i++) {
      const headers = { "X-Meta-Author": "Ann", "Content-Type": "text/plain", "X-TTL": "1h" };
      const written = put(i % 3, `k${i}`, `v${i}`, headers);
      expect([written.status, written.headers.get("x-acks")]).toEqual([
        204,
        "n=1, ok=1, primary=1, hinted=0, durable=0",
      ]);
      for (let node = 0; node < 3; node++) {
        const read = send(node, `k${i}`);
        expect(read.text).toBe(`v${i}`);
        for (const name of ["etag", "x-causal-context"])
          expect(read.headers.get(name)).toBe(written.headers.get(name));
        expect(read.headers.get("x-meta-author")).toBe("Ann");
        expect(read.headers.get("x-expires-at")).toBe(written.headers.get("x-expires-at"));
        expect(read.headers.has("x-effective-n")).toBe(false);
      }
    }
    expect(reportOf(cluster)).toMatchObject({
      caches: [{ bucket: "c", keys: 30, hits: 90 }],
      silent: [],
    });
    for (let node = 0; node < 3; node++)
      expect(cluster.clusterOf(node).local.store.stats().walBytes).toBeLessThan(20_000);
  });

  test("conditions are exact, and a deletion leaves nothing behind", () => {
    const { send, put } = cacheCluster("exact");
    const once = { "If-None-Match": "*" };
    expect([0, 1, 2].map((node) => put(node, "lock", `${node}`, once).status)).toEqual([
      204, 412, 412,
    ]);
    const seen = send(1, "lock");
    const mine = { "If-Match": seen.headers.get("etag") };
    expect(put(2, "lock", "next", mine).headers.get("x-condition")).toBe("exact");
    expect(put(0, "lock", "late", mine).status).toBe(412);
    const deleted = send(0, "lock", { method: "DELETE" });
    const after = send(2, "lock");
    expect([deleted.status, after.status, after.headers.get("x-tombstone")]).toEqual([
      204,
      404,
      null,
    ]);
    expect(put(1, "lock", "anew", once).status).toBe(204);
  });

  test("counts and commands are made of what is there; an end that was set stays", () => {
    const { cluster, send } = cacheCluster("counts", { ttl: 60 });
    const count = (node) =>
      send(node, "ann", { method: "PATCH", body: `{"increment":1}`, headers: JSON_TYPE }).text;
    expect([0, 1, 2, 0].map(count)).toEqual(["1", "2", "3", "4"]);
    const redis = (node, ...words) =>
      JSON.parse(
        cluster.request(node, "/redis/c", {
          method: "POST",
          body: JSON.stringify(words),
          headers: { ...JSON_TYPE, Authorization: "Bearer x" },
        }).text,
      ).result;
    expect(redis(1, "INCRBY", "ann", "10")).toBe(14);
    expect(redis(2, "LPUSH", "list", "a", "b")).toBe(2);
    expect(redis(0, "LRANGE", "list", "0", "-1")).toEqual(["b", "a"]);
    expect(redis(0, "MGET", "ann", "none")).toEqual(["14", null]);
    expect(redis(0, "GETDEL", "ann")).toBe("14");
    expect(redis(1, "GET", "ann")).toBeNull();
    count(0);
    cluster.world.run(59_000);
    expect(count(1)).toBe("2");
    cluster.world.run(1_000);
    expect(count(2)).toBe("1");
  });

  test("what cannot be had is refused by name", () => {
    const { cluster, set, send, put } = cacheCluster("refused");
    const told = (path, init) => {
      const { status, text } = cluster.request(1, path, init);
      return [status, JSON.parse(text).code, /it is a cache/.test(text)];
    };
    for (const path of ["/v1/kv/c", "/v1/export/c", "/v1/watch/c"])
      expect([path, ...told(path)]).toEqual([path, 400, "bad-request", true]);
    expect(told("/v1/kv/c/k", { headers: { "X-Session": "new" } })).toEqual([
      400,
      "bad-session",
      true,
    ]);
    const durable = put(0, "k", "v", { "X-Consistency": "dw=1" });
    expect([durable.status, codeOf(durable)]).toEqual([400, "bad-consistency"]);
    for (const level of ["ONE", "QUORUM", "ALL", "w=1"])
      expect(put(0, "k", "v", { "X-Consistency": level }).status).toBe(204);
    for (const [body, status, code] of [
      [{ cache: null }, 409, "bucket-not-empty"],
      [{ strong: true }, 400, "bad-property"],
      [{ n: 3 }, 400, "bad-property"],
      [{ cache: { bytesMax: 10 } }, 400, "bad-property"],
      [{ cache: { bytesMax: "1TiB" } }, 400, "bad-property"],
      [{ cache: { policy: "random" } }, 400, "bad-property"],
    ]) {
      const answer = set(1, "c", body);
      expect([body, answer.status, codeOf(answer)]).toEqual([body, status, code]);
    }
    const big = put(0, "big", "x".repeat(200_000));
    expect([big.status, codeOf(big)]).toEqual([413, "value-too-large"]);
    expect(send(2, "k").text).toBe("v");
  });

  test("a bucket with keys becomes no cache; a cache is emptied by its deletion, and keeps its number of copies", () => {
    const { cluster, set, put, send } = cacheCluster("change");
    cluster.request(0, "/v1/kv/store/k", { method: "PUT", body: "v" });
    const refused = set(1, "store", { cache: {} });
    expect([refused.status, codeOf(refused)]).toEqual([409, "bucket-not-empty"]);
    for (let i = 0; i < 9; i++) put(0, `k${i}`, "v");
    const shown = cluster.request(2, "/v1/buckets/c").text;
    expect(JSON.parse(shown)).toMatchObject({
      n: 1,
      cache: { bytesMax: 1_048_576, policy: "lru" },
    });
    const properties = shown.replace(/,"size":\{[^}]*\}/, "");
    expect(set(2, "c", JSON.parse(shown), "PUT").text).toBe(properties);
    expect(send(1, "k1").text).toBe("v");
    expect(cluster.request(1, "/v1/buckets/c", { method: "DELETE" }).status).toBe(204);
    expect(JSON.parse(cluster.request(2, "/v1/buckets/c").text)).toMatchObject({
      n: 3,
      cache: null,
    });
    expect(reportOf(cluster).caches).toEqual([]);
    set(0, "c", { cache: {} });
    for (let i = 0; i < 9; i++) expect(send(i % 3, `k${i}`).status).toBe(404);
    expect(set(0, "c", { cache: null }).status).toBe(200);
    put(0, "k1", "kept");
    expect(JSON.parse(cluster.request(0, "/v1/kv/c").text).keys).toHaveLength(1);
  });

  test("all caches of a node are within cache-bytes", () => {
    const { cluster, set } = cacheCluster("room", {}, { flags: { cacheBytes: "3MiB" } });
    expect(set(0, "d", { cache: { bytesMax: "1MiB" } }).status).toBe(200);
    const refused = set(1, "e", { cache: { bytesMax: "2MiB" } });
    expect([refused.status, codeOf(refused)]).toEqual([400, "bad-property"]);
    expect(refused.text).toContain("want 1MiB or less");
    expect(set(2, "e", { cache: { bytesMax: "1MiB" } }).status).toBe(200);
    expect(cluster.request(0, "/v1/buckets/e", { method: "DELETE" }).status).toBe(204);
    expect(set(1, "f", { cache: { bytesMax: "1MiB" } }).status).toBe(200);
  });

  test("a write that its node may have taken is never refused as not done", () => {
    const { cluster, put, send } = cacheCluster("doubt");
    const has = (key) => JSON.parse(send(0, `${key}?explain=1`).text).owners[0].node;
    const key = ["a", "b", "c", "d", "e", "f", "g", "h"].find((name) => has(name) === "n2");
    // What n2 says comes too late.
    cluster.world.network.path("n2", "n1").faults = { delayMs: 700 };
    for (const sent of [
      { method: "PUT", body: "v" },
      { method: "DELETE" },
      { method: "PATCH", body: `{"increment":1}`, headers: JSON_TYPE },
    ]) {
      const { status, text } = send(0, key, {
        ...sent,
        headers: { ...sent.headers, "X-Timeout": "300ms" },
      });
      const told = text === "" ? "" : JSON.parse(text).code;
      expect([sent.method, status, told]).toEqual([sent.method, 504, "write-indeterminate"]);
    }
    expect(put(2, key, "again").status).toBe(204);
  });

  test("an entry that has to go is nobody's loss but the reader's; a full cache without eviction says so", () => {
    const { cluster, put, send } = cacheCluster("full", { cache: { bytesMax: "64KiB" } });
    for (let i = 0; i < 400; i++) expect(put(i % 3, `k${i}`, "x".repeat(2000)).status).toBe(204);
    expect(send(0, "k0").status).toBe(404);
    expect(send(0, "k399").status).toBe(200);
    const [{ keys, evictions, bytes, roomBytes }] = reportOf(cluster).caches;
    expect(keys + evictions).toBe(400);
    expect(bytes / roomBytes).toBeGreaterThan(0.9);
    cluster.request(0, "/v1/buckets/c", { method: "DELETE" });
    const body = `{"cache":{"bytesMax":"64KiB","policy":"no-eviction"}}`;
    cluster.request(0, "/v1/buckets/c", { method: "PUT", body, headers: JSON_TYPE });
    const answers = Array.from({ length: 150 }, (_, i) => put(i % 3, `k${i}`, "x".repeat(2000)));
    const full = answers.find(({ status }) => status !== 204);
    expect([full.status, codeOf(full)]).toEqual([507, "cache-full"]);
    expect(send(0, "k0").status).toBe(200);
    const findings = () => cluster.request(0, "/v1/cluster/findings").text;
    expect(findings()).toContain('"cache-full"');
    for (let i = 0; i < 30; i++) send(0, `k${i}`, { method: "DELETE" });
    expect(findings()).not.toContain('"cache-full"');
  });
});
