/** The waits between the writes of one key, in virtual time. `model.test.ts` checks what is stored. */
import { expect, test } from "bun:test";
import { HutchClient, type HutchClientOptions } from "../../src/client/index.ts";
import { sleep } from "../../src/client/platform/platform.ts";
import { CALLBACK_MS_MAX, WriteOrder } from "../../src/client/transport/write-order.ts";
import { FakeWorld, never, reply } from "./fake-world.ts";

function clientOf(delayMs: number, options: Partial<HutchClientOptions> = {}) {
  const pause = (ms: number) => sleep(world.platform, ms, undefined);
  const world: FakeWorld = new FakeWorld(() =>
    pause(delayMs).then(() => reply(200, "0", { ETag: '"1"' })),
  );
  const client = new HutchClient({ urls: ["http://a:7001"], platform: world.platform, ...options });
  const bodies = () => world.sent.map(({ body }) => body).filter(Boolean);
  return { world, pause, bodies, bucket: client.bucket("demo") };
}

const times = <Result>(count: number, call: (i: number) => Result) =>
  Array.from({ length: count }, (_, i) => call(i));

test("a burst on one key outlasts a chosen timeout, in order", async () => {
  const { world, bodies, bucket } = clientOf(300, { timeoutMs: 1000 });
  await world.run(Promise.all(times(15, (i) => bucket.put("k", i))));
  expect([bodies(), world.nowMs, world.pendingAlarms]).toEqual([times(15, String), 4500, 0]);
});

test("the writes behind one that gets no response fail within their timeout", async () => {
  const { world, bucket } = clientOf(Infinity);
  const results = await world.run(Promise.allSettled(times(10, (i) => bucket.put("k", i))));
  expect(results.at(-1)).toMatchObject({ reason: { code: "overloaded", retry: "safe" } });
  expect(world.nowMs).toBeLessThanOrEqual(10_001);
});

test("a write waits for one of its key that waits behind a long burst", async () => {
  const { world, bodies, bucket } = clientOf(2000, { concurrency: 1 });
  await world.run(Promise.all(times(12, (i) => bucket.put(`k${Math.min(i, 10)}`, i))));
  expect(bodies()).toEqual(times(12, String));
});

test("increments run together, between the writes around them", async () => {
  const { world, bucket } = clientOf(100);
  const increments = () => times(3, () => bucket.patch("k", { increment: 1 }));
  await world.run(Promise.all([...increments(), bucket.delete("k"), ...increments()]));
  expect(world.sent.map(({ atMs }) => atMs)).toEqual([0, 0, 0, 100, 200, 200, 200]);
});

test("two updates whose callbacks write each other's key do not deadlock", async () => {
  const { world, pause, bodies, bucket } = clientOf(1);
  const update = (key: string, other: string) =>
    bucket.update(key, async () => (await pause(5), await bucket.put(other, 1), 2));
  await world.run(Promise.all([update("a", "b"), update("b", "a")]));
  expect(bodies()).toEqual(["1", "1", "2", "2"]);
  expect(world.nowMs).toBeLessThan(CALLBACK_MS_MAX + 100);
});

test("a slow callback keeps its place before the writes that were waiting", async () => {
  const { world, pause, bodies, bucket } = clientOf(1, { timeoutMs: 500 });
  const slow = bucket.update("k", () => pause(2 * CALLBACK_MS_MAX).then(() => 1));
  await world.run(Promise.all([slow, bucket.put("k", 2)]));
  expect(bodies()).toEqual(["1", "2"]);
});

test("on Workers, a blocked event loop lets no write pass one that is under way", async () => {
  const { world, pause } = clientOf(0);
  let blockedMs = 0;
  const nowMs = () => world.platform.nowMs() + blockedMs;
  // The heartbeats are overdue after the block, and ring before the next poll but one.
  const alarm = (ms: number, ring: () => void) => world.platform.alarm(ms > 5 ? 4 : ms, ring);
  const order = new WriteOrder({ ...world.platform, nowMs, alarm }, true);
  const ended: string[] = [];
  const write = (name: string, forMs: number) =>
    order.run(["k"], false, async (turn) => {
      await turn.reached(10_000, undefined);
      await pause(forMs);
      ended.push(name);
    });
  const writes = [write("first", 100), write("second", 0)];
  await world.run(pause(9));
  blockedMs = 2000;
  await world.run(Promise.all([...writes, write("third", 0)]));
  expect(ended).toEqual(["first", "second", "third"]);
});

test("on Workers, a write waits for a slow one, and passes one that was dropped with its request", async () => {
  const { world, pause } = clientOf(0);
  let isDropping = true;
  const alarm = (ms: number, ring: () => void) =>
    isDropping ? () => undefined : world.platform.alarm(ms, ring);
  const order = new WriteOrder({ ...world.platform, alarm }, true);
  void order.run(["k"], false, never);
  isDropping = false;
  const write = (forMs: number) =>
    order.run(["k"], false, async (turn) => {
      await turn.reached(10_000, undefined);
      await pause(forMs);
      return Math.floor(world.nowMs / 100);
    });
  expect(await world.run(Promise.all([write(1500), write(0)]))).toEqual([25, 25]);
  expect([order.lines.size, world.pendingAlarms]).toEqual([0, 0]);
});
