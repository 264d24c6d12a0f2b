/** The power fails while a log with prepared zeros has two segments. */
import { ok } from "node:assert";
import { utf8 } from "../../../src/base/bytes.ts";
import { Prng } from "../../../src/base/prng.ts";
import { InlineWorkers } from "../../../src/bun/workers/inline-workers.ts";
import { type Logger, silentLogger } from "../../../src/ports/logger.ts";
import { SimDisk } from "../../../src/simulated-world/disk.ts";
import { type Store, type StoreOptions, WriteBatch } from "../../../src/storage/store.ts";
import { StillClock } from "../../harness/fakes/still-clock.ts";
import { openStore, SMALL_OPTIONS, type World } from "../../harness/parts/open-store.ts";
import type { Scenes } from "../../planted/scenes.ts";

export const ROOMY: StoreOptions = {
  ...SMALL_OPTIONS,
  memtableBytes: 2 << 20,
  walSegmentBytes: 2 << 20,
};
export const COUNT = 20;

export function worldOn(disk: SimDisk, logger: Logger = silentLogger): World {
  const prng = new Prng("prepared");
  const random = { u32: () => prng.u32(), bytes: (length: number) => prng.bytes(length) };
  return { disk, clock: new StillClock(), random, logger };
}

const keyOf = (i: number): Uint8Array => utf8(`key-${i}`);
export const put = (store: Store, i: number, bytes = 1000): Promise<void> =>
  store.apply(new WriteBatch().put(keyOf(i), new Uint8Array(bytes).fill(7)));
export const has = (store: Store, i: number): boolean => store.get(keyOf(i)) !== undefined;

/** Returns the disk after the power loss. Throws if the store does not recover its last write from it. */
export async function losePowerWithTwoSegments(): Promise<SimDisk> {
  const disk = new SimDisk({ seed: "two" });
  // No flush ends, so both segments stay.
  const workers = new InlineWorkers({}, { disk, clock: new StillClock() });
  workers.run = () => new Promise<never>(() => undefined);
  const { store } = await openStore(
    { ...worldOn(disk), workers },
    { ...ROOMY, walSegmentBytes: 16_384 },
  );
  for (let i = 0; i < COUNT; i++) await put(store, i);
  const next = disk.powerLoss();
  const recovered = await openStore(worldOn(next.copy()), ROOMY);
  ok(has(recovered.store, COUNT - 1), "an acknowledged write is lost");
  return next;
}

export const NAMED_SCENES: Scenes = {
  "two segments": () => losePowerWithTwoSegments().then(() => ""),
};
