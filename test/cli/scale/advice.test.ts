import { expect, spyOn, test } from "bun:test";
import {
  adviceLines,
  adviceText,
  followAdvice,
  questionFrom,
} from "../../../src/cli/scale/advice.ts";
import { autoscaleFrom, nodesWithin } from "../../../src/cli/cluster/autoscale.ts";
import type { ScaleSummary } from "../../../src/administration/scaling.ts";

const ADVICE: ScaleSummary = {
  ...{ nodes: 5, wanted: 6, load: 1.24, because: "busy", hold: "" },
  moves: { bytes: 9 * 2 ** 30, seconds: 4620 },
  of: [
    { node: "n1", load: 1.3, weight: 1 },
    { node: "n2", load: 0.5, weight: 1 },
  ],
};

test("adviceText() says what should be, and what waits", () => {
  expect(adviceText(ADVICE)).toBe(
    "scale from 5 to 6 nodes: the utilisation of the request threads is 124 % of its target",
  );
  const held = { ...ADVICE, wanted: 5, hold: "n2 is not up and ready" };
  expect(adviceText(held)).toMatch(/^keep 5 nodes for now: .* on hold: n2 is not up and ready$/);
  expect(adviceText({ ...ADVICE, wanted: 5, load: 0.9, because: "disk" })).toBe(
    "keep 5 nodes: the disk use of the fullest node is 90 % of its target",
  );
});

test("adviceLines() shows what the change costs, and the load of each node", () => {
  const lines = adviceLines(ADVICE, 80).join("\n");
  expect(lines).toContain("moves about 9.0 GiB, which takes about 77 min");
  expect(lines).toMatch(/n1 +130 %/);
  expect(lines).toMatch(/n2 +50 %/);
});

test("--autoscale takes a range, with what a node should have", () => {
  expect(autoscaleFrom({})).toBeUndefined();
  expect(autoscaleFrom({ autoscale: "3..8", perNode: "2000", window: "5m" })).toEqual({
    ...{ min: 3, max: 8, perNode: 2000, windowMs: 300_000 },
  });
  for (const autoscale of ["8..3", "1..3", "3", "3..99", "a..b", "3..8..9"])
    expect(() => autoscaleFrom({ autoscale })).toThrow(/want two numbers from 2 to 64/);
  expect(() => autoscaleFrom({ autoscale: "3..8", window: "3s" })).toThrow(/--window "3s"/);
  expect(() => questionFrom({ perNode: "0" }, { min: 1, max: 2 })).toThrow(/--per-node "0"/);
});

test("a cluster that scales itself starts with as many nodes as before, within its range", () => {
  const range = autoscaleFrom({ autoscale: "3..8" })!;
  expect([undefined, 2, 5, 12].map((known) => nodesWithin(range, known))).toEqual([3, 3, 5, 8]);
});

test("followAdvice() passes --max-change-time on, and prints each reason to wait once", async () => {
  const holds = ["", "it is 59s since", "it is 1m since", "n2 is not up", "n3 is not up", ""];
  const paths: string[] = [];
  const json = async (path: string) => ({
    ...ADVICE,
    wanted: 5,
    load: paths.push(path),
    hold: holds.shift(),
  });
  const question = { ...questionFrom({ maxChangeTime: "6h" }, { min: 3, max: 8 }), windowMs: 0 };
  const hand = { follow: async () => undefined, isOver: () => holds.length === 0 };
  let printed = "";
  const spy = spyOn(process.stderr, "write").mockImplementation(
    (text) => (printed += String(text)) !== "",
  );
  try {
    await followAdvice(() => ({ json }) as never, question, hand);
  } finally {
    spy.mockRestore();
  }
  expect(printed.match(/(?<=hold: ).*/g)).toEqual([
    "it is 59s since",
    "n2 is not up",
    "n3 is not up",
  ]);
  expect(paths[0]).toEndWith("maxChangeTime=21600000ms");
});
