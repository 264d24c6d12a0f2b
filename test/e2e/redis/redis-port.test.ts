/** Clients that speak the protocol of Redis, as they are installed, on one node with tokens. */
// Needs real time.
import { RedisClient } from "bun";
import { afterAll, beforeAll, expect, test } from "bun:test";
import { once } from "node:events";
import { createServer } from "node:http";
import { mkdtempSync, readFileSync, rmSync } from "node:fs";
import { connect } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import KeyvRedis from "@keyv/redis";
import { RedisStore } from "connect-redis";
import session from "express-session";
import { Redis } from "ioredis";
import Keyv from "keyv";
import { RedisStore as RateLimitStore } from "rate-limit-redis";
import { createClient } from "redis";
import { NodeProcess, hutch } from "../../harness/node-process.ts";
import { freePort } from "../../harness/free-port.ts";
import { Redis as Upstash } from "@upstash/redis";
import { until } from "../../harness/until.ts";

const directory = mkdtempSync(join(tmpdir(), "hutch-redis-port-"));
const port = freePort();
const passwords: Record<string, string> = {};
let node: NodeProcess;

beforeAll(async () => {
  const tokens = join(directory, "tokens.json");
  for (const [id, role] of [
    ["app", "read,write"],
    ["reader", "read"],
    ["writer", "write"],
  ]) {
    const out = join(directory, id!);
    await hutch(["token", "create", "--id", id!, "--role", role!, "--file", tokens, "--out", out]);
    passwords[id!] = readFileSync(out, "utf8").trim();
  }
  const buckets = ["--redis-port", `${port}`, "--redis-buckets", "app,other"];
  node = await NodeProcess.start(join(directory, "data"), {
    args: ["--auth-tokens", tokens, ...buckets],
  });
});
afterAll(async () => {
  await node?.end("SIGTERM");
  rmSync(directory, { recursive: true, force: true });
});

const urlOf = (who: string, database = 0): string =>
  `redis://:${passwords[who]}@127.0.0.1:${port}/${database}`;

test("ioredis: strings, hashes, scores, a transaction, bytes", async () => {
  const client = new Redis(urlOf("app"));
  expect(await client.set("text", "é", "PX", 60_000)).toBe("OK");
  expect(await client.getBuffer("text")).toEqual(Buffer.from("é"));
  await client.hset("hash", { name: "Ann", visits: 1 });
  expect(await client.hgetall("hash")).toEqual({ name: "Ann", visits: "1" });
  await client.zadd("scores", 1, "x", 2.5, "y");
  expect(await client.zrange("scores", 0, -1, "WITHSCORES")).toEqual(["x", "1", "y", "2.5"]);
  const answers = await client.multi().incr("count").hget("text", "x").get("count").exec();
  expect(answers!.map(([error, value]) => error?.message.slice(0, 9) ?? value)).toEqual([
    1,
    "WRONGTYPE",
    "1",
  ]);
  await client.quit();
});

test("node-redis: maps and scores as it wants them, and a scan with long keys", async () => {
  const client = await createClient({ url: urlOf("app", 1) }).connect();
  const keys = Array.from({ length: 30 }, (_, i) => `a-key-that-is-long:${i}`);
  await client.mSet(keys.map((key) => [key, "1"]));
  const found = [];
  for await (const page of client.scanIterator({ MATCH: "a-key*", COUNT: 7 })) found.push(...page);
  expect(found.toSorted()).toEqual(keys.toSorted());
  await client.zAdd("scores", { score: 1.5, value: "x" });
  expect(await client.zRangeWithScores("scores", 0, -1)).toEqual([{ score: 1.5, value: "x" }]);
  expect(await client.hGetAll("nothing")).toEqual({});
  await client.close();
});

test("Bun.redis: a thousand commands at once are answered in their order", async () => {
  const client = new RedisClient(urlOf("app"));
  const counts = await Promise.all(Array.from({ length: 1000 }, () => client.incr("many")));
  expect(counts).toEqual(Array.from({ length: 1000 }, (_, i) => i + 1));
  client.close();
});

