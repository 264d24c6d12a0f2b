/** A large record is compressed once, and crosses the links in that form. */
import { expect, spyOn, test } from "bun:test";
import { EMPTY_BYTES } from "../../../src/base/bytes.ts";
import { DecodeError } from "../../../src/base/encoding/byte-reader.ts";
import { zstdCompression } from "../../../src/bun/compression.ts";
import { PLAIN_BYTES_MAX } from "../../../src/cluster/peers/compressed-records.ts";
import * as protocol from "../../../src/cluster/peers/peer-protocol.ts";
import { compressContent } from "../../../src/storage/table/compression.ts";
import { PeerPair, answer, mergeOf, read } from "../../support/peer-pair.ts";
import { ScriptedCluster } from "../../support/scripted-cluster.ts";

const MIB = 1024 * 1024;

function compressedMerge(bytes: number) {
  const merge = mergeOf(bytes);
  return { ...merge, content: compressContent(zstdCompression, merge.record) };
}

/** Returns the whole MiB that simultaneous records of 1 MiB have taken on the link. */
async function sentMiB(pair: PeerPair, count: number): Promise<number> {
  const [merge, before] = [compressedMerge(MIB), pair.client.counters.bytesOut];
  const records = [];
  pair.handle = (request) => (records.push(request.record), answer(request));
  await Promise.all(Array.from({ length: count }, () => pair.call(merge)));
  expect(records).toEqual(Array(count).fill(merge.record));
  return Math.floor((pair.client.counters.bytesOut - before) / MIB);
}

test("a link compresses, and sends records beyond its bound plain", async () => {
  const pair = new PeerPair();
  expect(await sentMiB(pair, 1)).toBe(0);
  for (const _ of [1, 2]) expect(await sentMiB(pair, PLAIN_BYTES_MAX / MIB + 2)).toBe(2);
});

test("sizes are checked before decompression, and only a missing record is filled in", () => {
  const bare = { ...mergeOf(0), record: EMPTY_BYTES };
  const readAll = (request, ...sizes: number[]) => {
    const batch = protocol.beginBatch(0, protocol.VERSIONS.max);
    for (const bytes of sizes)
      protocol.writeRequestFrame(batch, 1, request, compressedMerge(bytes).content);
    const frames = new protocol.FrameReader(protocol.sealBatch(batch), protocol.VERSIONS.max);
    while (frames.next()) frames.readRequest(zstdCompression);
  };
  using decompress = spyOn(zstdCompression, "decompress");
  expect(() => readAll(bare, 2 * MIB + 1)).toThrow(DecodeError);
  expect(() => readAll(bare, ...Array(4).fill(2 * MIB), 1000)).toThrow(DecodeError);
  expect(decompress).toHaveBeenCalledTimes(4);
  for (const request of [read, mergeOf(1)])
    expect(() => readAll(request, 1000)).toThrow("takes no record");
});

const documentOf = (name: string): string => `{"name":"${name}"},`.repeat(3000);

/** Each node has a blob beside its log. */
function streaming(properties = {}, count = 3) {
  const cluster = new ScriptedCluster(count, { flags: { memtableBytes: "1MiB" } });
  const walk = cluster.walk("k");
  const [first] = walk;
  first.setBucket("demo", properties);
  cluster.pass(5000);
  const put = (key: string, body: string) => {
    const { status } = cluster.sim.request(first.index, `/v1/kv/demo/${key}`, {
      method: "PUT",
      body,
    });
    expect(status).toBe(204);
    cluster.pass(100);
  };
  for (let at = 0; at < 12; at++) put(`before${at}`, documentOf(`${at}`));
  /** How often the write has compressed its record, and how often it has sent it plain. */
  const costOf = (body: string): number[] => {
    using compress = spyOn(zstdCompression, "compress");
    const { counters } = first.local.peers;
    const before = counters.bytesOut;
    put("k", body);
    const compressions = compress.mock.calls.filter(([bytes]) => bytes.length >= body.length);
    return [compressions.length, Math.floor((counters.bytesOut - before) / body.length)];
  };
  const restarted = (): string[][] =>
    walk.slice(0, 3).map((node) => (cluster.down(node), cluster.up(node), node.stored("k")));
  return { cluster, walk, costOf, restarted };
}

test.each([{}, { strong: true }])(
  "three replicas store a document with one compression: %j",
  (properties) => {
    const { costOf, restarted } = streaming(properties);
    expect([costOf(documentOf("a")), costOf(documentOf("b"))]).toEqual([
      [1, 0],
      [1, 0],
    ]);
    expect(restarted()).toEqual(Array(3).fill([documentOf("b")]));
  },
);

test("a replica that merges the record with a sibling compresses the result", () => {
  const { walk, costOf } = streaming({ blindPut: "sibling" });
  walk[1].mintAlone("k", "sibling");
  expect(costOf(documentOf("a"))).toEqual([2, 0]);
  expect(walk[1].stored("k")).toEqual(["sibling", documentOf("a")]);
});

test("a hot key is not compressed", () => {
  const { costOf } = streaming();
  for (const name of "ab") costOf(documentOf(name));
  expect(costOf(documentOf("c"))).toEqual([0, 2]);
});

test("a hint reaches its fallback node compressed", () => {
  const { cluster, walk, costOf } = streaming({}, 4);
  cluster.down(walk[2]);
  expect(costOf(documentOf("a"))[1]).toBe(0);
  expect(walk[3].hinted("k")).toEqual([documentOf("a")]);
});
