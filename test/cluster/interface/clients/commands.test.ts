/**
 * Commands that run where their key is minted. Invariants:
 *
 *   - each command sees what all acknowledged ones before it have left, through whichever node it comes
 *   - of several that want to be the first, one is
 *   - a side without a quorum of owners refuses
 */
import { expect, test } from "bun:test";
import { HutchError } from "../../../../src/base/errors.ts";
import { Prng } from "../../../../src/base/prng.ts";
import { BucketCommands } from "../../../../src/redis/bucket-commands.ts";
import { CommandQueue } from "../../../../src/redis/connection/command-queue.ts";
import { OpenRuns } from "../../../../src/redis/connection/open-runs.ts";
import { NumberedCursors } from "../../../../src/redis/scan-cursors.ts";
import { Scripts } from "../../../../src/redis/scripts.ts";
import { ScriptedCluster, type ScriptedNode, codeOf } from "../../../support/scripted-cluster.ts";

const EVERYTHING = {
  requirePrefix: () => undefined,
  requireBucket: () => undefined,
  audited: (_: string, work: () => Promise<any>) => work(),
};

let cluster: ScriptedCluster;

function start(count: number) {
  cluster = ScriptedCluster.ordinary(count);
  return cluster.walk("k").map((node) => clientOf(node));
}

/** Runs a command through that node. */
function clientOf(
  node: ScriptedNode,
  caller = EVERYTHING,
  openRuns = new OpenRuns(),
): (...words: unknown[]) => Promise<unknown> {
  const random = new Prng(node.name);
  const world = {
    store: node.clients,
    clock: node.clock,
    random,
    cursors: new NumberedCursors({ clock: node.clock, random }),
    scripts: new Scripts(),
    timeoutMs: 2000,
    keyBytesMax: 256,
  };
  const commands = new BucketCommands(world, "demo", caller);
  const queue = new CommandQueue(commands, openRuns);
  return (...words) => queue.run(words.map(String));
}

test("a count through all nodes at once is exact", () => {
  const clients = start(5);
  const counting = Array.from({ length: 50 }, (_, i) => clients[i % 5]("INCR", "k"));
  const counts = cluster.run(Promise.all(counting));
  expect(counts.toSorted((a, b) => a - b)).toEqual(Array.from({ length: 50 }, (_, i) => i + 1));
  for (const client of clients) expect(cluster.run(client("GET", "k"))).toBe("50");
});

test("the next coordinator continues from what the previous one has acknowledged", () => {
  const clients = start(5);
  const [first] = cluster.walk("k");
  for (let i = 0; i < 3; i++) cluster.run(clients[4]("INCR", "k"));
  cluster.down(first);
  expect(cluster.run(clients[3]("INCR", "k"))).toBe(4);
});

test("of many creators one wins, and the others see its value", () => {
  const clients = start(3);
  const creating = Array.from({ length: 12 }, (_, i) => clients[i % 3]("SET", "k", i, "NX"));
  const answers = cluster.run(Promise.all(creating));
  const winners = answers.flatMap((answer, i) => (answer === null ? [] : [String(i)]));
  expect(winners).toHaveLength(1);
  for (const client of clients) expect([cluster.run(client("GET", "k"))]).toEqual(winners);
});

test("a side without a quorum refuses, and nothing of it shows up later", () => {
  const clients = start(3);
  const [a, b, c] = cluster.walk("k");
  cluster.run(clients[0]("SET", "k", 1));
  cluster.partition([a], [b, c]);
  expect(codeOf(() => cluster.run(clients[0]("INCR", "k")))).toBe("unavailable");
  expect(cluster.run(clients[1]("INCR", "k"))).toBe(2);
  cluster.heal();
  cluster.pass(1000);
  expect(cluster.run(clients[0]("GET", "k"))).toBe("2");
});

test("a script finds the key that it writes, and reads the others", () => {
  const clients = start(5);
  cluster.run(clients[0]("SET", "limit", 2));
  const script =
    "if tonumber(redis.call('GET', KEYS[2]) or 0) >= tonumber(redis.call('GET', KEYS[1])) " +
    "then return 0 end return redis.call('INCR', KEYS[2])";
  const run = (client) => cluster.run(client("EVAL", script, 2, "limit", "count"));
  const answers = [];
  for (const client of clients) answers.push(run(client));
  expect(answers).toEqual([1, 2, 0, 0, 0]);
});

