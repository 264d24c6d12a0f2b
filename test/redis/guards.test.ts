/** Rights, rate limit, memory guard, audit log, metrics, databases and long keys, on the port and over HTTP. */
import { createHash } from "node:crypto";
import { beforeEach, describe, expect, spyOn, test } from "bun:test";
import { utf8 } from "../../src/base/bytes.ts";
import { Access } from "../../src/http/gate/access.ts";
import { TokenTable } from "../../src/http/tokens/token-table.ts";
import type { LogFields } from "../../src/ports/logger.ts";
import { SimCluster, type SimClusterOptions } from "../../src/simulator/cluster.ts";
import { bearer, entry, tokenOf } from "../attacks/closed-node.ts";
import { encoded } from "../support/resp-text.ts";
import { type Parsed, SimRedis } from "../support/sim-redis.ts";

const MIB = 1024 * 1024;
const digest = (text: string): Uint8Array => createHash("sha256").update(text).digest();
const times = <Item>(count: number, make: (at: number) => Item): Item[] =>
  Array.from({ length: count }, (_, at) => make(at));
const refusal = (text: string) =>
  expect.objectContaining({ message: expect.stringContaining(text) });
const errorCount = (replies: Parsed[]) => replies.filter((reply) => reply instanceof Error).length;

const TOKENS = [
  entry("admin", ["admin"]),
  entry("app", ["read", "write"], { scopes: [{ bucket: "app" }] }),
  entry("elsewhere", ["read", "write"], { scopes: [{ bucket: "other" }] }),
  entry("reader", ["read"]),
  entry("metrics", ["metrics"]),
  entry("slow", ["read", "write"], { requestsPerSecond: 20 }),
];

/** Nodes with tokens, whose memory guard has `freeBytes` to give. */
function site(flags: SimClusterOptions["flags"] = {}, nodes = 1) {
  const audited: LogFields[] = [];
  const logged: LogFields[] = [];
  const stalls: LogFields[] = [];
  const memory = {
    isOver: false,
    freeBytes: Infinity,
    hasRoomFor: (bytes: number) => bytes <= memory.freeBytes,
  };
  const accesses: Access[] = [];
  const ports: SimClusterOptions["ports"] = ({ clock, logger }) => {
    const access = new Access(new TokenTable(TOKENS), digest, clock);
    accesses.push(access);
    spyOn(logger, "warn").mockImplementation((event, fields) => {
      if (event === "command_refused") logged.push(fields!);
      if (event === "redis_pipeline_stalled") stalls.push(fields!);
    });
    return { access, memory, auditSink: (_, fields) => void audited.push(fields) };
  };
  const cluster = new SimCluster("guards", { nodes, flags, ports });
  // `form` asks the nodes without a token.
  for (const index of cluster.present) cluster.start(index);
  cluster.world.run(15_000);
  const clientOf = (id: string) => {
    const client = new SimRedis(cluster, 0);
    expect(client.ask(["AUTH", tokenOf(id)])).toEqual(["OK"]);
    return client;
  };
  const http = (id: string, path: string, body?: unknown) => {
    const text = typeof body === "string" ? body : JSON.stringify(body);
    const init = body === undefined ? {} : { method: "POST", body: text };
    return cluster.request(0, path, { ...init, headers: bearer(id) });
  };
  const metric = (series: string) => {
    const lines = http("metrics", "/metrics").text.split("\n");
    return Number(
      lines
        .find((line) => line.startsWith(`${series} `))!
        .split(" ")
        .at(-1),
    );
  };
  const revokeAll = () => accesses[0]!.replace(new TokenTable([]));
  return { cluster, audited, logged, stalls, memory, clientOf, http, metric, revokeAll };
}

