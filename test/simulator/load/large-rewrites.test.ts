/**
 * Bursts of small calls that rewrite large values take longer, and succeed, also right after calls on small values.
 * Slow links stand for busy cores.
 */
import { expect, test } from "bun:test";
import { Prng } from "../../../src/base/prng.ts";
import { REWRITING_BYTES_MAX, RewriteBudget } from "../../../src/quorum/rewrite-budget.ts";
import { SimCluster } from "../../../src/simulator/cluster.ts";
import { SimRedis } from "../../support/sim-redis.ts";
import { withOrdinary } from "../../support/sim-requests.ts";

const times = (count: number, make) => Array.from({ length: count }, (_, at) => make(at));
const COUNT = 60;
const SMALL_COUNT = 40;
/** It keeps three quarters of its size on a link. */
const VALUE = new Prng("rewrites").bytes(75_000).toBase64();
/** So many of `VALUE` fill the budget. */
const AT_ONCE = 11;
const SLOW = { bytesPerSecond: 2_200_000 };
const JSON_TYPE = { "Content-Type": "application/json" };

/** The small keys come first. */
const keysOf = (prefix: string): string[] => [
  ...times(SMALL_COUNT, (at) => `small-${prefix}${at}`),
  ...times(COUNT, (at) => `${prefix}${at}`),
];
const valueOf = (key: string): string => (key.startsWith("small") ? "x" : VALUE);

let shared: SimCluster | undefined;

/** The tests share the cluster and the strings, because making them costs as much as a test. */
function withValues(fill?: (cluster: SimCluster) => void): SimCluster {
  const cluster =
    shared ??
    withOrdinary(
      new SimCluster("rewrites", { nodes: 3, flags: { redisMultiKey: "split" } }).form(),
      "app",
    );
  cluster.world.network.disturb({ bytesPerSecond: 0 });
  if (shared === undefined) setEach(cluster, "app", keysOf("k"));
  fill?.(cluster);
  cluster.world.run(3000);
  cluster.world.network.disturb(SLOW);
  return (shared = cluster);
}

function setEach(cluster: SimCluster, bucket: string, keys: readonly string[]): void {
  for (const key of keys) pipeline(cluster, bucket, [["SET", key, valueOf(key), "EX", "500"]]);
}

/** Returns each result, or its error. */
function pipeline(cluster: SimCluster, bucket: string, commands, route = "pipeline"): unknown[] {
  const init = { method: "POST", body: JSON.stringify(commands) };
  const { text } = cluster.request(0, `/redis/${bucket}/${route}`, init);
  return JSON.parse(text).map(({ result, error }) => error ?? result);
}

function withBucket(properties: object, nodes = 3): SimCluster {
  const cluster = new SimCluster("kinds", { nodes }).form();
  const init = {
    method: "PUT",
    body: JSON.stringify({ strong: false, ...properties }),
    headers: JSON_TYPE,
  };
  expect(cluster.request(0, "/v1/buckets/b", init).status).toBeLessThan(300);
  cluster.world.run(1000);
  return cluster;
}

/** Counts the writes that node 0 has begun, and the most in flight of those that have succeeded. */
function countWrites(cluster: SimCluster) {
  const { keys } = cluster.node(0).redis.world.store;
  const [write, events] = [keys.write.bind(keys), [] as { step: number }[]];
  const counts = {
    begun: 0,
    get most() {
      let running = 0;
      return Math.max(...events.map(({ step }) => (running += step)));
    },
  };
  keys.write = async (...args) => {
    const beginning = { step: 0 };
    counts.begun++;
    events.push(beginning);
    const result = await write(...args);
    beginning.step = 1;
    events.push({ step: -1 });
    return result;
  };
  return counts;
}

function statusesOf(cluster: SimCluster, paths: readonly string[], init: RequestInit): number[] {
  const answers = paths.map((path) => cluster.send(0, path, init));
  return cluster.world.runUntil(Promise.all(answers)).map(({ status }) => status);
}

test("a pipeline of EXPIRE succeeds", () => {
  const [redis, keys] = [new SimRedis(withValues(), 0), keysOf("k")];
  // A connection takes few commands at once until it has sent short replies.
  redis.ask(...times(200, () => "PING"));
  expect(redis.ask(...keys.map((key) => `EXPIRE ${key} 1000`))).toEqual(keys.map(() => 1));
});

test("a transaction of APPEND over HTTP succeeds, and runs each command once", () => {
  const keys = keysOf("k");
  const commands = keys.map((key) => ["APPEND", key, "x"]);
  const lengths = keys.map((key) => valueOf(key).length + 1);
  expect(pipeline(withValues(), "app", commands, "multi-exec")).toEqual(lengths);
});

