/**
 * Bucket entries that a later version has written. Invariants:
 *
 *   - they are kept byte for byte and passed on, over restarts too: nodes of both versions have the same
 *   - their bucket alone is refused, with the reason; every other one, listed before or behind it or not at all, goes on
 *   - copies of its keys go on following those of others
 */
import { expect, test } from "bun:test";
import { ByteReader } from "../../../../src/base/encoding/byte-reader.ts";
import { ByteWriter } from "../../../../src/base/encoding/byte-writer.ts";
import { concatBytes, hex, utf8 } from "../../../../src/base/bytes.ts";
import { BUCKET_ENTRIES } from "../../../../src/cluster/local/buckets/bucket-entry.ts";
import { systemKey } from "../../../../src/cluster/local/keyspace/replica-store.ts";
import { WriteBatch } from "../../../../src/storage/store.ts";
import { OneNode } from "../../../harness/parts/one-node.ts";
import { ScriptedCluster, codeOf, errorOf, every } from "../../../support/scripted-cluster.ts";

let cluster;

/** u8 version | hlc u64 | node id 8 | deleted u8 | n u8 | since varint | properties */
function entry(properties: string, { version = 3, n = 0, hlc = 7 } = {}): Uint8Array {
  const writer = new ByteWriter(64);
  writer.u8(version);
  writer.u64(hlc);
  writer.raw(new Uint8Array(8).fill(0xee));
  writer.u8(0);
  writer.u8(n);
  writer.varint(0);
  writer.raw(utf8(properties));
  return writer.finish();
}

function messageOf(entries: Readonly<Record<string, Uint8Array>>): Uint8Array {
  const writer = new ByteWriter(256);
  writer.varint(Object.keys(entries).length);
  for (const [name, bytes] of Object.entries(entries)) {
    writer.bytes(utf8(name));
    writer.bytes(bytes);
  }
  return writer.finish();
}

/** name -> entry, in hexadecimal digits. */
function entriesIn(message: Uint8Array): Record<string, string> {
  const reader = new ByteReader(message);
  const found: Record<string, string> = {};
  for (let left = reader.varint(); left > 0; left--)
    found[new TextDecoder().decode(reader.view())] = hex(reader.view());
  return found;
}

const FUTURES: readonly [string, Uint8Array, string][] = [
  ["a mode", entry('{"conflicts":"crdt:set"}'), '"conflicts" is "crdt:set"'],
  ["a level", entry('{"ttl":60,"consistency":"STRONG"}'), '"consistency" is "STRONG"'],
  ["a level of another shape", entry('{"consistency":{"r":2}}'), '"consistency" is {"r":2}'],
  ["a larger limit", entry('{"valueBytesMax":2199023255552}'), '"valueBytesMax" is 2199023255552'],
  ["spaces and digits of its own", entry('{ "ttl": 1.50e1, "n2": 1, "strict": "no" }'), '"strict"'],
  ["more copies", entry("{}", { n: 99 }), '"n" is 99'],
  ["another form of entry", entry("\u0001\u0002", { version: 4, n: 2 }), "version 4"],
];

const LIMITED = entry('{"ttl":60}');

function told(future) {
  cluster = new ScriptedCluster(3);
  const { nodes } = cluster;
  const message = messageOf({ before: LIMITED, later: future, zebra: LIMITED });
  const body = concatBytes(new Uint8Array([0]), message);
  const reply = nodes[0].ask({ kind: "exchange", topic: "buckets", body }, nodes[1]);
  expect(reply).toMatchObject({ kind: "exchange" });
  return { nodes, message };
}