test("INFO has the keys of the databases that the token may read, and CONFIG GET their number", () => {
  const { cluster, clientOf } = site({ redisBuckets: "app,empty,other" }, 3);
  const admin = clientOf("admin");
  admin.ask("MSET a 1 b 2", "SELECT 2", "SET c 3");
  cluster.world.run(100);
  const [app, other] = ["db0:keys=2", "db2:keys=1"].map(
    (text) => `${text},expires=0,avg_ttl=0\r\n`,
  );
  const all = `# Keyspace\r\n${app}${other}`;
  expect(admin.ask("INFO")[0]).toEndWith(`role:master\r\n${all}`);
  expect(admin.ask("INFO keyspace", "INFO Persistence")).toEqual([
    all,
    "# Persistence\r\nloading:0\r\n",
  ]);
  expect(admin.ask("MULTI", "INFO keyspace", "EXEC").at(-1)).toEqual([all]);
  expect(clientOf("app").ask("INFO keyspace")).toEqual([`# Keyspace\r\n${app}`]);
  expect(admin.ask("CONFIG GET databases", "CONFIG GET * save")).toEqual([
    ["databases", "3"],
    ["databases", "3", "save", ""],
  ]);

  cluster.world.run(5000);
  cluster.world.network.partition([cluster.names[0]!], [cluster.names[2]!]);
  const startMs = cluster.nowMs;
  expect(admin.ask("INFO")[0]).toEndWith(all);
  expect(cluster.nowMs - startMs).toBeLessThan(60);
});

test("the expiry of hash fields is refused with the alternative, and changes nothing", () => {
  const admin = site().clientOf("admin");
  admin.ask("HSET cart tea 1");
  for (const command of ["HEXPIRE cart 9", "HPEXPIRE cart 9", "HTTL cart", "HGETEX cart EX 9"])
    expect(String(admin.ask(`${command} FIELDS 1 tea`)[0])).toContain("use EXPIRE, or a key");
  expect(admin.ask("HGET cart tea", "TTL cart")).toEqual(["1", -1]);
});

describe("rights", () => {
  test("scripts need read in the bucket, and SCRIPT FLUSH needs write, at both doors", () => {
    const { clientOf, http } = site();
    const [hash] = clientOf("app").ask(["SCRIPT", "LOAD", "return 1"]) as [string];
    const scripts = [
      ["EVAL", "return 1", "0"],
      ["eval_ro", "return 1", "0"],
      ["EVALSHA", hash, "0"],
      ["SCRIPT", "LOAD", "return 2"],
      ["SCRIPT", "FLUSH"],
    ];
    for (const id of ["metrics", "elsewhere"]) {
      expect(errorCount(clientOf(id).ask(...scripts))).toBe(scripts.length);
      for (const words of scripts) {
        expect(clientOf(id).ask("MULTI", words, "EXEC")).toEqual([
          "OK",
          refusal("NOPERM"),
          refusal("EXECABORT"),
        ]);
        expect(http(id, "/redis/app", words).status).toBe(403);
      }
    }
    expect(http("reader", "/redis/app", ["script", "flush"]).status).toBe(403);
    expect(clientOf("reader").ask("SCRIPT FLUSH", `EVALSHA ${hash} 0`)).toEqual([
      refusal("role write"),
      1,
    ]);
    expect(clientOf("app").ask("SCRIPT FLUSH")).toEqual(["OK"]);
  });

  test("a revoked token can do nothing, and its open transaction does not run", () => {
    const { clientOf, revokeAll } = site();
    const [client, inTransaction] = [clientOf("app"), clientOf("app")];
    inTransaction.ask("HELLO 2", "MULTI", "PING");
    revokeAll();
    const commands = ["PING", "INFO", "SCRIPT FLUSH", "SUBSCRIBE a", "PUBLISH a b", "GET a"];
    expect(client.ask(...commands)).toEqual(commands.map(() => refusal("NOAUTH")));
    expect(inTransaction.ask("EXEC")).toEqual([refusal("NOAUTH")]);
  });

  test("refusals are audited without keys and tokens, at both doors", () => {
    const { cluster, clientOf, http, audited } = site();
    new SimRedis(cluster, 0).ask("AUTH secret", "GET secret");
    clientOf("reader").ask("SET secret 1");
    clientOf("app").ask("SELECT 1");
    http("reader", "/redis/app/pipeline", [["DEL", "secret"]]);
    expect(audited.map(({ code, who, route }) => `${code} ${who} ${route}`)).toEqual([
      "unauthenticated anybody redis AUTH",
      "unauthenticated anybody redis GET",
      "forbidden reader redis SET",
      "forbidden app redis SELECT",
      "forbidden reader redis DEL",
    ]);
    expect(JSON.stringify(audited)).not.toContain("secret");
  });
});

