/** `hutch/workers`: every call of a KV namespace, on a whole node in this process. */
import { afterAll, beforeAll, expect, test } from "bun:test";
import { KvNamespace } from "../../src/adapters/workers.ts";
import { HutchClient } from "../../src/client/index.ts";
import {
  type LocalNode,
  makeSiblingBucket,
  NODE_URL,
  startVirtualNode,
} from "../client/local-node.ts";

let node: LocalNode;
let client: HutchClient;
beforeAll(async () => {
  node = await startVirtualNode();
  client = new HutchClient({ urls: [NODE_URL], fetch: node.send });
});
afterAll(() => node.close());

test("the calls of a namespace", async () => {
  const kv = new KvNamespace(client, "kv");
  expect(await kv.get("a")).toBeNull();
  await kv.put("a", '{"n":1}', { expirationTtl: 60, metadata: { by: ["me"] } });
  await kv.put("b", Uint8Array.of(1, 2).buffer);
  expect(await kv.getWithMetadata("a", "json")).toEqual({
    value: { n: 1 },
    metadata: { by: ["me"] },
    cacheStatus: null,
  });
  expect(await kv.get("b", "arrayBuffer")).toEqual(Uint8Array.of(1, 2).buffer);
  const first = await kv.list({ limit: 1 });
  expect(first.keys).toMatchObject([{ name: "a" }]);
  expect(first.keys[0]!.expiration).toBeGreaterThan(Date.now() / 1000);
  const rest = await kv.list({ cursor: first.cursor! });
  expect(rest).toEqual({ keys: [{ name: "b" }], list_complete: true, cacheStatus: null });
  await kv.delete("a");
  expect(await kv.get("a")).toBeNull();
});

test("every kind of value goes in, and comes out as each type", async () => {
  const kv = new KvNamespace(client, "kv-values");
  const text = '{"n":"ü"}';
  const bytes = new TextEncoder().encode(text);
  const values = {
    text,
    buffer: bytes.buffer,
    view: new Uint8Array([0, ...bytes, 0]).subarray(1, -1),
    stream: new Response(text).body!,
  };
  for (const [key, value] of Object.entries(values)) {
    await kv.put(key, value as string);
    expect(await kv.get(key)).toBe(text);
    expect(await kv.get(key, { type: "json" })).toEqual({ n: "ü" });
    expect(await kv.get(key, "json")).toEqual({ n: "ü" });
    expect(await kv.get(key, { type: "arrayBuffer", cacheTtl: 60 })).toEqual(bytes.buffer);
    const stream = await kv.get(key, "stream");
    expect(stream).toBeInstanceOf(ReadableStream);
    expect(await new Response(stream as ReadableStream).text()).toBe(text);
  }
  expect(await kv.get(["text", "none"], "json")).toEqual(
    new Map([
      ["text", { n: "ü" }],
      ["none", null],
    ]),
  );
  await kv.put("text", "a", { metadata: "Zoë" });
  expect(await kv.getWithMetadata(["text"])).toEqual(
    new Map([["text", { value: "a", metadata: "Zoë", cacheStatus: null }]]),
  );
});

test("what cannot be had is refused by name, and nothing is stored", async () => {
  const kv = new KvNamespace(client, "kv-refused");
  for (const value of [undefined, null, 7, { a: 1 }, new Date()])
    await expect(kv.put("k", value as never)).rejects.toThrow("Cannot put a value of type");
  expect(await kv.get("k")).toBeNull();
  await expect(kv.get("k", "blob" as never)).rejects.toThrow('Cannot get a value as "blob"');
  await expect(kv.get(Array(101).fill("k"))).rejects.toThrow("Cannot get 101 keys at once");
  for (const key of ["", undefined, 7])
    await expect(kv.get(key as never)).rejects.toThrow("want a text");
  await expect(kv.put("k", "v", { expiration: NaN })).rejects.toMatchObject({ code: "bad-ttl" });
  for (const limit of [0, NaN])
    await expect(kv.list({ limit })).rejects.toThrow("KV LIST failed: 400");
});

test("a list has metadata and whole seconds, page by page, and the newest sibling", async () => {
  await makeSiblingBucket(node.send, "kv-list");
  const kv = new KvNamespace(client, "kv-list");
  const expiration = Math.floor(Date.now() / 1000) + 3600;
  await kv.put("a", "1", { expiration, metadata: { by: ["me"] } });
  await kv.put("b", "old", { metadata: "old" });
  await kv.put("b", "new", { metadata: "new", expirationTtl: 90 });
  await kv.put("c", "3");
  const first = await kv.list({ limit: 2 });
  const [a, b] = first.keys;
  expect([a, first.list_complete]).toEqual([
    { name: "a", expiration, metadata: { by: ["me"] } },
    false,
  ]);
  expect(b).toMatchObject({ name: "b", metadata: "new" });
  expect(Number.isInteger(b!.expiration)).toBe(true);
  expect(await kv.list({ cursor: first.cursor! })).toEqual({
    keys: [{ name: "c" }],
    list_complete: true,
    cacheStatus: null,
  });
  expect(await kv.list({ prefix: "c" })).toMatchObject({ keys: [{ name: "c" }] });
  expect(await kv.get("b")).toBe("new");
});

