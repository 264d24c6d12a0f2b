/** The heap that a node needs for each key: its heap on the store, less that on a small store, after the same reads. */
import { eachKeyOnce } from "../../src/load/workload.ts";
import { runThrough } from "../support/run-load.ts";
import { BuiltStore } from "./built-store.ts";
import { DepthNode, type Setting } from "./depth-node.ts";

/** Consecutive keys lie in random partitions, so these reads reach every table and load what is loaded on demand. */
const READ_KEYS = 3000;

export async function measureHeapPerKey(store: BuiltStore, setting: Setting): Promise<number> {
  using small = await BuiltStore.build(store.checkout, { keyCount: READ_KEYS, isExpired: false });
  const [heap, smallHeap] = await Promise.all([heapOf(store, setting), heapOf(small, setting)]);
  return (heap - smallHeap) / (store.keyCount - small.keyCount);
}

async function heapOf(store: BuiltStore, setting: Setting): Promise<number> {
  const limits = setting.limits.filter((limit) => limit !== "disk");
  await using node = new DepthNode(store, { ...setting, limits });
  await node.start();
  await runThrough(node.load(eachKeyOnce("read", READ_KEYS)));
  // The first collection leaves what the closed connections still held.
  await node.heapBytes();
  return await node.heapBytes();
}
