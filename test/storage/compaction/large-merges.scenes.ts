/** A compacted store loses scattered keys, so one table of tombstones overlaps its whole last level. */
import { expect } from "bun:test";
import { Prng } from "../../../src/base/prng.ts";
import { levelBytes } from "../../../src/storage/levels/levels.ts";
import { type Scenes, scenariosOf } from "../../planted/scenes.ts";
import { AgedStore } from "../../support/aged-store.ts";

const KIB = 1024;
export const KEY_COUNT = 700;
export const VALUE_BYTES = 1500;
/** A merge of the whole store takes about 27 s at this rate, and level 0 has room for 16 s of the writes. */
const MERGED_BYTES_PER_MS = 40;
const FLUSH_EVERY_MS = 2000;
const FLUSHES_MAX = 100;
export const OPTIONS = {
  memtableBytes: 2048 * KIB,
  walSegmentBytes: 4096 * KIB,
  tableBytes: 4 * KIB,
  levelBaseBytes: 16 * KIB,
  level0Slowdown: 8,
  level0Stop: 8,
};

function afterScatteredDeletes(seed: number, changes = {}): AgedStore {
  const aged = new AgedStore(`large merges/${seed}`, { ...OPTIONS, ...changes });
  aged.put("old", KEY_COUNT, VALUE_BYTES);
  aged.wait(aged.store.compact());
  const prng = new Prng(seed);
  aged.put("old", KEY_COUNT, 0, () => prng.chance(0.2));
  return aged;
}

/** From now on a merge takes its time, also if it is told to hurry. The result collects the sizes of the merges. */
export function slowDownMerges({ machine: { workers, clock } }: AgedStore): number[] {
  const sizes: number[] = [];
  const run = workers.run.bind(workers);
  workers.run = async (name, job, ...more) => {
    if (name === "compact") {
      sizes.push(levelBytes(job.inputs));
      await clock.sleep(sizes.at(-1)! / MERGED_BYTES_PER_MS);
    }
    return run(name, job, ...more);
  };
  return sizes;
}

/** Throws if a write is refused. */
function writeUntil(aged: AgedStore, isDone: () => boolean): void {
  for (let flush = 0; !isDone(); flush++) {
    expect(flush).toBeLessThan(FLUSHES_MAX);
    aged.put("hot", 1, VALUE_BYTES);
    aged.wait(aged.store.flush());
    aged.world.run(FLUSH_EVERY_MS);
  }
  aged.expectContents();
}

function reclaimingTakesWrites(seed: number): void {
  const aged = afterScatteredDeletes(seed);
  const fullBytes = aged.diskBytes;
  slowDownMerges(aged);
  writeUntil(aged, () => aged.diskBytes < 0.9 * fullBytes);
}

function aRequestedCompactionTakesWrites(seed: number): void {
  const aged = afterScatteredDeletes(seed);
  slowDownMerges(aged);
  let isDone = false;
  const compacted = aged.store.compact().finally(() => (isDone = true));
  writeUntil(aged, () => isDone);
  aged.wait(compacted);
}

/** The free space is less than a bounded step takes. */
function aFullDiskMergesInSmallerSteps(seed: number): void {
  const aged = afterScatteredDeletes(seed, { diskReserveBytes: 50 * KIB });
  aged.wait(aged.store.flush());
  aged.world.run(100);
  aged.disk.faults.quotaBytes = aged.disk.image.usedBytes() + 45 * KIB;
  aged.world.run(1000);
  expect(aged.store.hasRoomFor("put")).toBe(false);
  aged.world.run(30_000);
  expect(aged.store.hasRoomFor("put")).toBe(true);
  aged.expectContents();
}

/** The disk refuses puts. Its reserve has room first for a part of the merge, and then for all of it. */
function aMergeBesideASnapshotWaitsForAllItsRoom(seed: number): void {
  const aged = afterScatteredDeletes(seed, { diskReserveBytes: 1500 * KIB });
  const { disk, store } = aged;
  disk.create("filler").append(new Uint8Array(2048 * KIB));
  aged.takeSnapshot("kept");
  const sizes = slowDownMerges(aged);
  disk.faults.quotaBytes = disk.image.usedBytes() + 900 * KIB;
  aged.world.run(60_000);
  expect([store.hasRoomFor("put"), store.hasRoomFor("delete")]).toEqual([false, true]);
  expect(() => aged.wait(store.compact())).toThrow("no space beside the node snapshots");
  disk.faults.quotaBytes += 500 * KIB;
  aged.world.run(1000);
  aged.wait(store.compact());
  expect(Math.max(...sizes)).toBeLessThan(34 * OPTIONS.tableBytes);
  aged.expectContents();
}

export const LARGE_MERGES = [
  reclaimingTakesWrites,
  aRequestedCompactionTakesWrites,
  aFullDiskMergesInSmallerSteps,
  aMergeBesideASnapshotWaitsForAllItsRoom,
];

export const NAMED_SCENES: Scenes = { "large merges": scenariosOf(LARGE_MERGES) };
