/**
 * What a scan of ten keys by their prefix costs one store, as it grows: bun run bench prefixes
 *
 * The keys have values of 300 bytes, and are written in a scattered order, so that every sorted run has some of them.
 * The store is flushed, and the warm-up loads its prefix filters.
 */
import { setImmediate } from "node:timers/promises";
import { prefixSuccessor, utf8 } from "../../src/base/bytes.ts";
import { createBunPorts } from "../../src/cli/serve/bun-ports.ts";
import { BucketScan } from "../../src/cluster/whole-buckets/listing/bucket-scan.ts";
import type { Clock } from "../../src/ports/clock.ts";
import { silentLogger } from "../../src/ports/logger.ts";
import { bucketPrefix, internalKeyOf } from "../../src/ring/partition.ts";
import { DataDirectory } from "../../src/storage/data-directory.ts";
import { Store, WriteBatch } from "../../src/storage/store.ts";
import { DEFAULT_STORE_OPTIONS } from "../../test/harness/parts/open-store.ts";
import { temporaryDirectory } from "../support/cleanup.ts";
import type { Driver, Suite } from "../support/driver.ts";
import { median } from "../support/figures.ts";

const PARTITIONS = 256;
const USER_KEYS = 10;
const BATCH_KEYS = 1000;
const VALUE_BYTES = 300;
/** It has no factor in common with a number of keys, so its multiples reach every key. */
const STRIDE = 104_729;
const BUCKET = bucketPrefix("orders");

interface Filled {
  readonly store: Store;
  readonly clock: Clock;
  readonly keyCount: number;
}

export const suite: Suite = { rows: ["scan"], defaults: { seconds: 1, warmup: 2 }, measure };

const prefixOf = (user: number): string => `u${`${user}`.padStart(7, "0")}/`;

async function filled(keyCount: number): Promise<Filled> {
  const ports = createBunPorts({ dataDir: temporaryDirectory("prefixes"), logger: silentLogger });
  const { disk, clock, random } = ports;
  const { identity, wasClean } = DataDirectory.open(disk, clock, random, "bench", PARTITIONS);
  const store = await Store.open(ports, DEFAULT_STORE_OPTIONS, { ...identity, wasClean });
  for (let first = 0; first < keyCount; first += BATCH_KEYS) {
    const batch = new WriteBatch();
    for (let count = first; count < first + BATCH_KEYS; count++) {
      const index = (count * STRIDE) % keyCount;
      const key = utf8(`${prefixOf(Math.floor(index / USER_KEYS))}${index}`);
      const partition = Number(Bun.hash(key) % BigInt(PARTITIONS));
      batch.put(internalKeyOf(partition, BUCKET, key), random.bytes(VALUE_BYTES));
    }
    for (let wait = store.admit(); wait !== undefined; wait = store.admit()) await wait;
    await store.apply(batch);
  }
  await store.flush();
  return { store, clock, keyCount };
}

/** Returns the microseconds of one scan. */
async function scanFor({ store, clock, keyCount }: Filled, seconds: number): Promise<number> {
  let [scanCount, spentMs] = [0, 0];
  for (; spentMs < 1000 * seconds; scanCount++) {
    // Filters load between the turns of the event loop.
    await setImmediate();
    const startMs = performance.now();
    const lower = utf8(prefixOf(Math.floor((Math.random() * keyCount) / USER_KEYS)));
    const range = { lower, upper: prefixSuccessor(lower) };
    using scan = new BucketScan(store, clock, BUCKET, PARTITIONS, range);
    let foundCount = 0;
    for (; await scan.hasEntry(); scan.next()) foundCount++;
    if (foundCount !== USER_KEYS) throw new Error(`A scan has found ${foundCount} keys`);
    spentMs += performance.now() - startMs;
  }
  return (1000 * spentMs) / scanCount;
}

function sortedRunsOf(store: Store): number {
  const [first, ...deeper] = store.stats().levels;
  return first!.tables + deeper.filter(({ tables }) => tables > 0).length;
}

async function measure(driver: Driver): Promise<void> {
  const stores = [await filled(200_000), await filled(2_000_000)];
  await driver.warmUp(stores, scanFor);
  const rounds = await driver.inRounds(stores, scanFor);
  for (const each of stores) {
    const [micros, runs] = [median(rounds.get(each)!), sortedRunsOf(each.store)];
    const figures = `${micros.toFixed(0)} µs, ${(micros / runs).toFixed(0)} for each of ${runs} sorted runs`;
    console.log(`${each.keyCount} keys: ${figures}`);
  }
  await Promise.all(stores.map(({ store }) => store.close()));
}
