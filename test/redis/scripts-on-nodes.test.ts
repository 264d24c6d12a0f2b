/** Scripts through the port of a cluster: those that list keys, those that are refused, and many heavy ones at once. */
import { describe, expect, spyOn, test } from "bun:test";
import { HutchError } from "../../src/base/errors.ts";
import { TurnWork } from "../../src/redis/limits/turn-work.ts";
import { SimCluster } from "../../src/simulator/cluster.ts";
import { type Parsed, SimRedis } from "../support/sim-redis.ts";

const KINDS = {
  unchosen: {},
  ordinary: { strong: false },
  strong: { strong: true },
  cache: { cache: { bytesMax: "16MiB" } },
};
const messageOf = (reply: Parsed | undefined) => (reply as Error).message;
const times = (count: number) => Array.from({ length: count }, (_, at) => at);

function clusterOf(kind: keyof typeof KINDS): SimCluster {
  const cluster = new SimCluster(`scripts ${kind}`, {
    nodes: 3,
    flags: { redisBuckets: "app", redisWorkMax: "2500000" },
  });
  cluster
    .form()
    .request(0, "/v1/buckets/app", { method: "PUT", body: JSON.stringify(KINDS[kind]) });
  cluster.world.run(10_000);
  return cluster;
}

const started = (kind: keyof typeof KINDS) => new SimRedis(clusterOf(kind), 0);

describe("a script", () => {
  const client = started("ordinary");
  const sweep = (each: string) => [
    "EVAL",
    `local cursor, count = '0', 0
     repeat
       local page = redis.call('SCAN', cursor, 'MATCH', KEYS[1])
       cursor = page[1]
       for _, key in ipairs(page[2]) do count = count + redis.call('DEL', key) ${each} end
     until cursor == '0'
     return count`,
    "1",
    "old:*",
  ];

  test("that lists and deletes works over several pages, in the order of its pipeline", () => {
    const setAll = ["MSET", "other", "1", ...times(1100).flatMap((at) => [`old:${at}`, "1"])];
    const replies = client.ask(setAll, sweep(""), "SET old:1 new", "KEYS o*");
    expect(replies.slice(1)).toEqual([1100, "OK", ["old:1", "other"]]);
  });

  test("that lists and does anything else is refused with the reason, and changes nothing", () => {
    client.ask("SET old:1 kept");
    const others = [
      "redis.call('GET', key)",
      "redis.pcall('SET', key, 1)",
      "redis.call('DEL', 'x')",
    ];
    const writingFirst = "redis.call('DEL', KEYS[1]) return redis.call('SCAN', 0)";
    for (const words of [...others.map(sweep), ["EVAL", writingFirst, "1", "old:1"]]) {
      const [reply, value] = client.ask(words, "GET old:1");
      expect(messageOf(reply)).toContain("run SCAN from the client");
      expect(value).toBe("kept");
    }
    const endless = "while true do redis.call('KEYS', 'none') end";
    expect(messageOf(client.ask(["EVAL", endless, "0"])[0])).toContain("more than 100 times");
  });

  test.each([
    ["redis.call('RENAME', KEYS[1], 'b')", "Cannot run RENAME inside a script"],
    ["redis.call('DBSIZE')", "Cannot run DBSIZE inside a script"],
    ["redis.call('PUBLISH', 'c', 'm')", "Cannot run PUBLISH inside a script"],
    ["redis.call('XADD', KEYS[1], '*', 'a', 1)", "there are no streams"],
    ["redis.call('HEXPIRE', KEYS[1], 9, 'FIELDS', 1, 'a')", "no expiry of their own"],
    ["redis.call('HSET', 'job:1', 'a', cmsgpack.pack(1))", "has to be given the names of its keys"],
    ["loadstring('return 1')", "'loadstring' in a script: it is not built"],
  ])("that ends at %s says why, and stores nothing", (call, reason) => {
    const script = `redis.call('INCR', KEYS[1]) ${call}`;
    const [reply, count] = client.ask(["EVAL", script, "1", "id"], "GET id");
    expect(messageOf(reply)).toContain(reason);
    expect(messageOf(reply)).toEndWith("nothing of the script is stored");
    expect(count).toBeNull();
  });

  test("shares the meter with the other scripts of its transaction", () => {
    const script = ["EVAL", "redis.call('INCR', KEYS[1]) string.rep('a', 3e7)", "1", "n"];
    expect(client.ask(script, script, script, "GET n").at(-1)).toBe("3");
    const replies = client.ask("HELLO 2", "MULTI", script, script, script, "EXEC", "GET n");
    expect(messageOf(replies.at(-2))).toContain("nothing of it is stored");
    expect(replies.at(-1)).toBe("3");
  });
});

