import { expect, test } from "bun:test";
import { Prng } from "../../../../src/base/prng.ts";
import { HutchError } from "../../../../src/base/errors.ts";
import {
  NO_RANK,
  PartitionFacts,
} from "../../../../src/cluster/repair/tombstones/partition-facts.ts";
import { systemKey } from "../../../../src/cluster/local/keyspace/replica-store.ts";
import { HLC_STEPS_PER_MS, hlcOfWallMs } from "../../../../src/causality/hlc.ts";
import { SimDisk } from "../../../../src/simulated-world/disk.ts";
import { WriteBatch, type Store } from "../../../../src/storage/store.ts";
import { makeLocalNode } from "../../../harness/parts/local-node.ts";
import { ManualClock } from "../../../harness/fakes/manual-clock.ts";
import { openStore } from "../../../harness/parts/open-store.ts";
import { StillClock } from "../../../harness/fakes/still-clock.ts";

/** A timestamp at or above every dot of the first `seconds` of the test. */
const hlcAt = (seconds: number): number =>
  hlcOfWallMs(new ManualClock().wallMs() + seconds * 1000) + HLC_STEPS_PER_MS - 1;
const [FIRST, SECOND, THIRD] = [hlcAt(0), hlcAt(1), hlcAt(2)] as const;

class World {
  disk = new SimDisk({ seed: 1 });
  readonly clock = new ManualClock();
  store!: Store;
  facts!: PartitionFacts;
  private closeStore!: () => Promise<void>;

  static async start(): Promise<World> {
    const world = new World();
    await world.open();
    return world;
  }

  async open(): Promise<void> {
    const random = new Prng("facts");
    const opened = await openStore({ disk: this.disk, clock: new StillClock(), random });
    this.store = opened.store;
    this.closeStore = () => opened.close();
    this.facts = this.load();
  }

  load(store = this.store): PartitionFacts {
    const config = { driftMaxMs: 0, gcDelayMs: 0 };
    return new PartitionFacts(makeLocalNode({ store, clock: this.clock, config }));
  }

  async restart(): Promise<void> {
    await this.facts.saved();
    await this.closeStore();
    await this.open();
  }

  async powerLoss(): Promise<void> {
    this.disk = this.disk.powerLoss("strict");
    await this.open();
  }

  /** What a drop does. */
  raise(partition: number, newest: number): Promise<void> {
    const batch = new WriteBatch();
    this.facts.raiseIn(batch, partition, newest);
    return this.store.apply(batch);
  }
}

test("the floor goes with the batch of the drop, survives a power loss, and never falls", async () => {
  const world = await World.start();
  expect(world.facts.gcFloorOf(3)).toBe(0);
  await world.raise(3, 500);
  await world.raise(3, 400);
  await world.raise(4, 7);
  await world.powerLoss();
  expect(world.facts.gcFloorOf(3)).toBe(500);
  expect(world.facts.gcFloorOf(4)).toBe(7);
});

test("a batch that the disk takes back leaves every later one with a floor of its own", async () => {
  const world = await World.start();
  const refused = new WriteBatch();
  world.facts.raiseIn(refused, 3, 900);
  // Not applied. A drop with a lower floor follows.
  await world.raise(3, 500);
  await world.powerLoss();
  expect(world.facts.gcFloorOf(3)).toBeGreaterThanOrEqual(500);
});

test("floors of other nodes join by maximum, in any order, and one in the future is cut to now", async () => {
  const world = await World.start();
  for (const floor of [300, 900, 100]) world.facts.learnFloor(5, floor);
  world.facts.learnFloor(6, Number.MAX_SAFE_INTEGER);
  world.facts.learnFloor(99, 5);
  expect([world.facts.gcFloorOf(5), world.facts.gcFloorOf(6)]).toEqual([900, FIRST]);
  await world.restart();
  expect([world.facts.gcFloorOf(5), world.facts.gcFloorOf(6)]).toEqual([900, FIRST]);
});

