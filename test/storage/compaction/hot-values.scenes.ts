/**
 * A few values are overwritten and deleted above many that rest, with power losses. Every read is right, compaction
 * does not keep rewriting the resting values, and the blobs of level 0 do not pile up.
 */
import { equalBytes, utf8 } from "../../../src/base/bytes.ts";
import { Prng } from "../../../src/base/prng.ts";
import { SimWorld } from "../../../src/simulated-world/world.ts";
import { WriteBatch } from "../../../src/storage/store.ts";
import { SMALL_OPTIONS, openStore } from "../../harness/parts/open-store.ts";
import { RANGE_JOBS } from "../../support/range-jobs.ts";
import type { Scenes } from "../../planted/scenes.ts";

const KIB = 1024;
const OPTIONS = {
  ...SMALL_OPTIONS,
  memtableBytes: 32 * KIB,
  walSegmentBytes: 128 * KIB,
  tableBytes: 128 * KIB,
  levelBaseBytes: 4096 * KIB,
  blobValueBytes: KIB,
};
const RESTING = { count: 2000, bytes: 500 };
const HOT_KEYS = [0, 1000, 1999];
const LIVES = 4;
const WRITES_PER_LIFE = 300;

/** Returns the violation, or "". */
export function runHotValues(seed: number): string {
  const prng = new Prng(`hot values ${seed}`);
  const world = new SimWorld(seed, { jobs: RANGE_JOBS });
  const machine = world.node("a");
  const open = () => world.runUntil(openStore(machine, OPTIONS)).store;
  let store = open();
  const values = new Map<number, Uint8Array | undefined>();
  const keyOf = (index: number) => utf8(`${10_000 + index}`);
  const write = (index: number, value?: Uint8Array) => {
    const [batch, key] = [new WriteBatch(), keyOf(index)];
    world.runUntil(store.apply(value === undefined ? batch.delete(key) : batch.put(key, value)));
    values.set(index, value);
    world.run(prng.between(1, 10));
  };
  for (let index = 0; index < RESTING.count; index++) write(index, prng.bytes(RESTING.bytes));
  world.runUntil(store.compact());
  let rewrittenBytes = 0;
  for (let life = 0; life < LIVES; life++) {
    const beforeBytes = store.stats().compactionBytesWritten;
    for (let count = 0; count < WRITES_PER_LIFE; count++) {
      const index = prng.chance(0.02) ? prng.below(RESTING.count) : prng.pick(HOT_KEYS);
      write(index, prng.chance(0.2) ? undefined : prng.bytes(prng.between(500, 3000)));
    }
    rewrittenBytes += store.stats().compactionBytesWritten - beforeBytes;
    machine.powerLoss();
    machine.restart();
    store = open();
    for (const [index, value] of values) {
      const read = store.get(keyOf(index))?.value;
      if (read && value ? !equalBytes(read, value) : read !== value) return `key ${index} is wrong`;
    }
  }
  const blobCount = [...machine.disk.image.visible.keys()].filter((path) =>
    path.endsWith(".blob"),
  ).length;
  if (blobCount > 2 * OPTIONS.level0Trigger) return `${blobCount} blobs remain`;
  const rewrites = rewrittenBytes / (RESTING.count * RESTING.bytes);
  return rewrites < 3 ? "" : `the store was rewritten ${rewrites.toFixed(1)} times`;
}

export const NAMED_SCENES: Scenes = {
  "hot values": (seed) => runHotValues(seed),
};
