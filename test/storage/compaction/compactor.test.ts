/** What compaction does to a whole store while nobody writes: disk space, table formats, damage. */
import { expect, test } from "bun:test";
import { utf8 } from "../../../src/base/bytes.ts";
import { Prng } from "../../../src/base/prng.ts";
import { SimDisk } from "../../../src/simulated-world/disk.ts";
import { fileName } from "../../../src/storage/file-names.ts";
import { loadManifest } from "../../../src/storage/levels/manifest.ts";
import { type StoreOptions, WriteBatch } from "../../../src/storage/store.ts";
import { damageOf } from "../../support/disk-damage.ts";
import { type OpenStore, openStore, SMALL_OPTIONS } from "../../harness/parts/open-store.ts";
import { TickingClock } from "../../harness/fakes/ticking-clock.ts";
import { storeAsVersion } from "../table/earlier-versions.ts";
import { anUpgradeKeepsDeletions } from "./upgrade.scenes.ts";

const OPTIONS: StoreOptions = {
  ...SMALL_OPTIONS,
  memtableBytes: 32_768,
  walSegmentBytes: 1 << 20,
  blockBytes: 2048,
  tableBytes: 16_384,
};
const COUNT = 600;
const keyOf = (i: number): Uint8Array => utf8(`key-${(i * 7919) % 10_007}`);
const valueOf = (i: number): Uint8Array => new Prng(`value/${i}`).bytes(500);
const ALL = Array.from({ length: COUNT }, (_, i) => i);
const settled = (): Promise<void> => new Promise((resolve) => setImmediate(resolve));

class Scene {
  readonly disk = new SimDisk({ seed: "compactor" });
  readonly clock = new TickingClock();
  opened!: OpenStore;

  static async filled(changes: Partial<StoreOptions> = {}): Promise<Scene> {
    const scene = new Scene();
    await scene.open(changes);
    for (const i of ALL) await scene.apply(new WriteBatch().put(keyOf(i), valueOf(i)));
    await settled();
    return scene;
  }

  get store() {
    return this.opened.store;
  }

  get tables() {
    return loadManifest(this.disk, this.opened.directory.identity)!.state.levels.tables.flat();
  }

  get diskBytes(): number {
    const names = this.disk.list("").filter((name) => /\.(sst|wal|blob)$/.test(name));
    return names.reduce((sum, name) => sum + this.disk.sizeOf(name), 0);
  }

  /** The keys that have a value, each checked. */
  get present(): number[] {
    return ALL.filter((i) => {
      const read = this.store.getOrLost(keyOf(i));
      if (read === undefined || read === "lost") return false;
      expect(read.value).toEqual(valueOf(i));
      return true;
    });
  }

  async open(changes: Partial<StoreOptions>): Promise<void> {
    const { disk, clock } = this;
    const random = new Prng("compactor");
    this.opened = await openStore({ disk, clock, random }, { ...OPTIONS, ...changes });
  }

  async apply(batch: WriteBatch): Promise<void> {
    if (this.store.stats().levels[0]!.tables >= 4) await settled();
    await this.store.apply(batch);
  }

  async remove(keys: readonly number[]): Promise<void> {
    for (const i of keys) await this.apply(new WriteBatch().delete(keyOf(i)));
  }

  async idle(seconds: number): Promise<void> {
    for (let second = 0; second < seconds; second += 5) {
      this.clock.tick(5000);
      await settled();
    }
  }
}

test.each([
  ["deep levels", {}],
  ["level 0", { level0Trigger: 50, level0Slowdown: 60, level0Stop: 70 }],
  ["the memtable", { memtableBytes: 1 << 20 }],
])("deleted keys that lay in %s give their disk space back within 15 s", async (_, changes) => {
  const scene = await Scene.filled(changes);
  const fullBytes = scene.diskBytes;
  const even = ALL.filter((i) => i % 2 === 0);
  await scene.remove(ALL.filter((i) => i % 2 === 1));
  await scene.idle(15);
  expect(scene.present).toEqual(even);
  expect(scene.diskBytes).toBeLessThan(1.3 * (fullBytes / 2));
  await scene.remove(even);
  await scene.idle(15);
  expect(scene.present).toEqual([]);
  expect(scene.diskBytes).toBeLessThan(fullBytes / 100);
});

test.each(["by itself", "on request"])(
  "scattered deletes free a full disk %s, although their merge is larger than the free space",
  async (way) => {
    const scene = await Scene.filled({ diskReserveBytes: 100_000, levelBaseBytes: 1 << 20 });
    await scene.store.compact();
    const fullBytes = scene.diskBytes;
    await scene.remove(ALL.filter((i) => i % 3 === 0));
    scene.disk.faults.quotaBytes = scene.disk.image.usedBytes() + 70_000;
    scene.clock.tick(1000);
    expect(scene.store.hasRoomFor("put")).toBe(false);
    await (way === "by itself" ? scene.idle(15) : scene.store.compact());
    expect(scene.diskBytes).toBeLessThan(0.75 * fullBytes);
    expect(scene.present).toEqual(ALL.filter((i) => i % 3 !== 0));
    await scene.idle(5);
    expect(scene.store.hasRoomFor("put")).toBe(true);
  },
);

