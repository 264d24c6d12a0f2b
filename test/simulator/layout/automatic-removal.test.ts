import { expect, test } from "bun:test";
import { REMOVAL_SCENARIOS, runRemoval } from "./automatic-removal.scenes.ts";

test.each(REMOVAL_SCENARIOS.map(([name], at) => [name, at + 1] as const))(
  "automatic removal: %s",
  (title, seed) => expect(runRemoval(seed, title)).toBe(""),
);
