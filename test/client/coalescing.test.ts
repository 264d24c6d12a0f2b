/** Simultaneous calls on a whole node in this process: they travel together, and nothing else changes. */
import { afterAll, beforeAll, describe, expect, test } from "bun:test";
import { AsyncLocalStorage } from "node:async_hooks";
import { HutchClient, type Send, bytes } from "../../src/client/index.ts";
import { webPlatform } from "../../src/client/platform/web-platform.ts";
import { platformOn } from "../support/fakes/clock-platform.ts";
import { TurnClock } from "../support/fakes/turn-clock.ts";
import { startMemoryNode } from "../support/memory-node.ts";
import { NODE_URL } from "./local-node.ts";

const TURN_MS = 1;
const clock = new TurnClock();
const platform = { ...platformOn(clock), atEndOfTurn: webPlatform.atEndOfTurn };

let node: { readonly send: Send };
let stopClock: () => void;
let nameCount = 0;

beforeAll(async () => {
  stopClock = clock.run(TURN_MS);
  const { app } = await startMemoryNode(clock, { walSegmentBytes: "8MiB" });
  node = { send: async (url, init) => app.fetch(new Request(url, init)) };
});
afterAll(() => stopClock());

const times = (count: number, call: (index: number) => Promise<unknown>) =>
  Promise.all(Array.from({ length: count }, (_, index) => call(index)));
const isBatch = (url: string) => url.endsWith("/v1/batch");

/** A client that has had a response, on a new bucket. `send` stands between it and the node. */
async function setUp(options = {}, properties = {}, send: Send = node.send) {
  const urls: string[] = [];
  const fetch: Send = (url, init) => (urls.push(url), send(url, init));
  const client = new HutchClient({ urls: [NODE_URL], fetch, platform, coalesce: true, ...options });
  const name = `b${nameCount++}`;
  await client.ensure({ [name]: properties });
  const bucket = client.bucket(name);
  await bucket.put("first", 1);
  urls.length = 0;
  return { client, name, bucket, urls };
}

/** Calls with all options and most errors, each on a key that holds 1. */
const CALLS = {
  get: (b, k) => b.getEntry(k),
  absent: (b, k) => b.getEntry(`${k} absent`),
  has: (b, k) => Promise.all([b.has(k), b.has(`${k} absent`)]),
  bounded: (b, k) => b.get(k, { maxStalenessMs: 1000 }),
  level: (b, k) => b.get(k, { consistency: "NONSENSE" }),
  put: async (b, k) => [
    await b.put(k, "ü", { ttl: 60, metadata: { a: "Zoë" }, contentType: "a/b" }),
    await b.getEntry(k),
  ],
  dots: async (b, k) => [await b.put(`../${k}/.`, 2), await b.get(`../${k}/.`)],
  signs: async (b, k) => [await b.put(`${k}?#%/ '"ü`, 2), await b.get(`${k}?#%/ '"ü`)],
  expiresAt: (b, k) => b.put(k, 2, { expiresAt: "yesterday" }),
  ifNoneMatch: (b, k) => b.put(k, 2, { ifNoneMatch: "*" }),
  context: (b, k) => b.put(k, 2, { context: "nonsense" }),
  longKey: (b, k) => b.put(k.repeat(900), 2),
  metadata: (b, k) => b.put(k, 2, { metadata: { a: "x".repeat(5000) } }),
  tooLarge: (b, k) => b.put(k, "x".repeat(2 << 20)),
  large: async (b, k) => [
    await b.put(k, "x".repeat(66_000)),
    (await times(12, () => b.get(k))).join().length,
  ],
  twice: async (b, k) => [
    await b.put(k, 2, { idempotencyKey: "once" }),
    await b.put(k, 3, { idempotencyKey: "once" }),
  ],
  number: (b, k) => b.put(k, 2, { idempotencyKey: 42 }),
  delete: async (b, k) => [await b.delete(k), await b.getEntry(k)],
  patch: (b, k) => b.patch(`${k} count`, { increment: 2 }),
  wrongType: (b, k) => b.patch(k, { add: ["a"] }),
  update: (b, k) => b.update(k, (now) => now + 1),
  touch: async (b, k) => [
    await b.touch(k, { ttl: 60 }),
    await b.get(k, { touch: 60 }),
    await b.touch(`${k}.`, { ttl: 60 }),
  ],
  touchWithoutTtl: (b, k) => b.touch(k),
};

/** Versions and times differ from run to run, so only their presence counts. */
const shown = (result: unknown) =>
  JSON.stringify(result, (name, value) =>
    /^(context|etag|expiresAt|fencingToken|requestId)$/.test(name) ? Boolean(value) : value,
  ).replace(/\bb\d+\b/g, "b");