test("compactions do not use up the reserve while a snapshot keeps their inputs", async () => {
  const scene = await Scene.filled({ diskReserveBytes: 100_000, levelBaseBytes: 1 << 20 });
  await scene.store.compact();
  await scene.store.diskSnapshots.take("kept", utf8("identity"));
  await scene.remove(ALL.filter((i) => i % 20 === 0));
  scene.disk.faults.quotaBytes = scene.disk.image.usedBytes() + 70_000;
  await scene.idle(30);
  expect(scene.store.hasRoomFor("put")).toBe(false);
  expect(scene.store.hasRoomFor("delete")).toBe(true);
});

test.each([256, 65_536, 1 << 20])(
  "overwrites on a nearly full disk keep the newest values, with a base level of %d bytes",
  async (levelBaseBytes) => {
    const scene = await Scene.filled({ diskReserveBytes: 1, levelBaseBytes });
    const { totalBytes } = scene.disk.space();
    scene.disk.space = () => ({ totalBytes, freeBytes: 40_000 });
    scene.clock.tick(1000);
    const put = (i: number, value: Uint8Array) =>
      scene.apply(new WriteBatch().put(keyOf(i), value));
    for (const i of ALL) {
      await put(i, valueOf(-i));
      if (i >= 50) await put(i - 50, valueOf(i - 50));
    }
    await scene.remove(ALL.slice(-50));
    await scene.store.compact();
    expect(scene.present).toEqual(ALL.slice(0, -50));
  },
);

test("a few deletions cause neither a flush nor a compaction", async () => {
  const scene = await Scene.filled();
  await scene.store.compact();
  await scene.idle(60);
  await scene.remove(ALL.slice(0, 20));
  const { flushes, compactions } = scene.store.stats();
  await scene.idle(60);
  expect(scene.store.stats()).toMatchObject({ flushes, compactions });
});

test("deletions that turn out to hide nothing are pushed down ever more rarely", async () => {
  const scene = await Scene.filled({ level0Trigger: 50, level0Slowdown: 60, level0Stop: 70 });
  await scene.store.compact();
  const before = scene.store.stats().flushes;
  const batch = new WriteBatch();
  for (let i = 0; i < 100; i++) batch.delete(keyOf(COUNT + i));
  for (let look = 0; look < 60; look++) {
    await scene.apply(batch);
    await scene.idle(5);
  }
  expect(scene.store.stats().flushes - before).toBeWithin(2, 20);
});

test("tables of version 1 are upgraded at the rate of the scrub", async () => {
  const scene = await Scene.filled();
  const oldBytes = (): number =>
    scene.tables.reduce((sum, table) => sum + (table.version === 1 ? table.fileBytes : 0), 0);
  await scene.store.flush();
  await scene.idle(100);
  await scene.opened.close();
  storeAsVersion(1, scene.disk, scene.opened.directory.identity);
  expect(scene.tables.every(({ version }) => version === 1)).toBe(true);
  const before = oldBytes();
  await scene.open({ scrubBytesPerSecond: 1000 });
  await scene.idle(100);
  expect(before - oldBytes()).toBeWithin(50_000, 120_000);
  await scene.idle(600);
  expect([oldBytes(), scene.present]).toEqual([0, ALL]);
});

test("a table that is upgraded in a middle level keeps its deletions", () =>
  anUpgradeKeepsDeletions(1));

test("a full compaction goes in small steps, rewrites every table, and ends while writes go on", async () => {
  const scene = await Scene.filled();
  await scene.store.flush();
  await settled();
  const [before, fullBytes] = [scene.tables.map(({ id }) => id), scene.diskBytes];
  const state = { isDone: false, peakBytes: 0 };
  const compacted = scene.store.compact().then(() => (state.isDone = true));
  for (let i = 0; !state.isDone; i++) {
    await scene.store.apply(new WriteBatch().put(keyOf(i % COUNT), valueOf(i % COUNT)));
    state.peakBytes = Math.max(state.peakBytes, scene.diskBytes);
  }
  await compacted;
  expect(scene.tables.filter(({ id }) => before.includes(id))).toEqual([]);
  expect(state.peakBytes).toBeLessThan(1.7 * fullBytes);
  expect(scene.present).toEqual(ALL);
});

test("damage that idle compaction meets is quarantined: no key is silently absent, and none comes back", async () => {
  const scene = await Scene.filled();
  await scene.store.compact();
  await scene.remove(ALL.filter((i) => i % 2 === 1));
  damageOf(scene.disk).flipBit(fileName("table", scene.tables[3]!.id), 8 * 3000);
  await scene.idle(30);
  expect(scene.store.stats()).toMatchObject({ quarantinedTables: 1, lostRanges: 1 });
  const absent = ALL.filter((i) => scene.store.getOrLost(keyOf(i)) === undefined);
  expect(absent.filter((i) => i % 2 === 0)).toEqual([]);
  expect(scene.present.filter((i) => i % 2 === 1)).toEqual([]);
  expect(scene.store.stats().tableBytes).toBeLessThan(0.65 * COUNT * 500);
});