describe("the rate limit", () => {
  const { cluster, clientOf, http } = site();
  const slow = clientOf("slow");
  const incrs = (key: string, count: number) => times(count, () => ["INCR", key]);
  beforeEach(() => void cluster.world.run(2000));

  test("counts each command once, however many keys it has", () => {
    const mget = ["MGET", ...times(30, (at) => `key${at}`)];
    const replies = slow.ask(mget, ...incrs("n", 19), "PUBLISH a b");
    expect(replies).toEqual([
      times(30, () => null),
      ...times(19, (at) => at + 1),
      refusal("that often"),
    ]);
  });

  test("counts each command of a pipeline over HTTP, and refuses a transaction as a whole", () => {
    const answers = JSON.parse(http("slow", "/redis/app/pipeline", incrs("p", 25)).text);
    expect(answers.filter((answer: object) => "error" in answer)).toHaveLength(5);
    cluster.world.run(2000);
    expect(http("slow", "/redis/app/multi-exec", incrs("t", 25)).status).toBe(429);
    expect(clientOf("app").ask("MGET p t")).toEqual([["20", null]]);
  });

  test("never lets a part of a transaction run", () => {
    expect(slow.ask("MULTI", ...incrs("m", 25), "EXEC").at(-1)).toEqual(refusal("EXECABORT"));
    expect(slow.ask("WATCH m")).toEqual([refusal("that often")]);
    cluster.world.run(2000);
    expect(slow.ask("MULTI", "INCR m", "EXEC", "GET m").slice(2)).toEqual([
      refusal("EXECABORT"),
      null,
    ]);
  });
});

test("commands are in the series that alerts and dashboards read, at both doors", () => {
  const { cluster, clientOf, http, metric } = site();
  const { buckets } = cluster.clusterOf(0).clients;
  cluster.world.runUntil(buckets.set("app", "patch", { strong: false }));
  const client = clientOf("app");
  const count = (operation: string, outcome: string) =>
    metric(`hutch_http_kv_seconds_count{operation="${operation}",outcome="${outcome}"}`);
  client.ask("SET a x", "GET a", "LPOP a", "DEL a", "PING");
  http("app", "/redis/app", ["GET", "a"]);
  expect([count("write", "ok"), count("read", "ok"), count("delete", "ok")]).toEqual([1, 2, 1]);
  expect(count("write", "refused")).toBe(1);
  expect(metric('hutch_http_kv_seconds_sum{operation="write",outcome="ok"}')).toBeGreaterThan(0);
  expect(metric('hutch_redis_commands_total{outcome="ok"}')).toBe(6);
  cluster.machines[0]!.disk.faults.quotaBytes = 1;
  client.ask("SET a x");
  client.ask("MULTI", "INCR n", "EXEC");
  expect(count("write", "failed")).toBe(2);
  expect(metric('hutch_http_problems_total{code="disk-full"}')).toBe(2);
  expect(metric("hutch_redis_clients")).toBe(1);
  client.connection.closed();
  expect(metric("hutch_redis_clients")).toBe(0);
});

test("a write that is refused for a clock jump is counted as clock-skew", () => {
  const { cluster, clientOf, metric } = site();
  const client = clientOf("app");
  client.ask("SET a 1");
  cluster.machines[0]!.clock.step(48 * 3_600_000);
  expect(errorCount(client.ask("SET a 2"))).toBe(1);
  expect(metric('hutch_http_problems_total{code="clock-skew"}')).toBe(1);
});

