import { expect, test } from "bun:test";
import { utf8 } from "../../src/base/bytes.ts";
import { HutchError } from "../../src/base/errors.ts";
import { SimWorld } from "../../src/simulated-world/world.ts";
import { PENDING_TABLES_MAX } from "../../src/storage/ingest/ingestion.ts";
import { NOTED_KEYS_MAX } from "../../src/storage/ingest/pending-table.ts";
import { WriteBatch } from "../../src/storage/store.ts";
import { freshSeed } from "../support/fresh-seeds.ts";
import { RANGE_JOBS, boundsOf, pieceOf } from "../support/range-jobs.ts";
import { runIngestion } from "./ingestion.scenes.ts";
import { openStore } from "../harness/parts/open-store.ts";

function emptyStore() {
  const world = new SimWorld(1, { jobs: RANGE_JOBS });
  return { world, store: world.runUntil(openStore(world.node("a"))).store };
}

test("an ingested table goes into the last level, and costs the log one small batch", () => {
  const { world, store } = emptyStore();
  const table = store.ingestion.begin(boundsOf("a", "b"))!;
  for (let i = 10; i < 40; i++)
    expect(table.load(pieceOf(`a${i}`, "\0".repeat(100)), 1)).toBe(true);
  world.runUntil(table.fill("fill", table.bounds, null));
  expect(store.get(utf8("a10"))).toBeUndefined();
  const reserve = () => store.apply(new WriteBatch().put(utf8("note"), utf8("")));
  world.runUntil(table.install({ reserve, installed: () => undefined }));
  expect(store.get(utf8("a10"))).toEqual({
    value: new Uint8Array(100),
    sequence: 1,
    isLasting: false,
  });
  const { levels, memtableEntries, lastSequence } = store.stats();
  expect(levels.map(({ entries }) => entries)).toEqual([0, 0, 0, 0, 0, 0, 30]);
  expect([memtableEntries, lastSequence]).toEqual([1, 1]);
});

test("a pending table refuses keys out of order or range, and what exceeds its memory", () => {
  const { world, store } = emptyStore();
  const table = store.ingestion.begin(boundsOf("b", "c"))!;
  for (const key of ["a", "b2", "b1", "b2", "c"]) table.load(pieceOf(key, "x"), 1);
  expect(table.load(new Uint8Array(store.ingestion.tableBytes), 1)).toBe(false);
  expect(table.load(new Uint8Array(1), store.ingestion.tableBytes)).toBe(false);
  expect(world.runUntil(table.fill("fill", table.bounds, null))).toEqual(["b2"]);
});

test("the filling of a table fails if more of its keys are written meanwhile than it can note", () => {
  const { world, store } = emptyStore();
  const table = store.ingestion.begin(boundsOf("a", "b"))!;
  const filling = table.fill("fill", table.bounds, null).catch(({ code }) => code);
  for (let i = 0; i <= NOTED_KEYS_MAX; i++) table.written(utf8("a"));
  expect(world.runUntil(filling)).toBe("overloaded");
  table.close();
});

test("a table whose batch is rolled back at once fails with disk-full", () => {
  const { world, store } = emptyStore();
  const table = store.ingestion.begin(boundsOf("a", "b"))!;
  world.runUntil(table.fill("fill", table.bounds, null));
  const reserve = () => Promise.reject(new HutchError("disk-full", "no space"));
  const installing = table.install({ reserve, installed: () => undefined });
  expect(world.runUntil(installing.catch(({ code }) => code))).toBe("disk-full");
});

test("Ingestion.begin() refuses an overlapping range, and more tables than its maximum", () => {
  const { ingestion } = emptyStore().store;
  const begin = (at: number) =>
    ingestion.begin({ lower: Uint8Array.of(at), upper: Uint8Array.of(at + 2) });
  const first = begin(0)!;
  expect(begin(1)).toBeUndefined();
  for (let i = 1; i < PENDING_TABLES_MAX; i++) expect(begin(2 * i)).toBeDefined();
  expect(begin(100)).toBeUndefined();
  first.close();
  expect(begin(100)).toBeDefined();
});

test.each([1, freshSeed(), freshSeed() + 1])(
  "ingestion beside writes, compactions, snapshots, a full disk and crashes (seed %d)",
  (seed) => expect(runIngestion(seed)).toBe(""),
);
