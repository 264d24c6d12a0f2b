/** The client behind proxies and among the errors and globals of other runtimes, in virtual time. */
import assert from "node:assert/strict";
import { AsyncLocalStorage } from "node:async_hooks";
import { HutchClient, type HutchClientOptions, type Send } from "../../src/client/index.ts";
import { runtimeOf } from "../../src/client/platform/runtime.ts";
import { webPlatform } from "../../src/client/platform/web-platform.ts";
import { type Answer, FakeWorld, cut, reply } from "./fake-world.ts";
import type { Scenes } from "../planted/scenes.ts";

const [A, B] = ["http://127.0.0.1:1", "http://127.0.0.1:2"];
/** Without one, calls share no request and no result until a node says that it has no tokens. */
const TOKEN = "token";
const ok = (): Response => reply(200, "1", { "X-Batch": "1" });
const ofProxy = (status: number): Response => new Response("<html>", { status });
const retryOf = (call: Promise<unknown>) =>
  call.then(
    () => "done",
    ({ retry }) => retry,
  );
const times = (count: number, call: (key: string) => Promise<unknown>) =>
  Promise.all(Array.from({ length: count }, (_, key) => call(`${key}`)));

/** What `fetch` throws while a node restarts, and what a failed write may then say. */
const OUTAGES = [
  [{ code: "ENOTFOUND" }, "safe"],
  [{ cause: { code: "EAI_AGAIN" } }, "safe"],
  [{ cause: { code: "EHOSTUNREACH", syscall: "connect" } }, "safe"],
  [{ cause: { code: "EHOSTUNREACH", syscall: "read" } }, "safe-with-idempotency-key"],
  [{ cause: { message: "client error (Connect): tcp connect error: Connection refused" } }, "safe"],
  [{ cause: { message: "client error (Connect): dns error: failed to lookup address" } }, "safe"],
  [{ message: "Network connection lost." }, "safe-with-idempotency-key"],
  [{ message: "Network connection failed: failed to lookup" }, "safe-with-idempotency-key"],
  [{ message: "internal error; reference = 1" }, "safe-with-idempotency-key"],
] as const;

function setUp(answer: Answer, options: Partial<HutchClientOptions> = {}) {
  const world = new FakeWorld(answer);
  const platform = { ...world.platform, atEndOfTurn: queueMicrotask, ...options.platform };
  return { world, bucket: new HutchClient({ urls: [A], ...options, platform }).bucket("b") };
}

/** Runs `work` beside a `fetch` like that of Next.js, in a render with these settings. */
async function inRender(settings: object, send: Send, work: () => Promise<void>): Promise<void> {
  const [{ fetch }, { random }, renders] = [globalThis, Math, new AsyncLocalStorage()];
  Object.assign(globalThis, {
    fetch: Object.assign(send, { __nextGetStaticStore: () => renders }),
  });
  Math.random = () => (assert.equal(renders.getStore(), undefined), random());
  try {
    await renders.run(settings, work);
  } finally {
    [globalThis.fetch, Math.random] = [fetch, random];
  }
}

