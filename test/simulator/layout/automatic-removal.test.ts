import { expect, test } from "bun:test";
import { REMOVAL_SCENARIOS, runRemoval } from "./automatic-removal.scenes.ts";

test.each(REMOVAL_SCENARIOS.map(([name], at) => [name, at + 1] as const))(
  "automatic removal: %s",
  (title, seed) => expect(runRemoval(seed, title)).toBe(""),
);

test("automatic removal: a change whose vote has waited for the dead node (seed 105771664)", () => {
  expect(runRemoval(105771664, "a node for which a change waits for ever is removed")).toBe("");
});
