/** A value is appended to the blob of a log segment while the sync of an earlier one runs, and then the power fails. */
import { deepStrictEqual as same } from "node:assert";
import { SimDisk } from "../../../src/simulated-world/disk.ts";
import { openStore } from "../../harness/parts/open-store.ts";
import type { Scenes } from "../../planted/scenes.ts";
import { keyOf, OPTIONS, streamingStore, valueOf, worldOn } from "./streaming-store.ts";

/** The sync begins and ends within this many microtasks. */
const MICROTASKS_MAX = 8;

/** Throws if an acknowledged value is lost. */
export async function appendDuringSync(): Promise<void> {
  for (let microtasks = 0; microtasks <= MICROTASKS_MAX; microtasks++) {
    const disk = new SimDisk();
    const { put } = await streamingStore(disk, 1);
    const first = put(1);
    for (let count = 0; count < microtasks; count++) await Promise.resolve();
    await Promise.all([first, put(2)]);
    const { store } = await openStore(worldOn(disk.powerLoss()), OPTIONS);
    for (const index of [1, 2]) same(store.get(keyOf(index))?.value, valueOf(index));
  }
}

export const NAMED_SCENES: Scenes = {
  "append during a sync": () => appendDuringSync().then(() => ""),
};
