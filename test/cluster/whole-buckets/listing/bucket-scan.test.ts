import { expect, test } from "bun:test";
import { Prng } from "../../../../src/base/prng.ts";
import { utf8, utf8Text } from "../../../../src/base/bytes.ts";
import { BucketScan } from "../../../../src/cluster/whole-buckets/listing/bucket-scan.ts";
import type { Store } from "../../../../src/storage/store.ts";
import { bucketPrefix } from "../../../../src/ring/partition.ts";
import { OneNode } from "../../../harness/parts/one-node.ts";

const Q = 64;
const EVERYTHING = { lower: new Uint8Array(0), upper: undefined };

/** A node, and the store beneath it. */
async function started(): Promise<{ node: OneNode; store: Store }> {
  let store: Store | undefined;
  const node = await OneNode.start({ q: Q, wrap: (own) => (store = own) });
  return { node, store: store! };
}

/** `store`, and how many positions in it have been asked for. */
function counted(store: Store): { store: Store; positions(): number } {
  let count = 0;
  const snapshot: Store["snapshot"] = () => {
    const taken = store.snapshot();
    const iterator = taken.iterator.bind(taken);
    return Object.assign(taken, {
      iterator: () => {
        count++;
        return iterator();
      },
    });
  };
  return {
    store: new Proxy(store, {
      get: (target, name) => (name === "snapshot" ? snapshot : Reflect.get(target, name)),
    }),
    positions: () => count,
  };
}

function scanOf(
  store: Store,
  { clock }: OneNode,
  heldBytesMax: number,
  isReverse = false,
): BucketScan {
  const prefix = bucketPrefix("demo");
  return new BucketScan(store, clock, prefix, Q, EVERYTHING, isReverse, undefined, heldBytesMax);
}

async function keysOf(scan: BucketScan): Promise<string[]> {
  const keys: string[] = [];
  await scan.settle();
  for (; scan.isValid; scan.next()) {
    const key = utf8Text(scan.key)!;
    // The record is that of the key, whichever was held meanwhile.
    expect(utf8Text(scan.value.slice(-key.length))).toBe(key);
    keys.push(key);
  }
  scan[Symbol.dispose]();
  return keys;
}

test("records that are let go come in their order, both ways, and each with its own value", async () => {
  const { node, store } = await started();
  const prng = new Prng("bucket-scan");
  const keys = Array.from({ length: 300 }, (_, i) => `${prng.below(20)}/${i}`);
  for (const key of keys) await node.put(key, "x".repeat(prng.below(3) * 500) + key);
  const sorted = [...keys].sort();
  for (const isReverse of [false, true]) {
    const expected = isReverse ? sorted.toReversed() : sorted;
    for (const heldBytesMax of [0, 5000, Infinity]) {
      const scan = scanOf(store, node, heldBytesMax, isReverse);
      expect(await keysOf(scan)).toEqual(expected);
    }
    const groups = [...new Set(expected.map((key) => key.replace(/\/.*/, "/")))];
    using scan = scanOf(store, node, 5000, isReverse);
    const seen: string[] = [];
    for (await scan.settle(); scan.isValid; scan.skip(utf8(seen.at(-1)!)))
      seen.push(utf8Text(scan.key)!.replace(/\/.*/, "/"));
    expect(seen).toEqual(groups);
  }
});

test("only so many records are held as fit into the bound, however many partitions there are", async () => {
  const { node, store: own } = await started();
  for (let i = 0; i < 3 * Q; i++) await node.put(`k${i}`, `${"x".repeat(1000)}k${i}`);
  for (const [heldBytesMax, positionsMax] of [
    [0, 2],
    [10_000, Q / 2],
    [Infinity, Q + 2],
  ] as const) {
    const { store, positions } = counted(own);
    expect(await keysOf(scanOf(store, node, heldBytesMax))).toHaveLength(3 * Q);
    expect(positions()).toBeLessThanOrEqual(positionsMax);
  }
});
