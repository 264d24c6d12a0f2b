/** What replicas leave out of a page, and how pages share a node's memory. */
import { deepStrictEqual as same, ok } from "node:assert";
import { utf8Text } from "../../../src/base/bytes.ts";
import { SCAN_BYTES_MAX } from "../../../src/cluster/whole-buckets/listing/scan-memory.ts";
import { FIRST_PAGE } from "../../../src/quorum/operation.ts";
import { WriteBatch } from "../../../src/storage/store.ts";
import { bytesOf, stateOf } from "../../harness/parts/scan-cluster.ts";
import { ScriptedCluster, type ScriptedNode } from "../../support/scripted-cluster.ts";

const ROOMY = {
  flags: { memtableBytes: "16MiB", walSegmentBytes: "64MiB", repairIntervalMs: "1h" },
};
const keysOf = (prefix: string, length: number) =>
  Array.from({ length }, (_, i) => `${prefix}${1e6 + i}`);
const namesOf = ({ keys }) => keys.map(({ key }) => utf8Text(key));
const list = (node: ScriptedNode, request = {}, bucket = "demo") =>
  node.clients.listings.list(bucket, { ...FIRST_PAGE, ...request });

export function store(nodes: ScriptedNode[], keys: string[], value: string | undefined) {
  const [batch, record] = [new WriteBatch(), bytesOf(stateOf(1, value))];
  for (const key of keys) batch.put(nodes[0].cluster.address(key).internalKey, record);
  return Promise.all(nodes.map((node) => node.store.apply(batch)));
}

function stocked(keys: string[], value: string | undefined, nodes = 3): ScriptedCluster {
  const cluster = new ScriptedCluster(nodes, ROOMY);
  cluster.run(store(cluster.nodes, keys, value));
  return cluster;
}

export const LEAN_PAGE_SCENES = {
  "a peer sends no value and no tombstone for a page"() {
    const cluster = stocked(keysOf("live", 10), "v".repeat(10_000));
    cluster.run(store(cluster.nodes, keysOf("dead", 2000), undefined));
    let bytes = 0;
    cluster.tamper = (reply) => {
      for (const { record } of reply.entries ?? []) bytes += record.length;
      return reply;
    };
    for (const withValues of [false, true])
      same(namesOf(cluster.run(list(cluster.nodes[0], { withValues }))), keysOf("live", 10));
    ok(bytes > 0 && bytes < 1000);
    same([cluster.countSent("range"), cluster.countSent("read")], [2, 0]);
  },
  "a page ends among too many dead keys, and its cursor passes no live one"() {
    const cluster = stocked(keysOf("k", 110_000), undefined, 2);
    const live = ["k1000005x", "k1099990x", "k1109000x"];
    cluster.run(store(cluster.nodes.slice(1), live, "v"));
    for (const isReverse of [false, true]) {
      const first = cluster.run(list(cluster.nodes[0], { isReverse }));
      ok(first.cursor !== "");
      const second = cluster.run(list(cluster.nodes[0], { isReverse, cursor: first.cursor }));
      same(
        [...namesOf(first), ...namesOf(second), second.cursor],
        [...(isReverse ? live.toReversed() : live), ""],
      );
    }
  },
  "a page waits until a tombstone that it has passed is durable"() {
    // Of two replicas, neither is a spare that could respond instead.
    const cluster = stocked(keysOf("k", 400), undefined, 2);
    const [a] = cluster.nodes;
    a.disk.faults.syncDelayMs = { min: 300, max: 300 };
    for (const key of keysOf("k", 400).slice(-5)) {
      const startMs = cluster.nowMs;
      void store([a], [key], undefined);
      cluster.run(list(a));
      ok(cluster.nowMs - startMs >= 300);
    }
  },
  "a busy replica is asked again, and no other one in its place"() {
    const cluster = stocked(["k"], "v");
    const pools = cluster.nodes.map(({ clients }) => clients.listing.answers.memory);
    for (const pool of pools) ok(pool.tryTake(SCAN_BYTES_MAX));
    const patient = list(cluster.nodes[0]);
    same(
      cluster.run(list(cluster.nodes[0], { patienceMs: 5000 }).catch(({ code }) => code)),
      "overloaded",
    );
    for (const pool of pools) pool.release(SCAN_BYTES_MAX);
    const page = cluster.run(patient);
    same([namesOf(page), page.isPartial], [["k"], false]);
    same(cluster.nodes.filter((node) => cluster.countSent("range", node) > 0).length, 1);
  },
  "large pages are read two at a time, and another bucket does not wait for all of them"() {
    const cluster = stocked(keysOf("k", 80), "v".repeat(50_000));
    const [a] = cluster.nodes;
    const growing = new Set();
    let [most, ended] = [0, 0];
    const pages = Array.from({ length: 40 }, async (_, caller) => {
      const expectRoomFor = () => (most = Math.max(most, growing.add(caller).size));
      same((await list(a, { withValues: true, expectRoomFor })).keys.length, 80);
      growing.delete(caller);
      ended++;
    });
    ok(cluster.run(list(a, {}, "other").then(() => ended)) < 5);
    cluster.run(Promise.all(pages));
    same(most, 2);
    ok(a.clients.listing.memory.tryTake(Infinity), "all memory has returned");
  },
};
