/** The client's queues: a burst takes longer instead of failing, and a silent node still fails its calls in time. */
import { expect, test } from "bun:test";
import { HutchClient, type HutchClientOptions, type RequestError } from "../../src/client/index.ts";
import { CONCURRENCY_DEFAULT } from "../../src/client/transport/transport.ts";
import { FakeWorld, type Sent, never, problem, reply } from "./fake-world.ts";

const [A, B] = ["http://a:7001", "http://b:7001"];

/** @param answer is called `delayMs` after the request */
function clientOf(
  delayMs: number,
  answer: (sent: Sent) => Response | Promise<Response>,
  options: Partial<HutchClientOptions> = {},
) {
  const flight = { now: 0, most: 0 };
  const world: FakeWorld = new FakeWorld(async (sent) => {
    flight.most = Math.max(flight.most, ++flight.now);
    await new Promise<void>((resolve) => world.platform.alarm(delayMs, resolve));
    flight.now--;
    return answer(sent);
  });
  const client = new HutchClient({
    urls: [A],
    routing: "any",
    ...options,
    platform: world.platform,
  });
  return { world, flight, bucket: client.bucket<string>("demo") };
}

const done = () => reply(204, null, { ETag: '"1"' });
const overloaded = () => problem(503, "overloaded", "safe", { "Retry-After": "1" });

/** The number of calls by their error's code. */
async function outcomes(world: FakeWorld, count: number, call: (key: string) => Promise<unknown>) {
  const calls = Array.from({ length: count }, (_, i) =>
    call(`k${i}`).then(
      () => "ok",
      (error: RequestError) => error.code,
    ),
  );
  const codes = await world.run(Promise.all(calls));
  return Object.fromEntries(
    [...Map.groupBy(codes, String)].map(([code, all]) => [code, all.length]),
  );
}

test.each([{}, { session: true }, { session: "new" }])(
  "a burst that takes longer than the default timeout succeeds, with %j",
  async (options) => {
    const { world, flight, bucket } = clientOf(1000, done, { concurrency: 2, ...options });
    expect(await outcomes(world, 60, (key) => bucket.put(key, "v"))).toEqual({ ok: 60 });
    expect(world.nowMs).toBeGreaterThanOrEqual(30_000);
    expect([flight.most <= 2, world.sent.length, world.pendingAlarms]).toEqual([true, 60, 0]);
  },
);

test("calls are sent in order, with the default limit", async () => {
  const { world, flight, bucket } = clientOf(1, done);
  await outcomes(world, 300, (key) => bucket.put(key, "v"));
  expect(flight.most).toBe(CONCURRENCY_DEFAULT);
  expect(world.sent.map(({ url }) => url)).toEqual(
    Array.from({ length: 300 }, (_, i) => `${A}/v1/kv/demo/k${i}`),
  );
});

test("reads and leases do not wait behind a burst of writes", async () => {
  const { world, bucket } = clientOf(1000, done, { concurrency: 1 });
  const burst = Promise.all(Array.from({ length: 20 }, (_, i) => bucket.put(`k${i}`, "v")));
  const [, lease] = await world.run(Promise.all([bucket.get("k"), bucket.lease("lock")]));
  expect(world.nowMs).toBe(1000);
  await world.run(Promise.all([lease!.release(), burst]));
});

test.each([
  ["never responds", never],
  ["is always overloaded", overloaded],
])("all calls to a node that %s fail within the timeout", async (_, answer) => {
  const { world, bucket } = clientOf(1, answer, { concurrency: 2 });
  expect(await outcomes(world, 100, (key) => bucket.put(key, "v"))).not.toHaveProperty("ok");
  expect(world.nowMs).toBeLessThanOrEqual(10_000);
  // Each call is sent at most once, besides one retry a second for each slot.
  expect(world.sent.length).toBeLessThanOrEqual(100 + 2 * 10);
});

test("uploads wait for slow uploads, but not for a silent node", async () => {
  const upload = (delayMs: number, answer: () => Response | Promise<Response>) => {
    const { world, bucket } = clientOf(delayMs, answer, { concurrency: 8, retries: 0 });
    return { world, codes: outcomes(world, 10, (key) => bucket.upload(key, new Blob(["v"]))) };
  };
  expect(await upload(50_000, done).codes).toEqual({ ok: 10 });
  const silent = upload(1, never);
  expect(await silent.codes).not.toHaveProperty("ok");
  expect(silent.world.nowMs).toBeLessThanOrEqual(120_000);
});

test("the calls that wait for a silent node go to another one", async () => {
  const answer = ({ url }: Sent) => (url.startsWith(A) ? never() : done());
  const { world, bucket } = clientOf(1, answer, { urls: [A, B], concurrency: 2 });
  expect(await outcomes(world, 100, (key) => bucket.put(key, "v"))).toEqual({ ok: 100 });
  expect(world.sent.filter(({ url }) => url.startsWith(`${A}/v1/`))).toHaveLength(2);
});

test("an explicit timeout and a signal end a waiting call, which is then never sent", async () => {
  const { world, bucket } = clientOf(1000, done, { concurrency: 1 });
  const ahead = Promise.all([1, 2, 3].map((i) => bucket.put(`k${i}`, "v")));
  const controller = new AbortController();
  const aborted = bucket.put("aborted", "v", { signal: controller.signal });
  const late = bucket.put("late", "v", { timeoutMs: 1500 });
  const last = bucket.put("last", "v");
  await Bun.sleep(0);
  controller.abort(new Error("enough"));
  await expect(aborted).rejects.toThrow("enough");
  await expect(world.run(late)).rejects.toMatchObject({ code: "overloaded", retry: "safe" });
  expect(world.nowMs).toBe(1500);
  await world.run(Promise.all([ahead, last]));
  expect(world.sent.map(({ url }) => url.split("/").at(-1))).toEqual(["k1", "k2", "k3", "last"]);
});

test("overloaded is retried until the deadline, unless the caller has set the retries", async () => {
  const busyUntil = ({ atMs }: Sent) => (atMs < 7000 ? overloaded() : done());
  const patient = clientOf(1, busyUntil);
  expect(await outcomes(patient.world, 50, (key) => patient.bucket.put(key, "v"))).toEqual({
    ok: 50,
  });
  const once = clientOf(1, busyUntil, { retries: 0 });
  expect(await outcomes(once.world, 5, (key) => once.bucket.put(key, "v"))).toEqual({
    overloaded: 5,
  });
  expect(once.world.sent).toHaveLength(5);
});

test("deletions by prefix wait for jobs that take longer than the timeout", async () => {
  const endsMs: number[] = [];
  const { world, bucket } = clientOf(1, ({ atMs }) => {
    if (endsMs.filter((endMs) => endMs > atMs).length >= 4) return overloaded();
    return reply(202, `{"id":"${endsMs.push(atMs + 25_000)}"}`);
  });
  expect(await outcomes(world, 12, (key) => bucket.deletePrefix(key))).toEqual({ ok: 12 });
});

test("a call without a deadline does not retry for ever", async () => {
  const { world, bucket } = clientOf(1, overloaded, { timeoutMs: 0 });
  expect(await outcomes(world, 1, (key) => bucket.put(key, "v"))).toEqual({ overloaded: 1 });
});
