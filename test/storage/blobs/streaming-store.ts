/** A store in the middle of a stream of large values: its log segment has a blob. */
import { zstdCompression } from "../../../src/bun/compression.ts";
import { utf8 } from "../../../src/base/bytes.ts";
import { Prng } from "../../../src/base/prng.ts";
import type { Workers } from "../../../src/ports/workers.ts";
import type { SimDisk } from "../../../src/simulated-world/disk.ts";
import { createStorageJobs, keepEverything } from "../../../src/storage/jobs.ts";
import { type StoreOptions, WriteBatch } from "../../../src/storage/store.ts";
import { InlineWorkers } from "../../../src/bun/workers/inline-workers.ts";
import { openStore, SMALL_OPTIONS } from "../../harness/parts/open-store.ts";
import { StillClock } from "../../harness/fakes/still-clock.ts";

export const VALUE_BYTES = 4000;
/** The first value takes a sixteenth of the memtable, and so starts the stream. */
export const OPTIONS: StoreOptions = {
  ...SMALL_OPTIONS,
  memtableBytes: 16 * VALUE_BYTES,
  walSegmentBytes: 32 * VALUE_BYTES,
  blobValueBytes: 1000,
  level0Trigger: 100,
  level0Slowdown: 100,
  level0Stop: 200,
};

export const keyOf = (index: number): Uint8Array => utf8(`chunk-${String(index).padStart(3, "0")}`);
export const valueOf = (index: number): Uint8Array => new Prng(`${index}`).bytes(VALUE_BYTES);

export function worldOn(disk: SimDisk) {
  const prng = new Prng("streaming");
  const random = { u32: () => prng.u32(), bytes: (length: number) => prng.bytes(length) };
  return { disk, clock: new StillClock(), random };
}

export async function settle(): Promise<void> {
  for (let turn = 0; turn < 1000; turn++) await Promise.resolve();
}

/** Has the values `0..count-1`, of which only the first went through the log. */
export async function streamingStore(
  disk: SimDisk,
  count: number,
  { options = OPTIONS, isFlushing = true } = {},
) {
  const world = worldOn(disk);
  const jobs = createStorageJobs(zstdCompression, keepEverything);
  const inline = new InlineWorkers(jobs, { disk, clock: world.clock });
  const workers: Workers = {
    prepare: () => inline.prepare(),
    run: (kind, job) => (isFlushing ? inline.run(kind, job) : new Promise(() => undefined)),
    close: () => inline.close(),
  };
  const opened = await openStore({ ...world, workers }, options);
  const { store } = opened;
  const put = (index: number) => store.apply(new WriteBatch().put(keyOf(index), valueOf(index)));
  for (let index = 0; index < count; index++) await put(index).then(settle);
  return { ...opened, put };
}
