import { expect, test } from "bun:test";
import { utf8 } from "../../../src/base/bytes.ts";
import { RangeDrop } from "../../../src/storage/compaction/range-drop.ts";
import { boundsOf } from "../../support/range-jobs.ts";

/** A table with a greater id is newer. */
const tableOf = (id: number, smallest: string, largest: string) => ({
  id,
  smallestSequence: id,
  smallestKey: utf8(smallest),
  largestKey: utf8(largest),
});

test("a drop takes the oldest table first, so no older value returns after a step", () => {
  const drop = new RangeDrop([boundsOf("k", "l")], Infinity, () => true);
  const firstOf = (...tables) => drop.pick({ tables })!.inputs.map(({ id }) => id);
  const [inside, spanning] = [tableOf(3, "k1", "k2"), tableOf(2, "a", "z")];
  expect(firstOf([inside, spanning])).toEqual([2]);
  expect(firstOf([inside, spanning], [tableOf(1, "k1", "k3")])).toEqual([1]);
});
