/**
 * The same seeded commands, pipelines, transactions and scripts go to a real redis-server and to the port of three
 * simulated nodes, in both protocols. Every reply must be the same, with its RESP types.
 */
// Needs real time.
import { afterAll, expect, test } from "bun:test";
import { Prng } from "../../src/base/prng.ts";
import { SimCluster } from "../../src/simulator/cluster.ts";
import { freshSeeds } from "../support/fresh-seeds.ts";
import { SimRedis } from "../support/sim-redis.ts";
import { parse } from "../support/resp-text.ts";
import {
  CONNECTION_FORMS,
  FILLING,
  KEY_FORMS,
  STATE,
  formsIn,
  hasSeveralReplies,
  variantsOf,
} from "./argument-forms.ts";
import { randomCommand } from "./random-command.ts";
import { RedisServer } from "./redis-server.ts";
import { describeUnless, lacking } from "../harness/skips.ts";

type Words = readonly string[];

const ROUNDS = Number(process.env["HUTCH_REDIS_ROUNDS"] ?? 150);
const KEYS = ["a", "b", "c", "d"];
const CALL = "return redis.pcall(unpack(ARGV))";
/** Their order is not promised, and neither is it in a transaction or a script that has one. */
const UNORDERED = /^(SMEMBERS|SINTER|SUNION|SDIFF|[HSZ]SCAN|HGETALL|HKEYS|HVALS)$/;
/** These depend on the real clock, or on the long double of the machine; `answers.test.ts` has them. */
const LEFT_OUT = /^(TTL|EXPIRE|H?INCRBYFLOAT)$/;

function severalKeys(prng: Prng): Words {
  const [one, other] = [prng.pick(KEYS), prng.pick(KEYS)];
  return prng.pick([
    ["RENAME", one, other],
    ["RENAMENX", one, other],
    ["LMOVE", one, other, "LEFT", "RIGHT"],
    ["SMOVE", one, other, "x"],
    ["MSET", one, "1", other, "2"],
    ["DEL", one, other],
  ]);
}

function command(prng: Prng): Words {
  if (prng.chance(0.1)) return severalKeys(prng);
  const words: Words = randomCommand(prng);
  if (LEFT_OUT.test(words[0]!)) return command(prng);
  const keys = [...new Set(words.filter((word) => KEYS.includes(word)))];
  return prng.chance(0.15) ? ["EVAL", CALL, `${keys.length}`, ...keys, ...words] : words;
}

/** What one client sends in one piece. */
function batch(prng: Prng): readonly Words[] {
  const some = (most: number) => Array.from({ length: prng.between(1, most) }, () => command(prng));
  const key = prng.pick(KEYS);
  switch (prng.pick(["one", "pipeline", "transaction", "transaction", "watch", "discard"])) {
    case "one":
      return some(1);
    case "pipeline":
      return some(12);
    case "transaction":
      return [...some(2), ["MULTI"], ...some(8), ["EXEC"], ...some(2)];
    case "watch":
      return [
        ["WATCH", key],
        prng.pick([["SET", key, "5"], ["GET", key], ["UNWATCH"]]),
        ["MULTI"],
        ["APPEND", key, "1"],
        ...some(3),
        ["EXEC"],
      ];
    default:
      return [["MULTI"], ...some(3), ["DISCARD"], ["EXEC"]];
  }
}

/** Of several mistakes in one command either may be named, and Redis 7.0 prints a double with 17 digits. */
function comparable(reply: string, isOrdered: boolean): string {
  const lines = reply.split("\r\n").map((line) => {
    if (/^-[A-Z]/.test(line)) return line.startsWith("-EXECABORT") ? "aborted" : "a mistake";
    return /^,-?\d/.test(line) ? `,${Number(line.slice(1))}` : line;
  });
  return (isOrdered ? lines : lines.toSorted()).join(" ");
}

const server = await RedisServer.start();
afterAll(() => server?.stop());

