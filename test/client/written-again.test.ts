/**
 * A value that the client writes again by itself keeps what belongs to it. Over real connections, because `fetch` undoes a content
 * encoding only there.
 */
// Needs real time.
import { afterAll, beforeAll, describe, expect, test } from "bun:test";
import { type Bucket, HutchClient, type ValueEntry, bytes } from "../../src/client/index.ts";
import { type LocalNode, makeSiblingBucket, startLocalNode } from "./local-node.ts";

let node: LocalNode;
let server: ReturnType<typeof Bun.serve>;
let items: Bucket<string[]>;
beforeAll(async () => {
  node = await startLocalNode();
  await makeSiblingBucket(node.send, "items");
  server = Bun.serve({
    port: 0,
    hostname: "127.0.0.1",
    fetch: (request) => node.send(request.url, request),
  });
  items = clientOf().bucket("items", { resolve: union });
});
afterAll(async () => {
  await server.stop(true);
  await node.close();
});

const clientOf = () => new HutchClient({ urls: [server.url.origin] });
const union = (siblings: readonly { readonly value: string[] | undefined }[]): string[] =>
  siblings.flatMap(({ value }) => value ?? []).sort();
const inAnHour = (): string => new Date(Date.now() + 3_600_000).toISOString();

const TYPE = "application/vnd.items+json";
const packers: Readonly<Record<string, (text: string) => Uint8Array<ArrayBuffer>>> = {
  "": (text) => new TextEncoder().encode(text),
  gzip: (text) => Bun.gzipSync(new TextEncoder().encode(text)),
  zstd: (text) => new Uint8Array(Bun.zstdCompressSync(text)),
};

interface Stored {
  readonly value: readonly string[];
  readonly encoding?: string;
  readonly expiresAt?: string;
  readonly meta?: Readonly<Record<string, string>>;
}

/** As another program stores it: with every field that a value can have. */
async function store(key: string, { value, encoding = "", expiresAt, meta = {} }: Stored) {
  const headers = new Headers({ "Content-Type": TYPE });
  if (encoding !== "") headers.set("Content-Encoding", encoding);
  if (expiresAt !== undefined) headers.set("X-Expires-At", expiresAt);
  for (const [name, text] of Object.entries(meta))
    headers.set(`X-Meta-${name}`, Buffer.from(text).toString("latin1"));
  const body = packers[encoding]!(JSON.stringify(value));
  const answer = await fetch(`${server.url}v1/kv/items/${key}`, { method: "PUT", headers, body });
  expect(answer.status).toBe(204);
}

/** What is stored, as the node tells it: nothing of it has gone through the client. */
async function stored(key: string): Promise<Record<string, unknown>> {
  const answer = await fetch(`${server.url}v1/kv/items/${key}`, {
    headers: { Accept: "application/vnd.hutch.siblings+json" },
  });
  const { siblings } = (await answer.json()) as { siblings: Record<string, string>[] };
  expect(siblings).toHaveLength(1);
  const { contentType, contentEncoding = "", meta, expiresAt, value, valueB64 } = siblings[0]!;
  const bytes = value === undefined ? Buffer.from(valueB64!, "base64url") : Buffer.from(value);
  const plain = { "": Buffer.from, gzip: Bun.gunzipSync, zstd: Bun.zstdDecompressSync }[
    contentEncoding
  ]!(bytes as never);
  const text = new TextDecoder().decode(plain as Uint8Array);
  return { contentType, contentEncoding, meta, expiresAt, value: JSON.parse(text) };
}

