/** The choices of compaction, on tables that exist only as metadata. */
import { expect, test } from "bun:test";
import { KEY_COUNT, modelWriteAmplification, WriteModel } from "../../harness/scale/write-model.ts";
import { LevelSizes } from "../../../src/storage/compaction/level-sizes.ts";
import { pickFullStep } from "../../../src/storage/compaction/pick-full.ts";
import { pickTidying } from "../../../src/storage/compaction/pick-idle.ts";
import { newHurry, RateLimiter, setHurry } from "../../../src/storage/compaction/rate-limiter.ts";
import { levelBytes } from "../../../src/storage/levels/levels.ts";
import { DEFAULT_STORE_OPTIONS as OPTIONS } from "../../harness/parts/open-store.ts";
import { StillClock } from "../../harness/fakes/still-clock.ts";

const MIB = 2 ** 20;

/** Levels from 1 on with so many tables of 32 MiB, each level spread over all keys. */
function storeOf(counts: readonly number[]): WriteModel {
  const model = new WriteModel();
  for (const [i, count] of counts.entries()) {
    const edge = (at: number): number => Math.floor((KEY_COUNT / count) * at);
    const table = (_: unknown, at: number) => model.table(edge(at), edge(at + 1), 32 * MIB);
    model.add(i + 1, Array.from({ length: count }, table));
  }
  return model;
}

const countsOf = ({ levels }: WriteModel): number[] => levels.tables.map(({ length }) => length);

test("20 GB are stored with at most 11 bytes written for one, in steps of at most 600 MB", () => {
  const { overall, largestCompactionBytes } = modelWriteAmplification(20e9);
  expect(overall).toBeLessThan(11);
  expect(largestCompactionBytes).toBeLessThan(600e6);
});

test("tables grow with their level, up to 256 MiB", () => {
  const model = new WriteModel();
  model.add(6, [model.table(0, KEY_COUNT, 2 ** 38)]);
  const sizes = new LevelSizes(model.levels, OPTIONS);
  const mebibytes = [3, 4, 5, 6].map((level) => Math.round(sizes.tableBytes(level) / MIB));
  expect(mebibytes).toEqual([32, 32, 102, 256]);
});

test("the levels of a released version sink for free, and their excess never makes level 0 wait", () => {
  const model = storeOf([8, 80, 800, 100]);
  for (let i = 0; i < 4; i++) expect(model.compactOnce()?.isMove).toBe(true);
  expect([countsOf(model), model.writtenBytes]).toEqual([[0, 0, 0, 8, 80, 800, 100], 0]);
  for (let round = 0; round < 10; round++) {
    for (let i = 0; i < OPTIONS.level0Trigger; i++) model.flush();
    const before = model.writtenBytes;
    while (countsOf(model)[0]! > 0) model.compactOnce();
    // The batch before costs its way down, some 30 times its size in these levels. Their excess would cost 27 GB.
    expect(model.writtenBytes - before).toBeLessThan(30 * 256 * MIB);
  }
  while (model.compactOnce() !== undefined) continue;
  const { tables } = model.levels;
  expect(levelBytes(tables[6]!) / levelBytes(tables.flat())).toBeGreaterThan(0.79);
});

test.each([
  [{}, true],
  [{ deletionCount: 1 }, false],
  [{ version: 1 }, false],
])("the table that overlaps least goes down; with %j it is moved: %p", (traits, isMove) => {
  const model = new WriteModel();
  const alone = { ...model.table(200, 300, 60 * MIB), ...traits };
  model.add(6, [model.table(0, 100, 300 * MIB), model.table(400, 500, 200 * MIB)]);
  model.add(5, [model.table(0, 100, 60 * MIB), alone, model.table(400, 500, 60 * MIB)]);
  expect(model.compactOnce()).toMatchObject({ inputs: [alone], targetLevel: 6, isMove });
});

test("a deletion weighs as much as an entry below it", () => {
  const model = storeOf([0, 0, 0, 0, 0, 20]);
  const small = model.table(0, KEY_COUNT, MIB);
  model.add(5, [small]);
  expect(model.compactOnce()).toBeUndefined();
  const deletions = { ...model.table(0, KEY_COUNT, MIB), entryCount: 2e5, deletionCount: 2e5 };
  model.add(5, [deletions], [small]);
  expect(model.compactOnce()).toMatchObject({ sourceLevel: 5, isBottommost: true });
});

test.each([
  [0, 10],
  [0, 40],
  [5, 40],
  [5, 1000],
])("a table of level %d over %d GiB is merged in small steps, and once", (level, gibibytes) => {
  const model = new WriteModel();
  const tableBytes = Math.min(256, Math.max(32, 2 * gibibytes)) * MIB;
  const count = (gibibytes * 1024 * MIB) / tableBytes;
  const edge = (at: number): number => Math.floor((KEY_COUNT / count) * at);
  const last = (_: unknown, at: number) => model.table(edge(at), edge(at + 1), tableBytes);
  model.add(6, Array.from({ length: count }, last));
  model.add(level, [model.table(0, KEY_COUNT, 32 * MIB)]);
  const start = { flushedSequence: Infinity, nextFileId: 0 };
  for (let step; (step = pickFullStep(model.levels, OPTIONS, start));) model.compact(step);
  expect(countsOf(model).slice(0, 6)).toEqual([0, 0, 0, 0, 0, 0]);
  expect(model.largestCompactionBytes).toBeLessThan(34 * tableBytes);
  expect(model.writtenBytes / (count * tableBytes)).toBeWithin(1, 1.1);
});

test("tables of 32 MiB are joined in a large last level, and left alone in a small one", () => {
  expect(pickTidying(storeOf([0, 0, 0, 0, 0, 500]).levels, OPTIONS)).toBeUndefined();
  expect(pickTidying(storeOf([0, 0, 0, 0, 0, 4096]).levels, OPTIONS)?.inputs).toHaveLength(8);
});

test("a job that is told to hurry no longer waits for its rate", () => {
  const hurry = newHurry();
  const limiter = new RateLimiter(new StillClock(), 1000, structuredClone(hurry));
  expect(limiter.spend(5000)).toBeDefined();
  setHurry(hurry, true);
  expect(limiter.spend(5000)).toBeUndefined();
});

test("references go down when their values would have filled the level", () => {
  const model = storeOf([0, 0, 0, 0, 0, 20]);
  const withBlob = (bytes: number) => ({
    ...model.table(0, KEY_COUNT, MIB),
    blobs: [{ id: 1, bytes }],
  });
  const few = withBlob(50 * MIB);
  model.add(5, [few]);
  expect(model.compactOnce()).toBeUndefined();
  model.add(5, [withBlob(300 * MIB)], [few]);
  expect(model.compactOnce()).toMatchObject({ sourceLevel: 5 });
});