describeUnless(lacking("redis-server"))("beside redis-server", () => {
  const BUCKETS = [{}, { strong: true }, { cache: { bytesMax: "4MiB" } }];
  const cases = freshSeeds(6).map((seed, at) => [2 + (at % 2), BUCKETS[at % 3]!, seed] as const);

  test.each([2, 3])("RESP%d: the replies of a subscribed client", async (protocol) => {
    const own = (await RedisServer.start())!;
    const client = new SimRedis(new SimCluster("subscribed", { nodes: 1 }).form(), 0);
    const script = `HELLO ${protocol}|UNSUBSCRIBE|SUBSCRIBE a|SUBSCRIBE a|PSUBSCRIBE a*|PING|PING x|GET k|PUBSUB NUMSUB a
      |SUBSCRIBE|UNSUBSCRIBE b|PUNSUBSCRIBE|UNSUBSCRIBE|PING|SUBSCRIBE b|RESET|GET k|PUBLISH b x`;
    try {
      for (const words of script.split("|").map((line) => line.trim().split(" "))) {
        client.ask(words);
        const [ours, theirs] = [client.raw.at(-1)!, await own.ask(words)];
        if (words[0] !== "HELLO")
          expect([words, comparable(ours, true)]).toEqual([words, comparable(theirs, true)]);
      }
    } finally {
      await own.stop();
    }
  });

  test.each(BUCKETS)(
    "rare forms get the same reply, byte for byte, in bucket %j",
    async (properties) => {
      const own = (await RedisServer.start())!;
      const cluster = new SimCluster("rare forms", {
        nodes: 3,
        flags: { redisBuckets: "app" },
      }).form();
      cluster.request(0, "/v1/buckets/app", { method: "PUT", body: JSON.stringify(properties) });
      cluster.world.run(10_000);
      const client = new SimRedis(cluster, 0);
      const script = `SET k 1|EXPIRE k 100 XX LT|EXPIRE k 200 NX NX|EXPIRE k 100 XX LT|EXPIRE k 50 gt xx|EXPIRE k 9 NX XX
      |EXPIRE k 9 GT LT|EXPIRE none x foo|SET k v EX 2147483647|GET k|SETEX k 630720000 w|GET k
      |CLIENT GETNAME|CLIENT SETNAME ann|CLIENT GETNAME|CLIENT SETNAME|CLIENT ID 1|RESET|CLIENT GETNAME
      |MULTI|WATCH k|SET k 2|EXEC`;
      const errors = ["RATE_LIMITED slow down", "oops", "-E1 x", "my error", "-x"].flatMap(
        (text) => [
          ["EVAL", "return redis.error_reply(ARGV[1])", "0", text],
          ["EVAL", "return {err=ARGV[1]}", "0", text],
        ],
      );
      try {
        for (const words of [
          ...script.split("|").map((line) => line.trim().split(" ")),
          ...errors,
        ]) {
          client.ask(words);
          expect([words, client.raw.at(-1)]).toEqual([words, await own.ask(words)]);
        }
      } finally {
        await own.stop();
      }
    },
  );

  test.each(cases)(
    "RESP%d, bucket %j, seed %d",
    async (protocol, properties, seed) => {
      const prng = new Prng(`differential ${seed}`);
      const cluster = new SimCluster(`differential ${seed}`, {
        nodes: 3,
        flags: { redisBuckets: "app", redisMultiKey: "split" },
      }).form();
      cluster.request(0, "/v1/buckets/app", { method: "PUT", body: JSON.stringify(properties) });
      cluster.world.run(10_000);
      const clients = [0, 1, 2].map((node) => new SimRedis(cluster, node));
      for (const client of clients) client.ask(`HELLO ${protocol}`);
      await Promise.all([server!.ask(["HELLO", `${protocol}`]), server!.ask(["FLUSHALL"])]);
      for (let round = 0; round < ROUNDS; round++) {
        const commands = batch(prng);
        const client = prng.pick(clients);
        client.ask(...commands);
        const theirs = await Promise.all(commands.map((words) => server!.ask(words)));
        const hasUnordered = (words: Words) => words.some((word) => UNORDERED.test(word));
        const shown = (replies: readonly string[]) =>
          commands.map((words, at) => {
            const isUnordered =
              words[0] === "EXEC" ? commands.some(hasUnordered) : hasUnordered(words);
            return `${words.join(" ")} -> ${comparable(replies[at]!, !isUnordered)}`;
          });
        expect(shown(client.raw.slice(-commands.length))).toEqual(shown(theirs));
      }
    },
    600_000,
  );
});

