import { expect, test } from "bun:test";
import { IMPORT_SCENARIOS } from "./old-imports.scenes.ts";

test.each(Object.entries(IMPORT_SCENARIOS))("a watch of old imported keys: %s", (_, scene) => {
  expect(scene(1, 0)).toBe("");
});
