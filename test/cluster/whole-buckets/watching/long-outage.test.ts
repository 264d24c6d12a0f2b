import { expect, test } from "bun:test";
import { OUTAGE_SCENARIOS } from "./long-outage.scenes.ts";

test.each(Object.entries(OUTAGE_SCENARIOS))("a watch resumes after an outage: %s", (_, scene) => {
  expect(scene(1, 0)).toBe("");
});
