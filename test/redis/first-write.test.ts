/** The first Redis write makes its bucket strong, unless someone has chosen its kind. */
import { describe, expect, test } from "bun:test";
import {
  AUTOMATIC_BUCKETS_MAX,
  LISTED_BUCKETS_MAX,
} from "../../src/cluster/local/buckets/bucket-limits.ts";
import { WALL_START_MS } from "../../src/simulated-world/clock.ts";
import { SimCluster } from "../../src/simulator/cluster.ts";
import { clusterWith, entriesNamed } from "../cluster/local/buckets/many-buckets.scenes.ts";
import { freshSeeds } from "../support/fresh-seeds.ts";
import { SimRedis } from "../support/sim-redis.ts";
import { SMALL, codeOf } from "../support/sim-requests.ts";
import { SCENARIOS } from "./first-write.scenes.ts";

for (const scenario of SCENARIOS)
  test.each(freshSeeds(scenario.name === "gossipIsLost" ? 1 : 4))(
    `${scenario.name}: seed %d`,
    (seed) => scenario(seed),
  );

const REFUSED =
  /^UNAVAILABLE .*copy it into a strong bucket.*`hutch buckets set app --strong false`/;

function siteOf(
  nodes = 3,
  options = {},
  cluster = new SimCluster("first write", { nodes, ...options }).form(),
) {
  const ask = (method, path, body, headers = {}) => {
    const text = typeof body === "string" ? body : JSON.stringify(body);
    return cluster.request(0, path, { method, body: text, headers });
  };
  const last = () => cluster.present.at(-1);
  return {
    cluster,
    ask,
    set: (properties, method = "PATCH") => ask(method, "/v1/buckets/app", properties),
    shown: () => cluster.json(last(), "/v1/buckets/app"),
    /** An error comes as its text. */
    redis: (...commands) =>
      new SimRedis(cluster, last())
        .ask(...commands)
        .map((reply) => (reply instanceof Error ? reply.message : reply)),
    restore: (properties, ageMs = 1000) =>
      ask("PATCH", `/v1/restore/app?until=${WALL_START_MS - ageMs}`, properties),
    report: () => cluster.json(0, "/v1/cluster/findings"),
  };
}

const named = (entries) => entries.filter(({ code }) => code === "redis-writes-refused");

describe.each([1, 3])("on %d nodes", (nodes) => {
  test.each([["SET a 1"], ["INCR a"], ["MSET a 1 b 2"], ["SADD a m"]])(
    "%s on the port makes it strong",
    (command) => {
      const { redis, shown } = siteOf(nodes);
      expect(shown()).toMatchObject({ strong: false, kindChosen: false });
      expect(["OK", 1]).toContain(redis(command)[0]);
      expect(shown()).toMatchObject({ strong: true, kindChosen: false });
    },
  );

  test("the Upstash route does so too, and a watched transaction is not aborted by it", () => {
    const { ask, redis, cluster } = siteOf(nodes);
    expect(ask("POST", "/redis/other", ["INCR", "a"]).status).toBe(200);
    expect(cluster.json(0, "/v1/buckets/other").strong).toBe(true);
    expect(redis("WATCH a", "MULTI", "INCR a", "EXEC").at(-1)).toEqual([1]);
  });

  test("a command that is refused or stores nothing changes no kind", () => {
    const { redis, set, shown, cluster } = siteOf(nodes);
    set({ valueBytesMax: 10 });
    const refused = [
      "SET a 1 FOO",
      "INCRBY a x",
      "SET a 1 EX 0",
      "SET a 12345678901",
      "RPUSH a 12345678901",
    ];
    for (const command of [...refused, "SMOVE a b m", "RENAME a b"])
      expect([command, redis(command)[0]]).toEqual([
        command,
        expect.stringMatching(/^(ERR|CROSSSLOT) /),
      ]);
    const idle = [
      "DEL a",
      "EXPIRE a 9",
      "LPOP a",
      "SET a 1 XX",
      ["EVAL", "return 7", "1", "a"],
      "FLUSHDB",
    ];
    expect(redis(...idle)).toEqual([0, 0, null, null, 7, "OK"]);
    expect(cluster.request(0, "/redis/app/set/a/1").status).toBe(403);
    set({ readOnly: true });
    expect(redis("SET a 1")[0]).toContain("read-only");
    expect(shown().strong).toBe(false);
  });
});

test.each([
  [{ strong: false }],
  [{ conflicts: "siblings" }],
  [{ conflicts: "lww" }],
  [{ consistency: "QUORUM" }],
  [{ cache: { bytesMax: "1MiB" } }],
  [{ links: [] }],
])("%j is a choice", (properties) => {
  const { set, redis, shown } = siteOf();
  set(properties);
  expect(redis("INCR a", "INCR a")).toEqual([1, 2]);
  expect(shown()).toMatchObject({ strong: false, kindChosen: true });
});