test("a partition is owned since it was gained, not since the last start; a better place is a new beginning", async () => {
  const world = await World.start();
  await world.facts.setRanks((partition) => (partition < 4 ? 1 : NO_RANK));
  expect([world.facts.ownedSinceOf(2), world.facts.ownedSinceOf(9)]).toEqual([FIRST, 0]);
  world.clock.advance(1000);
  await world.restart();
  await world.facts.setRanks((partition) => (partition === 3 ? 0 : partition < 4 ? 1 : NO_RANK));
  expect([world.facts.ownedSinceOf(2), world.facts.ownedSinceOf(3)]).toEqual([FIRST, SECOND]);
  world.clock.advance(1000);
  await world.facts.setRanks(() => NO_RANK);
  expect(world.facts.ownedSinceOf(2)).toBe(0);
  await world.facts.setRanks(() => 1);
  expect(world.facts.ownedSinceOf(2)).toBe(THIRD);
});

test("a node that may have forgotten something owns since now, all or some of it, and that is on disk", async () => {
  const world = await World.start();
  await world.facts.setRanks((partition) => (partition < 8 ? 0 : NO_RANK));
  world.clock.advance(1000);
  world.facts.resetOwnedSince([1, 9]);
  await world.facts.saved();
  await world.powerLoss();
  expect([0, 1, 9].map((partition) => world.facts.ownedSinceOf(partition))).toEqual([
    FIRST,
    SECOND,
    0,
  ]);
  world.clock.advance(1000);
  world.facts.resetOwnedSince();
  await world.facts.saved();
  expect([0, 1, 9].map((partition) => world.facts.ownedSinceOf(partition))).toEqual([
    THIRD,
    THIRD,
    0,
  ]);
});

test.each([
  ["cannot be read", new Uint8Array([1, 2])],
  ["is of a later version", new Uint8Array(18).fill(1).fill(9, 0, 1)],
])("an entry that %s is taken for the worst, and no other one", async (_, entry) => {
  const world = await World.start();
  await world.raise(2, 500);
  await world.raise(7, 600);
  await world.store.apply(new WriteBatch().put(systemKey("facts/0005"), entry));
  const facts = world.load();
  expect([2, 3, 5, 7].map((partition) => facts.gcFloorOf(partition))).toEqual([500, 0, FIRST, 600]);
  await facts.saved();
  world.clock.advance(4000);
  await world.restart();
  // It is written down: the next start does not begin to doubt anew.
  expect(world.facts.gcFloorOf(5)).toBe(FIRST);
});

test("a lost range that touches the facts is taken for the worst", async () => {
  const world = await World.start();
  await world.raise(2, 500);
  const { store } = world;
  const lost = { start: systemKey("a"), end: systemKey("z") };
  const damaged: Store = Object.create(store, {
    snapshot: {
      value: () => Object.defineProperty(store.snapshot(), "lostRanges", { value: [lost] }),
    },
  }) as Store;
  const facts = world.load(damaged);
  expect(facts.gcFloorOf(2)).toBe(500);
  expect(facts.gcFloorOf(3)).toBe(FIRST);
});

test("a full disk is told, and what was not written is written by the next call", async () => {
  const world = await World.start();
  let isFull = true;
  const store: Store = Object.create(world.store, {
    apply: {
      value: (batch: WriteBatch) =>
        isFull ? Promise.reject(new HutchError("disk-full", "full")) : world.store.apply(batch),
    },
  }) as Store;
  const facts = world.load(store);
  facts.learnFloor(3, 500);
  let code = "";
  try {
    await facts.setRanks(() => 0);
  } catch (thrown) {
    code = (thrown as HutchError).code;
  }
  expect(code).toBe("disk-full");
  isFull = false;
  await facts.saved();
  await world.restart();
  expect([world.facts.gcFloorOf(3), world.facts.ownedSinceOf(3)]).toEqual([500, FIRST]);
});

test("what a damaged table took is written anew from memory", async () => {
  const world = await World.start();
  await world.raise(2, 500);
  await world.store.apply(new WriteBatch().delete(systemKey("facts/0002")));
  await world.facts.rewrite();
  await world.powerLoss();
  expect(world.facts.gcFloorOf(2)).toBe(500);
});
