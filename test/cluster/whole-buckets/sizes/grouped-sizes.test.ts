/** Sizes, key counts and quotas of buckets whose partitions differ. */
import { expect, test } from "bun:test";
import { KeyCount } from "../../../../src/cluster/local/keyspace/key-count.ts";
import { WriteBatch } from "../../../../src/storage/store.ts";
import { bytesOf, stateOf } from "../../../harness/parts/scan-cluster.ts";
import { expectStatus, freshSize } from "./quota.scenes.ts";
import { ScriptedCluster } from "../../../support/scripted-cluster.ts";

const BUCKET = "rooms:grouped";
const KEY_COUNT = 30_000;
const FLAGS = {
  memtableBytes: "32MiB",
  walSegmentBytes: "64MiB",
  memtableAgeMs: "1h",
  partitions: "64",
};

test.each([
  ["one group", () => 0],
  ["twenty groups", (i: number) => i % 20],
  ["one large group among many small ones", (i: number) => (i % 3 === 0 ? i % 1000 : 0)],
])(
  "a bucket of %s is estimated within a quarter, in memory, in SSTables and without a node",
  (_, groupOf) => {
    const cluster = new ScriptedCluster(4, { flags: FLAGS });
    const { sim, nodes } = cluster;
    expectStatus(sim, 0, `PUT buckets/${BUCKET}`, 200, '{"quotaBytes":6000000}');
    const record = bytesOf(stateOf(1, "v".repeat(390)));
    const held = new Map(nodes.map(({ id }) => [id, { batch: new WriteBatch(), keys: 0 }]));
    for (let i = 0; i < KEY_COUNT; i++) {
      const place = cluster.address(`${groupOf(i)}/${100_000 + i}`, BUCKET);
      for (const owner of nodes[0].local.view.owners(place.partition, 3)) {
        held.get(owner).batch.put(place.internalKey, record);
        held.get(owner).keys++;
      }
    }
    const expectAbout = (found: number, wanted: number) =>
      expect(found / wanted).toBeWithin(0.75, 1.25);
    const expectSize = () => {
      const { keys, bytes } = freshSize(sim, BUCKET);
      expectAbout(keys, KEY_COUNT);
      expectAbout(bytes, 400 * KEY_COUNT);
    };
    for (const node of nodes)
      if (held.get(node.id).keys > 0) cluster.run(node.store.apply(held.get(node.id).batch));
    expectSize();
    const owner = cluster.walk("0/", BUCKET).find(({ index }) => index > 0);
    cluster.run(Promise.all(nodes.map(({ store }) => store.flush())));
    expectSize();
    expectAbout(
      cluster.run(new KeyCount(owner.store, owner.clock).in(owner.local.view.held(3), true)),
      held.get(owner.id).keys,
    );
    expectStatus(sim, 0, `PUT kv/${BUCKET}/0/more`, 507, "v");
    const ratios = () =>
      nodes.flatMap(
        ({ index }) =>
          /quota_used_ratio\{.*\} (.*)/.exec(sim.request(index, "/metrics").text)?.[1] ?? [],
      );
    cluster.until("one node shows the quota", () => ratios().length === 1);
    expectAbout(Number(ratios()[0]), 2);
    sim.crash(owner.index);
    cluster.until("the node is down", () => !nodes[0].local.view.isUp(owner.id));
    expectSize();
  },
);
