/** `hutch/unstorage` in a storage, on a whole node in this process. */
import { afterAll, beforeAll, expect, test } from "bun:test";
import { createStorage } from "unstorage";
import hutchDriver from "../../src/adapters/unstorage.ts";
import {
  type LocalNode,
  makeSiblingBucket,
  NODE_URL,
  startVirtualNode,
} from "../client/local-node.ts";

let node: LocalNode;
beforeAll(async () => {
  node = await startVirtualNode();
});
afterAll(() => node.close());

/** As Nitro makes it, from what stands in the configuration. */
const storageOf = (options) =>
  createStorage({ driver: hutchDriver({ urls: [NODE_URL], fetch: node.send, ...options }) });

test("values, bytes, lists and clear, as any driver has them", async () => {
  const storage = storageOf({ bucket: "all" });
  await storage.setItem("pages:home", { title: "é" });
  await storage.setItem("pages:about", "text");
  await storage.setItemRaw("pages2:image", new Uint8Array([1, 255]));
  expect(await storage.getItem("pages:home")).toEqual({ title: "é" });
  expect(new Uint8Array(await storage.getItemRaw("pages2:image"))).toEqual(
    new Uint8Array([1, 255]),
  );
  expect([await storage.getItem("none"), await storage.getItemRaw("none")]).toEqual([null, null]);
  expect([await storage.hasItem("pages:home"), await storage.hasItem("none")]).toEqual([
    true,
    false,
  ]);
  expect(await storage.getKeys("pages")).toEqual(["pages:about", "pages:home"]);
  await storage.removeItem("pages:about");
  // A storage clears whole drivers; a driver also a part of its keys.
  await storage.getMount().driver.clear("pages:");
  expect(await storage.getKeys()).toEqual(["pages2:image"]);
});

test("more keys than a batch takes are cleared", async () => {
  const storage = storageOf({ bucket: "many" });
  await storage.setItems(Array.from({ length: 1001 }, (_, i) => ({ key: `a:${i}`, value: i })));
  await storage.clear();
  expect((await storage.getKeys()).length).toBe(0);
});

test("a value lives as long as its write says, else as the driver", async () => {
  const storage = storageOf({ bucket: "lives", ttl: 60 });
  await storage.setItem("a", "1");
  await storage.setItem("b", "1", { ttl: 600 });
  const leftOf = async (key) => {
    const answer = await node.send(`${NODE_URL}/unstorage/lives/${key}`, { method: "GET" });
    return Number(answer.headers.get("x-ttl"));
  };
  expect([await leftOf("a"), await leftOf("b")]).toEqual([60, 600]);
});

test("a ttl of 0 is no expiry, in a write and in the driver", async () => {
  await storageOf({ bucket: "zero", ttl: 60 }).setItem("a", "1", { ttl: 0 });
  await storageOf({ bucket: "zero", ttl: 0 }).setItemRaw("b", new Uint8Array([1]));
  for (const key of ["a", "b"]) {
    const answer = await node.send(`${NODE_URL}/unstorage/zero/${key}`, { method: "GET" });
    expect([answer.status, answer.headers.get("x-ttl")]).toEqual([200, null]);
  }
});

test("the http driver finds the same keys", async () => {
  await storageOf({ bucket: "shared" }).setItem("a:b", "1");
  const answer = await node.send(`${NODE_URL}/unstorage/shared/a/:`, { method: "GET" });
  expect(await answer.json()).toEqual(["a/b"]);
});

test("a base is refused, with the advice to use a bucket", () => {
  expect(() => storageOf({ base: "app" })).toThrow(/"base".* its own "bucket"/);
});

