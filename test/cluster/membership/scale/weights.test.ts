import { expect, test } from "bun:test";
import fc from "fast-check";
import { type Capacity, weightsFor } from "../../../../src/cluster/membership/scale/weights.ts";

const GIB = 2 ** 30;
const machine = (disk: number, memory: number): Capacity => ({
  diskBytes: disk * GIB,
  memoryBytes: memory * GIB,
});

test.each([
  ["equal machines", [machine(100, 16), machine(100, 16), machine(102, 16)], [1, 1, 1]],
  ["one twice as large", [machine(100, 16), machine(100, 16), machine(200, 32)], [1, 1, 2]],
  ["much disk and little memory", [machine(100, 16), machine(100, 16), machine(900, 8)], [2, 2, 1]],
  ["steps of a tenth", [machine(100, 16), machine(100, 16), machine(130, 32)], [10, 10, 13]],
  [
    "a node that says nothing of its disk",
    [machine(100, 16), machine(100, 16), machine(0, 16)],
    [10, 10, 1],
  ],
  ["nobody", [], []],
] as const)("weightsFor() %s", (_, machines, weights) => {
  expect(weightsFor(machines)).toEqual([...weights]);
});

test("weightsFor() gives what a layout takes, and the same in any order", () => {
  const any = fc.record({ diskBytes: fc.maxSafeNat(), memoryBytes: fc.maxSafeNat() });
  fc.assert(
    fc.property(fc.array(any, { minLength: 1, maxLength: 20 }), (machines) => {
      const weights = weightsFor(machines);
      expect(weights.every((each) => Number.isInteger(each) && each >= 1 && each <= 1000)).toBe(
        true,
      );
      expect(weightsFor(machines.toReversed())).toEqual(weights.toReversed());
    }),
  );
});
