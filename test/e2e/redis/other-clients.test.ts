/** Clients of other stores as they are installed, on three nodes of which one is killed; only the address is ours. */
// Needs real time.
import { afterAll, beforeAll, expect, test } from "bun:test";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { Ratelimit } from "@upstash/ratelimit";
import { Redis } from "@upstash/redis";
import { createStorage } from "unstorage";
import httpDriver from "unstorage/drivers/http";
import { untilAllUp } from "../../harness/cluster-eyes.ts";
import { ClusterProcess } from "../../harness/node-process.ts";

const directory = mkdtempSync(join(tmpdir(), "hutch-redis-"));
let cluster: ClusterProcess;
let clients: Redis[];
beforeAll(async () => {
  cluster = await ClusterProcess.start(3, directory, {
    args: ["--partitions", "16"],
  });
  await untilAllUp(cluster);
  clients = cluster.urls.map((url) => new Redis({ url: `${url}/redis/app`, token: "local" }));
});
afterAll(async () => {
  await cluster?.stop();
  rmSync(directory, { recursive: true, force: true });
});

const atOnce = <Result>(
  count: number,
  work: (client: Redis, i: number) => Promise<Result>,
): Promise<Result[]> =>
  Promise.all(Array.from({ length: count }, (_, i) => work(clients[i % clients.length]!, i)));

test("@upstash/redis: what one client writes every other reads, of each kind", async () => {
  const [a, b, c] = clients;
  await a.set("user:1", { name: "Ann", tags: ["é"] }, { px: 60_000 });
  expect(await b.get("user:1")).toEqual({ name: "Ann", tags: ["é"] });
  await a.hset("hash", { name: "Ann", visits: 1 });
  expect(await b.hincrby("hash", "visits", 2)).toBe(3);
  expect(await c.hgetall("hash")).toEqual({ name: "Ann", visits: 3 });
  await b.zadd("scores", { score: 2, member: "x" }, { score: 1.5, member: "y" });
  expect(await a.zrange("scores", 0, -1, { withScores: true })).toEqual(["y", 1.5, "x", 2]);
  expect(await c.pipeline().rpush("list", 1, 2).lrange("list", 0, -1).exec()).toEqual([2, [1, 2]]);
  const [cursor, found] = await b.scan(0, { match: "user:*" });
  expect([cursor, found]).toEqual(["0", ["user:1"]]);
  const shown = await fetch(cluster.key(2, "app", "hash"));
  expect(await shown.json()).toEqual({ name: "Ann", visits: "3" });
});

const LIMITERS = {
  fixedWindow: Ratelimit.fixedWindow(10, "30 s"),
  slidingWindow: Ratelimit.slidingWindow(10, "30 s"),
  tokenBucket: Ratelimit.tokenBucket(10, "30 s", 10),
};

/** Of 30 at once through all nodes. */
async function allowed(limiter: keyof typeof LIMITERS, who: string): Promise<number> {
  const options = { limiter: LIMITERS[limiter], prefix: limiter, ephemeralCache: false } as const;
  const limits = clients.map((redis) => new Ratelimit({ redis, ...options }));
  const answers = await atOnce(30, (_, i) => limits[i % 3]!.limit(who));
  return answers.filter(({ success }) => success).length;
}

test.each(Object.keys(LIMITERS))("@upstash/ratelimit: 10 of 30 pass, by %s", async (limiter) => {
  expect(await allowed(limiter, "ann")).toBe(10);
});

test.each(Object.keys(LIMITERS))(
  "@upstash/ratelimit: a reset lifts one limit of %s",
  async (limiter) => {
    const options = { limiter: LIMITERS[limiter], prefix: limiter, ephemeralCache: false } as const;
    const limit = new Ratelimit({ redis: clients[0]!, ...options });
    expect(await allowed(limiter, "bob")).toBeGreaterThanOrEqual(10);
    await limit.resetUsedTokens("bob");
    expect((await limit.getRemaining("bob")).remaining).toBe(10);
  },
);