test("keys and values end where they end there, below it where node and bucket say, with what raises that", async () => {
  const kv = new KvNamespace(client, "kv-limits");
  const long = "é".repeat(257);
  const calls = [
    () => kv.get(long),
    () => kv.get([long]),
    () => kv.put(long, "v"),
    () => kv.delete(long),
  ];
  for (const call of calls)
    await expect(call()).rejects.toMatchObject({
      code: "key-too-long",
      message: expect.stringMatching(/^KV \w+ failed: 414 .* 514 exceeds .* 512/),
    });
  const endless = new ReadableStream({ pull: (stream) => stream.enqueue(new Uint8Array(2 ** 20)) });
  for (const value of [endless, new Uint8Array(25 * 2 ** 20 + 1)])
    await expect(kv.put("k", value)).rejects.toMatchObject({
      code: "value-too-large",
      message: expect.stringMatching(/^KV PUT failed: 413 .* exceeds limit of 26214400/),
    });
  await expect(kv.put("k".repeat(300), "v")).rejects.toThrow(/^KV PUT failed: 414 .*key-bytes-max/);
  const large = new Uint8Array(2 ** 21);
  await expect(kv.put("k", large)).rejects.toThrow(
    /^KV PUT failed: 413 .*hutch buckets set kv-limits --value-bytes-max SIZE/,
  );
  await node.send(`${NODE_URL}/v1/buckets/kv-limits`, {
    method: "PUT",
    body: '{"valueBytesMax":4194304}',
    headers: { "Content-Type": "application/json" },
  });
  await kv.put("k", large);
  expect((await kv.get("k", "arrayBuffer"))!.byteLength).toBe(large.length);
});

test("metadata that came by another way are texts, and no metadata is null", async () => {
  const kv = new KvNamespace(client, "kv-metadata");
  await client.bucket("kv-metadata").put("a", 1, { metadata: { team: "red", level: "3" } });
  await kv.put("b", "1", { metadata: null });
  await client.bucket("kv-metadata").put("c", 1, { metadata: { kv: "{red" } });
  expect((await kv.getWithMetadata("a")).metadata).toEqual({ team: "red", level: "3" });
  expect((await kv.getWithMetadata("b")).metadata).toBeNull();
  expect((await kv.list({ prefix: null, cursor: null })).keys).toEqual([
    { name: "a", metadata: { team: "red", level: "3" } },
    { name: "b" },
    { name: "c", metadata: "{red" },
  ]);
});

test("a node that does not answer is told as KV would tell it", async () => {
  const away = new HutchClient({
    urls: [NODE_URL],
    retries: 0,
    fetch: () => Promise.reject(new Error("away")),
  });
  const call = new KvNamespace(away, "kv").get("a");
  await expect(call).rejects.toMatchObject({
    code: "node-unreachable",
    message: expect.stringMatching(/^KV GET failed: 503 Cannot reach a node/),
  });
});

test("what `wrangler kv bulk get` has saved is there after an import, with its metadata as they were", async () => {
  const metadata = [{ createdBy: "Zoë", level: 3, "a b": [null] }, "text", 7];
  const records = metadata.map((each, i) => ({ key: `k${i}`, value: "v", metadata: each }));
  const answer = await node.send(`${NODE_URL}/v1/import/kv-import`, {
    method: "POST",
    body: JSON.stringify(records),
    headers: { "Content-Type": "application/json" },
  });
  expect(await answer.text()).toContain('"imported":3');
  const { keys } = await new KvNamespace(client, "kv-import").list();
  expect(keys.map((key) => key.metadata)).toEqual(metadata);
});

test("expirationTtl wins over expiration", async () => {
  const kv = new KvNamespace(client, "expiries");
  const nowSeconds = Math.floor(Date.now() / 1000);
  await kv.put("both", "v", { expirationTtl: 7200, expiration: nowSeconds + 600 });
  const { keys } = await kv.list({ prefix: "both" });
  expect(keys[0]!.expiration).toBeGreaterThanOrEqual(nowSeconds + 7200);
});

test("a namespace refuses a prefix, which it would not obey", () => {
  expect(() => new KvNamespace(client, "kv", { prefix: "app/" } as never)).toThrow('"prefix"');
});

test("a put replaces a CRDT", async () => {
  const kv = new KvNamespace(client, "kv-crdt");
  await client.bucket("kv-crdt").patch("k", { increment: { views: 1 } });
  await kv.put("k", "plain");
  expect(await kv.get("k")).toBe("plain");
});
