/** The store that `bench/depth.ts` writes table by table has to stay one that a node takes for its own. */
// Needs real time.
import { expect, test } from "bun:test";
import { BuiltStore } from "../../bench/depth/built-store.ts";
import { DepthNode } from "../../bench/depth/depth-node.ts";
import { SESSION_BUCKET, STORED_BYTES, keyOf } from "../../bench/depth/records.ts";
import { THIS_CHECKOUT } from "../../bench/depth/storage-code.ts";
import { SETTINGS } from "../../src/config.ts";
import { eachKeyOnce } from "../../src/load/workload.ts";
import { runThrough } from "../../bench/support/run-load.ts";

const KEY_COUNT = 2000;
const SETTING = { limits: [], rounds: 1, seconds: 1, warmupSeconds: 1, patienceMs: 10_000 };

test("a node serves every key of a built store, and loads its Merkle trees", async () => {
  using store = await BuiltStore.build(THIS_CHECKOUT, { keyCount: KEY_COUNT, isExpired: false });
  await using node = new DepthNode(store, SETTING);
  await node.start();
  const tally = await runThrough(node.load(eachKeyOnce("read", KEY_COUNT)));
  expect(tally.succeeded).toBe(KEY_COUNT);
  expect((await node.fetch(`/v1/kv/${SESSION_BUCKET}/${keyOf(0).toString()}`)).status).toBe(404);
  expect(await node.metric("hutch_merkle_loaded_total")).toBe(SETTINGS.partitions.default);
  expect(await node.metric("hutch_store_compaction_written_bytes_total")).toBe(0);
});

test("the tables of a built store are compressed, and take STORED_BYTES for a key", async () => {
  const bytesOf = async (keyCount: number): Promise<number> => {
    using store = await BuiltStore.build(THIS_CHECKOUT, { keyCount, isExpired: false });
    return store.bytes;
  };
  const bytesPerKey = ((await bytesOf(2 * KEY_COUNT)) - (await bytesOf(KEY_COUNT))) / KEY_COUNT;
  expect(bytesPerKey).toBeWithin(0.97 * STORED_BYTES, 1.03 * STORED_BYTES);
});