test.each(Object.keys(KINDS) as (keyof typeof KINDS)[])(
  "heavy scripts on many keys each get a turn of their own: %s",
  (kind) => {
    const client = started(kind);
    const { add } = TurnWork.prototype;
    const wasOver: boolean[] = [];
    const spy = spyOn(TurnWork.prototype, "add").mockImplementation(function (
      this: TurnWork,
      work,
    ) {
      wasOver.push(this.isOver);
      add.call(this, work);
    });
    const heavy = "string.rep('a', 2e7) return KEYS[1] and redis.call('INCR', KEYS[1]) or 1";
    const scripts = times(12).flatMap((at) => [
      ["EVAL", heavy, "1", `k${at}`],
      ["EVAL", heavy, "0"],
    ]);
    try {
      expect(client.ask(...scripts)).toEqual(scripts.map(() => 1));
    } finally {
      spy.mockRestore();
    }
    // A first write runs twice.
    expect(wasOver.length).toBeWithin(
      scripts.length,
      (kind === "unchosen" ? 2 : 1) * scripts.length + 1,
    );
    expect(wasOver).not.toContain(true);
  },
);

describe.each(["ordinary", "strong", "cache"] as const)("scripts with two keys, %s", (kind) => {
  const cluster = clusterOf(kind);
  const [client, other] = [new SimRedis(cluster, 0), new SimRedis(cluster, 1)];
  const { keys } = cluster.clusterOf(0).clients;
  const codeOf = (reply: Parsed) => (reply instanceof Error ? reply.message.split(" ")[0] : reply);
  const script = (source: string, ...words: string[]) => ["EVAL", source, "2", ...words];
  /** Admits ten calls in two windows, and replies how many are left. */
  const LIMIT = `local used = (redis.call('GET', KEYS[1]) or 0) + (redis.call('GET', KEYS[2]) or 0)
    if used >= 10 then return -1 end
    if redis.call('INCR', KEYS[1]) == 1 then redis.call('PEXPIRE', KEYS[1], 60000) end
    return 9 - used`;

  /** Runs `first` when node 0 is about to send its next write. */
  function beforeWrite(first: () => Promise<unknown>): void {
    const spy = spyOn(keys.writes, "write").mockImplementation((...given) => {
      spy.mockRestore();
      void first().then(() => keys.writes.write(...given));
    });
  }

  test("never both succeed if each needs the other's key to be absent", () => {
    const take = `if redis.call('EXISTS', KEYS[2]) == 1 then return 0 end
      redis.call('SET', KEYS[1], 1) return 1`;
    const outcomes = times(10).map((at) => {
      const both = Promise.all([
        client.send(script(take, `a${at}`, `b${at}`)),
        other.send(script(take, `b${at}`, `a${at}`)),
      ]);
      return cluster.world.runUntil(both).flat().map(codeOf);
    });
    expect(outcomes).not.toContainEqual([1, 1]);
    expect(outcomes.flat()).toContain("INDETERMINATE");
  });

  test("are told of a change only if they would no longer write the same", () => {
    client.ask("SET now 2 EX 60", "SET past 3");
    beforeWrite(() => other.send("INCR past"));
    const replies = client.ask(...times(7).map(() => script(LIMIT, "now", "past")), "GET now");
    expect(replies.map(codeOf)).toEqual([3, 2, 1, 0, "INDETERMINATE", -1, -1, "7"]);
  });

  test("are told of any change if their key is large, or the other cannot be read again", () => {
    const append = script("return redis.call('APPEND', KEYS[1], 'x')", "long", "beside");
    expect(client.ask("SETRANGE long 70000 x", append)).toEqual([70_001, 70_002]);
    beforeWrite(() => other.send("INCR beside"));
    expect(codeOf(client.ask(append)[0]!)).toBe("INDETERMINATE");
    beforeWrite(async () =>
      spyOn(keys, "read").mockImplementationOnce(() => {
        throw new HutchError("unavailable", "Cannot read");
      }),
    );
    expect(codeOf(client.ask(script(LIMIT, "unread", "beside"))[0]!)).toBe("INDETERMINATE");
  });

  test("share one write in a pipeline, whichever key they write", () => {
    using writes = spyOn(keys.writes, "write");
    for (const [place, writesMax] of [
      [1, 4],
      [2, 8],
    ] as const) {
      writes.mockClear();
      const count = script(`return redis.call('INCR', KEYS[${place}])`, "one", "two");
      expect(client.ask(...times(200).map(() => count))).toEqual(times(200).map((at) => at + 1));
      expect(writes.mock.calls.length).toBeLessThanOrEqual(writesMax);
    }
  });

  test("keep their order among other commands, and fail alone", () => {
    const add = (place: number) =>
      script(
        `return redis.call('INCRBY', KEYS[${place}], 1 + (redis.call('GET', KEYS[${3 - place}]) or 0))`,
        "x",
        "y",
      );
    const both = script("redis.call('INCR', KEYS[1]) redis.call('INCR', KEYS[2])", "x", "y");
    const replies = client.ask(add(1), add(2), both, add(1), "SET y 10", add(1), "GET x", add(1));
    expect(replies.map(codeOf)).toEqual([1, 2, "CROSSSLOT", 4, "OK", 15, "15", 26]);
  });
});
