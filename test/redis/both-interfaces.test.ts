/** Long pipelines, a bucket's TTL, error codes and `RANDOMKEY`, on the port and over HTTP. */
import { describe, expect, test } from "bun:test";
import { SimCluster } from "../../src/simulator/cluster.ts";
import { SimRedis } from "../support/sim-redis.ts";

const codeOr = (reply) => (reply instanceof Error ? reply.message.split(" ")[0] : reply);
const wordsOf = (command) => (Array.isArray(command) ? command : command.split(" "));

function clusterWith(properties: object, nodes = 3) {
  const cluster = new SimCluster("both interfaces", { nodes }).form();
  const set = (changed) =>
    cluster.request(0, "/v1/buckets/app", { method: "PUT", body: JSON.stringify(changed) });
  expect(set(properties).status).toBe(200);
  cluster.world.run(10_000);
  const post = (route, commands) =>
    cluster.request(nodes - 1, `/redis/app/${route}`, {
      method: "POST",
      body: JSON.stringify(commands.map(wordsOf)),
    });
  const overHttp = (route) => (commands) =>
    JSON.parse(post(route, commands).text).map(
      ({ result, error }) => error?.split(" ")[0] ?? result,
    );
  const port = new SimRedis(cluster, 0);
  const ways = {
    pipeline: (commands) => port.ask(...commands).map(codeOr),
    transaction: (commands) => port.ask("MULTI", ...commands, "EXEC").at(-1),
    "HTTP pipeline": overHttp("pipeline"),
    "HTTP transaction": overHttp("multi-exec"),
  };
  return { cluster, set, post, ways };
}

describe.each([{ strong: true }, { strong: false }, { cache: { bytesMax: "4MiB" } }])(
  "the TTL of a bucket with %j",
  (kind) => {
    const { ways } = clusterWith({ ...kind, ttl: 86_400 });
    const ttlOf = (key) => ways.pipeline([`TTL ${key}`])[0];

    test.each(Object.keys(ways))("is no expiry in the %s that creates a key", (way) => {
      const run = (...commands) => {
        ways.pipeline(["DEL k"]);
        return [ways[way](commands).at(-1), ttlOf("k")];
      };
      expect(run("INCRBY k 1", "EXPIRE k 60 NX")).toEqual([1, 60]);
      expect(run("SADD k a", "SADD k b", "EXPIRE k 100000 LT")).toEqual([1, 100_000]);
      expect(run("SET k 1", "EXPIRE k 60 XX")).toEqual([0, 86_400]);
      expect(run("INCR k", "TTL k")).toEqual([-1, 86_400]);
      expect(run("SET k 1", "SET k 2 KEEPTTL", "INCR k")).toEqual([3, 86_400]);
      expect(run("SET k 1", "PERSIST k")).toEqual([1, -1]);
      expect(run("SET k 1", "GETEX k PERSIST")).toEqual(["1", -1]);
    });

    test("is none in a script, but is one for a later command", () => {
      const script = `redis.call('incr', KEYS[1])
        if redis.call('pttl', KEYS[1]) < 0 then redis.call('expire', KEYS[1], 60) end`;
      ways.pipeline([["EVAL", script, "1", "s"], "INCR later"]);
      expect(ways.pipeline(["EXPIRE later 60 NX"])).toEqual([0]);
      expect([ttlOf("s"), ttlOf("later")]).toEqual([60, 86_400]);
    });
  },
);

test("a pipeline keeps its expiries at a node that is at its limit", () => {
  const { cluster, ways } = clusterWith({ strong: true, ttl: 86_400 }, 1);
  const limiters = Array.from({ length: 600 }, (_, at) =>
    new SimRedis(cluster, 0).send(`INCR a${at}`, `INCR b${at}`, `PEXPIRE a${at} 60000 NX`),
  );
  const replies = cluster.world.runUntil(Promise.all(limiters));
  expect(new Set(replies.map(String))).toEqual(new Set(["1,1,1"]));
  expect(ways.pipeline(["TTL a599"])[0]).toBeLessThanOrEqual(60);
});

test("10,000 commands over HTTP keep their order on each key", () => {
  const { ways, post } = clusterWith({ strong: true });
  const counts = Array.from({ length: 10_000 }, (_, at) => `INCR n${at % 7}`);
  expect(ways["HTTP pipeline"](counts)).toEqual(counts.map((_, at) => 1 + Math.floor(at / 7)));
  const onOneKey = counts.map(() => "INCR one");
  expect(ways["HTTP transaction"](onOneKey).at(-1)).toBe(10_000);
  const refused = post("multi-exec", [...onOneKey, "INCR one"]);
  expect([refused.status, JSON.parse(refused.text).error]).toEqual([
    400,
    expect.stringMatching(/^EXECABORT .* more than 10000 commands/),
  ]);
  expect(ways.pipeline(["GET one"])).toEqual(["10000"]);
});

test("the end of a window parts no key from its expiry", () => {
  const { ways } = clusterWith({ strong: true, ttl: 86_400 }, 1);
  const commands = [...Array(999).fill("PING"), "INCRBY k 1", "EXPIRE k 60 NX"];
  expect(ways["HTTP pipeline"](commands).slice(-2)).toEqual([1, 1]);
});

test("a pipeline over HTTP stops when its client has left", () => {
  const { cluster, ways } = clusterWith({ strong: true }, 1);
  const { keys } = cluster.node(0).redis.world.store;
  const [write, leaving] = [keys.write.bind(keys), new AbortController()];
  keys.write = (...call) => {
    leaving.abort();
    return write(...call);
  };
  const body = JSON.stringify(Array(3000).fill(["INCR", "n"]));
  cluster.request(0, "/redis/app/pipeline", { method: "POST", body, signal: leaving.signal });
  cluster.world.run(5000);
  expect(ways.pipeline(["GET n"])).toEqual(["1000"]);
});

test.each(["pipeline", "HTTP pipeline"])("a %s tells its failures apart", (way) => {
  const { cluster, set, ways } = clusterWith({ strong: false });
  expect(ways[way](["SET a x", "INCR a"])).toEqual(["OK", "ERR"]);
  set({ strong: false, readOnly: true });
  cluster.world.run(5000);
  expect(ways[way](["INCR n", "SET b 1", "GET a"])).toEqual(["NOPERM", "NOPERM", "x"]);
  set({ strong: false, readOnly: false });
  cluster.world.run(5000);
  cluster.world.network.partition(...cluster.names.map((name) => [name]));
  expect(ways[way](["SET a y"])).toEqual(["INDETERMINATE"]);
  cluster.world.run(60_000);
  expect(ways[way](["SET a z", "GET a"])).toEqual(["UNAVAILABLE", "UNAVAILABLE"]);
});

test("RANDOMKEY draws from all keys", () => {
  const { ways } = clusterWith({ conflicts: "lww" }, 1);
  expect(ways.pipeline(["RANDOMKEY"])).toEqual([null]);
  const users = Array.from({ length: 3000 }, (_, at) => `user:${1000 + at}`);
  const keys = ["user:", ...users, "v"];
  ways["HTTP pipeline"](keys.map((key) => ["SET", key, "1"]));
  const drawn = ways["HTTP pipeline"](Array(100).fill("RANDOMKEY"));
  expect(keys).toEqual(expect.arrayContaining(drawn));
  const starts = new Set(drawn.map((key) => key.slice(0, 6)));
  expect([...starts].sort()).toEqual(["user:", "user:1", "user:2", "user:3", "v"]);
});
