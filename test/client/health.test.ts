/** Probes, hedged reads and early retries, in virtual time. */
import { expect, test } from "bun:test";
import { SLOW_MS_MIN } from "../../src/client/transport/attempts.ts";
import { HutchClient, type HutchClientOptions } from "../../src/client/index.ts";
import { NodePool } from "../../src/client/transport/node-pool.ts";
import { sleep } from "../../src/client/platform/platform.ts";
import { FakeWorld, never, reply } from "./fake-world.ts";

const [A, B] = ["http://a:7001", "http://b:7001"];

/** Calls go to A and B in turn. */
function twoNodes(options: Partial<HutchClientOptions> = {}) {
  const nodes = { isHanging: false, delayMs: 0, acks: "durable=2" };
  const world: FakeWorld = new FakeWorld(async ({ url }) => {
    if (nodes.isHanging && url.startsWith(A)) return never();
    if (nodes.delayMs > 0 && url.includes("/v1/"))
      await sleep(world.platform, nodes.delayMs, undefined);
    return reply(200, '{"keys":[]}', { "X-Acks": nodes.acks });
  });
  world.randomNext = 0;
  const client = new HutchClient({
    urls: [A, B],
    routing: "any",
    platform: world.platform,
    ...options,
  });
  const timeOf = async (call: Promise<unknown>) => {
    const startMs = world.nowMs;
    await world.run(call);
    return world.nowMs - startMs;
  };
  const count = (start: string) => world.sent.filter(({ url }) => url.startsWith(start)).length;
  return { world, nodes, timeOf, count, bucket: client.bucket("demo") };
}

test("a node that hangs delays one read, and gets no call until a probe succeeds", async () => {
  const { world, nodes, timeOf, count, bucket } = twoNodes();
  const callFor = async (seconds: number) => {
    for (let i = 0; i < seconds; i++) {
      expect(await timeOf(i % 3 ? bucket.get("k") : bucket.put("k", 1))).toBe(0);
      await world.run(sleep(world.platform, 1000, undefined));
    }
  };
  nodes.isHanging = true;
  expect(await timeOf(bucket.get("k"))).toBe(SLOW_MS_MIN);
  await callFor(60);
  expect(count(`${A}/v1`)).toBe(1);
  expect(count(`${A}/readyz`)).toBeWithin(5, 12);
  nodes.isHanging = false;
  await callFor(14);
  expect(count(`${A}/v1`)).toBeGreaterThan(1);
});

type Demo = ReturnType<typeof twoNodes>["bucket"];

test.each<[string, number, (bucket: Demo) => Promise<unknown>, string?]>([
  ["a listing", 500, (bucket) => bucket.list()],
  ["a put", 1000, (bucket) => bucket.put("k", 1)],
  [
    "a strong increment",
    1000,
    (bucket) => bucket.patch("k", { increment: 1 }, { consistency: "STRONG" }),
  ],
  ["an increment", 5000, (bucket) => bucket.patch("k", { increment: 1 })],
  ["a conditional put", 5000, (bucket) => bucket.put("k", 1, { ifNoneMatch: "*" })],
  ["a put to a cache", 5000, (bucket) => bucket.put("k", 1), "durable=0"],
])("%s leaves a node that hangs after %d ms", async (_, ms, call, acks = "durable=2") => {
  const { nodes, timeOf, bucket } = twoNodes();
  nodes.acks = acks;
  await Promise.all([bucket.put("a", 1), bucket.put("b", 1)]);
  nodes.isHanging = true;
  expect(await timeOf(call(bucket))).toBeCloseTo(ms);
});

test("a slow listing or write on a node that responds to its probes is sent once", async () => {
  const { nodes, timeOf, count, bucket } = twoNodes();
  await bucket.put("k", 1);
  nodes.delayMs = 4500;
  await timeOf(Promise.all([bucket.list(), bucket.put("k", 1)]));
  expect(count(`${A}/v1`) + count(`${B}/v1`)).toBe(3);
});

test("a long round trip becomes the usual one, and is then not hedged", async () => {
  const { world, nodes, timeOf, bucket } = twoNodes();
  nodes.delayMs = 400;
  for (let i = 0; i < 10; i++) await timeOf(bucket.get("k"));
  const before = world.sent.length;
  for (let i = 0; i < 10; i++) await timeOf(bucket.get("k"));
  expect(world.sent.length - before).toBe(10);
});

test("a client without retries sends no hedge", async () => {
  const { nodes, timeOf, count, bucket } = twoNodes({ retries: 0 });
  nodes.isHanging = true;
  await expect(timeOf(bucket.get("k"))).rejects.toMatchObject({ code: "read-timeout" });
  expect(count(B)).toBe(0);
});

test("a blocked event loop causes no hedge, no probe and no timeout", async () => {
  const { world, nodes, bucket } = twoNodes({ timeoutMs: 2000, concurrency: 1 });
  nodes.delayMs = 11_010;
  const calls = Promise.all([1, 2, 3, 4].map((i) => bucket.get(`k${i}`)));
  await Bun.sleep(0);
  [nodes.delayMs, world.nowMs] = [0, 11_000];
  await world.run(calls);
  expect(world.sent).toHaveLength(4);
});

test("without probes, a single call tries a node that is down", () => {
  const pool = new NodePool([A, B], "spread");
  const urlsAt = (nowMs: number) => [1, 2, 3, 4].map(() => pool.pick([], [], nowMs).url);
  pool.pick([], [], 0).health.failed(0);
  expect([urlsAt(999), urlsAt(1000)]).toEqual([
    [B, B, B, B],
    [B, A, B, B],
  ]);
});
