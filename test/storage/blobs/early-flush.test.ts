/** Large values take at most two half memtables, and incompressible ones cost only a sample of compression. */
import { expect, test } from "bun:test";
import { utf8 } from "../../../src/base/bytes.ts";
import { Prng } from "../../../src/base/prng.ts";
import { zstdCompression } from "../../../src/bun/compression.ts";
import type { Workers } from "../../../src/ports/workers.ts";
import { SimDisk } from "../../../src/simulated-world/disk.ts";
import { BlobReader } from "../../../src/storage/blobs/blob-reader.ts";
import { BlobWriter } from "../../../src/storage/blobs/blob.ts";
import { createStorageJobs, keepEverything } from "../../../src/storage/jobs.ts";
import { WriteBatch } from "../../../src/storage/store.ts";
import { InlineWorkers } from "../../../src/bun/workers/inline-workers.ts";
import { openStore, SMALL_OPTIONS } from "../../harness/parts/open-store.ts";
import { StillClock } from "../../harness/fakes/still-clock.ts";

const CHUNK = new Uint8Array(1000).fill(7);
const OPTIONS = {
  ...SMALL_OPTIONS,
  memtableBytes: 20 * CHUNK.length,
  walSegmentBytes: 1 << 20,
  blobValueBytes: CHUNK.length,
  fsync: "os" as const, // every value goes through the memtable; `log-blob.test.ts` has the other case
};

/** A store whose jobs wait for `resume`. */
async function openPaused() {
  const disk = new SimDisk({ seed: "early" });
  const clock = new StillClock();
  const prng = new Prng("early");
  const random = { u32: () => prng.u32(), bytes: (length: number) => prng.bytes(length) };
  const inline = new InlineWorkers(createStorageJobs(zstdCompression, keepEverything), {
    disk,
    clock,
  });
  const { promise, resolve: resume } = Promise.withResolvers<void>();
  const workers: Workers = {
    prepare: () => inline.prepare(),
    run: (kind, job) => promise.then(() => inline.run(kind, job)),
    close: () => inline.close(),
  };
  const { store } = await openStore({ disk, clock, random, workers }, OPTIONS);
  const put = (index: number) => store.apply(new WriteBatch().put(utf8(`chunk-${index}`), CHUNK));
  return { store, put, resume };
}

test("chunks wait at two half memtables, small writes do not, and the flush lets the chunks go on", async () => {
  const { store, put, resume } = await openPaused();
  let count = 0;
  while (count < 100 && store.admit("chunk") === undefined) await put(count++);
  expect(count).toBe(20);
  expect(store.stats().frozenMemtables).toBe(1);
  expect(store.admit("put")).toBeUndefined();
  expect(store.admit("delete")).toBeUndefined();
  const waiting = store.admit("chunk");
  resume();
  await waiting;
  expect(store.admit("chunk")).toBeUndefined();
  await store.flush();
  expect(store.stats().flushes).toBe(2);
  for (let i = 0; i < count; i++) expect(store.get(utf8(`chunk-${i}`))?.value).toEqual(CHUNK);
});

test("of a run of incompressible values only the first is compressed whole, and text after it still shrinks", () => {
  const disk = new SimDisk({ seed: "samples" });
  const prng = new Prng("samples");
  const size = 64 * 1024;
  let wholeCount = 0;
  const compress = (bytes: Uint8Array): Uint8Array => {
    if (bytes.length === size) wholeCount++;
    return zstdCompression.compress(bytes);
  };
  const writer = new BlobWriter(disk, 1, { ...zstdCompression, compress });
  const values = [
    prng.bytes(size),
    prng.bytes(size),
    prng.bytes(size),
    utf8("ab".repeat(size / 2)),
  ];
  const references = values.map((value) => writer.add(value));
  writer.finish();
  expect(wholeCount).toBe(2);
  expect(references.map(({ sectionBytes }) => sectionBytes < size)).toEqual([
    false,
    false,
    false,
    true,
  ]);
  const reader = new BlobReader(disk, zstdCompression);
  expect(references.map((reference) => reader.read(reference))).toEqual(values);
});
