/** Bursts of small calls that rewrite large values take longer, and succeed. Slow links stand for busy cores. */
import { expect, test } from "bun:test";
import { COMMAND_WINDOW } from "../../../src/redis/limits/paced-commands.ts";
import { SimCluster } from "../../../src/simulator/cluster.ts";
import { SimRedis } from "../../support/sim-redis.ts";

const times = (count: number, make) => Array.from({ length: count }, (_, at) => make(at));
const COUNT = 60;
const VALUE = "x".repeat(100_000);

let shared: SimCluster | undefined;

/** The tests share the values, because writing them costs as much as a test. */
function withLargeValues(): SimCluster {
  shared?.world.run(3000);
  if (shared !== undefined) return shared;
  const cluster = new SimCluster("rewrites", { nodes: 3 }).form();
  const redis = new SimRedis(cluster, 0);
  for (let at = 0; at < COUNT; at++) redis.ask(["SET", `k${at}`, VALUE, "EX", "500"]);
  cluster.world.network.disturb({ bytesPerSecond: 2_200_000 });
  return (shared = cluster);
}

/** Counts the writes that node 0 has begun, and the most of them in flight. */
function countWrites(cluster: SimCluster) {
  const { keys } = cluster.node(0).redis.world.store;
  const [write, counts] = [keys.write.bind(keys), { begun: 0, now: 0, most: 0 }];
  keys.write = (...args) => {
    counts.begun++;
    counts.most = Math.max(counts.most, ++counts.now);
    return write(...args).finally(() => counts.now--);
  };
  return counts;
}

test("a pipeline of EXPIRE succeeds, also after one on small values", () => {
  const cluster = withLargeValues();
  const redis = new SimRedis(cluster, 0);
  redis.ask(...times(20, (at) => `EXPIRE small${at} 1000`));
  const counts = countWrites(cluster);
  expect(redis.ask(...times(COUNT, (at) => `EXPIRE k${at} 1000`))).toEqual(times(COUNT, () => 1));
  expect(counts.most).toBe(COMMAND_WINDOW.first);
});

test("a transaction of APPEND over HTTP succeeds", () => {
  const cluster = withLargeValues();
  const body = JSON.stringify(times(COUNT, (at) => ["APPEND", `k${at}`, "x"]));
  const { text } = cluster.request(0, "/redis/app/multi-exec", { method: "POST", body });
  expect(JSON.parse(text)).toEqual(times(COUNT, () => ({ result: VALUE.length + 1 })));
});

test("simultaneous touches succeed", () => {
  const cluster = withLargeValues();
  const init = { method: "POST", headers: { "X-TTL": "5000" } };
  const touches = times(COUNT, (at) => cluster.send(0, `/v1/touch/app/k${at}`, init));
  const statuses = cluster.world.runUntil(Promise.all(touches)).map(({ status }) => status);
  expect(statuses).toEqual(times(COUNT, () => 204));
});

test("counters are not paced, and small values open the window", () => {
  const cluster = new SimCluster("small", { nodes: 3 }).form();
  const counts = countWrites(cluster);
  const mostOf = (name: string) => {
    counts.most = 0;
    const body = JSON.stringify(times(200, (at) => [name, `k${at}`, "1"]));
    cluster.request(0, "/redis/app/pipeline", { method: "POST", body });
    return counts.most;
  };
  expect([mostOf("incrby"), mostOf("APPEND")]).toEqual([200, COMMAND_WINDOW.most]);
});

test.each(["the Redis port", "HTTP"])("no command waits after its client has left %s", (port) => {
  const cluster = new SimCluster("leaving", { nodes: 3 }).form();
  const [counts, controller] = [countWrites(cluster), new AbortController()];
  const commands = times(40, (at) => ["APPEND", `k${at}`, "x"]);
  const redis = new SimRedis(cluster, 0);
  cluster.world.network.partition([cluster.names[0]!], cluster.names.slice(1));
  const init = { method: "POST", body: JSON.stringify(commands), signal: controller.signal };
  void (port === "HTTP" ? cluster.send(0, "/redis/app/pipeline", init) : redis.send(...commands));
  cluster.world.run(20);
  expect(counts.begun).toBe(COMMAND_WINDOW.first);
  if (port === "HTTP") controller.abort();
  else redis.connection.closed();
  cluster.world.run(1);
  expect(counts.begun).toBe(commands.length);
});
