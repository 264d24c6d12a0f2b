/**
 * Bucket properties on several nodes. Invariants:
 *
 *   - what was set last, by (hlc, node id), stands everywhere; a deletion is a change like any other
 *   - a change is later than everything that its node has seen of the bucket, however far ahead the other's clock was
 *   - equal hashes mean equal entries, in any number of buckets: nodes with the same hash never exchange
 *   - what is exchanged survives a restart; what cannot be read changes nothing
 */
import { expect, test } from "bun:test";
import * as fc from "fast-check";
import { DecodeError } from "../../../../src/base/encoding/byte-reader.ts";
import { concatBytes } from "../../../../src/base/bytes.ts";
import {
  type BucketEntry,
  FIRST_STAMP,
  BUCKET_ENTRIES,
  entryHash,
} from "../../../../src/cluster/local/buckets/bucket-entry.ts";
import { ScriptedCluster, codeOf } from "../../../support/scripted-cluster.ts";

let cluster;

function start(count) {
  cluster = new ScriptedCluster(count);
  return cluster.nodes;
}

const set = (node, changes, mode = "put") =>
  cluster.run(node.clients.buckets.set("b", mode, changes));
const properties = () => cluster.nodes.map((node) => node.clients.buckets.properties("b"));
const hashes = () => new Set(cluster.nodes.map((node) => node.local.buckets.hash));
const gossip = () => cluster.until("all nodes have the same buckets", () => hashes().size === 1);

test("a change is everywhere when its answer comes", () => {
  const [a, b, c] = start(3);
  set(a, { ttl: 60, conflicts: "lww" });
  for (const node of [b, c])
    expect(node.clients.buckets.properties("b")).toMatchObject({ ttl: 60, conflicts: "lww" });
  expect(hashes().size).toBe(1);
});

test("changes on both sides of a partition come to the later one on all nodes", () => {
  const [a, b, c] = start(3);
  cluster.partition([a], [b, c]);
  set(a, { ttl: 1 });
  cluster.pass(10);
  set(b, { ttl: 2 });
  expect(hashes().size).toBe(2);
  cluster.heal();
  gossip();
  expect(properties().map(({ ttl }) => ttl)).toEqual([2, 2, 2]);
  expect(hashes().size).toBe(1);
});

test("changes at the same instant come to one of them on all nodes", () => {
  const [a, b] = start(2);
  cluster.partition([a], [b]);
  cluster.run(
    Promise.all([a, b].map(({ clients }, i) => clients.buckets.set("b", "put", { ttl: i + 1 }))),
  );
  cluster.heal();
  gossip();
  const [first, second] = properties();
  expect(first).toEqual(second);
});

test("a patch changes what it names and keeps what was exchanged", () => {
  const [a, b, c] = start(3);
  set(a, { ttl: 60 });
  set(b, { siblingsMax: 7 }, "patch");
  expect(c.clients.buckets.properties("b")).toMatchObject({ ttl: 60, siblingsMax: 7 });
});

test("a change follows what its node has seen, even of a clock that was ahead", () => {
  const [a, b] = start(2);
  a.clock.step(400);
  cluster.pass(10);
  set(a, { ttl: 1 });
  set(b, { ttl: 2 });
  gossip();
  expect(properties().map(({ ttl }) => ttl)).toEqual([2, 2]);
  set(a, { ttl: 3 }, "patch");
  expect(properties().map(({ ttl }) => ttl)).toEqual([3, 3]);
});

test("the same for a deletion, and for the first write that lists a deleted bucket again", () => {
  const [a, b] = start(2);
  a.clock.step(400);
  cluster.pass(10);
  set(a, { ttl: 1 });
  cluster.run(b.clients.buckets.delete("b"));
  gossip();
  for (const node of [a, b]) expect(node.clients.buckets.names()).toEqual([]);
  expect(properties().map(({ ttl }) => ttl)).toEqual([0, 0]);
  b.put("k", "v", { bucket: "b" });
  gossip();
  for (const node of [a, b]) expect(node.clients.buckets.names()).toEqual(["b"]);
});

test("a deletion reaches a node that was away, and is not undone by it", () => {
  const [a, b, c] = start(3);
  set(a, { ttl: 60 });
  cluster.down(c);
  cluster.pass(10);
  cluster.run(a.clients.buckets.delete("other"));
  set(a, {});
  cluster.run(b.local.buckets.delete("b"));
  cluster.up(c);
  gossip();
  for (const node of [a, b, c]) expect(node.clients.buckets.names()).toEqual([]);
  expect(properties().map(({ ttl }) => ttl)).toEqual([0, 0, 0]);
});

