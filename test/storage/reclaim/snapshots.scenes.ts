/** Reclaiming beside node snapshots, for values in tables and for values in blobs. */
import { expect } from "bun:test";
import { REST_MS } from "../../../src/storage/reclaim/reclaimer.ts";
import { type Scenes, scenariosOf } from "../../planted/scenes.ts";
import { AGED_OPTIONS, AgedStore } from "../../support/aged-store.ts";

const RESTED_MS = REST_MS + 20_000;
const STORE_BYTES = 1_500_000;
const VALUE_BYTES = [1500, 5000];

/** Two fifths of the values are deleted, and the snapshot "0" has them all. */
function withKeptDeadValues(seed: number, valueBytes: number, changes = {}): AgedStore {
  const aged = new AgedStore(`snapshots/${seed}`, changes);
  const count = STORE_BYTES / valueBytes;
  aged.put("old", count, valueBytes);
  aged.wait(aged.store.compact());
  aged.takeSnapshot("0");
  aged.put("old", count, 20, (index) => index % 5 < 2);
  return aged;
}

function rotatingSnapshotsReturnTheSpace(seed: number): void {
  for (const valueBytes of VALUE_BYTES) {
    const aged = withKeptDeadValues(seed, valueBytes);
    const { diskSnapshots } = aged.store;
    for (const turn of [1, 2]) {
      aged.world.run(RESTED_MS);
      expect(diskSnapshots.isPausing).toBe(false);
      aged.takeSnapshot(`${turn}`);
      aged.wait(diskSnapshots.remove(`${turn - 1}`));
    }
    const usedBytes = aged.diskBytes + diskSnapshots.keptBytes;
    expect(usedBytes).toBeLessThanOrEqual(1.3 * aged.liveBytes + AGED_OPTIONS.tableBytes);
    aged.expectContents();
  }
}

/** The room is less than the live values take, so only rotations bring the merge to its end. */
function aSnapshotLeavesHalfOfTheRoom(seed: number): void {
  const [reserveBytes, roomBytes] = [300_000, 600_000];
  for (const valueBytes of VALUE_BYTES) {
    const aged = withKeptDeadValues(seed, valueBytes, { diskReserveBytes: reserveBytes });
    const { disk, store } = aged;
    disk.faults.quotaBytes = disk.image.usedBytes() + reserveBytes + roomBytes;
    aged.world.run(RESTED_MS);
    expect(disk.space().freeBytes - reserveBytes).toBeWithin(0.35 * roomBytes, 0.8 * roomBytes);
    expect(store.diskSnapshots.isPausing).toBe(true);
    for (const turn of [1, 2, 3, 4]) {
      aged.takeSnapshot(`${turn}`);
      aged.wait(store.diskSnapshots.remove(`${turn - 1}`));
      aged.world.run(RESTED_MS);
    }
    expect(aged.diskBytes).toBeLessThanOrEqual(1.3 * aged.liveBytes + AGED_OPTIONS.tableBytes);
    aged.expectContents();
  }
}

export const SNAPSHOT_SCENARIOS = [rotatingSnapshotsReturnTheSpace, aSnapshotLeavesHalfOfTheRoom];

export const NAMED_SCENES: Scenes = { "snapshots and space": scenariosOf(SNAPSHOT_SCENARIOS) };