describe.each(["", "gzip", "zstd"])('a value of content encoding "%s"', (encoding) => {
  test("update() keeps type, metadata, encoding and end", async () => {
    const [key, expiresAt] = [`update-${encoding}`, inAnHour()];
    await store(key, { value: ["a"], encoding, expiresAt, meta: { owner: "Zoë" } });
    await items.update(key, (now = []) => [...now, "b"]);
    expect(await stored(key)).toEqual({
      contentType: TYPE,
      contentEncoding: encoding,
      meta: { owner: "Zoë" },
      expiresAt,
      value: ["a", "b"],
    });
  });

  test("siblings that are resolved keep them, and the metadata of all", async () => {
    const [key, expiresAt] = [`resolve-${encoding}`, inAnHour()];
    await store(key, { value: ["a"], meta: { owner: "old", from: "left" } });
    await store(key, { value: ["b"], encoding, expiresAt, meta: { owner: "Zoë" } });
    const entry = await items.getEntry(key);
    const kept = { contentType: TYPE, expiresAt, value: ["a", "b"] };
    expect(entry).toMatchObject({
      ...kept,
      kind: "value",
      metadata: { owner: "Zoë", from: "left" },
    });
    expect(await stored(key)).toEqual({
      ...kept,
      contentEncoding: encoding,
      meta: { owner: "Zoë", from: "left" },
    });
  });

  test("put() with what getEntry() gave is a copy", async () => {
    const [key, expiresAt] = [`copy-${encoding}`, inAnHour()];
    await store(key, { value: ["a"], encoding, expiresAt, meta: { owner: "Zoë" } });
    const entry = await items.getEntry(key);
    if (entry.kind !== "value") throw new Error(entry.kind);
    const { value, context: _, ...fields } = entry;
    await items.put(`${key}-2`, value, fields);
    expect(await stored(`${key}-2`)).toEqual(await stored(key));
  });

  test("entries() and batch() read what getEntry() reads", async () => {
    const key = `listed-${encoding}`;
    await store(key, { value: ["a"], encoding, expiresAt: inAnHour(), meta: { owner: "Zoë" } });
    const { value, contentType, contentEncoding, metadata, kind } = (await items.getEntry(
      key,
    )) as ValueEntry<string[]>;
    const same = { value, contentType, contentEncoding, metadata: { ...metadata }, kind };
    const [listed] = await Array.fromAsync(items.entries({ prefix: key }));
    const [read] = await items.batch([{ op: "get", key }]);
    expect([listed!.entry, read]).toMatchObject([same, same]);
    expect(value).toEqual(["a"]);
  });
});

test("download() has the whole value behind a proxy that decompresses it, and refuses a range", async () => {
  /** As nginx does with `gunzip on`: the range is still that of the stored bytes. */
  async function decompressing(request: Request): Promise<Response> {
    const response = await node.send(request.url, request);
    const { status, headers } = response;
    if (headers.get("Content-Encoding") !== "gzip") return response;
    headers.delete("Content-Encoding");
    headers.delete("Content-Length");
    return new Response(Bun.gunzipSync(await response.bytes()), { status, headers });
  }
  await using proxy = Bun.serve({ port: 0, hostname: "127.0.0.1", fetch: decompressing });
  const bucket = new HutchClient({ urls: [proxy.url.origin] }).bucket("items");
  const value = Array.from({ length: 5000 }, (_, at) => `item ${at}`);
  await store("unzipped", { value, encoding: "gzip" });
  expect(await new Response((await bucket.download("unzipped"))!.stream).json()).toEqual(value);
  await expect(bucket.download("unzipped", { range: [0, 1e6] })).rejects.toThrow("read all of it");
});

test("a value with a list of encodings is not written again under that name", async () => {
  const headers = { "Content-Encoding": "gzip, gzip" };
  const body = Bun.gzipSync(Bun.gzipSync("twice"));
  await fetch(`${server.url}v1/kv/items/twice`, { method: "PUT", headers, body });
  const updating = clientOf()
    .bucket("items", { codec: bytes() })
    .update("twice", (now) => now!);
  await expect(updating).rejects.toThrow("with one encoding");
});

describe("behind a proxy that compresses and keeps the ETag", () => {
  /** As Traefik does. */
  async function compressing(request: Request): Promise<Response> {
    const response = await node.send(request.url, request);
    const { status, headers } = response;
    headers.append("Vary", "Accept-Encoding");
    const isWanted = request.headers.get("Accept-Encoding")?.includes("zstd");
    if (!isWanted || request.method !== "GET" || headers.has("Content-Encoding")) return response;
    headers.set("Content-Encoding", "zstd");
    return new Response(Bun.zstdCompressSync(await response.bytes()), { status, headers });
  }

  test("update() stores no encoding of the proxy, and a range is one of the value", async () => {
    await using proxy = Bun.serve({ port: 0, hostname: "127.0.0.1", fetch: compressing });
    const bucket = new HutchClient({ urls: [proxy.url.origin] }).bucket<string[]>("items");
    for (const encoding of ["", "gzip"]) {
      const key = `proxied-${encoding}`;
      await store(key, { value: ["a"], encoding });
      await bucket.update(key, (now = []) => [...now, "b"]);
      expect(await stored(key)).toMatchObject({ value: ["a", "b"], contentEncoding: encoding });
      expect(await new Response((await bucket.download(key))!.stream).json()).toEqual(["a", "b"]);
    }
    const part = await bucket.download("proxied-", { range: [1, 3] });
    expect(await new Response(part!.stream).text()).toBe('"a"');
  });
});