test("a script that writes two keys is refused, and has changed neither", () => {
  const [client] = start(3);
  const script = "redis.call('SET', KEYS[1], 1) redis.call('SET', KEYS[2], 2)";
  expect(() => cluster.run(client("EVAL", script, 2, "one", "two"))).toThrow("CROSSSLOT");
  expect(cluster.run(client("EXISTS", "one", "two"))).toBe(0);
});

test("commands of one key that come at once are one write, each on what the one before has left", () => {
  const [, client] = start(3);
  const asked = Array.from({ length: 500 }, (_, i) => [
    client("INCR", "k"),
    ...(i % 100 === 0 ? [client("GET", "k"), client("RPUSH", "k", 1).catch(codeIn)] : []),
  ]);
  const answers = cluster.run(Promise.all(asked.map((each) => Promise.all(each))));
  for (const [i, [count, text = String(i + 1), mistake = "WRONGTYPE"]] of answers.entries())
    expect([count, text, mistake]).toEqual([i + 1, String(i + 1), "WRONGTYPE"]);
  expect(cluster.minted).toBe(1);
});

test("clients of one node that count at once take one write, and each may do what it may alone", () => {
  start(3);
  const [node] = cluster.walk("k");
  const openRuns = new OpenRuns();
  const mayOnly = (kind) => ({
    requirePrefix(_, isWrite) {
      if (isWrite !== (kind === "write")) throw new HutchError("forbidden", `may only ${kind}`);
    },
  });
  const clients = Array.from({ length: 64 }, () => clientOf(node, EVERYTHING, openRuns));
  const [reader, writer] = ["read", "write"].map((kind) => clientOf(node, mayOnly(kind), openRuns));
  const counting = clients.map((client) => client("INCR", "k"));
  const others = [
    reader("INCR", "k"),
    writer("INCR", "k"),
    writer("SET", "k", 7),
    reader("GET", "k"),
  ];
  const last = clients[0]("INCR", "k");
  expect(cluster.run(Promise.all(counting))).toEqual(clients.map((_, i) => i + 1));
  const heard = cluster.run(Promise.all(others.map((other) => other.catch(codeIn))));
  expect(heard.slice(0, 3)).toEqual([
    "forbidden",
    "forbidden",
    expect.objectContaining({ text: "OK" }),
  ]);
  expect(cluster.run(last)).toBe(8);
  expect(cluster.minted).toBe(1);
});

test("scripts with one key run together, and one that writes another key by itself", () => {
  const [client] = start(3);
  const count = "return redis.call('INCR', KEYS[1])";
  const other = "redis.call('SETEX', 'other', 60, 'x') return 'there'";
  const hash = cluster.run(client("SCRIPT", "LOAD", count));
  const counting = Array.from({ length: 20 }, () => client("EVALSHA", hash, 1, "k"));
  const flushed = client("SCRIPT", "FLUSH");
  expect(cluster.run(Promise.all(counting))).toEqual(counting.map((_, i) => i + 1));
  expect(cluster.minted).toBe(1);
  cluster.run(flushed);
  expect(cluster.run(client("EVALSHA", hash, 1, "k").catch(codeIn))).toBe("NOSCRIPT");
  const mixed = [count, other, count].map((script) => client("EVAL", script, 1, "k"));
  expect(cluster.run(Promise.all(mixed))).toEqual([21, "there", 22]);
  expect(cluster.run(client("GET", "other"))).toBe("x");
});

test("many keys in one command do not wait for each other", () => {
  const [client] = start(3);
  const pairs = Array.from({ length: 200 }, (_, i) => [`key${i % 150}`, i]);
  const startedMs = cluster.nowMs;
  cluster.run(client("MSET", ...pairs.flat()));
  const tookMs = cluster.nowMs - startedMs;
  cluster.run(client("SET", "alone", 1));
  const aloneMs = cluster.nowMs - startedMs - tookMs;
  expect(tookMs).toBeLessThanOrEqual(10 * aloneMs + 10);
  expect(cluster.run(client("MGET", "key0", "key149"))).toEqual(["150", "149"]);
  expect(cluster.run(client("DEL", ...pairs.map(([key]) => key)))).toBe(150);
});

