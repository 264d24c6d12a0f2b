/** A transaction that hutch cannot serve fails in a way that its client's library notices. */
import { describe, expect, test } from "bun:test";
import { utf8 } from "../../src/base/bytes.ts";
import { HutchError } from "../../src/base/errors.ts";
import { byteText } from "../../src/redis/byte-text.ts";
import { SimCluster } from "../../src/simulator/cluster.ts";
import { SimRedis } from "../support/sim-redis.ts";

const SPLITTING = { redisMultiKey: "split" };

/** An error becomes its code. */
const shown = (reply) =>
  Array.isArray(reply) ? reply.map(shown) : (reply?.message?.split(" ")[0] ?? reply);

function clientOf(cluster: SimCluster) {
  const redis = new SimRedis(cluster, 0);
  redis.ask("CLIENT SETINFO LIB-NAME test");
  const exec = (...commands) => shown(redis.ask("MULTI", ...commands, "EXEC").at(-1));
  return { cluster, redis, exec };
}

/** One node, on which the write of a key that is named after an error fails with it. */
function alone() {
  const cluster = new SimCluster("failed transactions", { nodes: 1, flags: SPLITTING }).form();
  const { keys } = cluster.node(0).redis.world.store;
  const write = keys.write.bind(keys);
  keys.write = async (bucket, key, request) => {
    const name = byteText(key);
    if (name === "unavailable" || name === "write-indeterminate") throw new HutchError(name, name);
    return write(bucket, key, request);
  };
  return clientOf(cluster);
}

test.each([{}, { strong: true }])("EXEC fails without a quorum: %j", (properties) => {
  const cluster = new SimCluster("no quorum", { nodes: 3, flags: SPLITTING }).form();
  cluster.request(0, "/v1/buckets/app", { method: "PUT", body: JSON.stringify(properties) });
  const { exec } = clientOf(cluster);
  for (const node of [1, 2]) cluster.crash(node);
  cluster.world.run(20_000);
  expect(exec("INCR n", "EXPIRE n 60")).toBe("UNAVAILABLE");
  expect(exec("PING", "SET a 1", "SADD b 1")).toBe("UNAVAILABLE");
  expect(exec("GET a")).toBe("UNAVAILABLE");
});

describe("a failed EXEC of a client that may be phpredis", () => {
  const { cluster } = alone();
  const FAILING = ["MULTI", "GET a", "INCR unavailable", "EXEC"];
  const FAILED = ["OK", "QUEUED", "UNAVAILABLE", "UNAVAILABLE"];

  test("gets every reply whole, with the error also in place of the last QUEUED", () => {
    const client = new SimRedis(cluster, 0);
    expect([shown(client.ask(...FAILING)), client.isEnded]).toEqual([FAILED, false]);
  });

  test("keeps its connection if commands follow, because a library would resend them all", () => {
    const client = new SimRedis(cluster, 0);
    for (const command of ["INCR n", ...FAILING.slice(0, -1)]) client.ask(command);
    const replies = client.ask("EXEC", "INCR n");
    expect([shown(replies), client.isEnded]).toEqual([["UNAVAILABLE", 2], false]);
  });

  test("is a list that breaks off if it has awaited each reply, because phpredis 6 takes an error for a conflict", () => {
    const client = new SimRedis(cluster, 0);
    client.ask("PING", "WATCH unavailable");
    const replies = FAILING.slice(0, -1).flatMap((command) => client.ask(command));
    void client.send("EXEC");
    cluster.world.run(50);
    expect(replies).toEqual(["OK", "QUEUED", "QUEUED"]);
    expect([client.unfinished, client.isEnded]).toEqual(["*1\r\n", true]);
  });

  test.each([
    [["MULTI\r\nGET a\r\nINCR unavailable\r\n", "EXEC\r\n"]],
    [["MULTI\r\nGET a\r\n", "INCR unavailable\r\n", "EXEC\r\n"]],
    [["MULTI\r\n", "GET a\r\nINCR unavailable\r\n", "EXEC\r\n"]],
    [["MULTI\r\n*2\r\n$3\r\nGET\r\n", "$1\r\na\r\n", "INCR unavailable\r\n", "EXEC\r\n"]],
  ])("is whole for a pipeline that arrives as %j, which redis-py 4 would repeat", (pieces) => {
    const client = new SimRedis(cluster, 0);
    for (const command of ["MULTI", "GET a", "EXEC"]) client.ask(command);
    for (const piece of pieces) {
      client.connection.receive(utf8(piece));
      cluster.world.run(50);
    }
    expect(shown(client.messages)).toEqual(["OK", "QUEUED", "QUEUED", "UNAVAILABLE"]);
    expect(client.isEnded).toBe(false);
  });

  test("is whole after a handshake, also if it has awaited each reply", () => {
    const client = new SimRedis(cluster, 0);
    const replies = ["HELLO 2", ...FAILING].flatMap((command) => shown(client.ask(command)));
    expect([replies.at(-1), client.isEnded]).toEqual(["UNAVAILABLE", false]);
  });

  test.each([
    ["its rest", (client) => client.connection.receive(utf8("EC\r\n")), FAILED.slice(2)],
    ["the end of the input", (client) => client.connection.ended(), ["QUEUED"]],
    ["a stop of the node", (client) => client.connection.stop(), ["QUEUED"]],
  ])("that has arrived in part holds the last QUEUED until %s", (_, event, expected) => {
    const client = new SimRedis(cluster, 0);
    client.connection.receive(utf8("MULTI\r\nINCR unavailable\r\nEX"));
    cluster.world.run(50);
    expect(client.messages.splice(0)).toEqual(["OK"]);
    event(client);
    cluster.world.run(50);
    expect(shown(client.messages)).toEqual(expected);
  });

  test("has a code in place of QUEUED for which phpredis throws", () => {
    const client = new SimRedis(cluster, 0);
    const half = "x".repeat(600_000);
    const replies = client.ask(`SADD set a${half}`, "MULTI", `SADD set b${half}`, "EXEC");
    expect(shown(replies)).toEqual([1, "OK", "EXECABORT", "ERR"]);
  });

  test.each([
    ["HELLO 2,MULTI,INCR unavailable,EXEC", "UNAVAILABLE"],
    ["multi,incr unavailable,exec", "UNAVAILABLE"],
    ["MULTI,SET a x,INCR a,EXEC", ["OK", "ERR"]],
  ])("differs from %s", (text, last) => {
    const client = new SimRedis(cluster, 0);
    const replies = shown(client.ask(...text.split(",")));
    expect([...replies.slice(-2), client.isEnded]).toEqual(["QUEUED", last, false]);
  });
});