export const CONNECTION_SCENES: Readonly<Record<string, () => Promise<void>>> = {
  async "the option fetch sees each call, unless the client has coalesce: true"() {
    for (const coalesce of [undefined, true]) {
      let hasBatch = false;
      const fetch: Send = async (url) =>
        url.endsWith("/batch") ? ((hasBatch = true), ofProxy(404)) : ok();
      const bucket = new HutchClient({ urls: [A], token: TOKEN, fetch, coalesce }).bucket("b");
      await bucket.get("k");
      await times(40, (key) => bucket.get(key));
      assert.equal(hasBatch, coalesce === true);
    }
  },

  async "no call fails while the proxy at one of two addresses does, however old that outage is"() {
    for (const status of [500, 502, 503, 504, 520, 521, 524, 530]) {
      const { world, bucket } = setUp(({ url }) => (url.startsWith(A) ? ofProxy(status) : ok()), {
        urls: [A, B],
        routing: "any",
      });
      for (const nowMs of [0, 10_000]) {
        world.nowMs = nowMs;
        await world.run(times(100, (key) => bucket.get(key)));
        await world.run(times(100, (key) => bucket.put(key, 1)));
      }
    }
  },

  async "a write that a proxy has failed has an unknown outcome"() {
    for (const status of [500, 502, 520, 521, 524, 530]) {
      const { world, bucket } = setUp(() => ofProxy(status));
      assert.equal(await world.run(retryOf(bucket.put("k", 1))), "safe-with-idempotency-key");
    }
  },

  async "a read waits out an outage behind a proxy with at most 20 requests"() {
    for (const status of [502, 503, 520, 521, 530]) {
      const { world, bucket } = setUp(({ atMs }) => (atMs < 3900 ? ofProxy(status) : ok()));
      world.randomNext = 0;
      assert.equal(await world.run(bucket.get("k")), 1);
      assert.ok(world.sent.length <= 20, `${world.sent.length} requests`);
    }
  },

  async "a gateway with 503 outside /v1/kv fails no put, and gets few such requests"() {
    const { world, bucket } = setUp(({ url }) => (url.includes("/v1/kv/") ? ok() : ofProxy(503)), {
      coalesce: true,
      routing: "owner",
    });
    const countOf = (path: string) => world.sent.filter(({ url }) => url.endsWith(path)).length;
    const burst = async () => {
      await world.run(bucket.get("k"));
      await world.run(times(100, (key) => bucket.put(key, 1)));
      return countOf("/v1/batch");
    };
    await bucket.get("k");
    await world.run(new Promise<void>((ring) => world.platform.alarm(4500, ring)));
    assert.equal(countOf("/v1/cluster"), 4);
    const batchCount = await burst();
    assert.ok(batchCount > 0);
    assert.equal(await burst(), batchCount);
  },

  async "no call fails while retries meet further connections that a proxy has closed"() {
    const endings = [cut, () => ofProxy(408)];
    for (const [coalesce, end] of endings.flatMap((end) => [
      [true, end],
      [false, end],
    ])) {
      let closedCount = 0;
      const { world, bucket } = setUp(() => (closedCount-- > 0 ? end() : ok()), { coalesce });
      await bucket.get("k");
      for (const call of [(key) => bucket.get(key), (key) => bucket.put(key, 1)]) {
        world.nowMs += 60_000;
        closedCount = 200;
        await world.run(times(100, call));
        assert.ok(closedCount < 0);
      }
    }
  },

  async "the retry budget holds once an address has closed every connection for 4 s"() {
    const { world, bucket } = setUp(cut);
    const requestsAt = async (nowMs: number) => {
      [world.nowMs, world.sent.length] = [nowMs, 0];
      await world.run(times(100, (key) => assert.rejects(bucket.get(key))));
      return world.sent.length;
    };
    assert.equal(await requestsAt(0), 400);
    // Each call has one free retry, and the budget has ten and a fifth of the 200 calls.
    assert.ok((await requestsAt(4000)) <= 250, `${world.sent.length} requests`);
  },

  async "calls wait through each runtime's errors of a restart, and claim no more than these prove"() {
    for (const [fields, retry] of OUTAGES) {
      const error = Object.assign(new Error("fetch failed"), fields);
      const { world, bucket } = setUp(({ atMs }) => (atMs < 2000 ? Promise.reject(error) : ok()));
      const calls = [bucket.get("k"), bucket.put("a", 1), bucket.put("b", 1, { timeoutMs: 500 })];
      assert.deepEqual(await world.run(Promise.all(calls.map(retryOf))), ["done", "done", retry]);
    }
  },

  async "an aborted watch frees its request once, whether or not its reader resumes it"() {
    const fetchLimit = { count: 3, name: "the test", isPerNode: true };
    const { bucket } = setUp(() => reply(200, '{"key":"k","deleted":true}\n'), {
      platform: { fetchLimit },
    });
    for (let count = 0; count < 8; count++) {
      const controller = new AbortController();
      const watch = bucket.watch({ signal: controller.signal });
      await watch.next();
      controller.abort();
      if (count % 2) await watch.return();
    }
    const watches = [bucket.watch(), bucket.watch(), bucket.watch()];
    assert.deepEqual(await Promise.all(watches.map((watch) => retryOf(watch.next()))), [
      "done",
      "done",
      "no",
    ]);
    await Promise.all(watches.map((watch) => watch.return()));
  },

  async "over TLS, the watch that may take a browser's last connection opens with a warning"() {
    const warnings: string[] = [];
    const fetchLimit = { count: 6, name: "HTTP/1.1", isPerNode: true };
    const { bucket } = setUp(() => reply(200, '{"key":"k","deleted":true}\n'), {
      urls: ["https://127.0.0.1:1"],
      platform: { fetchLimit, warn: (message) => warnings.push(message) },
    });
    const watches = Array.from({ length: 6 }, () => bucket.watch());
    for (const watch of watches) {
      assert.deepEqual(warnings, []);
      await watch.next();
    }
    assert.match(warnings.join(), /proxy with HTTP\/2/);
    await Promise.all(watches.map((watch) => watch.return()));
  },

  async "the edge runtime needs neither process nor setImmediate"() {
    let hasRun = false;
    Reflect.set(globalThis, "EdgeRuntime", "edge-runtime");
    const usesProcess = runtimeOf() !== undefined;
    webPlatform.atEndOfTurn!(() => (hasRun = true));
    Reflect.deleteProperty(globalThis, "EdgeRuntime");
    await Promise.resolve();
    assert.deepEqual([usesProcess, hasRun], [false, true]);
  },

  async "reads pass the cache of Next.js, which still sees those that make a page dynamic"() {
    for (const [settings, seenCount] of [
      [{}, 0],
      [{ cacheComponentsEnabled: true }, 2],
      [{ fetchCache: "force-no-store" }, 2],
    ] as const) {
      const seen = new Set<string>();
      const send: Send = async (_, request) => {
        if (!Reflect.get(request, "next")?.internal) seen.add(JSON.stringify(request.headers));
        return reply(200, "1", { "X-Age": "0ms" });
      };
      await inRender(settings, send, async () => {
        const bucket = new HutchClient({ urls: [A], token: TOKEN }).bucket("b");
        for (let count = 0; count < 2; count++) await bucket.get("k", { maxStalenessMs: 60_000 });
      });
      assert.equal(seen.size, seenCount);
    }
  },

  async "the end of a prerender reaches its page, and no other call of its batch"() {
    const end = Object.assign(new Error("prerender"), { digest: "HANGING_PROMISE_REJECTION" });
    const { world, bucket } = setUp(
      ({ url }) => (/\/(page|batch)$/.test(url) ? Promise.reject(end) : ok()),
      { coalesce: true },
    );
    await assert.rejects(world.run(bucket.get("page")), (thrown) => thrown === end);
    await bucket.get("k");
    await world.run(times(20, (key) => bucket.get(key)));
  },
};

/** Throws if a scene fails. */
export async function runConnectionScenes(): Promise<string> {
  for (const scene of Object.values(CONNECTION_SCENES)) await scene();
  return "";
}

export const NAMED_SCENES: Scenes = {
  connections: () => runConnectionScenes(),
};
