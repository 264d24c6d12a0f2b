import { expect, test } from "bun:test";
import { utf8 } from "../../../src/base/bytes.ts";
import { SimWorld } from "../../../src/simulated-world/world.ts";
import { WriteBatch } from "../../../src/storage/store.ts";
import { SMALL_OPTIONS, openStore } from "../../harness/parts/open-store.ts";
import { RANGE_JOBS } from "../../support/range-jobs.ts";

const VALUE_BYTES = 500;

test("only the upper levels of a large store are uncompressed, also where tables could be moved down", () => {
  const world = new SimWorld(1, { jobs: RANGE_JOBS });
  const options = { ...SMALL_OPTIONS, memtableBytes: 16_384, levelBaseBytes: 2048 };
  const { store } = world.runUntil(openStore(world.node("a"), options));
  const flushedBytes: number[] = [];
  for (let key = 10_000; key < 12_000;) {
    const before = store.stats().flushedBytes;
    const batch = new WriteBatch();
    while (batch.count < 20) batch.put(utf8(`${key++}`), new Uint8Array(VALUE_BYTES));
    world.runUntil(store.apply(batch).then(() => store.flush()));
    world.run(100);
    flushedBytes.push((store.stats().flushedBytes - before) / batch.count);
  }
  expect(flushedBytes[0]).toBeLessThan(VALUE_BYTES / 4);
  expect(flushedBytes.at(-1)).toBeGreaterThan(VALUE_BYTES);
  for (const { bytes, entries } of store.stats().levels.slice(-2))
    expect(bytes / entries).toBeLessThan(VALUE_BYTES / 4);
});
