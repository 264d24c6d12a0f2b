import { expect, test } from "bun:test";
import { runCrashMaps } from "./crash-maps.scenes.ts";

test("after a crash a bad sector is an error, because no unverified table is mapped", () => {
  expect(runCrashMaps(1)).toBe("");
});