describe.each([{}, { strong: true }, { cache: { bytesMax: "4MiB" } }])(
  "in a bucket with %j",
  (properties) => {
    test.each(Object.keys(CALLS))("%s has the same result alone and in a batch", async (call) => {
      const outcomesOf = async (coalesce: boolean) => {
        const { bucket, urls } = await setUp({ coalesce }, properties);
        await times(12, (key) => bucket.put(`k${key}`, 1));
        urls.length = 0;
        const outcomes = await times(12, (key) =>
          CALLS[call](bucket, `k${key}`).catch((error) => [
            error.name,
            error.code,
            error.status,
            error.retry,
            error.message,
          ]),
        );
        const staysAlone = !coalesce || ["metadata", "tooLarge", "longKey"].includes(call);
        if (call !== "longKey") expect(urls.some(isBatch)).toBe(!staysAlone);
        return shown(outcomes);
      };
      expect(await outcomesOf(true)).toBe(await outcomesOf(false));
    });
  },
);

test("a burst takes few requests, and a few calls stay plain ones", async () => {
  const { bucket, urls } = await setUp();
  await times(1000, (key) => bucket.put(`${key}`, key));
  expect(await times(1000, (key) => bucket.get(`${key}`))).toEqual([...Array(1000).keys()]);
  // Calls that wait for a place are batched as places become free, which depends on the node's pace. These do not wait.
  urls.length = 0;
  await times(128, (key) => bucket.get(`${key}`));
  expect([urls.length, urls.filter(isBatch).length]).toEqual([6, 2]);
  urls.length = 0;
  await times(4, (key) => bucket.get(`${key}`));
  expect(urls.filter(isBatch)).toEqual([]);
});

test("bytes of any kind pass, and a batch keeps within its size", async () => {
  const sizes: number[] = [];
  const { client, name } = await setUp({}, {}, (url, init) => {
    if (isBatch(url)) sizes.push(init.body.length);
    return node.send(url, init);
  });
  const bucket = client.bucket(name, { codec: bytes() });
  const valueOf = (key: number) => Uint8Array.from({ length: 300 * key }, (_, at) => at + key);
  await times(100, (key) => bucket.put(`${key}`, valueOf(key)));
  await times(100, async (key) => expect(await bucket.get(`${key}`)).toEqual(valueOf(key)));
  expect(Math.max(...sizes)).toBeWithin(200_000, 256 * 1024 + 1);
});

test("a node that does not announce batches gets none", async () => {
  const { bucket, urls } = await setUp({}, {}, async (url, init) => {
    const response = await node.send(url, init);
    response.headers.delete("X-Batch");
    return response;
  });
  await times(50, (key) => bucket.put(`${key}`, key));
  expect(urls.filter(isBatch)).toEqual([]);
});

test.each([200, 301, 403, 404, 413, 501])(
  "a proxy that responds to a batch with %d gets no other",
  async (status) => {
    const proxy: Send = async (url, init) =>
      isBatch(url) ? new Response("no", { status }) : node.send(url, init);
    const { bucket, urls } = await setUp({ retries: 0 }, {}, proxy);
    for (const round of [1, 2])
      expect(await times(20, (key) => bucket.patch(`${key}`, { increment: 1 }))).toEqual(
        Array(20).fill(round),
      );
    expect(urls.filter(isBatch)).toHaveLength(1);
  },
);

describe.each([
  ["a reset", () => Promise.reject(new Error("reset"))],
  ["a timeout of a proxy", async () => new Response("", { status: 504 })],
  ["a truncated response", async () => new Response("[", { headers: { "X-Node": "n1" } })],
])("after %s of a batch that has run", (_, fail) => {
  const failing: Send = async (url, init) => {
    const response = await node.send(url, init);
    return isBatch(url) ? response.bytes().then(fail) : response;
  };

  test("each increment counts once", async () => {
    const { bucket } = await setUp({}, {}, failing);
    expect(await times(12, (key) => bucket.patch(`${key}`, { increment: 1 }))).toEqual(
      Array(12).fill(1),
    );
  });

  test("a write without retries has an unknown outcome", async () => {
    const { bucket } = await setUp({ retries: 0 }, {}, failing);
    const outcomes = await times(12, (key) =>
      bucket.put(`${key}`, 1).then(
        () => "done",
        (error) => error.retry,
      ),
    );
    expect(outcomes).toEqual([
      ...Array(4).fill("done"),
      ...Array(8).fill("safe-with-idempotency-key"),
    ]);
  });

  test("the writes of one key keep their order", async () => {
    const { bucket } = await setUp({}, { strong: true }, failing);
    await bucket.get("first");
    const written = await times(20, (value) => bucket.put("first", value));
    const tokens = written.map(({ fencingToken }) => fencingToken);
    expect([await bucket.get("first"), new Set(tokens).size]).toEqual([19, 20]);
    expect(tokens).toEqual(tokens.toSorted((a, b) => a - b));
  });
});

