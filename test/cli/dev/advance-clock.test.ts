/** `advanceClock` of `hutch/dev`, with the node in this process and as a child, and the fakes of a test beside it. */
// Needs real time.
import { afterEach, describe, expect, jest, setSystemTime, test } from "bun:test";
import { start as startChild } from "../../../src/cli/dev/start-on-node.ts";
import { type DevNode, start as startHere } from "../../../src/cli/dev/start.ts";
import { HutchClient } from "../../../src/client/index.ts";
import { withDirectory } from "../../harness/node-process.ts";

const buckets = {
  siblings: {},
  newest: { conflicts: "lww" },
  strong: { strong: true },
  cache: { cache: { bytesMax: "16MiB" } },
  "some:grouped": {},
} as const;
const NAMES = ["siblings", "newest", "strong", "cache", "some"];

/** It makes one attempt, so that a refusal after an advance is not hidden by a retry. */
const ask = (node: DevNode, method: string, name: string, query = "") =>
  fetch(`${node.url}/v1/kv/${name}/a:k${query}`, {
    method,
    ...(method === "PUT" && { body: "1", headers: { "X-TTL": "30m" } }),
  }).then(({ status }) => (status < 300 ? "ok" : status));
const askAll = (node: DevNode, method: string, query?: string) =>
  Promise.all(NAMES.map((name) => ask(node, method, name, query)));
const all = (result: string | number) => NAMES.map(() => result);

async function expectExpiry(node: DevNode, duration: string): Promise<void> {
  expect(await askAll(node, "PUT")).toEqual(all("ok"));
  await node.advanceClock("29m");
  for (const query of ["", "?max-staleness=1m"])
    expect(await askAll(node, "GET", query)).toEqual(all("ok"));
  await node.advanceClock(duration);
  for (const query of ["?max-staleness=1m", ""])
    expect(await askAll(node, "GET", query)).toEqual(all(404));
}

describe.each([
  ["in this process", startHere],
  ["as a child", startChild],
])("a node %s", (_, start) => {
  test("ages every kind of bucket, by minutes or by decades, and serves at once", async () => {
    await using node = await start({ buckets });
    for (const duration of ["61s", "2d", "400d", "17000d", ...Array(5).fill("2m")])
      await expectExpiry(node, duration);
  });

  test("adds up many small advances", async () => {
    await using node = await start({ buckets });
    await askAll(node, "PUT");
    await Promise.all(Array.from({ length: 2000 }, () => node.advanceClock(0.8)));
    for (const zero of [0, "0", "0s"]) await node.advanceClock(zero);
    expect(await askAll(node, "GET")).toEqual(all("ok"));
    for (let count = 0; count < 250; count++) {
      await node.advanceClock("800ms");
      expect(await ask(node, "PUT", "other")).toBe("ok");
    }
    expect(await askAll(node, "GET")).toEqual(all(404));
  });

  test("frees a lease, and ages the keys of a Redis client that stays connected", async () => {
    await using node = await start({ buckets, redisPort: 0 });
    const locks = new HutchClient({ urls: [node.url] }).bucket("strong");
    const redis = new Bun.RedisClient(node.redisUrl, { autoReconnect: false });
    await using first = await locks.lease("report", { ttl: "10m" });
    await redis.send("SET", ["k", "v", "EX", "600"]);
    await node.advanceClock("9m");
    expect(await locks.lease("report")).toBeUndefined();
    expect(await redis.ttl("k")).toBeWithin(1, 61);
    await node.advanceClock(61);
    await using second = await locks.lease("report");
    expect(second!.fencingToken).toBeGreaterThan(first!.fencingToken);
    expect([await redis.get("k"), await redis.incr("k")]).toEqual([null, 1]);
    redis.close();
  });

  test("counts each write once that runs during advances", async () => {
    await using node = await start({ buckets, redisPort: 0 });
    const client = new HutchClient({ urls: [node.url] });
    const redis = new Bun.RedisClient(node.redisUrl);
    const increments = ["siblings", "strong", "cache"].map(
      (name) => () => client.bucket(name).patch("n", { increment: 1 }),
    );
    let isWriting = true;
    const writing = Promise.all(
      [...increments, () => redis.incr("n")].map(async (increment) => {
        for (let count = 1; count <= 50; count++) expect(await increment()).toBe(count);
      }),
    ).finally(() => (isWriting = false));
    const advance = async () => {
      while (isWriting) await node.advanceClock("1h").then(() => Bun.sleep(7));
    };
    await Promise.all([writing, advance()]);
    redis.close();
  });

  test("keeps a watch open, and tells it of an expiry", async () => {
    await using node = await start({ buckets: { events: { expiryEvents: true } } });
    const response = await fetch(`${node.url}/v1/watch/events`);
    const reader = response.body!.pipeThrough(new TextDecoderStream()).getReader();
    const hear = async (pattern: RegExp) => {
      for (let heard = ""; !pattern.test(heard);) {
        const { value, done } = await reader.read();
        expect(done, heard).toBe(false);
        heard += value;
      }
    };
    for (const duration of ["31m", "40m"]) {
      await ask(node, "PUT", "events");
      await hear(/a:k/);
      await node.advanceClock(duration);
      await hear(/"expired":true/);
    }
    // The key is due for collection at once, so the reader may be told to start again instead.
    await ask(node, "PUT", "events");
    await hear(/a:k/);
    await node.advanceClock("7d");
    await hear(/"expired":true|too-old/);
    await reader.cancel();
  });

  test("refuses what is no duration, too long a time, a stopped node and a dataDir", async () => {
    await using node = await start();
    await ask(node, "PUT", "other");
    for (const duration of [-1, "-1h", "", "soon", "5M", "1h\n1h", NaN, undefined, null, {}])
      await expect(node.advanceClock(duration as never)).rejects.toThrow("want a time of 0 or");
    for (const duration of [Infinity, 1e300, "18263d"])
      await expect(node.advanceClock(duration)).rejects.toThrow("at most 50 years");
    expect(await ask(node, "GET", "other")).toBe("ok");
    await node.advanceClock("18262.5d");
    await expect(node.advanceClock(1)).rejects.toThrow("at most 50 years");
    await node.stop();
    await expect(node.advanceClock(0)).rejects.toThrow("has stopped");
    await withDirectory(async (dataDir) => {
      await using kept = await start({ dataDir });
      await expect(kept.advanceClock("1s")).rejects.toMatchObject({ code: "bad-config" });
    });
  });
});