test("many connections share one budget", () => {
  const cluster = withValues();
  // After a small value, the lane of heavy calls lets this command pass.
  new SimRedis(cluster, 0).ask("PEXPIRE small-k0 900000");
  const counts = countWrites(cluster);
  const replies = times(COUNT, (at) => new SimRedis(cluster, 0).send(`PEXPIRE k${at} 900000`));
  expect(cluster.world.runUntil(Promise.all(replies)).flat()).toEqual(times(COUNT, () => 1));
  expect(counts.most).toBe(AT_ONCE);
});

test("a single command does not wait for the pipeline of another client", () => {
  const cluster = withValues();
  const counts = countWrites(cluster);
  const all = new SimRedis(cluster, 0).send(...times(COUNT - 1, (at) => `EXPIRE k${at + 1} 800`));
  cluster.world.run(20);
  expect(new SimRedis(cluster, 0).ask("PEXPIRE k0 800000")).toEqual([1]);
  expect(counts.begun).toBeLessThan(3 * AT_ONCE);
  cluster.world.runUntil(all);
});

test.each([
  ["STRLEN", (key) => `STRLEN ${key}`],
  ["RENAME", (key) => `RENAME ${key} ${key}`],
])("a pipeline of %s reads few large values at once, also after small ones", (_, commandOf) => {
  const cluster = withValues();
  const redis = new SimRedis(cluster, 0);
  redis.ask(...times(200, (at) => `GET absent${at}`));
  const { keys } = cluster.node(0).redis.world.store;
  const read = keys.read.bind(keys);
  let [running, most] = [0, 0];
  keys.read = (...args) => {
    most = Math.max(most, ++running);
    return Promise.resolve(read(...args)).finally(() => running--);
  };
  const replies = redis.ask(...times(COUNT, (at) => commandOf(`k${at}`)));
  keys.read = read;
  expect(replies.filter((reply) => reply instanceof Error)).toEqual([]);
  expect(most).toBeWithin(1, 4);
});

test.each(["the Redis port", "a pipeline over HTTP", "touches"])(
  "waiting rewrites keep no other request out: %s",
  (way) => {
    const cluster = withOrdinary(new SimCluster("slots", { nodes: 3 }).form(), "app");
    const keys = times(way === "touches" ? 200 : 400, (at) => `k${at}`);
    pipeline(
      cluster,
      "app",
      keys.map((key) => ["SET", key, VALUE.slice(0, 10_000), "EX", "500"]),
    );
    const redis = new SimRedis(cluster, 0);
    redis.ask(...times(200, () => "PING"));
    const { promise, resolve: release } = Promise.withResolvers<void>();
    const whole = {
      bucket: "app",
      valueBytes: REWRITING_BYTES_MAX,
      token: "",
      lane: "",
      deadlineMs: Infinity,
    };
    void RewriteBudget.of(cluster.node(0).redis.world.clock).run(whole, () => promise);
    const commands = keys.flatMap((key) => times(2, () => ["EXPIRE", key, "1000"]));
    const post = (path, init) => cluster.send(0, path, { method: "POST", ...init });
    const all = {
      "the Redis port": () => redis.send(...commands),
      "a pipeline over HTTP": () => post("/redis/app/pipeline", { body: JSON.stringify(commands) }),
      touches: () =>
        Promise.all(
          keys.map((key) => post(`/v1/touch/app/${key}`, { headers: { "X-TTL": "1000" } })),
        ),
    }[way]();
    const inFlight = () =>
      /^hutch_admission_in_flight\S* (\S+)/m.exec(cluster.request(0, "/metrics").text)[1];
    cluster.world.run(300);
    const read = cluster.request(0, "/v1/kv/other/k", { headers: { "X-Timeout": "100ms" } });
    expect([read.status, inFlight()]).toEqual([404, "0"]);
    release();
    cluster.world.runUntil(all);
    expect(inFlight()).toBe("0");
    expect(
      Math.min(
        ...pipeline(
          cluster,
          "app",
          keys.map((key) => ["TTL", key]),
        ),
      ),
    ).toBeGreaterThan(900);
  },
);

test("simultaneous touches succeed", () => {
  const cluster = withValues();
  const init = { method: "POST", headers: { "X-TTL": "5000" } };
  const paths = keysOf("k").map((key) => `/v1/touch/app/${key}`);
  const [small, large] = [paths.slice(0, SMALL_COUNT), paths.slice(SMALL_COUNT)];
  for (const some of [small, large])
    expect(statusesOf(cluster, some, init)).toEqual(some.map(() => 204));
});