describe("memory", () => {
  const { cluster, clientOf, http, memory } = site();
  const client = clientOf("app");
  const value = "v".repeat(MIB);
  const keys = times(20, (at) => `text:${at}`);
  for (const key of keys) client.ask(["SET", key, value]);
  beforeEach(() => void Object.assign(memory, { isOver: false, freeBytes: Infinity }));

  test("without room, large values are refused and small ones and EXISTS are served", () => {
    memory.freeBytes = 0;
    const large = [
      ["GET", keys[0]!],
      ["MGET", ...keys],
      ["SET", "new", value],
    ];
    expect(client.ask(...large)).toEqual(large.map(() => refusal("no memory left")));
    for (const words of large.slice(0, 2))
      expect(http("app", "/redis/app", words).status).toBe(503);
    expect(http("app", "/redis/app", large[2]).status).toBe(503);
    expect(client.ask(["EXISTS", "new", ...keys], "SET small 1")).toEqual([20, "OK"]);
  });

  test("a response without room is safe to retry only if its commands have only read", () => {
    const { cluster, memory, clientOf } = site();
    clientOf("admin").ask(["SET", "v", "v".repeat(60_000)], ["SET", "w", "\x01".repeat(60_000)]);
    memory.freeBytes = 100_000;
    const reads = times(4, () => ["GET", "v"]);
    const problemOf = (path: string, commands: unknown) => {
      const body = JSON.stringify(commands);
      const headers = { ...bearer("admin"), "Content-Length": `${body.length}` };
      const { status, text } = cluster.request(0, `/redis/app${path}`, {
        method: "POST",
        headers,
        body,
      });
      expect(text).toContain("commands that have run");
      const { retry, error } = JSON.parse(text);
      return [status, retry, error.split(" ")[0]];
    };
    const unknown = [504, "safe-with-idempotency-key", "INDETERMINATE"];
    for (const path of ["/pipeline", "/multi-exec"]) {
      expect(problemOf(path, reads)).toEqual([503, "safe", "UNAVAILABLE"]);
      expect(problemOf(path, [["INCR", "n"], ...reads])).toEqual(unknown);
    }
    expect(problemOf("", ["GETDEL", "w"])).toEqual(unknown);
    expect(clientOf("admin").ask("GET n", "EXISTS w")).toEqual(["2", 0]);
  });

  test("near the limit, writes are refused and deletions are not", () => {
    memory.isOver = true;
    expect(client.ask("SET other 1", "DEL other")).toEqual([refusal("near its memory limit"), 0]);
    const [, , refused] = clientOf("app").ask("MULTI", "DEL other", "EXEC");
    expect(refused).toEqual(refusal("UNAVAILABLE"));
  });

  test("the transactions of all connections share the room, and give it back", () => {
    memory.freeBytes = 16 * MIB;
    const sets = times(2, (at) => ["SET", `queued:${at}`, value]);
    const holder = clientOf("app");
    expect(errorCount(holder.ask("MULTI", ...sets))).toBe(0);
    expect(client.ask("MULTI", ...sets, "EXEC", "EXISTS queued:0").slice(-2)).toEqual([
      refusal("EXECABORT"),
      0,
    ]);
    holder.connection.closed();
    for (const _ of times(3, String))
      expect(client.ask("MULTI", ...sets, "EXEC").at(-1)).toEqual(["OK", "OK"]);
  });

  test("a command without room is dropped while it arrives, and the next one is understood", () => {
    memory.freeBytes = MIB;
    const other = clientOf("app");
    const bytes = utf8(
      `*5\r\n$4\r\nMSET\r\n${`$1\r\nd\r\n$${MIB}\r\n${value}\r\n`.repeat(2)}EXISTS d\r\n`,
    );
    for (let at = 0; at < bytes.length; at += 100_001) {
      other.connection.receive(bytes.slice(at, at + 100_001));
      cluster.world.run(5);
      // The second half would fit, had the first been kept.
      if (at > MIB) memory.freeBytes = Infinity;
    }
    expect(other.messages).toEqual([refusal("no memory left"), 0]);
  });

  test("a command stops reading at its limit, and changes nothing", () => {
    const script = ["EVAL", "return redis.call('SET', KEYS[1], 1)", "21", "result", ...keys];
    expect(client.ask(script, "EXISTS result")).toEqual([refusal("16777216 bytes of values"), 0]);
  });

  test("a long reply leaves in pieces, and arrives whole at both doors", () => {
    const write = spyOn(client.outlet, "write");
    const some = keys.slice(0, 4);
    expect(client.ask(["MGET", ...some, "none"])).toEqual([[...some.map(() => value), null]]);
    expect(Math.max(...write.mock.calls.map(([, length]) => length))).toBeLessThan(2 * MIB);
    const { text } = http("app", "/redis/app/pipeline", [["MGET", ...some], ["NOSUCH"]]);
    expect(JSON.parse(text)).toEqual([
      { result: some.map(() => value) },
      { error: expect.any(String) },
    ]);
  });
});

