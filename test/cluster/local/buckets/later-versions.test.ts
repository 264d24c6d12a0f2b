/**
 * Bucket entries that a later version has written. Invariants:
 *
 *   - they are kept byte for byte and passed on, over restarts too: nodes of both versions have the same
 *   - their bucket alone is refused, with the reason; every other one, listed before or behind it or not at all, goes on
 *   - copies of its keys go on following those of others
 */
import { afterEach, expect, test } from "bun:test";
import { ByteReader } from "../../../../src/base/byte-reader.ts";
import { ByteWriter } from "../../../../src/base/byte-writer.ts";
import { concatBytes, hex, utf8 } from "../../../../src/base/bytes.ts";
import { BUCKET_ENTRIES } from "../../../../src/cluster/local/buckets/bucket-entry.ts";
import { systemKey } from "../../../../src/cluster/local/keyspace/replica-store.ts";
import { WriteBatch } from "../../../../src/storage/store.ts";
import { type ManyNode, ManyNodes } from "../../../support/many-nodes.ts";
import { OneNode, codeOf, errorOf } from "../../../harness/parts/one-node.ts";

let cluster: ManyNodes | undefined;
afterEach(async () => {
  await cluster?.close();
  cluster = undefined;
});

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

async function told(future: Uint8Array): Promise<{ nodes: ManyNode[]; message: Uint8Array }> {
  cluster = await ManyNodes.start(3);
  const { nodes } = cluster;
  const message = messageOf({ before: LIMITED, later: future, zebra: LIMITED });
  const body = concatBytes(new Uint8Array([1]), message);
  const reply = nodes[0]!.ask({ kind: "exchange", topic: "buckets", body }, nodes[1]!);
  expect(await cluster.run(reply)).toMatchObject({ kind: "exchange" });
  return { nodes, message };
}

test.each(FUTURES)(
  "one bucket with %s of a later version is refused with the reason, and takes no other along",
  async (_, future, reason) => {
    const { nodes } = await told(future);
    const node = nodes[0]!;
    for (let life = 0; life < 2; life++) {
      expect(node.clients.buckets.names()).toContain("later");
      for (const bucket of ["before", "zebra"])
        expect(node.clients.buckets.properties(bucket)).toMatchObject({ ttl: 60 });
      for (const bucket of ["before", "zebra", "new"])
        await cluster!.run(node.put("k", "v", { bucket }));
      const key = utf8("k");
      for (const refused of [
        () => node.clients.buckets.properties("later"),
        () => node.clients.buckets.set("later", "put", { ttl: 1 }),
        () => node.clients.buckets.set("later", "patch", { ttl: 1 }),
        () => node.clients.buckets.delete("later"),
        () => node.clients.keys.explain("later", key),
      ]) {
        const error = await errorOf(refused);
        expect([error?.code, error?.retry]).toEqual(["unavailable", "safe"]);
        expect(error?.message).toContain(reason);
      }
      await cluster!.run(node.restart());
    }
  },
);

test.each(FUTURES)("%s of a later version is passed on as it came", async (_, future) => {
  const { nodes, message } = await told(future);
  const [first, second, third] = nodes;
  await cluster!.run(first!.restart());
  second!.exchange.differs(first!.id);
  await cluster!.pass(50);
  await cluster!.run(second!.restart());
  expect(entriesIn(BUCKET_ENTRIES.encode(second!.local.buckets.all()))).toEqual(entriesIn(message));
  third!.exchange.differs(second!.id);
  await cluster!.pass(50);
  expect(new Set(nodes.map(({ local }) => local.buckets.hash)).size).toBe(1);
  expect(BUCKET_ENTRIES.decode(message)).toHaveLength(3);
});

test("what is known again later stands, and a later change of what is not known too", async () => {
  const { nodes } = await told(entry('{"conflicts":"crdt:set"}'));
  const { buckets } = nodes[0]!.local;
  const hear = (bytes: Uint8Array): Promise<void> =>
    cluster!.run(buckets.merge(BUCKET_ENTRIES.decode(messageOf({ later: bytes }))));
  await hear(entry('{"conflicts":"lww"}', { hlc: 8 }));
  expect(nodes[0]!.clients.buckets.properties("later").conflicts).toBe("lww");
  await hear(entry('{"conflicts":"crdt:map"}', { hlc: 9 }));
  await hear(entry('{"conflicts":"lww"}', { hlc: 8 }));
  expect(await codeOf(() => nodes[0]!.clients.buckets.properties("later"))).toBe("unavailable");
});

test("a node that does not know a setting of a bucket goes on keeping its copies for those who do", async () => {
  cluster = await ManyNodes.start(3);
  const [first, second, third] = cluster.walk("k", "later");
  const entries = BUCKET_ENTRIES.decode(messageOf({ later: entry('{"conflicts":"crdt:set"}') }));
  await cluster.run(third!.local.buckets.merge(entries));
  await cluster.run(first!.put("k", "v", { bucket: "later", level: "ALL" }));
  expect(third!.stored("k", "later")).toEqual(["v"]);
  // It mints nothing: the next owner does.
  await cluster.run(second!.put("k", "w", { bucket: "later", level: "ALL" }));
  expect(third!.clients.keys.counters.minted).toBe(0);
  expect(await codeOf(cluster.run(third!.put("k", "x", { bucket: "later" })))).toBe("unavailable");
  expect(await cluster.run(first!.values("k", { bucket: "later" }))).toEqual(["w"]);
});

test("an entry on the own disk that nobody can read refuses its bucket, and neither those behind it nor new ones", async () => {
  let node = await OneNode.start();
  for (const bucket of ["a", "b", "c"]) await node.clients.buckets.set(bucket, "put", { ttl: 9 });
  const broken = new WriteBatch().put(systemKey("bucket/b"), entry('{"ttl":'));
  await node.opened.store.apply(broken);
  node = await node.restart();
  expect(await codeOf(node.get("k", {}, "b"))).toBe("data-corrupt");
  for (const bucket of ["a", "c"]) expect(node.clients.buckets.properties(bucket).ttl).toBe(9);
  await node.put("k", "v", {}, "new");
  await node.close();
});