test("hasItem, getKeys and getItem agree on keys with siblings", async () => {
  await makeSiblingBucket(node.send, "forked");
  const send = (method, key, body?, headers = {}) =>
    node.send(`${NODE_URL}/v1/kv/forked/${key}`, { method, body, headers });
  for (const key of ["deleted", "replaced"]) {
    const context = (await send("PUT", key, "first")).headers.get("X-Causal-Context");
    await send("PUT", key, "older");
    await send(
      key === "deleted" ? "DELETE" : "PUT",
      key,
      key === "deleted" ? undefined : "newest",
      {
        "X-Causal-Context": context,
      },
    );
    expect((await send("GET", key)).status).toBe(300);
  }
  await send("PUT", "empty", "");
  const storage = storageOf({ bucket: "forked" });
  const read = async (key) => [await storage.hasItem(key), await storage.getItem(key)];
  expect(await Promise.all(["deleted", "replaced", "empty"].map(read))).toEqual([
    [false, null],
    [true, "newest"],
    [true, ""],
  ]);
  expect(await storage.getKeys()).toEqual(["empty", "replaced"]);
});

test("hasItem gets no body, whose cancellation would close the connection", async () => {
  await storageOf({ bucket: "asked" }).setItem("page", "x".repeat(100_000));
  const responses = [];
  const fetch = async (url, init) => {
    const response = await node.send(url, init);
    if (url.includes("/v1/kv/")) responses.push([response.status, response.body]);
    return response;
  };
  expect(await storageOf({ bucket: "asked", fetch }).hasItem("page")).toBe(true);
  expect(responses).toEqual([[304, null]]);
});

test("getKeys reads all pages, and one again that was incomplete", async () => {
  const keys = Array.from({ length: 3 }, (_, at) => `k${at}`);
  await storageOf({ bucket: "paged" }).setItems(keys.map((key) => ({ key, value: 1 })));
  let count = 0;
  const fetch = async (url, init) => {
    const response = await node.send(`${url}${url.includes("?") ? "&" : "?"}limit=1`, init);
    if (++count !== 2) return response;
    return Response.json({ ...(await response.json()), keys: [], partial: true }, response);
  };
  expect(await storageOf({ bucket: "paged", fetch }).getKeys()).toEqual(keys);
});

const send = (method: string, path: string, body?: string, headers = {}) =>
  node.send(NODE_URL + path, { method, body, headers });
const textAt = async (path: string) => (await send("GET", path)).text();

test("both drivers replace a CRDT, unless the request has a condition or forbids it", async () => {
  for (const key of ["own", "http"])
    expect((await send("PATCH", `/v1/kv/crdt/${key}`, '{"increment":{"views":1}}')).status).toBe(
      200,
    );
  await storageOf({ bucket: "crdt" }).setItem("own", "plain");
  for (const headers of [{ "If-Match": "*" }, { "X-Replace-Crdt": "false" }])
    expect((await send("PUT", "/unstorage/crdt/http", "plain", headers)).status).toBe(409);
  expect((await send("PUT", "/unstorage/crdt/http", "plain")).status).toBe(204);
  for (const key of ["own", "http"]) expect(await textAt(`/v1/kv/crdt/${key}`)).toBe("plain");
});

test.each([
  ["one", "s1/:"],
  ["two", "s1:"],
])("version %s of the http driver lists and clears a base as %s", async (bucket, base) => {
  for (const key of ["s1", "s1/a", "s1/b/c", "s10/a", "s1:", "s1:a"])
    await send("PUT", `/v1/kv/${bucket}/${key}`, key);
  const path = `/unstorage/${bucket}/${base}`;
  expect(JSON.parse(await textAt(path))).toEqual(["s1/a", "s1/b/c"]);
  expect(await (await send("PUT", path, "x")).json()).toMatchObject({ code: "bad-key" });
  expect((await send("DELETE", `${path}?prefix=b`)).status).toBe(400);
  expect((await send("DELETE", path)).status).toBe(204);
  expect(JSON.parse(await textAt(`/unstorage/${bucket}/:`))).toEqual([
    "s1",
    "s10/a",
    "s1:",
    "s1:a",
  ]);
  expect(await textAt(`/v1/kv/${bucket}/s1:`)).toBe("s1:");
  expect(await textAt(`/unstorage/${bucket}/s1%3A`)).toBe("s1:");
});