test.each([
  [Infinity, 64, "backlog"],
  [8 * MIB, 4, "memory-limit"],
])("with %d bytes free, %d MiB of a pipeline are read before its replies", (free, mib, limit) => {
  const { cluster, clientOf, memory, stalls } = site();
  const client = clientOf("app");
  let isPaused = false;
  Object.assign(client.outlet, {
    pause: () => (isPaused = true),
    resume: () => (isPaused = false),
  });
  [client.outlet.isFull, memory.freeBytes] = [true, free];
  const chunk = utf8(encoded(["EXISTS", "a", "k".repeat(MIB / 4)]) + encoded("INCR n"));
  let count = 0;
  for (; !isPaused && count < 300; count++) {
    client.connection.receive(chunk.slice());
    cluster.world.run(1);
  }
  expect([count, stalls]).toEqual([4 * mib, [expect.objectContaining({ limit })]]);
  [client.outlet.isFull, memory.freeBytes] = [false, Infinity];
  client.connection.drained();
  expect(client.ask("PING")).toHaveLength(1);
  cluster.world.run(5000);
  expect([client.messages.slice(-2), isPaused]).toEqual([[count, "PONG"], false]);
});

test("pipelines whose replies are not read leave memory for the writes of others", () => {
  const { cluster, clientOf, memory } = site();
  Object.assign(memory, { limitBytes: 32 * MIB, freeBytes: 12 * MIB });
  const chunk = utf8(encoded(["GET", "k".repeat(MIB / 8)]));
  for (const client of [clientOf("reader"), clientOf("reader")]) {
    let isPaused = false;
    Object.assign(client.outlet, { isFull: true, resume: () => (isPaused = false) });
    client.outlet.pause = () => void (isPaused = true);
    for (let count = 0; !isPaused && count < 100; count++) {
      client.connection.receive(chunk.slice());
      cluster.world.run(1);
    }
    expect(isPaused).toBe(true);
  }
  const value = "v".repeat(MIB / 8);
  expect(clientOf("app").ask(["SET", "a", value])).toEqual(["OK"]);
  const headers = { ...bearer("app"), "Content-Length": `${value.length}` };
  expect(cluster.request(0, "/v1/kv/app/b", { method: "PUT", headers, body: value }).status).toBe(
    204,
  );
});

