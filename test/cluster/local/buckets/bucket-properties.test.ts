import { expect, test } from "bun:test";
import type { BucketProperties } from "../../../../src/quorum/operation.ts";
import { DEFAULT_BUCKET_PROPERTIES } from "../../../../src/quorum/operation.ts";
import { WriteBatch } from "../../../../src/storage/store.ts";
import { makeLocalNode } from "../../../harness/parts/local-node.ts";
import { OneNode, codeOf } from "../../../harness/parts/one-node.ts";
import { stateOf } from "../../../support/hint-world.ts";

const UNSET = { ...DEFAULT_BUCKET_PROPERTIES, kindChosen: false };

test("any bucket works at once with the defaults, and is listed after its first write, also after a restart", async () => {
  let node = await OneNode.start();
  expect(node.clients.buckets.properties("any")).toEqual(UNSET);
  expect(node.clients.buckets.names()).toEqual([]);
  await node.put("k", "v", {}, "one");
  await node.clients.buckets.set("two", "put", { n: 1 });
  node = await node.restart();
  expect(node.clients.buckets.names()).toEqual(["one", "two"]);
  expect(node.clients.buckets.properties("one")).toEqual(UNSET);
  expect(node.clients.keys.effectiveN("one")).toBe(1);
});

test("put replaces what was set, patch changes it, both survive a restart", async () => {
  let node = await OneNode.start();
  await node.clients.buckets.set("b", "put", { ttl: 60, siblingsMax: 7 });
  await node.clients.buckets.set("b", "patch", { ttl: 90 });
  node = await node.restart();
  expect(node.clients.buckets.properties("b")).toMatchObject({ ttl: 90, siblingsMax: 7 });
  await node.clients.buckets.set("b", "put", { conflicts: "lww" });
  expect(node.clients.buckets.properties("b")).toEqual({
    ...DEFAULT_BUCKET_PROPERTIES,
    kindChosen: true,
    conflicts: "lww",
  });
});

test.each<[string, Partial<BucketProperties>]>([
  ["n 0", { n: 0 }],
  ["n 17", { n: 17 }],
  ["n 1.5", { n: 1.5 }],
  ["siblingsMax 0", { siblingsMax: 0 }],
  ["siblingsMax 1001", { siblingsMax: 1001 }],
  ["valueBytesMax 0", { valueBytesMax: 0 }],
  ["valueBytesMax above 1 TiB", { valueBytesMax: 1024 ** 4 + 1 }],
  ["ttl -1", { ttl: -1 }],
  ["ttl above 10 years", { ttl: 11 * 365 * 86_400 }],
  ["conflicts crdt", { conflicts: "crdt:counter" as "lww" }],
  ["blindPut maybe", { blindPut: "maybe" as "sibling" }],
  ["consistency banana", { consistency: "banana" }],
  ["consistency r=4 of 3", { consistency: "r=4" }],
])("%s is bad-property and changes nothing", async (_, properties) => {
  const node = await OneNode.start();
  expect(await codeOf(node.clients.buckets.set("b", "put", properties))).toBe("bad-property");
  expect(node.clients.buckets.properties("b")).toEqual(UNSET);
});

test("a bucket with a live key is not deleted; with deleted keys only it is, and forgets its properties", async () => {
  const node = await OneNode.start();
  await node.clients.buckets.set("demo", "put", { ttl: 60 });
  await node.put("k", "v", { expiry: { kind: "after", ttlMs: 1000 } });
  await node.put("k2", "v");
  expect(await codeOf(node.clients.buckets.delete("demo"))).toBe("bucket-not-empty");
  await node.delete("k2");
  node.clock.advance(1000);
  await node.clients.buckets.delete("demo");
  expect(node.clients.buckets.names()).toEqual([]);
  expect(node.clients.buckets.properties("demo")).toEqual(UNSET);
});

test("what is set of a bucket outlasts a first write at a node that has not heard of it, after a deletion too", async () => {
  const [a, b] = [makeLocalNode({ name: "a" }).buckets, makeLocalNode({ name: "b" }).buckets];
  await a.delete("demo");
  await b.merge(a.all());
  await a.set("demo", "put", { ttl: 60 });
  b.listIn(new WriteBatch(), b.get("demo"), stateOf("v"));
  expect(b.names()).toEqual(["demo"]);
  await Promise.all([a.merge(b.all()), b.merge(a.all())]);
  expect([a, b].map((buckets) => buckets.get("demo").properties.ttl)).toEqual([60, 60]);
});
