import { expect, test } from "bun:test";
import { SLOW_SCENARIOS } from "./slow-catch-up.scenes.ts";

test.each(Object.entries(SLOW_SCENARIOS))("a catch-up outlasts gc-delay: %s", (_, scene) => {
  expect(scene(1, 0)).toBe("");
});
