/** Writes of several keys are refused unless they may be split. A move within one list is one step. */
import { describe, expect, spyOn, test } from "bun:test";
import { CrossSlotRefusals } from "../../src/http/gate/cross-slot-refusals.ts";
import { CrossSlot } from "../../src/redis/reply.ts";
import { SimCluster } from "../../src/simulator/cluster.ts";
import { type Parsed, SimRedis } from "../support/sim-redis.ts";

type Command = string | readonly string[];

const KINDS = {
  unchosen: undefined,
  ordinary: { strong: false },
  lww: { conflicts: "lww" },
  strong: { strong: true },
  cache: { cache: { bytesMax: "16MiB" } },
};
const WAYS = ["the port", "HTTP"] as const;
const FILLING = ["FLUSHDB", "MSET a 10 b 10", "SADD s m", "RPUSH l x y"];
const times = (count: number) => Array.from({ length: count }, (_, at) => at);
const wordsOf = (command: Command) => (typeof command === "string" ? command.split(" ") : command);
const script = (call: string, ...keys: string[]) => [
  "EVAL",
  `return redis.call(${call})`,
  `${keys.length}`,
  ...keys,
];
const SWEEP = ["EVAL", "return redis.call('DEL', unpack(redis.call('KEYS', '*')))", "0"];
const crossSlot = expect.objectContaining({
  message: expect.stringMatching(/^CROSSSLOT .*redis-multi-key=split/),
});

const MOVES = ["SMOVE s t m", "SMOVE none t m", "LMOVE l t LEFT RIGHT", "rpoplpush l t"];
const LIST_RENAMES = ["RENAME l t", "RENAMENX l t"];
const NOT_ATOMIC: readonly (readonly Command[])[] = [
  ["DECRBY a 1", "INCRBY b 1"],
  ["HSET record name Ann", "RPUSH l record"],
  ["SET a 1", "SADD s n"],
  ["SET a 1", "set c 1 ex 60 nx"],
  ["SET a 1", "SET b 1 GET"],
  ["SET a 1", "EXPIRE b 60 NX"],
  ["INCR a", "EXPIRE b 0"],
  ["EXPIRE b 60", "INCR a", "INCR b"],
  ["INCR a", "DEL a b"],
  ["INCR a", "COPY a c"],
  ["INCR a", script("'INCR', KEYS[1]", "b")],
  ["INCR a", script("'INCR', KEYS[2]", "a", "b")],
  ["SET a 1", "RPOPLPUSH l l"],
  ["RENAME a c"],
  ["SMOVE s t m"],
  ["FLUSHDB", "SET a 1"],
  [SWEEP],
];
const SERVED: readonly (readonly Command[])[] = [
  ["SET a NX", "set b 1 ex 60", "SETEX c 60 1", "PSETEX d 60000 1", "MSET e 1", "GET a"],
  ["MSET a 1 b 2", "EXPIRE a 60", "PEXPIREAT b 4000000000000", "PERSIST a", "DEL s l", "UNLINK c"],
  ["GET b", "INCR a", "EXPIRE a 60 NX", "MGET a b", "KEYS *", "PUBLISH news a", "PING"],
  ["SUNIONSTORE t s none", "SADD t n"],
  ["COPY a c", "INCR c"],
  // Celery counts the parts of a chord so.
  ["ZADD j 1 x", "ZCOUNT j -inf +inf", "GET a", "EXPIRE j 60", "EXPIRE a 60", "EXPIRE b 60"],
  ["RPUSH l z", "RPOPLPUSH l l", "SMOVE s s m"],
  ["GET a", script("'INCR', KEYS[2]", "a", "b")],
];

/** The reply to `EXEC`, or the refusal in place of `QUEUED` for which it has discarded the transaction. */
function outcomeOf(replies: readonly Parsed[]): Parsed {
  const refusal = replies.slice(0, -1).find((reply) => reply instanceof Error);
  expect(String(replies.at(-1)).includes("EXECABORT")).toBe(refusal !== undefined);
  expect(String(replies.at(-1))).not.toContain("CROSSSLOT");
  return refusal ?? replies.at(-1)!;
}

function siteOf(kind: keyof typeof KINDS, nodes: number, flags = {}) {
  const cluster = new SimCluster(`cross slot ${kind}`, { nodes, flags }).form();
  if (KINDS[kind] !== undefined)
    cluster.request(0, "/v1/buckets/app", { method: "PUT", body: JSON.stringify(KINDS[kind]) });
  cluster.world.run(10_000);
  const [a, b] = [new SimRedis(cluster, 0), new SimRedis(cluster, nodes - 1)];
  for (const client of [a, b]) client.ask("HELLO 2");
  const post = (path: string, sent: unknown): Parsed => {
    const { status, text } = cluster.request(0, path, {
      method: "POST",
      body: JSON.stringify(sent),
    });
    const replyOf = ({ error, result }) => (error === undefined ? result : new Error(error));
    const body = JSON.parse(text);
    expect(status).toBe(body.error === undefined ? 200 : 400);
    return Array.isArray(body) ? body.map(replyOf) : replyOf(body);
  };
  const run = (way: string, command: Command) =>
    way === "HTTP" ? post("/redis/app", wordsOf(command)) : a.ask(command)[0];
  const exec = (way: string, commands: readonly Command[]) =>
    way === "HTTP"
      ? post("/redis/app/multi-exec", commands.map(wordsOf))
      : outcomeOf(a.ask("MULTI", ...commands, "EXEC"));
  const state = () => b.ask("KEYS *", "MGET a b", "TTL b", "SMEMBERS s", "LRANGE l 0 -1");
  return { cluster, a, b, run, exec, state };
}

