/**
 * Each claim of docs/reference/redis.md about atomicity, with concurrent clients on three nodes, in each kind of bucket.
 * The nodes split the writes of several keys; `cross-slot.test.ts` has their refusal.
 */
import { describe, expect, spyOn, test } from "bun:test";
import { SimCluster } from "../../src/simulator/cluster.ts";
import { type Parsed, SimRedis } from "../support/sim-redis.ts";

const KINDS = {
  ordinary: { strong: false },
  strong: { strong: true },
  cache: { cache: { bytesMax: "16MiB" } },
};
const times = (count: number) => Array.from({ length: count }, (_, at) => at);
const list = (reply: Parsed | undefined) => reply as Parsed[];
const messageOf = (reply: Parsed | undefined) => (reply as Error).message;

for (const [kind, properties] of Object.entries(KINDS))
  describe(kind, () => {
    const cluster = new SimCluster(`atomicity ${kind}`, {
      nodes: 3,
      flags: { redisBuckets: "app,other", redisWorkMax: "2500000", redisMultiKey: "split" },
    }).form();
    const { world } = cluster;
    cluster.request(0, "/v1/buckets/app", { method: "PUT", body: JSON.stringify(properties) });
    world.run(10_000);
    const [a, b, c] = times(3).map((node) => new SimRedis(cluster, node)) as [
      SimRedis,
      SimRedis,
      SimRedis,
    ];
    const overHttp = async (node: number, ...commands: string[]) => {
      const body = JSON.stringify(commands.map((command) => command.split(" ")));
      const heard = await cluster.send(node, "/redis/app/multi-exec", { method: "POST", body });
      return JSON.parse((heard as { text: string }).text).map(
        ({ result }: { result: Parsed }) => result,
      );
    };

    /** One client pushes 60 items while `drain` takes them; returns what it took, with what is left. */
    function pushedAndDrained(key: string, ...drains: (() => Promise<Parsed[]>)[]) {
      const taken: Parsed[] = [];
      let isPushing = true;
      const pushing = async () => {
        for (const at of times(60)) await a.send(`RPUSH ${key} ${at}`);
        isPushing = false;
      };
      const draining = async (drain: () => Promise<Parsed[]>) => {
        for (let isLast = false; !isLast;) {
          isLast = !isPushing;
          taken.push(...(await drain()));
        }
      };
      world.runUntil(Promise.all([pushing(), ...drains.map(draining)]));
      return taken.map(Number).toSorted((x, y) => x - y);
    }

    test("of three transactions that read and delete a code, one gets it", () => {
      for (const round of times(10)) {
        a.ask(`SET code ${round}`);
        const taking = [
          a.exec("GET code", "DEL code"),
          b.exec("GET code", "DEL code spare"),
          overHttp(2, "GET code", "DEL code"),
        ];
        const got = world.runUntil(Promise.all(taking)).map((replies) => list(replies)[0]);
        expect(got.filter((code) => code !== null)).toEqual([`${round}`]);
      }
    });

    test("a transaction that drains a list loses and repeats no item", () => {
      const commands = ["LRANGE drained 0 -1", "PUBLISH news x", "DEL drained"];
      const onPort = async () => list(list(await b.exec(...commands))[0]);
      const onHttp = async () => (await overHttp(2, ...commands))[0];
      expect(pushedAndDrained("drained", onPort, onHttp)).toEqual(times(60));
    });

    test("nobody sees a key between two commands of a transaction, nor does a reading one see a change", () => {
      a.ask("HSET pair x 0 y 0");
      const writing = async () => {
        for (const _ of times(20))
          await a.exec("HINCRBY pair x 1", "INCR beside", "HINCRBY pair y 1");
      };
      const reading = async () => {
        for (const _ of times(40)) {
          const [x, , y] = list(await b.exec("HGET pair x", "GET beside", "HGET pair y"));
          expect(x).toBe(y!);
        }
      };
      world.runUntil(Promise.all([writing(), reading()]));
    });

    test("a name is in the queue only when its record is there", () => {
      const writing = async () => {
        for (const at of times(8))
          await a.exec(
            ...[at, -1 - at].flatMap((id) => [
              `HSET job${id} n 1`,
              `HINCRBY job${id} n 1`,
              `RPUSH jobs job${id}`,
            ]),
          );
      };
      const reading = async (client: SimRedis) => {
        for (const _ of times(60)) {
          const [name] = await client.send("LINDEX jobs -1");
          if (name !== null) expect(await client.send(`HGET ${name} n`)).toEqual(["2"]);
        }
      };
      world.runUntil(Promise.all([writing(), reading(b), reading(c)]));
    });

    test("WATCH: a key that has never existed is unchanged until somebody creates it", () => {
      a.ask("WATCH unborn");
      b.ask("WATCH unborn");
      expect(world.runUntil(a.exec("SET unborn a"))).toEqual(["OK"]);
      expect(world.runUntil(b.exec("SET unborn b"))).toBeNull();
    });

    test("WATCH: read, add one and write back counts every client", () => {
      let conflicts = 0;
      const adding = async (client: SimRedis) => {
        for (let done = 0; done < 8;) {
          const [, count] = await client.send("WATCH watched", "GET watched");
          const replies = await client.exec(`SET watched ${Number(count) + 1}`, "INCR committed");
          if (replies === null) conflicts++;
          else done++;
        }
      };
      world.runUntil(Promise.all([a, b, c].map(adding)));
      expect(a.ask("GET watched", "GET committed")).toEqual(["24", "24"]);
      expect(conflicts).toBeGreaterThan(0);
    });

    test.each([
      ["is written with the same value", () => b.ask("SET w 1")],
      ["is deleted", () => b.ask("DEL w")],
      ["expires", () => world.run(6000)],
    ])("WATCH: a key that %s has changed", (_, change) => {
      a.ask("SET w 1 EX 5", "WATCH w");
      change();
      expect(world.runUntil(a.exec("SET w 2", "SET never 1"))).toBeNull();
      expect(a.ask("GET never")).toEqual([null]);
      expect(world.runUntil(a.exec("SET w 3"))).toEqual(["OK"]);
    });

    test("WATCH of several keys, or of one that is not written, is refused before anything is written", () => {
      for (const watch of ["WATCH one two", "WATCH two"]) {
        a.ask(watch);
        expect(messageOf(world.runUntil(a.exec("SET one 1", "GET two")))).toStartWith("EXECABORT");
      }
      expect(a.ask("GET one", "WATCH one two", "MULTI", "GET one", "EXEC").at(-1)).toEqual([null]);
      expect(a.ask("WATCH one two", "SET two 1", "MULTI", "GET one", "EXEC").at(-1)).toBeNull();
    });

    test("RENAME loses no acknowledged write, also where two clients rename at once", () => {
      const renamer = (client: SimRedis, batch: string) => async () => {
        const [renamed, items] = await client.send(
          `RENAME log ${batch}`,
          `LRANGE ${batch} 0 -1`,
          `DEL ${batch}`,
        );
        if (renamed instanceof Error)
          expect([renamed.message, items]).toEqual(["ERR no such key", []]);
        return list(items);
      };
      expect(pushedAndDrained("log", renamer(b, "batch-b"), renamer(c, "batch-c"))).toEqual(
        times(60),
      );
    });

    /** Before the nth write of the node of `a`, another client runs `changes[n]`. */
    function beforeWrites(changes: Record<number, string[]>) {
      const { keys } = cluster.node(0).redis.world.store;
      const write = keys.write.bind(keys);
      let count = 0;
      return spyOn(keys, "write").mockImplementation(async (...given) => {
        await b.send(...(changes[++count] ?? ["PING"]));
        return write(...given);
      });
    }

    // The writes are the copy, the delete of an unchanged source, the take, and the second copy.
    test.each([
      [{ 2: ["SREM to x"] }, 1, [], ["y"]],
      [{ 2: ["SADD from z"] }, 1, [], ["x", "y", "z"]],
      [{ 2: ["SADD from z", "SREM to x"] }, "INDETERMINATE", ["x", "y", "z"], ["y"]],
      [{ 2: ["SADD from z"], 4: ["SREM to x"] }, "INDETERMINATE", ["x", "y", "z"], ["y"]],
      [
        { 2: ["SADD from z"], 4: ["SREM to x", "SADD from w"] },
        "INDETERMINATE",
        ["w"],
        ["x", "y", "z"],
      ],
    ])("RENAMENX beside %j replies %j, and loses no member", (changes, reply, from, to) => {
      a.ask("DEL from to", "SADD from x y");
      using _write = beforeWrites(changes);
      const [renamed] = a.ask("RENAMENX from to");
      expect(renamed instanceof Error ? renamed.message.split(" ")[0] : renamed).toBe(reply);
      expect(b.ask("SMEMBERS from", "SMEMBERS to", "DEL from to").slice(0, 2)).toEqual([from, to]);
    });

    test("of three that rename one key, two get no such key and their targets are unchanged", () => {
      for (const isShared of [false, true, false, true]) {
        const targets = times(3).map((at) => (isShared ? "t0" : `t${at}`));
        a.ask("SET source new", "MSET t0 old t1 old", "DEL t2");
        const renaming = [a, b, c].map((client, at) => client.send(`RENAME source ${targets[at]}`));
        const replies = world.runUntil(Promise.all(renaming)).flat();
        expect(replies.filter((reply) => reply === "OK")).toHaveLength(1);
        const winner = targets[replies.indexOf("OK")];
        const expected = ["old", "old", null].map((old, at) => (`t${at}` === winner ? "new" : old));
        expect(a.ask("MGET t0 t1 t2", "GET source")).toEqual([expected, null]);
      }
    });

    test("LMOVE gives each item to one client", () => {
      a.ask(`RPUSH from ${times(30).join(" ")}`);
      const moving = [a, b, c].map(async (client) => {
        const items = [];
        for (const _ of times(11)) items.push(...(await client.send("LMOVE from to LEFT RIGHT")));
        return items.filter((item) => item !== null).map(Number);
      });
      expect(
        world
          .runUntil(Promise.all(moving))
          .flat()
          .toSorted((x, y) => x - y),
      ).toEqual(times(30));
      expect(a.ask("LLEN from", "LLEN to")).toEqual([0, 30]);
    });

    test("MSET, DEL and SMOVE change each key by itself, and lose no concurrent change of it", () => {
      const clients = [a, b, c];
      const members = times(12).map((at) => `m${at}`);
      a.ask(`SADD waiting ${members.join(" ")}`);
      const moving = members.map((member, at) =>
        clients[at % 3]!.send(`SMOVE waiting moved ${member}`),
      );
      expect(world.runUntil(Promise.all(moving)).flat()).toEqual(members.map(() => 1));
      expect(a.ask("SCARD waiting", "SCARD moved")).toEqual([0, 12]);
      const setting = clients.map((client, at) => client.send(`MSET one ${at} own${at} ${at}`));
      world.runUntil(Promise.all(setting));
      expect(a.ask("MGET own0 own1 own2")).toEqual([["0", "1", "2"]]);
      const deleting = clients.map((client) => client.send("DEL one own0 own1 own2"));
      const counts = world.runUntil(Promise.all(deleting)).flat() as number[];
      expect(counts.reduce((sum, count) => sum + count)).toBe(4);
    });

    test("a command on several keys divides a transaction into two atomic steps", () => {
      a.ask("HSET halves x 0 y 0", "SADD united m");
      const step = ["HINCRBY halves x 1", "HINCRBY halves y 1"];
      const seen: number[][] = [];
      let isWriting = true;
      const writing = async () => {
        for (const _ of times(10)) await a.exec(...step, "SUNIONSTORE union united none", ...step);
        isWriting = false;
      };
      const reading = async () => {
        while (isWriting) seen.push(list((await b.send("HMGET halves x y"))[0]).map(Number));
      };
      world.runUntil(Promise.all([writing(), reading()]));
      expect(seen.filter(([x, y]) => x !== y)).toEqual([]);
      expect(seen.some(([x]) => x! % 2 === 1)).toBe(true);
    });

    test("a script on one key is one step", () => {
      const script =
        "local n = redis.call('GET', KEYS[1]) or 0 redis.call('SET', KEYS[1], n + 1) return n + 1";
      const counting = [a, b, c].map(async (client) => {
        for (const _ of times(10)) await client.send(["EVAL", script, "1", "scripted"]);
      });
      world.runUntil(Promise.all(counting));
      expect(a.ask("GET scripted")).toEqual(["30"]);
    });

    test("a step that is too much stores nothing, stops the transaction, and spares the commands around it", () => {
      a.ask(
        `ZADD big ${times(5000)
          .flatMap((at) => [at, `m${at}`])
          .join(" ")}`,
      );
      const heavy = ["ZADD big 0 new", ...times(50).map(() => "ZRANK big m1"), "SET after 1"];
      const replies = a.ask(
        "HELLO 2",
        "ZADD big 0 before",
        "MULTI",
        ...heavy.slice(0, -1),
        "EXEC",
        "ZADD big 0 behind",
      );
      expect(messageOf(replies.at(-2))).toContain("nothing of it is stored");
      const afterStep = list(world.runUntil(a.exec("SET first 1", ...heavy)));
      expect(messageOf(afterStep.at(-1))).toContain("has not run");
      expect(a.ask("ZMSCORE big before new behind", "GET after")).toEqual([["0", null, "0"], null]);
    });

    test("SELECT in a transaction, errors of single commands, and the commands behind EXEC", () => {
      const queued = [
        "SET k text",
        "INCR k",
        "APPEND k s",
        "SELECT 1",
        "SET k other",
        "SELECT 0",
        "PING",
        "RENAME k j",
        "GET j",
      ];
      const replies = a.ask("MULTI", ...queued, "EXEC", "GET j", "SELECT 1", "GET k", "SELECT 0");
      const [, failed, ...rest] = list(replies.at(-5));
      expect(messageOf(failed)).toContain("not an integer");
      expect(rest).toEqual([5, "OK", "OK", "OK", "PONG", "OK", "texts"]);
      expect(replies.slice(-4)).toEqual(["texts", "OK", "other", "OK"]);
    });

    test("SELECT in a transaction that does not run has no effect", () => {
      a.ask("SET here 1", "WATCH here", "SET here 2");
      expect(messageOf(world.runUntil(a.exec("SET here 3", "SELECT 1")))).toStartWith("EXECABORT");
      expect(a.ask("GET here")).toEqual(["2"]);
    });

    test("a read-only script cannot change a collection that other clients read", () => {
      a.ask(`SADD shared ${times(2000).join(" ")}`);
      const script = "return redis.pcall('SADD', KEYS[1], 'intruder')";
      expect(messageOf(a.ask("SCARD shared", ["EVAL_RO", script, "1", "shared"])[1])).toContain(
        "read-only",
      );
      expect(a.ask("SCARD shared")).toEqual([2000]);
      b.ask("SADD shared one-more");
      expect(a.ask("SCARD shared")).toEqual([2001]);
    });
  });