test.each(FUTURES)(
  "one bucket with %s of a later version is refused with the reason, and takes no other along",
  (_, future, reason) => {
    const { nodes } = told(future);
    const node = nodes[0];
    for (let life = 0; life < 2; life++) {
      expect(node.clients.buckets.names()).toContain("later");
      for (const bucket of ["before", "zebra"])
        expect(node.clients.buckets.properties(bucket)).toMatchObject({ ttl: 60 });
      for (const bucket of ["before", "zebra", "new"]) node.put("k", "v", { bucket });
      const key = utf8("k");
      for (const refused of [
        () => node.clients.buckets.properties("later"),
        () => node.clients.buckets.set("later", "put", { ttl: 1 }),
        () => node.clients.buckets.set("later", "patch", { ttl: 1 }),
        () => node.clients.buckets.delete("later"),
        () => node.clients.keys.explain("later", key),
      ]) {
        const error = errorOf(() => cluster.run(refused()));
        expect([error?.code, error?.retry]).toEqual(["unavailable", "safe"]);
        expect(error?.message).toContain(reason);
      }
      node.restart();
    }
  },
);

test.each(FUTURES)("%s of a later version is passed on as it came", (_, future) => {
  const { nodes, message } = told(future);
  const [first, second, third] = nodes;
  const agrees = ({ local }) => local.buckets.hash === first.local.buckets.hash;
  expect([second, third].some(agrees)).toBe(false);
  cluster.down(second, third);
  first.restart();
  cluster.up(second);
  cluster.until("the second node has the entries", () => agrees(second));
  cluster.down(first);
  second.restart();
  expect(entriesIn(BUCKET_ENTRIES.encode(second.local.buckets.all()))).toEqual(entriesIn(message));
  cluster.up(third);
  cluster.until("the third node has the entries", () => agrees(third));
  expect(new Set(nodes.map(({ local }) => local.buckets.hash)).size).toBe(1);
  expect(BUCKET_ENTRIES.decode(message)).toHaveLength(3);
});

test("what is known again later stands, and a later change of what is not known too", () => {
  const { nodes } = told(entry('{"conflicts":"crdt:set"}'));
  const { buckets } = nodes[0].local;
  const hear = (bytes) =>
    cluster.run(buckets.merge(BUCKET_ENTRIES.decode(messageOf({ later: bytes }))));
  hear(entry('{"conflicts":"lww"}', { hlc: 8 }));
  expect(nodes[0].clients.buckets.properties("later").conflicts).toBe("lww");
  hear(entry('{"conflicts":"crdt:map"}', { hlc: 9 }));
  hear(entry('{"conflicts":"lww"}', { hlc: 8 }));
  expect(codeOf(() => nodes[0].clients.buckets.properties("later"))).toBe("unavailable");
});

test("a node that does not know a setting of a bucket goes on keeping its copies for those who do", () => {
  cluster = new ScriptedCluster(3);
  const [first, second, third] = cluster.walk("k", "later");
  // The other nodes stand for a later version that understands the entry, so they must not learn it in this form.
  cluster.intercept = every("exchange", "lost");
  const entries = BUCKET_ENTRIES.decode(messageOf({ later: entry('{"conflicts":"crdt:set"}') }));
  cluster.run(third.local.buckets.merge(entries));
  first.put("k", "v", { bucket: "later", level: "ALL" });
  expect(third.stored("k", "later")).toEqual(["v"]);
  // It mints nothing: the next owner does.
  second.put("k", "w", { bucket: "later", level: "ALL" });
  expect(third.clients.keys.counters.minted).toBe(0);
  expect(codeOf(() => third.put("k", "x", { bucket: "later" }))).toBe("unavailable");
  expect(first.values("k", { bucket: "later" })).toEqual(["w"]);
});

test("an entry on the own disk that nobody can read refuses its bucket, and neither those behind it nor new ones", async () => {
  let node = await OneNode.start();
  for (const bucket of ["a", "b", "c"]) await node.clients.buckets.set(bucket, "put", { ttl: 9 });
  const broken = new WriteBatch().put(systemKey("bucket/b"), entry('{"ttl":'));
  await node.opened.store.apply(broken);
  node = await node.restart();
  await expect(node.get("k", {}, "b")).rejects.toMatchObject({ code: "data-corrupt" });
  for (const bucket of ["a", "c"]) expect(node.clients.buckets.properties(bucket).ttl).toBe(9);
  await node.put("k", "v", {}, "new");
  await node.close();
});
