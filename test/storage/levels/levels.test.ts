/** An edit costs the levels that it changes, and the manifest is rewritten in proportion to its edits. */
import { expect, test } from "bun:test";
import { WriteModel } from "../../harness/scale/write-model.ts";
import { SimDisk } from "../../../src/simulated-world/disk.ts";
import { applyEdit, EMPTY_STATE } from "../../../src/storage/levels/manifest-edit.ts";
import { loadManifest, Manifest } from "../../../src/storage/levels/manifest.ts";

const model = new WriteModel();
const at = (level: number, start: number, end = start + 10) => ({
  level,
  table: model.table(start, end, 1000),
});
const MANY = Array.from({ length: 500 }, (_, i) => at(6, 20 * i));
const STATE = applyEdit(EMPTY_STATE, { added: MANY.toReversed() });

test("a flush shares every level but level 0", () => {
  const { tables } = applyEdit(STATE, { added: [at(0, 0)] }).levels;
  const shared = tables.map((level, i) => level === STATE.levels.tables[i]);
  expect(shared).toEqual([false, true, true, true, true, true, true]);
  expect(tables[6]).toEqual(MANY.map(({ table }) => table));
});

test("a table that overlaps a neighbour on either side, old or new, is refused", () => {
  for (const added of [[at(6, 9, 15)], [at(6, 15, 21)], [at(6, 11, 15), at(6, 14, 18)]])
    expect(() => applyEdit(STATE, { added })).toThrow("disjoint");
  expect(applyEdit(STATE, { added: [at(6, 10, 20)] }).levels.tables[6]).toHaveLength(501);
});

test("a table that moves keeps the time of its scrub", () => {
  const { table } = at(5, 10);
  const verified = [{ id: table.id, atMs: 7 }];
  const before = applyEdit(STATE, { added: [{ level: 5, table }], verified });
  const after = applyEdit(before, { added: [{ level: 6, table }], removed: [table.id] });
  expect([after.levels.tables[5], after.levels.tables[6]![1]]).toEqual([[], table]);
  expect(after.verifiedMs.get(table.id)).toBe(7);
});

test("a large manifest is rewritten when it has doubled, and not at every edit", async () => {
  const owner = { clusterId: new Uint8Array(16), nodeId: new Uint8Array(8) };
  const disk = new SimDisk();
  const manifest = new Manifest(disk, owner, STATE, () => 7, 1000);
  const first = loadManifest(disk, owner)!.name;
  const snapshotBytes = disk.sizeOf(first);
  let largestBytes = 0;
  for (let i = 1; disk.sizeOf(first) >= 0; i++) {
    largestBytes = disk.sizeOf(first);
    await manifest.append({ flushedSequence: i });
  }
  expect(largestBytes / snapshotBytes).toBeCloseTo(2, 1);
  expect(loadManifest(disk, owner)!.state.levels.tables[6]).toHaveLength(500);
});
