/** `hutch/unstorage` in a storage, on a whole node in this process. */
import { afterAll, beforeAll, expect, test } from "bun:test";
import { createStorage } from "unstorage";
import hutchDriver from "../../src/adapters/unstorage.ts";
import { type LocalNode, NODE_URL, startLocalNode } from "../client/local-node.ts";

let node: LocalNode;
beforeAll(async () => {
  node = await startLocalNode();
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