test("ioredis: what a pipeline mixes is answered as if each command had waited", async () => {
  const client = new Redis(urlOf("app"));
  const pipeline = client.pipeline();
  const expected = [];
  for (let i = 1; i <= 300; i++) {
    pipeline.incr("mixed").append("text:mixed", "x").set(`mixed:${i}`, i).get("mixed");
    pipeline.strlen("text:mixed").lpop("mixed").echo("here");
    expected.push(i, i, "OK", `${i}`, i, "WRONGTYPE", "here");
    if (i % 50 !== 0) continue;
    pipeline.mget(`mixed:${i}`, "mixed").rename(`mixed:${i}`, "mixed:last").get("mixed:last");
    expected.push([`${i}`, `${i}`], "OK", `${i}`);
  }
  const answers = await pipeline.exec();
  expect(answers.map(([error, value]) => error?.message.split(" ")[0] ?? value)).toEqual(expected);
  await client.quit();
});

test("a node that is killed has counted all that it has acknowledged, and nothing twice", async () => {
  const [dataDir, redisPort] = [join(directory, "killed"), freePort()];
  const start = () =>
    NodeProcess.start(dataDir, {
      args: ["--redis-port", `${redisPort}`, "--redis-buckets", "app"],
    });
  const url = `redis://127.0.0.1:${redisPort}`;
  let counting = await start();
  let [acknowledged, sent] = [0, 0];
  for (const lifeMs of [500, 1000]) {
    const clients = Array.from({ length: 4 }, () => new RedisClient(url, { autoReconnect: false }));
    const before = acknowledged;
    const ends = until("the node counts", () => acknowledged > before)
      .then(() => Bun.sleep(lifeMs))
      .finally(() => counting.end("SIGKILL"));
    const loads = clients.map(async (client) => {
      for (let isAlive = true; isAlive;) {
        sent += 50;
        const answers = Array.from({ length: 50 }, () => client.incr("count"));
        const heard = await Promise.allSettled(answers);
        for (const { status, value } of heard)
          if (status === "fulfilled") acknowledged = Math.max(acknowledged, value);
        isAlive = heard.every(({ status }) => status === "fulfilled");
      }
      client.close();
    });
    await Promise.all([ends, ...loads]);
    counting = await start();
    const client = new RedisClient(url);
    const count = Number(await client.get("count"));
    client.close();
    expect(acknowledged).toBeGreaterThan(0);
    expect(count).toBeGreaterThanOrEqual(acknowledged);
    expect(count).toBeLessThanOrEqual(sent);
  }
  await counting.end("SIGTERM");
});

test("Express: sessions of connect-redis outlive the process that made them", async () => {
  const client = await createClient({ url: urlOf("app") }).connect();
  const serve = () => {
    const store = new RedisStore({ client });
    const sessions = session({ store, secret: "s", resave: false, saveUninitialized: false });
    return createServer((request, response) =>
      sessions(request, response, () => {
        request.session.visits = (request.session.visits ?? 0) + 1;
        response.end(`${request.session.visits}`);
      }),
    ).listen(0, "127.0.0.1");
  };
  let cookie = "";
  for (const visit of ["1", "2"]) {
    const server = serve();
    await once(server, "listening");
    const answer = await fetch(`http://127.0.0.1:${server.address().port}`, {
      headers: { cookie },
    });
    expect(await answer.text()).toBe(visit);
    cookie ||= answer.headers.get("set-cookie").split(";")[0];
    server.close();
  }
  await client.close();
});

test("Keyv: values with expiry, and a namespace that is cleared alone", async () => {
  const [cache, other] = ["cache", "other"].map(
    (namespace) => new Keyv({ store: new KeyvRedis(urlOf("app")), namespace }),
  );
  await cache.set("a", { n: 1 }, 60_000);
  await other.set("a", "stays");
  expect([await cache.get("a"), await cache.has("b")]).toEqual([{ n: 1 }, false]);
  await cache.clear();
  expect([await cache.get("a"), await other.get("a")]).toEqual([undefined, "stays"]);
  await Promise.all([cache.disconnect(), other.disconnect()]);
});