/** hutch has no empty key, and takes an option once. A node without tokens accepts every password. */
function differsOnPurpose(words: Words, isRefused: boolean): boolean {
  if (!isRefused) return words[0] === "AUTH" && words.length <= 3;
  const isRepeated = (option: string) => words.indexOf(option) !== words.lastIndexOf(option);
  return words.at(-1) === "" || ["EX", "PERSIST", "COUNT"].some(isRepeated);
}

describeUnless(lacking("redis-server"))("surplus and unknown arguments", () => {
  const [keyForms, connectionForms] = [formsIn(KEY_FORMS), formsIn(CONNECTION_FORMS)];
  const flags = { redisBuckets: "app", redisMultiKey: "split" };

  test("the forms cover every command of Redis that hutch serves", async () => {
    const client = new SimRedis(new SimCluster("served", { nodes: 1 }).form(), 0);
    const names = parse(await server!.ask(["COMMAND", "LIST"]), 0)![0] as string[];
    const covered = new Set([...keyForms, ...connectionForms].map(([name]) => name!.toLowerCase()));
    const others = names.filter(
      (name) => !name.includes("|") && !covered.has(name) && name !== "quit",
    );
    const isServed = (name: string) =>
      !/^Error: ERR (unknown command|Cannot run)/.test(String(client.ask(name)[0]));
    // Redis refuses these two outside of a cluster.
    expect(others.filter(isServed).toSorted()).toEqual(["readonly", "readwrite"]);
    expect(client.ask("READONLY 1", "READWRITE 1").map(String)).toEqual(
      Array(2).fill(expect.stringContaining("wrong number of arguments")),
    );
  });

  // `argument-refusals.test.ts` compares HTTP and the other kinds of bucket with this case.
  test("the port refuses what Redis refuses, and changes nothing", async () => {
    const own = (await RedisServer.start())!;
    const cluster = new SimCluster("arguments", { nodes: 1, flags }).form();
    cluster.request(0, "/v1/buckets/app", { method: "PUT", body: "{}" });
    cluster.world.run(10_000);
    const client = new SimRedis(cluster, 0);
    const onBoth = async (commands: readonly Words[]) => {
      client.ask(...commands);
      const theirs = await Promise.all(commands.map((words) => own.ask(words)));
      return [client.raw.slice(-commands.length), theirs].map((all) =>
        comparable(all.join(""), true),
      );
    };
    const differences: string[] = [];
    await onBoth(formsIn(FILLING));
    try {
      for (const words of [...keyForms, ...connectionForms].flatMap(variantsOf)) {
        if (hasSeveralReplies(words)) continue;
        const [isRefused, theirs] = [client.ask(words)[0] instanceof Error, await own.ask(words)];
        if (isRefused !== theirs.startsWith("-") && !differsOnPurpose(words, isRefused))
          differences.push(`${words.join(" ")} -> ${theirs.trim()}`);
        if (!isRefused || !theirs.startsWith("-"))
          await onBoth(formsIn(`RESET|FLUSHDB|${FILLING}`));
        else expect(new Set(await onBoth(formsIn(`RESET|${STATE}`))).size, words.join(" ")).toBe(1);
      }
    } finally {
      await own.stop();
    }
    expect(differences).toEqual([]);
  });
});
