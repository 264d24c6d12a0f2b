/**
 * Merkle trees through many lives of a node on a simulated disk that loses its power at a random call: writes, saves,
 * rebuilds, new replication factors, full disks, flushes and compactions, all at once. At the start of each life a tree
 * that is loaded equals a scan of the store; so do all trees whenever nothing is being built.
 */
import { HutchError } from "../../../../src/base/errors.ts";
import { Prng } from "../../../../src/base/prng.ts";
import { SLOT_COUNT } from "../../../../src/cluster/repair/anti-entropy/merkle-journal.ts";
import { DiskError } from "../../../../src/ports/disk.ts";
import { SimCrash } from "../../../../src/simulated-world/crash.ts";
import { SimDisk } from "../../../../src/simulated-world/disk.ts";
import type { Store } from "../../../../src/storage/store.ts";
import { settled } from "../../../support/hint-world.ts";
import { ALL, MerkleWorld, TestCopies, keyIn } from "../../../support/merkle-world.ts";
import type { Scenes } from "../../../planted/scenes.ts";

const LIVES = 8;
const STEPS = 120;
const SMALL = { memtableBytes: 8192, level0Trigger: 2 };
const QUOTA_BYTES = 2 ** 40;
const FULL_MICROTASKS_MAX = 2000;
const WRITTEN = [0, 5, 10, 15];

export interface MerkleTally {
  /** Partitions with records whose trees were loaded after a crash. */
  loaded: number;
  rebuilt: number;
  crashes: number;
  refused: number;
}

/** The guard of free space needs time that passes, and has none here. */
const withoutAdmission = (store: Store): Store =>
  Object.assign(Object.create(store) as Store, { admit: () => undefined });

export class MerkleCrashRun {
  readonly tally: MerkleTally = { loaded: 0, rebuilt: 0, crashes: 0, refused: 0 };
  private readonly prng: Prng;
  private disk: SimDisk;
  private copies = new TestCopies();
  private readonly changesFactors: boolean;

  /** @param changesFactors such a run loads fewer trees, because each change invalidates the saved ones for a while */
  constructor(seed: number, changesFactors = seed % 2 === 1) {
    this.changesFactors = changesFactors;
    this.prng = new Prng(`merkle-crash/${seed}`);
    this.disk = new SimDisk({ seed });
  }

  /** Says what is wrong, "" for nothing. */
  async run(): Promise<string> {
    for (let life = 0; life < LIVES; life++) {
      this.disk.crashAtCall(this.prng.between(20, 700));
      try {
        await this.live();
      } catch (thrown) {
        if (thrown instanceof WrongTrees) return `life ${life}: ${thrown.message}`;
        if (!this.disk.isDead || !isOfDisk(thrown)) throw thrown;
        this.tally.crashes++;
      }
      if (!this.disk.isDead) this.disk.die("the run ends this life");
      await settled();
      this.disk = this.prng.chance(0.8) ? this.disk.powerLoss("strict") : this.disk.kill();
      // The node may have used factors that it had not stored.
      if (this.changesFactors && this.prng.chance(0.3)) this.copies = new TestCopies();
    }
    return "";
  }

  private async live(): Promise<void> {
    const rest = (): Promise<void> => (this.prng.chance(0.5) ? settled() : Promise.resolve());
    const { disk, copies } = this;
    const world = await MerkleWorld.open({
      disk,
      copies,
      store: SMALL,
      wrap: withoutAdmission,
      rest,
    });
    const ready = world.ready();
    if (world.trees(ready) !== world.expected(ready))
      throw new WrongTrees("a tree that was loaded differs from the store");
    if (!world.opened.directory.wasClean)
      this.tally.loaded += ready.filter((partition) => WRITTEN.includes(partition)).length;
    world.index.start(ALL);
    for (let step = 0; step < STEPS && !disk.isDead; step++) {
      await this.step(world);
      if (step % 40 === 39) await this.check(world);
    }
    if (disk.isDead || !this.prng.chance(0.3)) return;
    await world.index.close();
    await world.opened.close();
  }

