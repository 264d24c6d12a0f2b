import { expect, test } from "bun:test";
import { REFUSAL_SCENARIOS } from "./certain-refusals.scenes.ts";

test.each(Object.entries(REFUSAL_SCENARIOS))("a stored write is not refused: %s", (_, scene) => {
  expect([1, 2].map((seed) => scene(seed, 0))).toEqual(["", ""]);
});
