/**
 * Commands that run where their key is minted. Invariants:
 *
 *   - each command sees what all acknowledged ones before it have left, through whichever node it comes
 *   - of several that want to be the first, one is
 *   - a side without a quorum of owners refuses
 */
import { afterEach, expect, test } from "bun:test";
import { HutchError } from "../../../../src/base/errors.ts";
import { Prng } from "../../../../src/base/prng.ts";
import { BucketCommands } from "../../../../src/redis/bucket-commands.ts";
import { CommandQueue } from "../../../../src/redis/connection/command-queue.ts";
import { OpenRuns } from "../../../../src/redis/connection/open-runs.ts";
import { KEY_CURSORS } from "../../../../src/redis/scan-cursors.ts";
import { Scripts } from "../../../../src/redis/scripts.ts";
import { type ManyNode, ManyNodes } from "../../../support/many-nodes.ts";
import { codeOf } from "../../../harness/parts/one-node.ts";

const EVERYTHING = {
  requirePrefix: () => undefined,
  requireBucket: () => undefined,
  audited: (_: string, work: () => Promise<any>) => work(),
};

let cluster: ManyNodes;
afterEach(() => cluster.close());

async function start(count: number): Promise<((...words: unknown[]) => Promise<unknown>)[]> {
  cluster = await ManyNodes.start(count);
  return cluster.walk("k").map((node) => clientOf(node));
}

/** Runs a command through that node. */
function clientOf(
  node: ManyNode,
  caller = EVERYTHING,
  openRuns = new OpenRuns(),
): (...words: unknown[]) => Promise<unknown> {
  const random = new Prng(node.name);
  const world = {
    store: node.clients,
    clock: node.clock,
    random,
    cursors: KEY_CURSORS,
    scripts: new Scripts(),
    timeoutMs: 2000,
    keyBytesMax: 256,
  };
  const commands = new BucketCommands(world, "demo", caller);
  const queue = new CommandQueue(commands, openRuns);
  return (...words) => queue.run(words.map(String));
}

test("a count through all nodes at once is exact", async () => {
  const clients = await start(5);
  const counting = Array.from({ length: 50 }, (_, i) => clients[i % 5]("INCR", "k"));
  const counts = await cluster.run(Promise.all(counting));
  expect(counts.toSorted((a, b) => a - b)).toEqual(Array.from({ length: 50 }, (_, i) => i + 1));
  for (const client of clients) expect(await cluster.run(client("GET", "k"))).toBe("50");
});

test("the next coordinator continues from what the previous one has acknowledged", async () => {
  const clients = await start(5);
  const [first] = cluster.walk("k");
  for (let i = 0; i < 3; i++) await cluster.run(clients[4]("INCR", "k"));
  cluster.down(first);
  expect(await cluster.run(clients[3]("INCR", "k"))).toBe(4);
});

test("of many creators one wins, and the others see its value", async () => {
  const clients = await start(3);
  const creating = Array.from({ length: 12 }, (_, i) => clients[i % 3]("SET", "k", i, "NX"));
  const answers = await cluster.run(Promise.all(creating));
  const winners = answers.flatMap((answer, i) => (answer === null ? [] : [String(i)]));
  expect(winners).toHaveLength(1);
  for (const client of clients) expect([await cluster.run(client("GET", "k"))]).toEqual(winners);
});

test("a side without a quorum refuses, and nothing of it shows up later", async () => {
  const clients = await start(3);
  const [a, b, c] = cluster.walk("k");
  await cluster.run(clients[0]("SET", "k", 1));
  cluster.partition([a], [b, c]);
  expect(await codeOf(cluster.run(clients[0]("INCR", "k")))).toBe("unavailable");
  expect(await cluster.run(clients[1]("INCR", "k"))).toBe(2);
  cluster.heal();
  await cluster.pass(5000);
  expect(await cluster.run(clients[0]("GET", "k"))).toBe("2");
});

test("a script finds the key that it writes, and reads the others", async () => {
  const clients = await start(5);
  await cluster.run(clients[0]("SET", "limit", 2));
  const script =
    "if tonumber(redis.call('GET', KEYS[2]) or 0) >= tonumber(redis.call('GET', KEYS[1])) " +
    "then return 0 end return redis.call('INCR', KEYS[2])";
  const run = (client): Promise<unknown> =>
    cluster.run(client("EVAL", script, 2, "limit", "count"));
  const answers = [];
  for (const client of clients) answers.push(await run(client));
  expect(answers).toEqual([1, 2, 0, 0, 0]);
});

test("a script that writes two keys is refused, and has changed neither", async () => {
  const [client] = await start(3);
  const script = "redis.call('SET', KEYS[1], 1) redis.call('SET', KEYS[2], 2)";
  await expect(cluster.run(client("EVAL", script, 2, "one", "two"))).rejects.toThrow("CROSSSLOT");
  expect(await cluster.run(client("EXISTS", "one", "two"))).toBe(0);
});

test("commands of one key that come at once are one write, each on what the one before has left", async () => {
  const [, client] = await start(3);
  const asked = Array.from({ length: 500 }, (_, i) => [
    client("INCR", "k"),
    ...(i % 100 === 0 ? [client("GET", "k"), client("RPUSH", "k", 1).catch(codeIn)] : []),
  ]);
  const answers = await cluster.run(Promise.all(asked.map((each) => Promise.all(each))));
  for (const [i, [count, text = String(i + 1), mistake = "WRONGTYPE"]] of answers.entries())
    expect([count, text, mistake]).toEqual([i + 1, String(i + 1), "WRONGTYPE"]);
  expect(mintedIn(cluster)).toBe(1);
});

