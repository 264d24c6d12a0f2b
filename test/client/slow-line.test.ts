/** On a slow line, a call takes longer instead of failing. A call that nothing moves for still fails in time. */
import { expect, test } from "bun:test";
import { encodeGroup } from "../../src/base/encoding/batch-groups.ts";
import { HutchClient, type HutchClientOptions, bytes } from "../../src/client/index.ts";
import { BODY_BYTES_MAX } from "../../src/client/transport/attempts.ts";
import { RETRY_MS_MAX } from "../../src/client/transport/transport.ts";
import { IDEMPOTENCY_WINDOW_MS } from "../../src/cluster/local/replica/idempotency.ts";
import { FakeWorld, type Sent, never, problem, reply } from "./fake-world.ts";

const TICK_MS = 250;
const DOCUMENT = "x".repeat(100_000);
const LARGE = new Uint8Array(600_000);

/** A body is the node's response with the status 200. */
type Answer = (sent: Sent, count: number) => Uint8Array | Response | Promise<Response>;

/** All bodies in flight get equal shares of the line, as TCP gives them. */
function onLine(megabits: number, answer: Answer, options: Partial<HutchClientOptions> = {}) {
  const flows = new Set<(shareBytes: number) => void>();
  let isTicking = false;
  const tick = () => {
    const shareBytes = Math.ceil((megabits * 125 * TICK_MS) / flows.size);
    for (const flow of flows) flow(shareBytes);
    if ((isTicking = flows.size > 0)) world.platform.alarm(TICK_MS, tick);
  };
  const carry = (length: number, onPiece?: (start: number, end: number) => void) =>
    new Promise<void>((resolve) => {
      let at = 0;
      const flow = (shareBytes: number) => {
        onPiece?.(at, at + shareBytes);
        if ((at += shareBytes) >= length && flows.delete(flow)) resolve();
      };
      flows.add(flow);
      if (!isTicking) world.platform.alarm(TICK_MS, tick);
      isTicking = true;
    });
  const world: FakeWorld = new FakeWorld(async (sent, count) => {
    await carry(sent.body.length);
    const body = await answer(sent, count);
    if (body instanceof Response) return body;
    const start = (controller: ReadableStreamDefaultController) =>
      void carry(body.length, (from, to) => controller.enqueue(body.subarray(from, to))).then(() =>
        controller.close(),
      );
    return new Response(new ReadableStream({ start }), {
      headers: { "X-Node": "n1", "X-Batch": "1" },
    });
  });
  const platform = { ...world.platform, ...options.platform };
  const client = new HutchClient({ urls: ["http://a"], routing: "any", ...options, platform });
  /** The number of calls by their error's code. */
  const outcomes = async (count: number, call: (key: string) => Promise<unknown>) => {
    const calls = Array.from({ length: count }, (_, i) =>
      call(`k${i}`).then(
        () => "ok",
        (error) => error.code,
      ),
    );
    const codes = Map.groupBy(await world.run(Promise.all(calls)), String);
    return Object.fromEntries([...codes].map(([code, all]) => [code, all.length]));
  };
  const files = client.bucket("demo", { codec: bytes() });
  return { world, outcomes, files, documents: client.bucket<string>("demo") };
}

const done = () => reply(204, null);
const jsonOf = (value: unknown) => new TextEncoder().encode(JSON.stringify(value));
const KEYS = Array.from({ length: 170 }, (_, i) => `k${i}`);
const PAGE = jsonOf({ keys: KEYS.map((key) => ({ key, siblings: 1, value: `"${DOCUMENT}"` })) });

test("entries() of 170 documents of 100 KB arrive over 10 Mbit/s, in one request", async () => {
  const { world, documents } = onLine(10, () => PAGE);
  const entries = await world.run(Array.fromAsync(documents.entries()));
  expect(entries.filter(({ entry }) => entry.value === DOCUMENT)).toHaveLength(170);
  expect([world.nowMs > 10_000, world.sent.length]).toEqual([true, 1]);
});

