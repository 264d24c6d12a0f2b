import { expect, test } from "bun:test";
import { utf8 } from "../../../../src/base/bytes.ts";
import {
  stateName,
  ToldStates,
} from "../../../../src/cluster/whole-buckets/watching/told-states.ts";

const etagOf = (state: number): string => state.toString(16).padStart(16, "0");
const named = (key: number, state: number) => stateName(utf8(`key/${key}`), etagOf(state));

test("the last ten thousand states are remembered, each with its key, and nothing else is taken for them", () => {
  const told = new ToldStates();
  for (let key = 0; key < 100_000; key++) told.add(named(key, key));
  const known = (from: number, to: number, change: number): number => {
    let count = 0;
    for (let key = from; key < to; key++) if (told.has(named(key, key + change))) count++;
    return count;
  };
  expect(known(90_000, 100_000, 0)).toBeGreaterThan(9900);
  expect(known(0, 10_000, 0)).toBeLessThan(100);
  expect(known(90_000, 100_000, 1)).toBe(0);
});

test("a state that is told again and again takes the place of no other", () => {
  const told = new ToldStates();
  told.add(named(1, 1));
  for (let i = 0; i < 100_000; i++) told.add(named(2, 2));
  expect([told.has(named(1, 1)), told.has(named(2, 2))]).toEqual([true, true]);
});
