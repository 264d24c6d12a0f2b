import { expect, test } from "bun:test";
import { BLOB_SCENARIOS } from "./blob.scenes.ts";

for (const [seed, scenario] of BLOB_SCENARIOS.entries())
  test(`large values in an ordinary bucket: ${scenario.name}`, () => {
    expect(() => scenario(seed)).not.toThrow();
  });
