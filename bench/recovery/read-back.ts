/** Reads the data of a killed node from its own directory, so that no other replica can answer for it. */
import { BunClock } from "../../src/bun/clock/clock.ts";
import { BunDisk } from "../../src/bun/disk/disk.ts";
import { BunRandom } from "../../src/bun/random.ts";
import { wallMsOfHlc } from "../../src/causality/hlc.ts";
import { newestFirst } from "../../src/causality/lww.ts";
import { decodeRecord } from "../../src/causality/record.ts";
import { SETTINGS } from "../../src/config.ts";
import { addressOf, bucketPrefix, partitionBitsOf } from "../../src/ring/partition.ts";
import { DEFAULT_STORE_OPTIONS, openStore } from "../../test/harness/parts/open-store.ts";
import { BUCKET, type Values, keyOf } from "../depth/records.ts";

export interface Expected {
  readonly keys: Iterable<number>;
  readonly values: Values;
  /** The share of the partitions that the node has. */
  readonly share?: number;
  /** Unix ms. */
  readonly writtenSinceMs?: number;
}

/** Throws unless every key of the node's partitions has its value. */
export async function readBack(
  directory: string,
  { keys, values, share = 1, writtenSinceMs = 0 }: Expected,
): Promise<void> {
  const world = { disk: new BunDisk(directory), clock: new BunClock(), random: new BunRandom() };
  const { store, close } = await openStore(world, {
    ...DEFAULT_STORE_OPTIONS,
    level0Trigger: Infinity,
  });
  const bucket = { prefix: bucketPrefix(BUCKET) };
  const partitionCount = SETTINGS.partitions.default;
  const [held, lacking] = [new Set<number>(), new Set<number>()];
  for (const key of keys) {
    const { partition, internalKey } = addressOf(
      bucket,
      keyOf(key),
      partitionBitsOf(partitionCount),
    );
    const stored = store.get(internalKey);
    (stored === undefined ? lacking : held).add(partition);
    const payload = stored && newestFirst(decodeRecord(stored.value))[0]!.payload;
    if (
      payload !== undefined &&
      (!values.of(key).equals(payload.value) || wallMsOfHlc(payload.hlc) < writtenSinceMs)
    )
      throw new Error(`Cannot read key ${key} back: it has a wrong or an old value`);
  }
  await close();
  const wholeCount = held.difference(lacking).size;
  if (wholeCount !== held.size || wholeCount < share * partitionCount)
    throw new Error(
      `Cannot read the data back: ${wholeCount} partitions are whole, of ${held.size} with keys`,
    );
}

/** Keys that are spread evenly over the store. */
export function spreadKeys(keyCount: number, count: number): number[] {
  const length = Math.min(keyCount, count);
  return Array.from({ length }, (_, at) => Math.floor((at * keyCount) / length));
}