describe("databases", () => {
  test("there are sixteen by default; FLUSHDB empties one, and FLUSHALL all", () => {
    const { clientOf, http } = site({ redisMultiKey: "split" });
    const client = clientOf("admin");
    const inEach = (command: string) => [0, 1, 15].flatMap((at) => [`SELECT ${at}`, command]);
    const sizes = () => client.ask(...inEach("DBSIZE")).filter((reply) => reply !== "OK");
    client.ask(...inEach("SET a 1"), "SELECT 1", "FLUSHDB");
    expect(sizes()).toEqual([1, 0, 1]);
    expect(http("admin", "/v1/kv/app.db15/a").text).toBe("1");
    for (const flush of [["FLUSHALL"], ["MULTI", "FLUSHALL ASYNC", "EXEC"]]) {
      client.ask(...inEach("SET a 1"), ...flush, "SELECT 1", "SET after 1");
      expect(sizes()).toEqual([0, 1, 0]);
    }
  });

  test("a token for one bucket empties only that one with FLUSHALL, and is told why it has no other", () => {
    const { clientOf } = site({ redisMultiKey: "split" });
    const [client, admin] = [clientOf("app"), clientOf("admin")];
    admin.ask("SELECT 1", "SET a other");
    expect(client.ask("SET a 1", "FLUSHALL", "GET a")).toEqual(["OK", "OK", null]);
    expect(client.ask("SET a 1", "MULTI", "FLUSHALL", "EXEC", "GET a").slice(3)).toEqual([
      ["OK"],
      null,
    ]);
    expect(client.ask("SELECT 1")).toEqual([refusal("app.db1")]);
    for (const id of ["reader", "elsewhere"])
      expect(clientOf(id).ask("FLUSHALL")).toEqual([refusal("NOPERM")]);
    expect(admin.ask("GET a")).toEqual(["other"]);
  });

  test("after a refused SELECT no key is used until one succeeds", () => {
    const client = site({ redisBuckets: "app" }).clientOf("admin");
    const commands = ["SET a 2", "GET a", "FLUSHDB", "FLUSHALL", "KEYS *", "DEL a b"];
    expect(client.ask("SET a 1", "SELECT 1")).toEqual(["OK", refusal("out of range")]);
    expect(client.ask(...commands)).toEqual(commands.map(() => refusal("last SELECT")));
    expect(client.ask("MULTI", "SET a 3", "INCR a", "EXEC")[1]).toEqual(refusal("last SELECT"));
    expect(client.ask("PING", "SELECT 0", "GET a")).toEqual(["PONG", "OK", "1"]);
  });
});

describe("long keys", () => {
  const key = "k".repeat(1024);

  test("a key of 1,024 bytes is read, listed, exported, imported and restored through REST", () => {
    const { cluster, clientOf, http } = site({}, 3);
    expect(clientOf("app").ask(`SET ${key} 1`, `INCR ${key}`, "KEYS *")).toEqual(["OK", 2, [key]]);
    expect(http("app", "/redis/app", ["INCR", key]).text).toContain("3");
    expect(http("app", `/v1/kv/app/${key}`).text).toBe("3");
    expect(http("app", "/v1/kv/app").text).toContain(key);
    const backup = http("admin", `/v1/backup/app?key=${key}`).text;
    const nowMs = Math.floor(cluster.machines[0]!.clock.wallMs());
    expect(
      http("admin", `/v1/restore/restored?from=${nowMs - 1}&until=${nowMs}`, backup).status,
    ).toBe(200);
    expect(http("admin", `/v1/kv/restored/${key}`).text).toBe("3");
    const exported = http("admin", "/v1/export/app").text;
    expect(JSON.parse(http("admin", "/v1/import/copy", exported).text)).toMatchObject({
      failed: 0,
    });
    expect(http("admin", `/v1/kv/copy/${key}`).text).toBe("3");
  });

  test("key-bytes-max holds for commands where it is set, and the first refusal of a kind is logged", () => {
    const { clientOf, logged } = site({ keyBytesMax: "300" });
    const replies = clientOf("app").ask(
      `SET ${key} 1`,
      `SET ${key.slice(500)} 1`,
      "BLPOP a 0",
      "BLPOP b 0",
      "GET",
    );
    expect(errorCount(replies)).toBe(5);
    expect(logged.map(({ command }) => command).toSorted()).toEqual(["BLPOP", "SET"]);
    expect(JSON.stringify(logged)).toContain("it has 1024 bytes, want 1 to 300");
  });
});
