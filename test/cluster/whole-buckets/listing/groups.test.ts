import { expect, spyOn, test } from "bun:test";
import { utf8 } from "../../../../src/base/bytes.ts";
import { Prng } from "../../../../src/base/prng.ts";
import { addressOf, addressOfInternalKey, bucketPrefix } from "../../../../src/ring/partition.ts";
import { MergingIterator } from "../../../../src/storage/iterators/merging-iterator.ts";
import {
  ScanCluster,
  randomLayout,
  stateOf,
  testBucket,
} from "../../../harness/parts/scan-cluster.ts";
import { freshSeeds } from "../../../support/fresh-seeds.ts";
import { sliced } from "../../../support/long-run.ts";
import { compareGroupedPages } from "./grouped-pages.ts";

const NAME = "orders:grouped";

test("only the partition comes from the group, and chunks stay spread", () => {
  const addressesIn = (name: string) =>
    ["ann", "ann/", "ann/1", "ann/2/3"].map((key) =>
      addressOf({ prefix: bucketPrefix(name) }, utf8(key), 16),
    );
  const distinct = (name: string, field: string) =>
    new Set(addressesIn(name).map((one) => one[field])).size;
  expect([NAME, "orders", `~${NAME}`].map((name) => distinct(name, "partition"))).toEqual([
    1, 4, 4,
  ]);
  expect(distinct(NAME, "fingerprint")).toBe(4);
  for (const one of addressesIn(NAME))
    expect(addressOfInternalKey(one.bucket, one.internalKey, 16)).toEqual(one);
});

test.each([1, 3, 6])(
  "every range gives the pages of an ordinary bucket, on %d nodes",
  async (nodes) => {
    for (const seed of freshSeeds(sliced(10, 1))) await compareGroupedPages(seed, nodes);
  },
);

test.each([
  [1, 256],
  [3, 256],
  [3, 16_384],
  [100, 256],
  [100, 16_384],
])(
  "a group's page takes one seek at each replica of a quorum: %d nodes, %d partitions",
  async (nodes, q) => {
    const cluster = await ScanCluster.start(randomLayout(new Prng("seeks"), nodes, q, 3));
    for (let i = 0; i < 50; i++) {
      const key = utf8(`user${i % 5}/${i}`);
      await cluster.store(cluster.ownersOf(key, NAME), key, stateOf(1, "v"), NAME);
    }
    using seeks = spyOn(MergingIterator.prototype, "seek");
    const page = await cluster.page(
      { prefix: utf8("user1/"), withValues: true },
      testBucket({}, NAME),
    );
    const inBucket = seeks.mock.calls.filter(([key]) => Buffer.from(key).includes(NAME));
    expect([page.keys.length, inBucket.length, cluster.readCount]).toEqual([
      10,
      Math.min(2, nodes),
      0,
    ]);
    expect(cluster.asked.length).toBeLessThanOrEqual(nodes <= 3 ? 1 : 2);
    await cluster.close();
  },
);
