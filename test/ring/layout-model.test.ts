import { expect, test } from "bun:test";
import { runModel } from "./model/run-model.ts";

const BLOCK_SEEDS = 500;

test.each([1, 501, 1001, 1501])("the invariants of layout changes hold from seed %d", (first) => {
  const runs = { passOver: 0, removal: 0, changeOfN: 0 };
  let writeCount = 0;
  for (let seed = first; seed < first + BLOCK_SEEDS; seed++) {
    const { violation, chosen, writes } = runModel(seed);
    expect(violation, `seed ${seed}`).toBe("");
    const proposals = [...chosen.values()];
    runs.passOver += Number(proposals.some(({ absent }) => absent !== undefined));
    runs.removal += Number(proposals.some(({ lost }) => lost.length > 0));
    runs.changeOfN += Number(proposals.some(({ layout }) => layout.copies !== undefined));
    writeCount += writes.all.length;
  }
  for (const [kind, count] of Object.entries(runs))
    expect(count, `runs with a ${kind}`).toBeGreaterThan(BLOCK_SEEDS / 20);
  expect(writeCount).toBeGreaterThan(20 * BLOCK_SEEDS);
});

test("a seed of the model repeats its run", () => {
  const traceOf = (seed: number): string[] => {
    const lines: string[] = [];
    runModel(seed, (line) => lines.push(line));
    return lines;
  };
  expect(traceOf(7)).toEqual(traceOf(7));
  expect(traceOf(7)).not.toEqual(traceOf(8));
});