test.each([1, 3, 8])("64 puts of 600 KB to %d nodes pass 20 Mbit/s, each once", async (count) => {
  const urls = Array.from({ length: count }, (_, i) => `http://n${i}`);
  const { world, outcomes, files } = onLine(20, done, { urls });
  expect(await outcomes(64, (key) => files.put(key, LARGE))).toEqual({ ok: 64 });
  expect(world.sent.filter(({ method }) => method === "PUT")).toHaveLength(64);
});

test("a text counts with its bytes, and a higher concurrency allows more of them", async () => {
  const text = "€".repeat(200_000);
  for (const [concurrency, count] of [
    [undefined, 3],
    [256, 6],
  ]) {
    const { world, outcomes, documents } = onLine(100, done, { concurrency });
    await outcomes(8, (key) => documents.put(key, text));
    expect(world.sent.filter(({ atMs }) => atMs === 0)).toHaveLength(count);
  }
});

test.each([{ concurrency: 2 }, { session: "new" }])(
  "calls wait behind responses that outlast the timeout, with %j",
  async (options) => {
    const { outcomes, files } = onLine(0.3, () => LARGE, options);
    expect(await outcomes(3, (key) => files.get(key))).toEqual({ ok: 3 });
  },
);

test("a call that waits in the runtime, or that the node refuses, outlasts the responses ahead", async () => {
  const fetchLimit = { count: 2, name: "a test", isPerNode: false };
  const held = onLine(0.3, () => LARGE, { platform: { fetchLimit }, retries: 0 });
  expect(await held.outcomes(3, (key) => held.files.get(key))).toEqual({ ok: 3 });
  const busy = problem.bind(null, 503, "overloaded", "safe", { "Retry-After": "1" });
  const refused = onLine(0.3, ({ atMs }, count) => (count > 1 && atMs < 15_000 ? busy() : LARGE));
  const slow = refused.outcomes(2, (key) => refused.files.get(key));
  expect(await slow).toEqual({ ok: 2 });
});

test("touches that a node serves one after the other outlast the timeout", async () => {
  let freeMs = 0;
  const inTurn = () =>
    new Promise<Response>((end) => {
      freeMs = Math.max(freeMs, world.nowMs) + 1000;
      world.platform.alarm(freeMs - world.nowMs, () => end(done()));
    });
  const { world, outcomes, files } = onLine(100, inTurn, { retries: 0 });
  expect(await outcomes(20, (key) => files.touch(key, { ttl: 60 }))).toEqual({ ok: 20 });
});

test("coalesced reads outlast the timeout", async () => {
  const value = new Uint8Array(60_000);
  const answer = ({ url, body }: Sent) => {
    if (!url.endsWith("/v1/batch")) return new Uint8Array(1);
    const head = { status: 200, headers: { "x-node": "n1" }, bytes: value.length };
    const heads = JSON.parse(body).map((_, index: number) => ({ ...head, index }));
    return encodeGroup({ heads, bodies: heads.map(() => value) });
  };
  const options = { coalesce: true, retries: 0, platform: { atEndOfTurn: queueMicrotask } };
  const { world, outcomes, files } = onLine(0.3, answer, options);
  await world.run(files.get("first"));
  expect(await outcomes(16, (key) => files.get(key))).toEqual({ ok: 16 });
  expect(world.nowMs).toBeGreaterThan(10_000);
});

test("a batch of 10 MB passes 5 Mbit/s, and the writes behind it wait", async () => {
  const keys = KEYS.slice(0, 100);
  const results = JSON.stringify({ results: keys.map(() => ({ status: 204 })) });
  const { world, outcomes, documents } = onLine(5, () => reply(200, results));
  const batch = () => documents.batch(keys.map((key) => ({ op: "put", key, value: DOCUMENT })));
  expect(await outcomes(2, batch)).toEqual({ ok: 2 });
  expect(world.sent).toHaveLength(2);
});

