import { expect, test } from "bun:test";
import { utf8 } from "../../src/base/bytes.ts";
import { zstdCompression } from "../../src/bun/compression.ts";
import { SimWorld } from "../../src/simulated-world/world.ts";
import { PENDING_TABLES_MAX } from "../../src/storage/ingest/ingestion.ts";
import { createStorageJobs, keepEverything } from "../../src/storage/jobs.ts";
import { WriteBatch } from "../../src/storage/store.ts";
import { freshSeed } from "../support/fresh-seeds.ts";
import { runIngestion } from "../support/scenarios/ingest-run.ts";
import { openStore } from "../harness/parts/open-store.ts";

function emptyStore() {
  const world = new SimWorld(1, { jobs: createStorageJobs(zstdCompression, keepEverything) });
  return { world, store: world.runUntil(openStore(world.node("a"))).store };
}

test("an ingested table goes into the last level, and costs the log one small batch", () => {
  const { world, store } = emptyStore();
  const table = store.ingestion.begin(utf8("a"), utf8("b"))!;
  for (let i = 10; i < 40; i++) expect(table.add(utf8(`a${i}`), new Uint8Array(100))).toBe(true);
  expect(store.get(utf8("a10"))).toBeUndefined();
  const reserve = () => store.apply(new WriteBatch().put(utf8("note"), utf8("")));
  world.runUntil(table.install({ reserve, installed: () => undefined }));
  expect(store.get(utf8("a10"))).toEqual({ value: new Uint8Array(100), sequence: 1 });
  const { levels, memtableEntries, lastSequence } = store.stats();
  expect(levels.map(({ entries }) => entries)).toEqual([0, 0, 0, 0, 0, 0, 30]);
  expect([memtableEntries, lastSequence]).toEqual([1, 1]);
});

test("PendingTable.add() refuses keys out of order or range, and what exceeds its memory", () => {
  const { ingestion } = emptyStore().store;
  const table = ingestion.begin(utf8("b"), utf8("c"))!;
  const taken = ["a", "b2", "b1", "b2", "c"].filter((key) => table.add(utf8(key), utf8("x")));
  expect(taken).toEqual(["b2"]);
  expect(table.add(utf8("b3"), new Uint8Array(ingestion.tableBytes))).toBe(false);
});

test("Ingestion.begin() refuses an overlapping range, and more tables than its maximum", () => {
  const { ingestion } = emptyStore().store;
  const begin = (at: number) => ingestion.begin(new Uint8Array([at]), new Uint8Array([at + 2]));
  const first = begin(0)!;
  expect(begin(1)).toBeUndefined();
  for (let i = 1; i < PENDING_TABLES_MAX; i++) expect(begin(2 * i)).toBeDefined();
  expect(begin(100)).toBeUndefined();
  first.close();
  expect(begin(100)).toBeDefined();
});

/** A full disk rolls back the batch of a table in the call that applies it. */
const ROLLED_BACK_SEED = 503809999;

test.each([freshSeed(), freshSeed() + 1, ROLLED_BACK_SEED])(
  "ingestion beside writes, compactions, snapshots, a full disk and crashes (seed %d)",
  (seed) => expect(runIngestion(seed)).toBe(""),
  60_000,
);
