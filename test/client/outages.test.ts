/** A node that restarts or stays down, and a load balancer with a node that hangs, in virtual time. */
import { expect, test } from "bun:test";
import { HutchClient } from "../../src/client/index.ts";
import { type Answer, FakeWorld, never, problem, refuse, reply } from "./fake-world.ts";

const ok = () => reply(200, "1");

function setUp(failing: Answer, untilMs: number) {
  const world = new FakeWorld((sent, count) =>
    world.nowMs < untilMs ? failing(sent, count) : ok(),
  );
  const clientOf = (options = {}) =>
    new HutchClient({ urls: ["http://a:7001"], platform: world.platform, ...options });
  /** Returns the call's error code or "ok", and its duration in whole seconds. */
  const outcomeOf = async (call: Promise<unknown>) => {
    const startMs = world.nowMs;
    const code = await world.run(call).then(
      () => "ok",
      (error) => error.code,
    );
    return [code, Math.floor((world.nowMs - startMs) / 1000)];
  };
  return { world, clientOf, outcomeOf };
}

test.each([
  ["refuses connections", refuse],
  ["is shutting down", () => problem(503, "shutting-down", "safe")],
  ["lacks its replicas", () => problem(503, "unavailable", "safe")],
])("reads and writes wait for a node that %s for 2.8 s", async (_, failing) => {
  const { clientOf, outcomeOf } = setUp(failing, 2800);
  const bucket = clientOf().bucket("b");
  const calls = Array.from({ length: 30 }, (_, key) => [bucket.get("k"), bucket.put(`${key}`, 1)]);
  expect(await outcomeOf(Promise.all(calls.flat()))).toEqual(["ok", 2]);
});

test.each([
  [6000, ["ok", 1]],
  [Infinity, ["unavailable", 3]],
])("a dead node does not end the wait for a failover that takes %p ms", async (untilMs, wanted) => {
  const failingOver: Answer = ({ url, atMs }) => {
    if (url.startsWith("http://a:")) return refuse();
    return atMs < untilMs ? problem(503, "unavailable", "safe") : ok();
  };
  const { world, clientOf, outcomeOf } = setUp(failingOver, Infinity);
  const client = clientOf({ urls: ["http://a:7001", "http://b:7001", "http://c:7001"] });
  const early = client.bucket("b").get("k", { timeoutMs: 500 });
  expect(await outcomeOf(early)).toEqual(["unavailable", 0]);
  world.nowMs = 4800;
  expect(await outcomeOf(client.bucket("b").get("k"))).toEqual(wanted);
});

test("in an old outage every client of the process fails at once, and a later outage is young again", async () => {
  let isDown = true;
  const { world, clientOf, outcomeOf } = setUp(() => (isDown ? refuse() : ok()), Infinity);
  const get = () => outcomeOf(clientOf().bucket("b").get("k"));
  expect([await get(), await get()]).toEqual([
    ["node-unreachable", 4],
    ["node-unreachable", 0],
  ]);
  world.nowMs += 61_000;
  expect(await get()).toEqual(["node-unreachable", 4]);
  isDown = false;
  expect(await get()).toEqual(["ok", 0]);
  isDown = true;
  expect(await get()).toEqual(["node-unreachable", 4]);
});

test("while the replicas stay unavailable, retries are a small part of the load", async () => {
  const { world, clientOf, outcomeOf } = setUp(() => problem(503, "unavailable", "safe"), Infinity);
  const bucket = clientOf().bucket("b");
  await outcomeOf(bucket.get("k"));
  const before = world.sent.length;
  world.randomNext = 0;
  for (let count = 0; count < 200; count++) await outcomeOf(bucket.get("k"));
  expect(world.sent.length - before).toBeLessThanOrEqual(200 + 11 + 200 / 5);
});

test("a timeout and explicit retries end the wait, and a write that was never sent says so", async () => {
  const { world, clientOf, outcomeOf } = setUp(refuse, 2800);
  expect(await outcomeOf(clientOf({ retries: 2 }).bucket("b").get("k"))).toEqual([
    "node-unreachable",
    0,
  ]);
  expect(world.sent).toHaveLength(3);
  const put = clientOf().bucket("b").put("k", 1, { timeoutMs: 1500 });
  expect(await world.run(put).catch((error) => error.retry)).toBe("safe");
  expect(world.nowMs).toBeLessThan(2000);
});

test("ensure waits until its deadline", async () => {
  const late = setUp(refuse, 8000);
  expect(await late.outcomeOf(late.clientOf().ensure({ b: {} }))).toEqual(["ok", 8]);
  const dead = setUp(refuse, Infinity);
  expect(await dead.outcomeOf(dead.clientOf().ensure({ b: {} }))).toEqual(["node-unreachable", 9]);
});

test("behind a load balancer with a node that hangs, reads are hedged at the same address, and writes are not", async () => {
  const balanced: Answer = (_, count) =>
    count % 3 ? reply(200, "1", { "X-Node": `n${count % 3}` }) : never();
  const { world, clientOf, outcomeOf } = setUp(balanced, Infinity);
  const bucket = clientOf().bucket("b");
  for (let count = 0; count < 2; count++) await bucket.get("k");
  const reads = Promise.all(Array.from({ length: 90 }, () => bucket.get("k")));
  expect((await outcomeOf(reads))[0]).toBe("ok");
  expect(world.sent.filter(({ atMs }) => atMs === 250)).toHaveLength(30);
  const hung = setUp(never, 1000);
  expect(await hung.outcomeOf(hung.clientOf().bucket("b").put("k", 1))).toEqual(["ok", 5]);
});