test("clients of one node that count at once take one write, and each may do what it may alone", async () => {
  await start(3);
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
  expect(await cluster.run(Promise.all(counting))).toEqual(clients.map((_, i) => i + 1));
  const heard = await cluster.run(Promise.all(others.map((other) => other.catch(codeIn))));
  expect(heard.slice(0, 3)).toEqual([
    "forbidden",
    "forbidden",
    expect.objectContaining({ text: "OK" }),
  ]);
  expect(await cluster.run(last)).toBe(8);
  expect(mintedIn(cluster)).toBe(1);
});

test("scripts with one key run together, and one that writes another key by itself", async () => {
  const [client] = await start(3);
  const count = "return redis.call('INCR', KEYS[1])";
  const other = "redis.call('SETEX', 'other', 60, 'x') return 'there'";
  const hash = await cluster.run(client("SCRIPT", "LOAD", count));
  const counting = Array.from({ length: 20 }, () => client("EVALSHA", hash, 1, "k"));
  const flushed = client("SCRIPT", "FLUSH");
  expect(await cluster.run(Promise.all(counting))).toEqual(counting.map((_, i) => i + 1));
  expect(mintedIn(cluster)).toBe(1);
  await cluster.run(flushed);
  expect(await cluster.run(client("EVALSHA", hash, 1, "k").catch(codeIn))).toBe("NOSCRIPT");
  const mixed = [count, other, count].map((script) => client("EVAL", script, 1, "k"));
  expect(await cluster.run(Promise.all(mixed))).toEqual([21, "there", 22]);
  expect(await cluster.run(client("GET", "other"))).toBe("x");
});

test("many keys in one command do not wait for each other", async () => {
  const [client] = await start(3);
  const pairs = Array.from({ length: 200 }, (_, i) => [`key${i % 150}`, i]);
  const startedMs = cluster.clock.monoMs();
  await cluster.run(client("MSET", ...pairs.flat()));
  const tookMs = cluster.clock.monoMs() - startedMs;
  await cluster.run(client("SET", "alone", 1));
  const aloneMs = cluster.clock.monoMs() - startedMs - tookMs;
  expect(tookMs).toBeLessThanOrEqual(10 * aloneMs + 10);
  expect(await cluster.run(client("MGET", "key0", "key149"))).toEqual(["150", "149"]);
  expect(await cluster.run(client("DEL", ...pairs.map(([key]) => key)))).toBe(150);
});

test("commands of other keys, and of none, wait for nobody", async () => {
  const [client] = await start(3);
  const order = [];
  const ask = (...words) => client(...words).then(() => void order.push(words[0]));
  const asked = [ask("INCR", "k"), ask("APPEND", "other", "x"), ask("PING"), ask("TIME")];
  await cluster.run(Promise.all([...asked, ask("RENAME", "other", "third"), ask("ECHO", "x")]));
  expect(order.slice(0, 3).toSorted()).toEqual(["ECHO", "PING", "TIME"]);
  expect(order.at(-1)).toBe("RENAME");
});

test("of those that run together, one that makes the value too long fails alone", async () => {
  const [client] = await start(3);
  for (const { clients } of cluster.nodes)
    await cluster.run(clients.buckets.set("demo", "patch", { valueBytesMax: 100 }));
  const item = "x".repeat(40);
  const asked = [item, item, item, "short"].map((each) => client("RPUSH", "k", each));
  const answers = await cluster.run(Promise.all(asked.map((each) => each.catch(codeIn))));
  expect(answers).toEqual([1, 2, "value-too-large", 3]);
});

test("what is too much for one turn of the coordinator continues in the next", async () => {
  const [client] = await start(3);
  const length = 400_000;
  await cluster.run(client("SET", "k", "x".repeat(length)));
  const before = mintedIn(cluster);
  const asked = Array.from({ length: 50 }, () => client("APPEND", "k", "x"));
  expect(await cluster.run(Promise.all(asked))).toEqual(asked.map((_, i) => length + i + 1));
  expect(mintedIn(cluster) - before).toBe(3);
});

test("where values end by themselves, those that are written together do as those written alone", async () => {
  const [client] = await start(3);
  for (const { clients } of cluster.nodes)
    await cluster.run(clients.buckets.set("demo", "patch", { ttl: 60 }));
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
    await cluster.run(client(...change));
    alone.push(await cluster.run(client("TTL", "k")));
  }
  expect(alone).toEqual(ends);
  const together = changes.map((change) => [client(...change), client("TTL", "k")][1]);
  expect(await cluster.run(Promise.all(together))).toEqual(ends);
});

test("a key that is refused leaves no other read to fail unheard", async () => {
  const [client] = await start(3);
  const [a, b, c] = cluster.walk("k");
  cluster.partition([a], [b, c]);
  const tooLong = "x".repeat(2000);
  for (const command of [["MGET"], ["SINTERSTORE", "target"]])
    expect(await cluster.run(client(...command, "k", tooLong).catch(codeIn))).toBe("ERR");
  await cluster.pass(5000);
});

test("where the write of many fails, all of them do, and none has counted", async () => {
  const clients = await start(3);
  const [a, b, c] = cluster.walk("k");
  cluster.partition([a], [b, c]);
  const asked = Array.from({ length: 20 }, () => clients[0]("INCR", "k").catch(codeIn));
  const answers = await cluster.run(Promise.all(asked));
  expect(answers).toEqual(Array(20).fill("unavailable"));
  cluster.heal();
  await cluster.pass(5000);
  expect(await cluster.run(clients[0]("INCR", "k"))).toBe(1);
});

const codeIn = (thrown) => thrown.code ?? thrown.message.split(" ")[0];

const mintedIn = ({ nodes }) =>
  nodes.reduce((sum, { clients }) => sum + clients.keys.counters.minted, 0);