function expectServed(replies: Parsed | undefined, commands: readonly Command[]): void {
  expect(replies, String(commands)).toEqual(
    commands.map(() => expect.not.objectContaining({ name: "Error" })),
  );
}

describe.each([
  ["unchosen", 1],
  ["unchosen", 3],
  ["ordinary", 3],
  ["lww", 3],
  ["strong", 3],
] as const)("by default, in a bucket that is %s, on %d nodes", (kind, nodes) => {
  const { cluster, a, b, run, exec, state } = siteOf(kind, nodes);

  test.each(WAYS)("%s refuses what is not atomic before any write", (way) => {
    a.ask(...FILLING);
    const before = state();
    using write = spyOn(cluster.node(0).redis.world.store.keys, "write");
    for (const move of [...MOVES, ...LIST_RENAMES]) expect(run(way, move), move).toEqual(crossSlot);
    for (const commands of NOT_ATOMIC)
      expect(exec(way, commands), String(commands)).toEqual(crossSlot);
    expect(write).not.toHaveBeenCalled();
    expect(state()).toEqual(before);
  });

  test.each(WAYS)("%s serves batches, and transactions that write one key", (way) => {
    for (const commands of SERVED) {
      a.ask(...FILLING);
      expectServed(exec(way, commands), commands);
    }
    expect(b.ask("GET b")).toEqual(["11"]);
    expect(["MSET a 1 b 2", "RENAME a c", "DEL b c"].map((one) => run(way, one))).toEqual([
      "OK",
      "OK",
      2,
    ]);
  });

  test("a batch is refused after WATCH, which ends with it", () => {
    a.ask(...FILLING, "WATCH a");
    expect(exec("the port", ["SET a 1", "SET b 1"])).toEqual(crossSlot);
    a.ask("WATCH a");
    expect(exec("the port", ["INCR a", "EXPIRE b 60"])).toEqual(crossSlot);
    expect(b.ask("MGET a b", "INCR a")).toEqual([["10", "10"], 11]);
    expect(exec("the port", ["SET a 1", "SET b 1"])).toEqual(["OK", "OK"]);
  });

  test("one name in two databases is two keys, and a discarded transaction selects none", () => {
    a.ask(...FILLING);
    expect(exec("the port", ["INCR a", "SELECT 1", "INCR a"])).toEqual(crossSlot);
    expect(a.ask("GET a")).toEqual(["10"]);
  });

  test("a client that may be phpredis 5 is refused in place of QUEUED too", () => {
    const replies = new SimRedis(cluster, 0).ask("MULTI", "DECR a", "INCR b", "INCR c", "EXEC");
    expect(replies.slice(1, -1)).toEqual(["QUEUED", crossSlot, "QUEUED"]);
    expect(String(replies.at(-1))).toContain("EXECABORT");
  });
});

test("the findings of any node name the refusals of the last hour, without their keys", () => {
  const { cluster, run, exec } = siteOf("unchosen", 2);
  const found = () =>
    JSON.parse(cluster.request(1, "/v1/cluster/findings").text).findings.filter(
      ({ code }) => code === "redis-multi-key-refused",
    );
  expect(found()).toEqual([]);
  exec("the port", ["hset secret a 1", "SADD index secret"]);
  exec("HTTP", ["INCR secret", "DECR b"]);
  run("HTTP", "SMOVE secret t m");
  run("the port", [
    "EVAL",
    "redis.call('INCR', KEYS[1]) redis.call('INCR', KEYS[2])",
    "2",
    "a",
    "b",
  ]);
  const kinds = ["EVAL", "SMOVE", "MULTI INCR DECR", "MULTI HSET SADD"];
  const [{ nodes, message, remedy }] = found();
  expect([nodes, message.match(/`.*?` in bucket \w+/g)]).toEqual([
    [cluster.names[0]],
    kinds.map((kind) => `\`${kind}\` in bucket app`),
  ]);
  expect([message.includes("secret"), remedy.includes("redis-multi-key=split")]).toEqual([
    false,
    true,
  ]);
});

test("a node keeps few refusals, and forgets them after an hour", () => {
  const refusals = new CrossSlotRefusals();
  for (const at of times(100)) refusals.note(new CrossSlot("it", `b${at}`, ["SMOVE"]), at);
  expect(refusals.recent(100)).toHaveLength(16);
  expect(refusals.recent(3_600_098)).toEqual([{ bucket: "b99", commands: "SMOVE" }]);
});

