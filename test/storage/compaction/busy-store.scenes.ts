/** A full compaction or a drop is requested of a store whose writes take most of the time of compaction. */
import { expect } from "bun:test";
import { utf8 } from "../../../src/base/bytes.ts";
import { Prng } from "../../../src/base/prng.ts";
import { type Scenes, scenariosOf } from "../../planted/scenes.ts";
import { AgedStore } from "../../support/aged-store.ts";
import { KEY_COUNT, OPTIONS, slowDownMerges, VALUE_BYTES } from "./large-merges.scenes.ts";

/** The store keeps up with a flush in 800 ms. */
const BUSY_MS = 900;
const KEYS_PER_FLUSH = 3;
/** The levels have filled after these. */
const FIRST_FLUSHES = 60;
const FLUSHES_MAX = 3000;
/** Each third key is dropped, and never overwritten. */
const DROPPED_STRIDE = 3;

class BusyStore {
  readonly aged: AgedStore;
  readonly #prng: Prng;

  constructor(seed: number, changes = {}) {
    this.aged = new AgedStore(`busy store/${seed}`, { ...OPTIONS, ...changes });
    this.#prng = new Prng(seed);
    this.aged.put("old", KEY_COUNT, VALUE_BYTES);
    this.aged.wait(this.aged.store.compact());
    slowDownMerges(this.aged);
    for (let flush = 0; flush < FIRST_FLUSHES; flush++) this.overwrite(BUSY_MS);
  }

  /** Throws if a write is refused. */
  overwrite(pauseMs: number): void {
    for (let count = 0; count < KEYS_PER_FLUSH; count++) {
      const chosen = 1 + DROPPED_STRIDE * this.#prng.below(Math.floor(KEY_COUNT / DROPPED_STRIDE));
      this.aged.put("old", KEY_COUNT, VALUE_BYTES, (index) => index === chosen);
    }
    this.aged.wait(this.aged.store.flush());
    this.aged.world.run(pauseMs);
  }

  during<Result>(request: Promise<Result>, write: () => void): Result {
    let isDone = false;
    const ended = request.finally(() => (isDone = true));
    for (let flush = 0; !isDone; flush++) {
      expect(flush).toBeLessThan(FLUSHES_MAX);
      write();
    }
    this.aged.expectContents();
    return this.aged.wait(ended);
  }
}

function aFullCompactionRefusesNoWrite(seed: number): void {
  const busy = new BusyStore(seed);
  busy.during(busy.aged.store.compact(), () => busy.overwrite(BUSY_MS));
}

function aDropRefusesNoWrite(seed: number): void {
  const busy = new BusyStore(seed);
  const { model, store } = busy.aged;
  const dropped = [...model.keys()].filter((_, index) => index % DROPPED_STRIDE === 0).sort();
  for (const key of dropped) model.delete(key);
  const ranges = dropped.map((key) => ({ lower: utf8(key), upper: utf8(`${key}\0`) }));
  const drop = store.ranges.drop(ranges, () => true);
  expect(busy.during(drop, () => busy.overwrite(BUSY_MS))).toBe(true);
  expect(dropped.filter((key) => store.get(utf8(key)) !== undefined)).toEqual([]);
}

function aFullCompactionEndsInAnOverloadedStore(seed: number): void {
  const busy = new BusyStore(seed);
  const { store, world } = busy.aged;
  let stallCount = 0;
  busy.during(store.compact(), () => {
    if (store.stats().levels[0]!.tables < OPTIONS.level0Stop) return busy.overwrite(0);
    stallCount++;
    world.run(BUSY_MS);
  });
  expect(stallCount).toBeGreaterThan(0);
}

/** Level 0 is due, and its merge waits for room. */
function aDropOnAFullDiskDoesNotYield(seed: number): void {
  const busy = new BusyStore(seed, { diskReserveBytes: 50 * 1024 });
  const { disk, machine, store, world } = busy.aged;
  while (store.stats().levels[0]!.tables < OPTIONS.level0Stop) busy.overwrite(0);
  disk.faults.quotaBytes = disk.image.usedBytes() + 1024;
  world.run(2000);
  expect(store.hasRoomFor("put")).toBe(false);
  const startMs = machine.clock.monoMs();
  const everything = { lower: utf8("0"), upper: utf8("a") };
  expect(busy.aged.wait(store.ranges.drop([everything], () => true))).toBe(true);
  expect(machine.clock.monoMs() - startMs).toBeLessThan(5000);
}

export const BUSY_STORE = [
  aFullCompactionRefusesNoWrite,
  aDropRefusesNoWrite,
  aFullCompactionEndsInAnOverloadedStore,
  aDropOnAFullDiskDoesNotYield,
];

export const NAMED_SCENES: Scenes = { "busy store": scenariosOf(BUSY_STORE) };
