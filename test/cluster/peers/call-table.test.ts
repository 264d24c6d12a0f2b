import { expect, test } from "bun:test";
import { Prng } from "../../../src/base/prng.ts";
import { CallTable } from "../../../src/cluster/peers/call-table.ts";

test.each([0, 2 ** 31 - 100, 2 ** 32 - 100])(
  "from id %d on, it equals a list while it grows and empties",
  (firstId) => {
    const prng = new Prng(firstId);
    const table = new CallTable<{ id: number }>();
    const open: { id: number }[] = [];
    const settled: number[] = [];
    table.lastId = firstId;
    for (const target of [7, 0, 700, 3, 40, 0, 20]) {
      while (open.length !== target)
        if (open.length === 0 || prng.chance(open.length < target ? 0.7 : 0.3)) {
          const call = { id: table.nextId() };
          expect(call.id).toBeGreaterThan(table.lastId);
          table.add(call);
          open.push(call);
        } else {
          const call = open.splice(prng.below(open.length), 1)[0]!;
          table.delete(call);
          settled.push(call.id);
        }
      expect(open.map(({ id }) => table.get(id))).toEqual(open);
      expect(settled.filter((id) => table.get(id) !== undefined)).toEqual([]);
      expect(table.where(({ id }) => id % 3 > 0)).toEqual(open.filter(({ id }) => id % 3 > 0));
    }
  },
);

test("a call that stays open keeps its slot", () => {
  const table = new CallTable<{ id: number }>();
  const old = { id: table.nextId() };
  table.add(old);
  for (let count = 0; count < 100; count++) {
    const call = { id: table.nextId() };
    table.add(call);
    table.delete(call);
  }
  expect(table.get(old.id)).toBe(old);
});