test("a touch that outwaits its own timeout is refused, and has no effect", () => {
  const cluster = withValues();
  const all = new SimRedis(cluster, 0).send(...times(AT_ONCE, (at) => `EXPIRE k${at + 1} 700`));
  cluster.world.run(1);
  const init = { method: "POST", headers: { "X-TTL": "90000", "X-Timeout": "10ms" } };
  const { status, text } = cluster.request(0, "/v1/touch/app/k0", init);
  expect([status, JSON.parse(text).code]).toEqual([503, "overloaded"]);
  cluster.world.runUntil(all);
  expect(pipeline(cluster, "app", [["TTL", "k0"]])[0]).toBeLessThanOrEqual(5000);
});

test("updates of large sets succeed, alone and in a batch", () => {
  const patchOf = (add: string[]) => ({
    method: "PATCH",
    headers: JSON_TYPE,
    body: JSON.stringify({ add }),
  });
  const keys = keysOf("set");
  const paths = keys.map((key) => `/v1/kv/app/${key}`);
  const [small, large] = [paths.slice(0, SMALL_COUNT), paths.slice(SMALL_COUNT)];
  const members = times(100, (at) => VALUE.slice(1000 * at, 1000 * (at + 1)));
  const cluster = withValues((empty) => {
    for (const path of large) expect(empty.request(0, path, patchOf(members)).status).toBe(200);
  });
  for (const some of [small, large])
    expect(statusesOf(cluster, some, patchOf(["a"]))).toEqual(some.map(() => 200));
  const ops = keys.map((key) => ({ op: "patch", bucket: "app", key, patch: { add: ["b"] } }));
  const init = { method: "POST", headers: JSON_TYPE, body: JSON.stringify({ ops }) };
  const { results } = JSON.parse(cluster.request(0, "/v1/batch", init).text);
  expect(results.map(({ status }) => status)).toEqual(keys.map(() => 200));
});

test.each([
  ["an ordinary", { n: 1 }, 3],
  ["a strong", { strong: true }, 5],
  ["a cache", { cache: { bytesMax: 64 * 1024 * 1024 } }, 3],
])(
  "the coordinator in %s bucket reports a size that the first node lacks",
  (_, properties, nodes) => {
    const cluster = withBucket(properties, nodes);
    const keys = times(2 * AT_ONCE, (at) => `k${at}`);
    setEach(cluster, "b", keys);
    const counts = countWrites(cluster);
    const lengths = pipeline(
      cluster,
      "b",
      keys.map((key) => ["APPEND", key, "x"]),
    );
    expect(lengths).toEqual(keys.map(() => VALUE.length + 1));
    expect(counts.most).toBe(AT_ONCE);
    expect(counts.begun).toBeGreaterThan(keys.length);
  },
);

test.each([{}, { strong: true }])(
  "a command that makes its value large waits too: %j",
  (properties) => {
    const cluster = withBucket(properties);
    const counts = countWrites(cluster);
    const commands = times(2 * AT_ONCE, (at) => ["SETRANGE", `k${at}`, `${VALUE.length}`, "x"]);
    expect(pipeline(cluster, "b", commands)).toEqual(commands.map(() => VALUE.length + 1));
    expect(counts.most).toBeLessThanOrEqual(AT_ONCE);
  },
);

test.each(["INCRBY", "APPEND"])("a pipeline of %s on small values begins at once", (name) => {
  const cluster = new SimCluster("small", { nodes: 3 }).form();
  const counts = countWrites(cluster);
  pipeline(
    cluster,
    "app",
    times(200, (at) => [name, `k${at}`, "1"]),
  );
  expect([counts.begun, counts.most]).toEqual([200, 200]);
});

test.each(["the Redis port", "HTTP"])("no command waits after its client has left %s", (port) => {
  const cluster = withValues();
  const [counts, controller] = [countWrites(cluster), new AbortController()];
  const commands = times(AT_ONCE + 5, (at) => ["EXPIRE", `k${at}`, "600"]);
  const redis = new SimRedis(cluster, 0);
  const init = { method: "POST", body: JSON.stringify(commands), signal: controller.signal };
  void (port === "HTTP" ? cluster.send(0, "/redis/app/pipeline", init) : redis.send(...commands));
  cluster.world.run(20);
  expect(counts.begun).toBe(AT_ONCE);
  if (port === "HTTP") controller.abort();
  else redis.connection.closed();
  cluster.world.run(1);
  expect(counts.begun).toBe(commands.length);
});