test("commands of other keys, and of none, wait for nobody", () => {
  const [client] = start(3);
  const order = [];
  const ask = (...words) => client(...words).then(() => void order.push(words[0]));
  const asked = [ask("INCR", "k"), ask("APPEND", "other", "x"), ask("PING"), ask("TIME")];
  cluster.run(Promise.all([...asked, ask("RENAME", "other", "third"), ask("ECHO", "x")]));
  expect(order.slice(0, 3).toSorted()).toEqual(["ECHO", "PING", "TIME"]);
  expect(order.at(-1)).toBe("RENAME");
});

test("of those that run together, one that makes the value too long fails alone", () => {
  const [client] = start(3);
  for (const { clients } of cluster.nodes)
    cluster.run(clients.buckets.set("demo", "patch", { valueBytesMax: 100 }));
  const item = "x".repeat(40);
  const asked = [item, item, item, "short"].map((each) => client("RPUSH", "k", each));
  const answers = cluster.run(Promise.all(asked.map((each) => each.catch(codeIn))));
  expect(answers).toEqual([1, 2, "value-too-large", 3]);
});

test("what is too much for one turn of the coordinator continues in the next", () => {
  const [client] = start(3);
  const length = 400_000;
  cluster.run(client("SET", "k", "x".repeat(length)));
  const before = cluster.minted;
  const asked = Array.from({ length: 50 }, () => client("APPEND", "k", "x"));
  expect(cluster.run(Promise.all(asked))).toEqual(asked.map((_, i) => length + i + 1));
  expect(cluster.minted - before).toBe(3);
});

test("where values end by themselves, those that are written together do as those written alone", () => {
  const [client] = start(3);
  for (const { clients } of cluster.nodes)
    cluster.run(clients.buckets.set("demo", "patch", { ttl: 60 }));
  const changes = [
    ["SET", "k", 1],
    ["SET", "k", 2, "XX"],
    ["GETSET", "k", 3],
    ["EVAL", "return redis.call('SET', KEYS[1], 4)", 1, "k"],
    ["PERSIST", "k"],
    ["INCR", "k"],
    ["SET", "k", 5],
    ["GETEX", "k", "PERSIST"],
    ["DEL", "k"],
    ["INCR", "k"],
  ];
  const ends = [60, 60, 60, 60, -1, -1, 60, -1, -2, 60];
  const alone = [];
  for (const change of changes) {
    cluster.run(client(...change));
    alone.push(cluster.run(client("TTL", "k")));
  }
  expect(alone).toEqual(ends);
  const together = changes.map((_, last) => {
    cluster.run(Promise.all(changes.slice(0, last + 1).map((change) => client(...change))));
    return cluster.run(client("TTL", "k"));
  });
  expect(together).toEqual(ends);
});

test("a key that is refused leaves no other read to fail unheard", () => {
  const [client] = start(3);
  const [a, b, c] = cluster.walk("k");
  cluster.partition([a], [b, c]);
  const tooLong = "x".repeat(2000);
  for (const command of [["MGET"], ["SINTERSTORE", "target"]])
    expect(cluster.run(client(...command, "k", tooLong).catch(codeIn))).toBe("ERR");
  cluster.pass(5000);
});

test("where the write of many fails, all of them do, and none has counted", () => {
  const clients = start(3);
  const [a, b, c] = cluster.walk("k");
  cluster.partition([a], [b, c]);
  const asked = Array.from({ length: 20 }, () => clients[0]("INCR", "k").catch(codeIn));
  const answers = cluster.run(Promise.all(asked));
  expect(answers).toEqual(Array(20).fill("unavailable"));
  cluster.heal();
  cluster.pass(1000);
  expect(cluster.run(clients[0]("INCR", "k"))).toBe(1);
});

const codeIn = (thrown) => thrown.code ?? thrown.message.split(" ")[0];