test.each([[{ fsync: "os" }], [SMALL]])("the settings %j are a choice", (flags) => {
  const { redis, shown, report } = siteOf(3, { flags: { ...flags, redisPort: "6379" } });
  expect(redis("INCR a", "INCR a")).toEqual([1, 2]);
  expect([shown().strong, named(report().findings)]).toEqual([false, []]);
});

test("other properties are no choice, and stay", () => {
  const { set, redis, shown } = siteOf();
  set({ ttl: 60, n: 2, strict: true, quotaBytes: 1e6 });
  expect(redis("INCR a")).toEqual([1]);
  expect(shown()).toMatchObject({ strong: true, ttl: 60, n: 2, quotaBytes: 1e6 });
});

test("a PUT that names no kind undoes neither the automatic change nor a choice", () => {
  const automatic = siteOf();
  automatic.redis("INCR a");
  expect(automatic.set({ ttl: 5 }, "PUT").status).toBe(200);
  expect(automatic.shown()).toMatchObject({ strong: true, kindChosen: false, ttl: 5 });
  expect(codeOf(automatic.set({ conflicts: "lww" }, "PUT"))).toBe("409 bucket-not-empty");
  automatic.set({ strong: true });
  expect(automatic.shown().kindChosen).toBe(true);
  for (const choice of [{ strong: false }, { links: [] }]) {
    const chosen = siteOf();
    chosen.set(choice);
    chosen.set({ ttl: 5 }, "PUT");
    expect(chosen.shown()).toMatchObject({ strong: false, kindChosen: true });
  }
});

test("the response to a GET can be sent back without making a choice", () => {
  const { set, shown, redis } = siteOf();
  for (const strong of [false, true]) {
    expect(set({ ...shown(), ttl: 5 }, "PUT").status).toBe(200);
    expect(shown()).toMatchObject({ strong, kindChosen: false, ttl: 5 });
    redis("INCR a");
  }
});

test("a deleted bucket becomes strong again at its next write", () => {
  const { redis, ask, shown } = siteOf();
  redis("INCR a", "DEL a");
  expect(ask("DELETE", "/v1/buckets/app").status).toBe(204);
  expect([shown().strong, redis("INCR a"), shown().strong]).toEqual([false, [1], true]);
});

describe.each(["a key", "a tombstone"])("a bucket with %s and no chosen kind", (content) => {
  function occupied(nodes, options = {}) {
    const site = siteOf(nodes, { flags: { redisPort: "6379" }, ...options });
    site.ask("PUT", "/v1/kv/app/old", "1");
    if (content === "a tombstone") site.ask("DELETE", "/v1/kv/app/old");
    return site;
  }
  const old = content === "a key" ? "1" : null;

  test("is readable in a cluster, which refuses Redis writes until the operator accepts the risk", () => {
    const { redis, ask, set, report } = occupied(3);
    expect(named(report().findings)).toMatchObject([
      { severity: "problem", message: expect.stringContaining("to app are") },
    ]);
    for (const command of ["SET a 1", "INCR old", "MSET a 1 b 2"])
      expect(redis(command)[0]).toMatch(REFUSED);
    expect(ask("POST", "/redis/app", ["INCR", "old"]).status).toBe(409);
    expect(redis("GET old", ["EVAL", "return redis.call('GET', KEYS[1])", "1", "old"])).toEqual([
      old,
      old,
    ]);
    expect(ask("PUT", "/v1/kv/app/rest", "2").status).toBe(204);
    set({ strong: false });
    expect([redis("INCR a"), named(report().findings)]).toEqual([[1], []]);
  });

  test("is served by a single node, which names it before and at a join", () => {
    const { redis, shown, report, cluster } = occupied(1);
    expect([redis("INCR a", "GET old"), shown().strong]).toEqual([[1, old], false]);
    expect([named(report().findings), named(report().notes)]).toMatchObject([
      [],
      [{ message: expect.stringContaining("joins") }],
    ]);
    cluster.add();
    cluster.quiesce();
    const warnings = cluster.world.log.filter(({ event }) => event === "redis_writes_refused");
    expect(warnings.map(({ node, fields }) => `${node} ${fields.buckets}`).sort()).toEqual([
      "n1 app",
      "n2 app",
    ]);
    expect(redis("INCR a")[0]).toMatch(REFUSED);
  });
});

test("doctor names an Upstash bucket once one of its writes was refused on any node", () => {
  const { ask, cluster, report } = siteOf();
  ask("PUT", "/v1/kv/upstash/old", "1");
  expect(named(report().findings)).toEqual([]);
  cluster.request(2, "/redis/upstash", { method: "POST", body: '["INCR","a"]' });
  expect(named(report().findings)[0].remedy).toContain("hutch buckets set upstash --strong false");
});