test("an explicit timeout stays a total", async () => {
  const ofCall = onLine(10, () => PAGE);
  const ofClient = onLine(10, () => PAGE, { timeoutMs: 4000 });
  for (const [{ world, outcomes, files }, options] of [
    [ofCall, { timeoutMs: 4000 }],
    [ofClient, {}],
  ] as const) {
    expect(await outcomes(1, (key) => files.get(key, options))).toEqual({ "read-timeout": 1 });
    expect(world.nowMs).toBeLessThanOrEqual(4000);
  }
});

test.each([undefined, 128])(
  "the limit on bytes makes no call miss its explicit timeout, with concurrency %p",
  async (concurrency) => {
    const distant = () =>
      new Promise<Response>((end) => world.platform.alarm(900, () => end(done())));
    const { world, outcomes, files } = onLine(1000, distant, { timeoutMs: 6000, concurrency });
    expect(await outcomes(30, (key) => files.put(key, LARGE))).toEqual({ ok: 30 });
  },
);

test("running and queued calls fail 10 s after the last piece", async () => {
  const start = (controller) => world.platform.alarm(3000, () => controller.enqueue(LARGE));
  const stalled = () => new Response(new ReadableStream({ start }), { headers: { "X-Node": "n" } });
  const answer = (_, count: number) => (count === 1 ? stalled() : never());
  const { world, outcomes, files } = onLine(100, answer, { concurrency: 2 });
  expect(await outcomes(6, (key) => files.get(key))).not.toHaveProperty("ok");
  expect(world.nowMs).toBeWithin(12_000, 13_000 + TICK_MS + 1);
});

test("large writes to a silent node fail in time", async () => {
  const puts = onLine(100, never);
  expect(await puts.outcomes(20, (key) => puts.files.put(key, LARGE))).not.toHaveProperty("ok");
  expect(puts.world.nowMs).toBeLessThanOrEqual(10_000);
  const huge = onLine(100, never);
  const codes = await huge.outcomes(1, (key) =>
    huge.files.put(key, new Uint8Array(2 * BODY_BYTES_MAX)),
  );
  expect([codes, huge.world.nowMs <= 15_000]).toEqual([{ "write-indeterminate": 1 }, true]);
});

test("a lost request is retried although later responses keep moving", async () => {
  const answer = ({ method }: Sent, count: number) =>
    method === "GET" ? LARGE : count === 1 ? never() : done();
  const { world, documents, files } = onLine(0.3, answer);
  world.platform.alarm(1500, () => void files.get("long"));
  await world.run(documents.put("lost", "v"));
  expect(world.nowMs).toBeWithin(5000, 6000);
});

test.each([
  ["a default timeout", undefined],
  ["an explicit one", 3 * IDEMPOTENCY_WINDOW_MS],
])(
  "with %s, no write is retried when the nodes may have forgotten its key",
  async (_, timeoutMs) => {
    expect(RETRY_MS_MAX).toBeLessThan(IDEMPOTENCY_WINDOW_MS);
    let leftCount = IDEMPOTENCY_WINDOW_MS / 4000;
    const pull = (controller) =>
      new Promise<void>((resolve) => world.platform.alarm(4000, resolve)).then(() =>
        leftCount-- > 0 ? controller.enqueue(new Uint8Array(10_000)) : controller.close(),
      );
    const trickle = () =>
      new Response(new ReadableStream({ pull }), { headers: { "X-Node": "n" } });
    const { world, documents, files } = onLine(100, ({ method }) =>
      method === "GET" ? trickle() : never(),
    );
    const reading = files.get("long");
    const counting = documents.patch("n", { increment: 1 }, { timeoutMs }).catch((error) => error);
    const [error, value] = await world.run(Promise.all([counting, reading]));
    expect([error.code, error.retry, value.length]).toEqual([
      "write-indeterminate",
      "no",
      1_500_000,
    ]);
    expect(world.sent.map(({ method }) => method)).toEqual(["GET", "PATCH"]);
  },
);