test("DELETE of a bucket that holds keys anywhere is 409", () => {
  const [a, b, c] = start(3);
  a.put("k", "v", { bucket: "b" });
  cluster.pass(50);
  for (const node of [a, b, c])
    expect(codeOf(() => cluster.run(node.clients.buckets.delete("b")))).toBe("bucket-not-empty");
});

test("a first write lists its bucket everywhere, and all nodes agree", () => {
  const [a, b, c] = start(3);
  a.put("k", "v", { bucket: "new" });
  cluster.pass(50);
  gossip();
  for (const node of [a, b, c]) expect(node.clients.buckets.names()).toEqual(["new"]);
  expect(hashes().size).toBe(1);
});

test("what was exchanged survives a restart", () => {
  const [a, b] = start(2);
  set(a, { ttl: 60, n: 2 });
  const { hash } = b.local.buckets;
  b.restart();
  expect(b.clients.buckets.properties("b")).toMatchObject({ ttl: 60, n: 2 });
  expect(b.local.buckets.hash).toBe(hash);
});

test("a node that is alone for a change is told by gossip later; the change does not fail", () => {
  const [a, b, c] = start(3);
  for (const node of [b, c]) node.fault = "lost";
  const startMs = cluster.nowMs;
  set(a, { ttl: 60 });
  expect(cluster.nowMs - startMs).toBeLessThan(600);
  for (const node of [b, c]) node.fault = undefined;
  gossip();
  expect(properties().map(({ ttl }) => ttl)).toEqual([60, 60, 60]);
});

test("garbage for entries is refused cleanly, every prefix of a message too", () => {
  const [a, b] = start(2);
  const entries = [
    { ...FIRST_STAMP, name: "b", explicit: { ttl: 5 }, isDeleted: false, copiesSince: 0 },
  ];
  const whole = concatBytes(new Uint8Array([1]), BUCKET_ENTRIES.encode(entries));
  for (let end = 0; end < whole.length; end++) {
    const message = { kind: "exchange", topic: "buckets", body: whole.slice(0, end) };
    expect(a.ask(message, b)).toMatchObject({ kind: "failed", code: "bad-request" });
  }
  expect(() => BUCKET_ENTRIES.decode(new Uint8Array([255, 255, 255, 255, 15]))).toThrow(
    DecodeError,
  );
  // A name of one byte that is no UTF-8, which would come to be the name "".
  expect(() => BUCKET_ENTRIES.decode(new Uint8Array([1, 1, 0xb8, 4, 1, 0x7b, 0x7d, 0x20]))).toThrow(
    DecodeError,
  );
  expect(() => BUCKET_ENTRIES.decode(new Uint8Array([1, 1, 0x62, 3, 1, 0x5b, 0x5d]))).toThrow(
    DecodeError,
  );
  expect(BUCKET_ENTRIES.decode(new Uint8Array([1, 1, 0x62, 3, 1, 0x7b, 0x7d]))).toHaveLength(1);
});

const arbitraryEntry: fc.Arbitrary<BucketEntry> = fc.record({
  name: fc.stringMatching(/^[a-z0-9][a-z0-9._-]{0,62}$/),
  hlc: fc.nat(2 ** 31),
  node: fc.constantFrom("00000000000000a1", "ffffffffffffffff", FIRST_STAMP.node),
  isDeleted: fc.boolean(),
  copiesSince: fc.nat(9),
  explicit: fc.constantFrom({}, { ttl: 1 }, { n: 2, strict: true }),
});

test("entries: encode then decode is identity", () => {
  fc.assert(
    fc.property(fc.array(arbitraryEntry, { maxLength: 20 }), (entries) => {
      expect(BUCKET_ENTRIES.decode(BUCKET_ENTRIES.encode(entries))).toEqual(entries);
    }),
  );
});

test("the hash of many buckets is not that of others with similar names: b0, b1, b2, b3 are not nothing", () => {
  const listed = (name: string): BucketEntry => ({
    ...FIRST_STAMP,
    name,
    explicit: {},
    isDeleted: false,
    copiesSince: 0,
  });
  const hashOf = (...names: string[]): number =>
    names.reduce((hash, name) => (hash ^ entryHash(listed(name))) >>> 0, 0);
  expect(hashOf("b0", "b1", "b2", "b3")).not.toBe(0);
  expect(hashOf("b1", "b2")).not.toBe(hashOf("b5", "b6"));
});