test("unstorage: its http driver has a whole storage, with expiry, lists and clear", async () => {
  const base = `${cluster.url(0)}/unstorage/cache`;
  const storage = createStorage({ driver: httpDriver({ base }) });
  await storage.setItem("nitro:pages:home", { title: "é" }, { ttl: 60 });
  await storage.setItem("nitro:pages:about", "text");
  await storage.setItemRaw("other", new Uint8Array([1, 255]));
  expect(await storage.getItem("nitro:pages:home")).toEqual({ title: "é" });
  expect(new Uint8Array(await storage.getItemRaw("other"))).toEqual(new Uint8Array([1, 255]));
  expect((await storage.getMeta("nitro:pages:home")).ttl).toBeWithin(50, 61);
  const keys = ["nitro:pages:about", "nitro:pages:home"];
  expect((await storage.getKeys("nitro")).toSorted()).toEqual(keys);
  await fetch(`${base}/nitro/:`, { method: "DELETE" });
  expect(await storage.getKeys()).toEqual(["other"]);
  await storage.clear();
  expect([await storage.getKeys(), await storage.hasItem("other")]).toEqual([[], false]);
});

test("unstorage: what has no type is a string, whichever client wrote it", async () => {
  const storage = createStorage({
    driver: httpDriver({ base: `${cluster.url(0)}/unstorage/app` }),
  });
  await storage.setItem("empty", "");
  await clients[0]!.set("by-redis", "text");
  expect([await storage.getItem("empty"), await storage.getItem("by-redis")]).toEqual(["", "text"]);
});

test("multi-exec with a command that can never run changes nothing", async () => {
  const [client] = clients;
  const answer = await fetch(`${cluster.url(0)}/redis/app/multi-exec`, {
    method: "POST",
    body: JSON.stringify([["SET", "transaction", "1"], ["NOSUCH"]]),
  });
  expect([answer.status, (await answer.json()).error]).toEqual([
    400,
    "EXECABORT Transaction discarded because of previous errors: ERR unknown command 'NOSUCH'",
  ]);
  expect(await client!.get("transaction")).toBeNull();
});

test("a picture on a web page changes nothing", async () => {
  const command = (words) => `${cluster.url(0)}/redis/app/${words}`;
  const headers = { authorization: "Bearer local" };
  expect(await (await fetch(command("set/seen/1"), { headers })).json()).toEqual({ result: "OK" });
  for (const words of ["set/seen/2", "del/seen", "del/seen/x", "flushall", "incr/seen"])
    expect((await fetch(command(words))).status).toBe(403);
  expect(await (await fetch(command("get/seen"))).json()).toEqual({ result: "1" });
});

test("a pipeline does not answer without end", async () => {
  const [client] = clients;
  await client!.set("long", "x".repeat(1024 * 1024));
  const pipeline = client!.pipeline();
  for (let i = 0; i < 80; i++) pipeline.get("long");
  const answers = await pipeline.exec({ keepErrors: true });
  expect(answers.filter(({ error }) => error === undefined)).toHaveLength(64);
  expect(answers.at(-1)!.error).toContain("request less at once");
});

test("while a node is killed counts stay exact, and each key has one creator", async () => {
  // What a client sends at once is one write, and the node that is killed may have all of them.
  expect(await clients[0]!.incr("visits")).toBe(1);
  const counting = atOnce(60, (client) => client.incr("visits").catch(() => undefined));
  const creating = atOnce(60, (client, i) =>
    client.set(`lock:${i % 20}`, i, { nx: true }).catch(() => null),
  );
  await cluster.kill(2);
  const counts = (await counting).filter((count) => count !== undefined);
  expect(new Set(counts).size).toBe(counts.length);
  const winners = (await creating).flatMap((answer, i) => (answer === "OK" ? [i % 20] : []));
  expect(new Set(winners).size).toBe(winners.length);
  clients.pop();
  const acknowledged = 1 + counts.length;
  expect(await clients[0]!.get<number>("visits")).toBeGreaterThanOrEqual(acknowledged);
});