test("a write to a read-only bucket is refused in place of QUEUED, in the database that it would use", () => {
  const { cluster } = alone();
  cluster.request(0, "/v1/buckets/app.db1", { method: "PUT", body: '{"readOnly":true}' });
  const client = new SimRedis(cluster, 0);
  const inMulti = (...commands) => shown(client.ask("MULTI", ...commands, "EXEC").slice(1));
  expect(inMulti("SELECT 1", "GET a", "INCR a")).toEqual([
    "QUEUED",
    "QUEUED",
    "NOPERM",
    "EXECABORT",
  ]);
  expect(inMulti("FLUSHALL")).toEqual(["NOPERM", "EXECABORT"]);
  expect(inMulti("INCR a", "SELECT 1", "GET a").at(-1)).toEqual([1, "OK", null]);
  expect(inMulti("DEL a b")).toEqual(["NOPERM", "EXECABORT"]);
  expect(inMulti("SELECT 0", "INCR a").at(-1)).toEqual(["OK", 2]);
  expect(inMulti("SELECT 99", "INCR a")).toEqual(["ERR", "QUEUED", "EXECABORT"]);
  expect(client.isEnded).toBe(false);
});

test("EXEC is indeterminate if any step is", () => {
  const { exec } = alone();
  expect(exec("SET unavailable 1", "SET write-indeterminate 1")).toBe("INDETERMINATE");
  expect(exec("MSET unavailable 1 write-indeterminate 1")).toBe("INDETERMINATE");
});

test("EXEC fails for a step above a limit, and after a read that has succeeded", () => {
  const { redis, exec } = alone();
  const half = "x".repeat(600_000);
  redis.ask(`SADD set a${half}`);
  expect(exec(`SADD set b${half}`, "EXPIRE set 60")).toBe("ERR");
  expect(exec("GET a", "INCR unavailable")).toBe("UNAVAILABLE");
});

test("the list stays if a step was stored, and for the errors of Redis", () => {
  const { exec } = alone();
  expect(exec("SET a x", "INCR unavailable", "DEL b")).toEqual(["OK", "UNAVAILABLE", "ERR"]);
  expect(exec("MSET a x unavailable 1")).toEqual(["UNAVAILABLE"]);
  expect(exec("SADD a 1")).toEqual(["WRONGTYPE"]);
  expect(exec("SADD a 1", "INCR a")).toEqual(["WRONGTYPE", "ERR"]);
});

test("a WATCH that was left open costs one repeat, each time", () => {
  const { redis, exec } = alone();
  for (const open of [["groups"], ["flags", "groups"], ["groups"]]) {
    redis.ask("DEL flags", ...open.map((key) => `WATCH ${key}`), "WATCH flags");
    expect([exec("HSET flags a off"), ...redis.ask("EXISTS flags")]).toEqual([null, 0]);
    redis.ask("WATCH flags");
    expect(exec("HSET flags a off")).toEqual([1]);
  }
});

test("a repeat that ends without EXEC does not cost the next transaction its repeat", () => {
  const { redis, exec } = alone();
  redis.ask("WATCH groups", "WATCH flags");
  expect(exec("HSET flags a off")).toBeNull();
  redis.ask("WATCH flags", "WATCH groups");
  expect(exec("HSET groups a on")).toBeNull();
});

test("a repeat with several watched keys is refused, and other uses of them are at once", () => {
  const { redis, exec } = alone();
  const watched = (...commands) => (redis.ask("WATCH a", "WATCH b"), exec(...commands));
  expect([watched("SET b 1"), watched("SET b 1")]).toEqual([null, "EXECABORT"]);
  for (const commands of [["SET a 1"], ["SET b 1", "GET a"], ["SET b 1", "RENAME b c"]])
    expect(watched(...commands)).toBe("EXECABORT");
  expect(watched("GET b")).toEqual([null]);
});

test("one WATCH of several keys is refused at once, also after a WATCH that was left open", () => {
  const { redis, exec } = alone();
  for (const watches of [["WATCH lock doc"], ["WATCH doc", "WATCH lock doc"]]) {
    redis.ask(...watches);
    expect([exec("SET doc 1"), ...redis.ask("EXISTS doc")]).toEqual(["EXECABORT", 0]);
  }
  redis.ask("WATCH a b", "WATCH doc doc");
  expect(exec("SET doc 1")).toBeNull();
});