describe.each([
  ["a clock that is ahead", () => setSystemTime(Date.now() + 3_600_000)],
  ["a clock in the past", () => setSystemTime(new Date("2001-01-01"))],
  ["fake timers", () => jest.useFakeTimers()],
])("under %s", (_, fake) => {
  const restore = () => void (jest.useRealTimers(), setSystemTime());
  afterEach(restore);

  async function expectService(node: DevNode): Promise<void> {
    await expectExpiry(node, "2m");
    const drafts = new HutchClient({ urls: [node.url] }).bucket("drafts");
    await drafts.put("1", "hello");
    expect(await drafts.get("1")).toBe("hello");
    const redis = new Bun.RedisClient(node.redisUrl);
    expect(await redis.set("k", "v")).toBe("OK");
    redis.close();
  }

  test("a running node works, and goes on afterwards", async () => {
    await using node = await startHere({ buckets, redisPort: 0 });
    await askAll(node, "PUT");
    fake();
    expect(await askAll(node, "GET")).toEqual(all("ok"));
    await expectService(node);
    restore();
    await expectService(node);
  });

  test("a node starts, works, and stops beside an open watch", async () => {
    fake();
    await using node = await startHere({ buckets, redisPort: 0 });
    await expectService(node);
    expect((await fetch(`${node.url}/v1/watch/drafts`)).status).toBe(200);
  });
});

describe.each([
  ["in this process", startHere],
  ["as a child", startChild],
])("under fake timers, the clients of a node %s", (_, start) => {
  afterEach(() => void jest.useRealTimers());
  const clientOf = (node: DevNode) => new HutchClient({ urls: [node.url] });

  test("retry their conflicts, and poll a deletion", async () => {
    jest.useFakeTimers();
    await using node = await start({ buckets });
    const increment = () =>
      clientOf(node)
        .bucket<number>("strong")
        .update("k", (count) => (count ?? 0) + 1);
    await Promise.all(Array.from({ length: 4 }, increment));
    const strong = clientOf(node).bucket("strong");
    expect(await strong.get("k")).toBe(4);
    await (await strong.deletePrefix("k")).done();
    expect(await strong.get("k")).toBeUndefined();
  });

  test("wait for a lease until it is free, or until their time is up", async () => {
    jest.useFakeTimers();
    await using node = await start({ buckets });
    const lease = (wait: string) =>
      clientOf(node).bucket("strong").lease("report", { ttl: "10m", wait });
    await using first = await lease("1s");
    expect(await lease("300ms")).toBeUndefined();
    const waiting = lease("1h");
    await node.advanceClock("11m");
    await using second = await waiting;
    expect(second!.fencingToken).toBeGreaterThan(first!.fencingToken);
  });

  test("give up after the node has stopped", async () => {
    jest.useFakeTimers();
    const node = await start();
    await node.stop();
    const drafts = clientOf(node).bucket("drafts");
    await expect(drafts.get("1", { timeoutMs: 300 })).rejects.toThrow("Cannot reach a node");
  });
});
