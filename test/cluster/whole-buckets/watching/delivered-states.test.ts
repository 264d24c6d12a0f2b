import { expect, test } from "bun:test";
import { utf8 } from "../../../../src/base/bytes.ts";
import {
  stateName,
  DeliveredStates,
} from "../../../../src/cluster/whole-buckets/watching/delivered-states.ts";

const etagOf = (state: number): string => state.toString(16).padStart(16, "0");
const named = (key: number, state: number) => stateName(utf8(`key/${key}`), etagOf(state));

test("the last ten thousand states are remembered, each with its key, and nothing else is taken for them", () => {
  const told = new DeliveredStates();
  for (let key = 0; key < 800_000; key++) told.add(1, named(key, key));
  const known = (from: number, to: number, change: number): number => {
    let count = 0;
    for (let key = from; key < to; key++) if (told.has(1, named(key, key + change))) count++;
    return count;
  };
  expect(known(790_000, 800_000, 0)).toBeGreaterThan(9900);
  expect(known(0, 10_000, 0)).toBeLessThan(100);
  expect(known(790_000, 800_000, 1)).toBe(0);
});

test("a state that is told again and again takes the place of no other", () => {
  const told = new DeliveredStates();
  told.add(1, named(1, 1));
  for (let i = 0; i < 100_000; i++) told.add(1, named(2, 2));
  expect([told.has(1, named(1, 1)), told.has(1, named(2, 2))]).toEqual([true, true]);
});

test("a delivery hides nothing from another watch, and a state that returns is delivered again", () => {
  const delivered = new DeliveredStates();
  expect([1, 1, 2, 1].map((state) => delivered.add(1, named(1, state)))).toEqual([
    true,
    false,
    true,
    true,
  ]);
  expect([delivered.has(2, named(1, 1)), delivered.add(2, named(1, 1))]).toEqual([false, true]);
});