  private async step(world: MerkleWorld): Promise<void> {
    const dice = this.prng.below(200);
    if (dice < 4) await world.opened.store.flush();
    else if (dice < 18) this.startUpkeep(world);
    else if (dice < 24) await this.withFullDisk(world);
    else if (dice < 25) for (let i = 0; i < SLOT_COUNT; i++) void this.write(world);
    else if (this.changesFactors && dice < 28) this.changeFactor(world);
    else if (dice < 60) await settled();
    else void this.write(world);
  }

  private startUpkeep({ index }: MerkleWorld): void {
    const partition = this.prng.pick(WRITTEN);
    const kind = this.prng.pick(["save", "rebuild", "refresh"] as const);
    if (kind === "save") void index.save();
    else if (kind === "rebuild") void index.rebuild(partition, "test");
    else index.rebuilder.refresh(partition);
  }

  private changeFactor({ index }: MerkleWorld): void {
    this.copies.set("rare", this.prng.pick([1, 3, 5]));
    index.bucketsChanged();
  }

  /** The bucket "rare" has so few keys, including its chunks, that a partition often has none. */
  private nextKey(): Uint8Array {
    const { prng } = this;
    const partition = prng.pick(WRITTEN);
    if (this.changesFactors && prng.chance(0.1))
      return keyIn(partition, "0", prng.pick(["rare", "~rare"]));
    return keyIn(partition, `${prng.below(30)}`, prng.pick(["demo", "two"]));
  }

  private async write(world: MerkleWorld): Promise<void> {
    const { prng } = this;
    const key = this.nextKey();
    const record = prng.chance(0.25) ? undefined : prng.bytes(prng.between(1, 80));
    try {
      await world.write(key, record);
    } catch (thrown) {
      if (!isOfDisk(thrown)) throw thrown;
      this.tally.refused++;
    }
  }

  /** The disk is full for some microtasks, so that writes come between a rollback and the news of it. */
  private async withFullDisk(world: MerkleWorld): Promise<void> {
    const { prng, disk } = this;
    const writes: Promise<void>[] = [];
    const fullTurns = prng.between(1, 12);
    disk.faults.quotaBytes = 1;
    for (let turn = 0; turn < 12; turn++) {
      if (turn === fullTurns) disk.faults.quotaBytes = QUOTA_BYTES;
      if (prng.chance(0.6)) writes.push(this.write(world));
      if (prng.chance(0.1)) this.startUpkeep(world);
      if (this.changesFactors && prng.chance(0.02)) this.changeFactor(world);
      await undefined;
    }
    // The writes of a segment that the manifest cannot list end only when there is space.
    await Promise.race([Promise.all(writes), microtasks(FULL_MICROTASKS_MAX)]);
    disk.faults.quotaBytes = QUOTA_BYTES;
    await Promise.all(writes);
  }

  private async check(world: MerkleWorld): Promise<void> {
    const { built } = world.index.rebuilder.counters;
    await world.idle();
    if (this.disk.isDead) return;
    this.tally.rebuilt += world.index.rebuilder.counters.built - built;
    if (world.trees() !== world.expected()) throw new WrongTrees("a tree differs from the store");
    if (world.ready().length < ALL.length) throw new WrongTrees("a tree is not ready");
  }
}

class WrongTrees extends Error {}

/** All that a disk can make the code above it throw. */
function isOfDisk(thrown: unknown): boolean {
  return thrown instanceof SimCrash || thrown instanceof DiskError || thrown instanceof HutchError;
}

async function microtasks(count: number): Promise<void> {
  for (let left = count; left > 0; left--) await undefined;
}

export const NAMED_SCENES: Scenes = {
  trees: (seed) => new MerkleCrashRun(seed).run(),
};