describe("a restore", () => {
  const DEFAULTS = { strong: false, conflicts: "siblings", consistency: "QUORUM", cache: null };

  test.each([
    [{}, false],
    [{ kindChosen: false }, false],
    [{ kindChosen: true }, true],
    [{ conflicts: "lww" }, true],
    [{ strong: true }, true],
    [{ strong: true, kindChosen: false }, false],
  ])("of %j has kindChosen %p", (saved, kindChosen) => {
    const { restore, shown } = siteOf();
    expect(restore({ ...DEFAULTS, ...saved }).status).toBe(200);
    expect(shown()).toMatchObject({ ...DEFAULTS, ...saved, kindChosen });
  });

  test("sets its properties after the automatic change, unless an operator has set some", () => {
    const saved = { ...DEFAULTS, strong: true, kindChosen: false, ttl: 60, quotaBytes: 1e6 };
    const [untouched, restored, operated] = [siteOf(), siteOf(), siteOf()];
    restored.restore({ ...DEFAULTS, ttl: 5 }, 2000);
    operated.set({ ttl: 5 });
    for (const { redis, restore } of [untouched, restored, operated]) {
      expect(redis("INCR a")).toEqual([1]);
      expect(restore(saved).status).toBe(200);
    }
    for (const { shown } of [untouched, restored]) expect(shown()).toMatchObject(saved);
    expect(operated.shown()).toMatchObject({ strong: true, ttl: 5 });
  });
});

describe("a strong bucket", () => {
  test("can be read-only", () => {
    const { redis, set, ask } = siteOf();
    redis("SET a 1");
    expect(set({ readOnly: true }).status).toBe(200);
    expect(redis("GET a", "INCR a")).toEqual(["1", expect.stringContaining("read-only")]);
    for (const method of ["PUT", "DELETE"])
      expect(codeOf(ask(method, "/v1/kv/app/a"))).toBe("409 read-only");
    set({ readOnly: false });
    expect(redis("INCR a")).toEqual([2]);
  });

  test.each(["ONE", "QUORUM"])("serves a write at %s at STRONG", (level) => {
    const { set, ask, cluster } = siteOf();
    set({ strong: true });
    const headers = { "X-Consistency": level };
    const put = () => ask("PUT", "/v1/kv/app/a", "1", { ...headers, "If-None-Match": "*" });
    expect([put().status, put().status]).toEqual([204, 412]);
    expect(ask("PATCH", "/v1/kv/app/n", { increment: 1 }, headers).text).toBe("1");
    expect(ask("POST", "/v1/touch/app/a", "", { ...headers, "X-TTL": "1h" }).status).toBe(204);
    const ops = [{ op: "put", bucket: "app", key: "b", value: "1" }];
    expect(JSON.parse(ask("POST", "/v1/batch", { ops }, headers).text).results[0].status).toBe(204);
    expect(ask("DELETE", "/v1/kv/app/a", "", headers).status).toBe(204);
    expect(codeOf(ask("PUT", "/v1/kv/app/a", "1", { "X-Consistency": "ALL" }))).toBe(
      "400 bad-consistency",
    );
    for (const index of [1, 2]) cluster.crash(index);
    cluster.world.run(10_000);
    expect(ask("PUT", "/v1/kv/app/a", "2", headers).status).toBe(503);
  });
});

test("automatic changes leave the last buckets with properties to administrators", () => {
  const cluster = clusterWith(
    "automatic",
    entriesNamed("b", AUTOMATIC_BUCKETS_MAX - 1, { explicit: { ttl: 1 } }),
    2,
  );
  const { ask, redis, set } = siteOf(2, {}, cluster);
  expect(ask("POST", "/redis/last", ["INCR", "a"]).status).toBe(200);
  expect(redis("INCR a")[0]).toMatch(/^UNAVAILABLE .*9000 buckets have properties.*--strong true/);
  expect(ask("POST", "/redis/b1", ["INCR", "a"]).status).toBe(200);
  expect(set({ strong: true }).status).toBe(200);
  expect(redis("INCR a")).toEqual([1]);
});

test("the risk can be accepted for a bucket that a full list lacks", () => {
  const { ask, redis, set } = siteOf(
    2,
    {},
    clusterWith("full", entriesNamed("b", LISTED_BUCKETS_MAX), 2),
  );
  ask("PUT", "/v1/kv/app/old", "1");
  expect(redis("INCR a")[0]).toMatch(REFUSED);
  expect([set({ strong: false }).status, redis("INCR a")]).toEqual([200, [1]]);
});

test("a later record of an import waits until all nodes have ended the change", () => {
  const cluster = new SimCluster("later record", { nodes: 3 }).form();
  const { automaticKind } = cluster.clusterOf(0).clients;
  const decide = () => automaticKind.decide("app", Infinity);
  const fenced = () =>
    [0, 1, 2].filter((at) => cluster.clusterOf(at).local.buckets.fences.has("app"));
  void decide();
  while (!automaticKind.isDecided("app")) cluster.world.run(0.01);
  expect(fenced()).not.toEqual([]);
  expect(cluster.world.runUntil(decide().then(fenced))).toEqual([]);
});
