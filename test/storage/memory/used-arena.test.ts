/** The memory that a store holds only to be fast. */
import { expect, spyOn, test } from "bun:test";
import { utf8 } from "../../../src/base/bytes.ts";
import { Prng } from "../../../src/base/prng.ts";
import { SlabCache } from "../../../src/base/collections/slab-cache.ts";
import { SimDisk } from "../../../src/simulated-world/disk.ts";
import { UsedArena } from "../../../src/storage/memory/used-arena.ts";
import { WriteBatch } from "../../../src/storage/store.ts";
import { ManualClock } from "../../harness/fakes/manual-clock.ts";
import { StillClock } from "../../harness/fakes/still-clock.ts";
import { SMALL_OPTIONS, openStore } from "../../harness/parts/open-store.ts";

/** Returns whether an arena of 6,400 bytes is still kept after these growths, one in each ten seconds. */
function isKeptAfter(growthsBytes: number[]) {
  const clock = new ManualClock();
  const active = { usedBytes: 0 };
  const used = new UsedArena(clock, { current: { active } });
  const arena = new SharedArrayBuffer(6400);
  used.keep(arena);
  for (const bytes of growthsBytes) {
    active.usedBytes += bytes;
    clock.advance(10_000);
  }
  return used.take() === arena;
}

test("UsedArena keeps an arena only while the active memtable fills", () => {
  expect(isKeptAfter([])).toBe(true);
  expect(isKeptAfter([100, 100, 3000])).toBe(true);
  expect(isKeptAfter([99])).toBe(false);
  expect(isKeptAfter([3000, 0, 3000])).toBe(false);
});

test("Store.releaseMemory() gives up the cached blocks and the spare memtable, and loses no key", async () => {
  const prng = new Prng("release");
  const random = { u32: () => prng.u32(), bytes: (length: number) => prng.bytes(length) };
  const world = { disk: new SimDisk(), clock: new StillClock(), random };
  const { store } = await openStore(world, { ...SMALL_OPTIONS, compression: "zstd" });
  using adding = spyOn(SlabCache.prototype, "add");
  using keeping = spyOn(UsedArena.prototype, "keep");
  const value = utf8("x".repeat(200));
  await store.apply(new WriteBatch().put(utf8("a"), value));
  await store.flush();
  expect(store.get(utf8("a"))?.value).toEqual(value);
  const [slabs, used] = [adding.mock.contexts.at(-1), keeping.mock.contexts.at(-1)];
  expect(slabs.heldBytes).toBeGreaterThan(0);

  store.releaseMemory();

  expect(slabs.heldBytes).toBe(0);
  expect(used.take()).toBeUndefined();
  expect(store.get(utf8("a"))?.value).toEqual(value);
});