test("express-rate-limit: its scripts count exactly", async () => {
  const client = new Redis(urlOf("app"));
  const store = new RateLimitStore({ sendCommand: (...words) => client.call(...words) });
  store.init({ windowMs: 60_000 });
  const hits = await Promise.all(Array.from({ length: 40 }, () => store.increment("ann")));
  expect(Math.max(...hits.map(({ totalHits }) => totalHits))).toBe(40);
  await client.quit();
});

test("a client without a token, or with one that may not, changes nothing", async () => {
  const reader = new Redis(urlOf("reader"));
  expect(await reader.get("text")).toBe("é");
  await expect(reader.set("text", "x")).rejects.toThrow("does not have the role write");
  await reader.quit();
  const stranger = new Redis(`redis://127.0.0.1:${port}`, {
    lazyConnect: true,
    retryStrategy: null,
  });
  stranger.on("error", () => undefined);
  await expect(stranger.get("text")).rejects.toThrow(/NOAUTH|closed/);
  stranger.disconnect();
  expect(await answerTo("GET text\r\n")).toBe("-NOAUTH Authentication required.\r\n");
  expect(await answerTo("AUTH nope\r\n")).toStartWith("-WRONGPASS");
});

test("a client that may only write hears nothing of what is there", async () => {
  const writer = new Redis(urlOf("writer"));
  expect(await writer.set("secret", "x")).toBe("OK");
  const script = "return redis.call('GET', KEYS[1])";
  for (const asked of [writer.getset("secret", "y"), writer.eval(script, 1, "secret")])
    await expect(asked).rejects.toThrow("does not have the role read");
  await writer.quit();
});

test("what is no command ends the connection with the reason", async () => {
  expect(await answerTo("*1\r\n:3\r\n")).toBe("-ERR Protocol error: expected '$'\r\n");
  expect(await answerTo("*99999999\r\n")).toStartWith("-ERR Protocol error: invalid multibulk");
});

test("a client that has ended its side hears all answers, and then the end", async () => {
  const socket = connect({ port, host: "127.0.0.1", allowHalfOpen: true });
  socket.end(
    `AUTH ${passwords["app"]}\r\n${"INCR half-closed\r\n".repeat(3000)}PING\r\nGET incomplete`,
  );
  expect((await socket.toArray()).join("")).toEndWith(":3000\r\n+PONG\r\n");
});

/** Of a connection without a client library; what the node says first. */
function answerTo(request: string): Promise<string> {
  return new Promise((resolve) => {
    void Bun.connect({
      hostname: "127.0.0.1",
      port,
      socket: {
        open: (socket) => void socket.write(request),
        data(socket, chunk) {
          resolve(chunk.toString());
          socket.end();
        },
      },
    });
  });
}

test("pub/sub between ioredis, node-redis and the client of Upstash", async () => {
  const heard: unknown[] = [];
  const overHttp = new Upstash({ url: `${node.url}/redis/app`, token: passwords["app"]! });
  const stream = overHttp.psubscribe("room:*");
  stream.on("pmessage", ({ message }) => heard.push(["upstash", message]));
  await new Promise((resolve) => stream.on("psubscribe", resolve));
  const listener = await createClient({ url: urlOf("reader"), RESP: 3 }).connect();
  await listener.subscribe("room:1", (message) => heard.push(["node-redis", message]));
  await expect(listener.publish("room:1", "x")).rejects.toThrow("role write");
  const publisher = new Redis(urlOf("app", 1));
  const text = "two\nlines, é\n\ndata: message,room:1,forged";
  expect(await publisher.publish("room:1", text)).toBe(2);
  expect(await overHttp.publish("room:2", { n: 1 })).toBe(1);
  await until(
    "all have heard",
    async () => heard.length,
    (count) => count >= 3,
  );
  expect(heard).toHaveLength(3);
  expect(heard).toEqual(
    expect.arrayContaining([
      ["upstash", text],
      ["node-redis", text],
      ["upstash", { n: 1 }],
    ]),
  );
  listener.destroy();
  await stream.unsubscribe();
  await until(
    "closed connections have unsubscribed",
    () => publisher.publish("room:1", "x"),
    (count) => count === 0,
  );
  await publisher.quit();
});
