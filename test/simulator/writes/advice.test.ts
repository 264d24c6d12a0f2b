/** Advice that repeats a write or deletes keys is followed as the error gives it, and reaches the goal. */
import { expect, spyOn, test } from "bun:test";
import { Caches } from "../../../src/cluster/keys/cache/caches.ts";
import { formed, get, put, remove } from "../../support/sim-requests.ts";

const LARGE = "x".repeat(1024 * 1024 + 1);
const HOUR = { "X-TTL": "1h" };
const POST = { method: "POST" };
const CACHE = { cache: { bytesMax: "4MiB" } };

function setBucket(cluster, properties) {
  const init = { method: "PUT", body: JSON.stringify(properties) };
  const { status, text } = cluster.request(0, "/v1/buckets/b", init);
  expect(status, text).toBe(200);
  cluster.quiesce();
}

function withBucket(properties) {
  const cluster = formed("advice", { flags: { gcDelayMs: "20s" } });
  setBucket(cluster, properties);
  return cluster;
}

const touch = (cluster) =>
  cluster.request(0, "/v1/touch/b/k", { ...POST, headers: { "X-TTL": "9h" } });

test.each([false, true])("a large value gets its TTL by a new write (strong: %p)", (strong) => {
  const cluster = withBucket({ valueBytesMax: "1GiB", strong });
  const described = { "Content-Type": "text/csv", "X-Meta-a": "b" };
  put(cluster, 0, "k", LARGE, { ...HOUR, ...described });
  expect(touch(cluster).text).toContain("write it again with its Content-Type and metadata");
  const read = get(cluster, 0, "k");
  const headers = { ...described, "If-Match": read.headers.get("ETag"), "X-TTL": "9h" };
  expect(put(cluster, 0, "k", read.text, headers).status).toBe(204);

  const after = get(cluster, 1, "k");
  expect(after.text === LARGE).toBe(true);
  for (const [name, value] of Object.entries(described))
    expect(after.headers.get(name)).toBe(value);
  const expiryOf = (answer) => new Date(answer.headers.get("X-Expires-At")).getTime();
  expect(expiryOf(after) - expiryOf(read)).toBeGreaterThanOrEqual(8 * 3_600_000);
  // A write that came between the read and the repeat is not overwritten.
  expect(put(cluster, 0, "k", read.text, headers).status).toBe(412);
});

test("a refused touch advises no write that would replace siblings or a CRDT", () => {
  const siblings = withBucket({ valueBytesMax: "1GiB", blindPut: "sibling" });
  for (const value of [LARGE, "small"]) put(siblings, 0, "k", value, HOUR);
  const counter = withBucket({});
  const headers = { ...HOUR, "Content-Type": "application/json" };
  counter.request(0, "/v1/kv/b/k", { method: "PATCH", headers, body: '{"increment":1}' });
  setBucket(counter, { conflicts: "lww" });
  for (const cluster of [siblings, counter])
    expect(JSON.parse(touch(cluster).text).detail).toEndWith("its TTL when you write it");
});

test("a flush that a node has missed empties the cache when it is retried", () => {
  const cluster = withBucket(CACHE);
  const keys = Array.from({ length: 30 }, (_, at) => `k${at}`);
  const held = () => keys.filter((key) => get(cluster, 0, key).status !== 404);
  // The node is cut off after it has confirmed that it is up.
  const flushOwn = Caches.prototype.flush;
  using _ = spyOn(Caches.prototype, "flush").mockImplementationOnce(function (bucket) {
    cluster.cutOff([2]);
    flushOwn.call(this, bucket);
  });
  const flush = () => cluster.request(0, "/v1/deletions/b?all=1", POST);
  expect(flush().text).toContain("did not respond; retry the request");
  cluster.heal();
  cluster.quiesce();
  for (const key of keys) put(cluster, 0, key, "v");
  expect(held()).toEqual(keys);
  expect(flush().status).toBe(202);
  expect(held()).toEqual([]);
});

test("a prefix of a cache is deleted key by key, and the other keys stay", () => {
  const cluster = withBucket(CACHE);
  for (const key of ["old1", "new1"]) put(cluster, 0, key, "v");
  const { text } = cluster.request(0, "/v1/deletions/b?prefix=old", POST);
  expect(JSON.parse(text).detail).toEndWith("its keys; delete the keys one by one");
  remove(cluster, 0, "old1");
  expect(["old1", "new1"].map((key) => get(cluster, 1, key).status)).toEqual([404, 200]);
});