describe.each([{}, { strong: true }])("the writes of one key in a bucket with %j", (properties) => {
  test("travel together, and each continues from the one before", async () => {
    const { bucket, urls } = await setUp({}, properties);
    await bucket.get("first");
    const written = await times(100, (value) => bucket.put("first", value));
    expect(urls.length).toBeLessThan("strong" in properties ? 17 : 6);
    expect(written.every(({ siblingCount }) => siblingCount === 1)).toBe(true);
    expect(await bucket.get("first")).toBe(99);
  });

  test("go on after one of them has failed", async () => {
    const { bucket } = await setUp({}, properties);
    const put = (value: number) => bucket.put("k", value, { ttl: value % 3 === 2 ? "soon" : 60 });
    const outcomes = await times(7, (value) =>
      put(value).then(
        () => "done",
        (error) => error.code,
      ),
    );
    expect(outcomes.join()).toBe("done,done,bad-ttl,done,done,bad-ttl,done");
    expect(await bucket.get("k")).toBe(6);
  });
});

test("a write whose batch broke off has an unknown outcome, whatever its next attempt gets", async () => {
  let isDown = false;
  const { bucket } = await setUp({ retries: 1 }, {}, async (url, init) => {
    if (isDown) throw Object.assign(new Error("refused"), { code: "ECONNREFUSED" });
    const response = await node.send(url, init);
    if (!isBatch(url)) return response;
    await response.bytes();
    isDown = true;
    throw new Error("reset");
  });
  const outcomes = await times(4, (value) =>
    bucket.put("k", value).then(
      () => "done",
      (error) => error.retry,
    ),
  );
  isDown = false;
  expect(outcomes).toEqual(["done", ...Array(3).fill("safe-with-idempotency-key")]);
  expect(await bucket.get("k")).toBe(3);
});

test("a proxy that refuses the batch of one key gets no other", async () => {
  const proxy: Send = async (url, init) =>
    isBatch(url) ? new Response("no", { status: 403 }) : node.send(url, init);
  const { bucket, urls } = await setUp({}, {}, proxy);
  await times(10, (value) => bucket.put("k", value));
  expect([urls.filter(isBatch).length, await bucket.get("k")]).toEqual([1, 9]);
});

test("a waiting write keeps its own token, signal and bad header", async () => {
  const tokens = new AsyncLocalStorage<string>();
  const sent: string[] = [];
  const { bucket } = await setUp({ token: () => tokens.getStore() ?? "" }, {}, (url, init) => {
    sent.push(`${isBatch(url) ? "batch" : init.body} ${init.headers.Authorization}`);
    return node.send(url, init);
  });
  sent.length = 0;
  const controller = new AbortController();
  const put = (token: string, value: number, options = {}) =>
    tokens
      .run(token, () => bucket.put("k", value, options))
      .then(
        () => "done",
        (error) => error.code,
      );
  const calls = [
    ...[put("a", 1), put("a", 2).finally(() => controller.abort()), put("b", 3)],
    ...[put("b", 4, { signal: controller.signal }), put("b", 5, { idempotencyKey: "é" })],
  ];
  expect(await Promise.all(calls)).toEqual([
    "done",
    "done",
    "done",
    DOMException.ABORT_ERR,
    "bad-request",
  ]);
  expect(sent).toEqual(["1 Bearer a", "2 Bearer a", "3 Bearer b"]);
});

test("the writes of one key in a cache are sent one after the other", async () => {
  const { bucket, urls } = await setUp({}, { cache: { bytesMax: "1MiB" } });
  await times(20, (value) => bucket.put("k", value));
  expect([urls.length, await bucket.get("k")]).toEqual([20, 19]);
});

test("a call that is aborted before the end of the turn is not sent", async () => {
  const { bucket } = await setUp();
  const controller = new AbortController();
  const put = (key: number) =>
    bucket.put(`${key}`, 1, { signal: key === 9 ? controller.signal : undefined });
  const calls = times(12, (key) => put(key).catch((error) => error.name));
  for (let hop = 0; hop < 50; hop++) await undefined;
  controller.abort();
  expect([(await calls)[9], await bucket.has("9"), await bucket.has("10")]).toEqual([
    "AbortError",
    false,
    true,
  ]);
});
