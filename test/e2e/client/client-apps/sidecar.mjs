/** The client beside an application: sessions, cached pages, and the habits of each runtime. */
import assert from "node:assert/strict";
import { ValueError, bytes, text } from "hutch/client";
import {
  allGive,
  allSucceed,
  bucketOf,
  clientOf,
  errorOf,
  proxyTo,
  sleep,
  times,
} from "./tools.mjs";

const CACHE = { cache: { bytesMax: "1MiB" } };
/** A node ends the writes of a batch after this time, and the client sends the rest in another. */
const CHAIN_MS_MAX = 1000;
/** The text "hello". */
const ZSTD = Buffer.from("28b52ffd200529000068656c6c6f", "hex");

async function bucketWith(given, properties, options) {
  const client = clientOf(given);
  await client.ensure({ [given.name]: properties });
  return client.bucket(given.name, options);
}

export const scenes = {
  async "two tasks on one handle lose no update of a strong key"(given) {
    const bucket = await bucketWith(given, { strong: true });
    await bucket.put("k", 0);
    const add = async () => bucket.put("k", (await bucket.get("k")) + 1);
    const done = (await Promise.allSettled([add(), add()])).filter(({ value }) => value);
    assert.equal(await bucket.get("k"), done.length);
  },

  async "a method may be passed to map, and metadata may end with a line break"(given) {
    const bucket = bucketOf(given);
    await bucket.put("a", 1, { metadata: { version: "7\r\n" } });
    assert.deepEqual(await Promise.all(["a", "b"].map(bucket.get, bucket)), [1, undefined]);
    assert.deepEqual(await Promise.all(["a", "b"].map(bucket.has, bucket)), [true, false]);
    assert.equal((await bucket.getEntry("a")).metadata.version, "7");
  },

  async "a cached page is written after its expiry, and deleted after another write"(given) {
    const [pages, other] = [await bucketWith(given, CACHE), bucketOf(given)];
    await other.put("k", 1, { ttl: 1 });
    const { context } = await pages.getEntry("k");
    await sleep(1100);
    assert.equal((await errorOf(pages.put("k", 2, { context }))).code, "precondition-failed");
    await pages.put("k", 2);
    await other.put("k", 3);
    const { code, message } = await errorOf(pages.put("k", 4));
    assert.equal(code, "precondition-failed");
    assert.match(message, /"k".*context: ""/);
    await pages.delete("k");
    assert.equal(await other.has("k"), false);
  },

  async "a strong key that was deleted refuses the put of an earlier reader"(given) {
    const bucket = await bucketWith(given, { strong: true });
    await bucket.put("k", 1);
    await bucket.get("k");
    await bucketOf(given).delete("k");
    for (const write of [() => bucket.put("k", 2), () => bucket.delete("k")])
      assert.match((await errorOf(write())).message, /"k".*context: ""/);
  },

  async "the write-back of siblings does not outlive them"(given) {
    const bucket = await bucketWith(given, { blindPut: "sibling" });
    const expiresAt = new Date(Date.now() + 2500).toISOString();
    for (const key of ["late", "early"])
      for (const value of [1, 2]) await bucket.put(key, value, { expiresAt });
    await bucket.get("early", { resolve: () => 3 });
    assert.equal(Date.parse((await bucket.getEntry("early")).expiresAt), Date.parse(expiresAt));
    assert.equal(await bucket.get("late", { resolve: () => sleep(2600, 3) }), 3);
    assert.deepEqual([await bucket.has("early"), await bucket.has("late")], [false, false]);
  },

  async "a value with zstd is decoded or refused on every path"(given) {
    const headers = { "Content-Encoding": "zstd" };
    await fetch(`${given.url}/v1/kv/${given.name}/k`, { method: "PUT", headers, body: ZSTD });
    const bucket = clientOf(given).bucket(given.name, { codec: bytes() });
    const reads = [
      () => bucket.get("k"),
      () => bucket.get("k", { maxStalenessMs: 100 }),
      () => bucket.get("k", { touch: 60 }),
      async () => (await times(20, () => bucket.getEntry("k"))).at(-1).value,
      async () => new Response((await bucket.download("k")).stream).arrayBuffer(),
      async () => (await bucket.batch([{ op: "get", key: "k" }]))[0].value,
      async () => (await bucket.entries().next()).value.entry.value,
      async () => (await bucket.update("k", (now) => now)).value,
    ];
    for (const read of reads)
      await read().then(
        (value) => assert.equal(Buffer.from(value).toString(), "hello"),
        (error) => assert.ok(error instanceof ValueError && !process.versions.bun, error),
      );
  },

  async "compressed values are read in a burst"(given) {
    const bucket = bucketOf(given);
    await times(30, (key) => bucket.put(`${key}`, "page", { contentEncoding: "gzip" }));
    for (let round = 0; round < 2; round++)
      await allGive("page", 30, (key) => bucket.get(`${key}`));
  },

  async "has keeps its connection"(given) {
    const proxy = await proxyTo(given);
    const bucket = bucketOf(proxy);
    await bucket.put("there", "x".repeat(100_000));
    for (let count = 0; count < 100; count++)
      assert.equal(await bucket.has(count % 2 ? "there" : "absent"), count % 2 === 1);
    // Node's pool frees a connection a moment after its response, and may open a second one.
    assert.ok(proxy.connectionCount() <= 2, `${proxy.connectionCount()} connections`);
  },

  async "a put in a batch keeps its type, and a foreign expiry is refused unless a TTL is beside it"(
    given,
  ) {
    const [warnings, { warn }] = [[], console];
    console.warn = (message) => warnings.push(message);
    const bucket = bucketOf(given);
    await bucket.batch([{ op: "put", key: "a", value: { a: 1 } }]);
    assert.equal((await bucket.getEntry("a")).contentType, "application/json");
    for (const options of [{ ex: 60 }, { expirationTtl: 60 }])
      await assert.rejects(bucket.put("a", 1, options), /give "ttl"/);
    for (const value of [1, 2]) await bucket.put("a", value, { ex: 60, ttl: 60 });
    console.warn = warn;
    assert.deepEqual(warnings, ['hutch: the option "ex" of put() has no effect']);
  },

  async "100 puts to one key pass a slow link in a few round trips"(given) {
    const proxy = await proxyTo(given, 20);
    const bucket = bucketOf(proxy);
    const startMs = performance.now();
    await times(100, (value) => bucket.put("k", value));
    const cutsMax = Math.floor((performance.now() - startMs) / CHAIN_MS_MAX);
    assert.ok(proxy.requestCount() <= 4 + cutsMax, `${proxy.requestCount()} requests`);
    assert.equal(await bucket.get("k"), 99);
  },

  async "a touch extends a session, and other writers do not notice it"(given) {
    const [sessions, other] = [await bucketWith(given, { ttl: "1h" }), bucketOf(given)];
    assert.deepEqual(
      [await sessions.touch("k"), await sessions.get("k", { touch: true })],
      [false, undefined],
    );
    await sessions.put("k", 1, { ttl: 60 });
    const before = await sessions.getEntry("k");
    const after = await other.getEntry("k", { touch: true });
    assert.ok(Date.parse(after.expiresAt) - Date.parse(before.expiresAt) > 3_500_000);
    assert.equal((await sessions.put("k", 2, { ifMatch: before.etag, ttl: 60 })).siblingCount, 1);
    assert.equal(await other.touch("k", { ttl: "2h" }), true);
    await sessions.delete("k");
    assert.equal(await other.touch("k"), false);
  },

  async "getOrSet computes once for fifty misses, and again after a delete or a failure"(given) {
    await bucketWith(given, CACHE);
    const client = clientOf(given);
    const pages = () => client.bucket(given.name, { codec: text() });
    let count = 0;
    const getOrSet = () => pages().getOrSet("k", () => `page ${++count}`, { ttl: 60 });
    for (let round = 0; round < 2; round++) await allGive("page 1", 50, getOrSet);
    assert.ok((await pages().getEntry("k")).expiresAt);
    await pages().delete("k");
    await assert.rejects(
      pages().getOrSet("k", () => Promise.reject(new Error("render"))),
      /render/,
    );
    const outdated = pages().getOrSet("k", () =>
      pages()
        .delete("k")
        .then(() => "outdated"),
    );
    assert.equal(await outdated, "outdated");
    assert.equal(await getOrSet(), "page 2");
  },

  async "getOrSet returns the computed value when the store fails"(given) {
    const codes = [];
    const onError = ({ code }) => codes.push(code);
    const away = bucketOf({ ...given, url: `unix:${given.directory}/absent.sock` }, { retries: 0 });
    assert.equal(await away.getOrSet("k", () => 1, { onError }), 1);
    assert.equal(await bucketOf(given).getOrSet("k", () => 2, { onError, ttl: "soon" }), 2);
    await clientOf(given).bucket(given.name, { codec: text() }).put("k", "no JSON");
    assert.equal(await bucketOf(given).getOrSet("k", () => 3, { onError }), 3);
    assert.deepEqual(
      [codes, await bucketOf(given).get("k")],
      [["node-unreachable", "bad-ttl", "bad-value"], 3],
    );
  },

  async "beside a node that hangs, the application's own fetch has room"(given) {
    const hung = await proxyTo(given, Infinity);
    const controller = new AbortController();
    const { signal } = controller;
    const calls = [bucketOf(hung), bucketOf(hung)].map((bucket) =>
      times(200, (key) =>
        errorOf(key % 2 ? bucket.put(`${key}`, 1, { signal }) : bucket.get("k", { signal })),
      ),
    );
    await sleep(1200);
    assert.ok((await fetch(`${given.url}/readyz`, { signal: AbortSignal.timeout(3000) })).ok);
    controller.abort();
    await Promise.all(calls);
    await allSucceed(300, (key) => bucketOf(given).put(`${key}`, 1));
  },
};