test("a cache does not let a transaction split the keys of another database", () => {
  const { exec } = siteOf("cache", 1);
  expect(exec("the port", ["INCR a", "SELECT 1", "INCR a"])).toEqual(crossSlot);
});

describe.each([
  ["cache", "refuse"],
  ["ordinary", "split"],
  ["strong", "split"],
] as const)("a bucket that is %s, with redis-multi-key=%s", (kind, redisMultiKey) => {
  const { cluster, a, b, run, exec } = siteOf(kind, 3, { redisMultiKey });

  test.each(WAYS)("%s changes each key separately", (way) => {
    a.ask(...FILLING);
    expect(
      ["SMOVE s t m", "LMOVE l u LEFT RIGHT", "RPOPLPUSH l u"].map((move) => run(way, move)),
    ).toEqual([1, "x", "y"]);
    expect(b.ask("SMEMBERS t", "LRANGE u 0 -1", "EXISTS s l")).toEqual([["m"], ["y", "x"], 0]);
    // A cache cannot list its keys.
    for (const commands of NOT_ATOMIC.filter(([first]) => kind !== "cache" || first !== SWEEP)) {
      a.ask(...FILLING);
      expectServed(exec(way, commands), commands);
    }
  });

  test("two clients that move members back and forth neither lose nor copy one", () => {
    const members = times(8).map(String);
    a.ask("FLUSHDB", ["SADD", "here", ...members]);
    const moving = async (client: SimRedis, keys: string) => {
      for (const _ of times(10)) await client.send(...members.map((one) => `SMOVE ${keys} ${one}`));
    };
    cluster.world.runUntil(Promise.all([moving(a, "here there"), moving(b, "there here")]));
    expect(a.ask("SMEMBERS here", "SMEMBERS there").flat().toSorted()).toEqual(members);
  });

  test.each([
    ["EXPIREAT", " 4000000000", 4e9],
    ["PERSIST", "", -1],
  ])("what its target cannot take goes back, and keeps its %s", (name, time, expiry) => {
    const [one, other] = ["x", "y"].map((letter) => letter.repeat(600_000)) as [string, string];
    cluster.request(0, "/v1/buckets/app", { method: "PATCH", body: '{"ttl":3600}' });
    a.ask(
      "FLUSHDB",
      ["SADD", "s", one],
      ["SADD", "t", other],
      ["RPUSH", "l", one],
      ["RPUSH", "u", other],
      ...["s", "l"].map((key) => `${name} ${key}${time}`),
    );
    expect(a.ask(["SMOVE", "s", "t", one], "RPOPLPUSH l u")).toEqual([
      expect.any(Error),
      expect.any(Error),
    ]);
    expect(b.ask("SCARD s", "SCARD t", "LLEN l", "LLEN u")).toEqual([1, 1, 1, 1]);
    expect(b.ask("EXPIRETIME s", "EXPIRETIME l")).toEqual([expiry, expiry]);
  });
});

describe.each(["unchosen", "ordinary", "strong", "cache"] as const)(
  "a move within one list: %s",
  (kind) => {
    const { cluster, a, b, run } = siteOf(kind, 3);

    test.each(WAYS)("%s rotates it, and keeps its expiry", (way) => {
      a.ask(...FILLING, "RPUSH l z", "RPUSH one x", "EXPIREAT one 4000000000");
      const moves = [
        "RPOPLPUSH l l",
        "LMOVE l l left left",
        "LMOVE l l RIGHT RIGHT",
        "LMOVE one one LEFT RIGHT",
      ];
      expect([...moves, "RPOPLPUSH none none"].map((move) => run(way, move))).toEqual([
        "z",
        "z",
        "y",
        "x",
        null,
      ]);
      expect(b.ask("LRANGE l 0 -1", "EXPIRETIME one", "EXISTS none")).toEqual([
        ["z", "x", "y"],
        4e9,
        0,
      ]);
      expect(String(run(way, "RPOPLPUSH a a"))).toEndWith(
        "WRONGTYPE Operation against a key holding the wrong kind of value",
      );
    });

    test("no client finds it empty, and it stays deleted", () => {
      for (const round of times(5)) {
        a.ask("RPUSH ring x");
        const rotating = async (client: SimRedis, count: number) => {
          for (const _ of times(count))
            expect(await client.send("RPOPLPUSH ring ring")).toEqual(["x"]);
        };
        cluster.world.runUntil(Promise.all([rotating(a, 5), rotating(b, 5)]));
        const deleting = b.send(...times(round).map(() => "LLEN ring"), "DEL ring");
        const [, replies] = cluster.world.runUntil(
          Promise.all([a.send(...times(5).map(() => "RPOPLPUSH ring ring")), deleting]),
        );
        expect([replies.at(-1), a.ask("EXISTS ring")]).toEqual([1, [0]]);
      }
    });
  },
);
