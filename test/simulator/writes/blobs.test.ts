import { expect, test } from "bun:test";
import { BLOB_SCENARIOS, runBlobs } from "./blob.scenes.ts";

test.each(BLOB_SCENARIOS.map(({ name }, seed) => [name, seed] as const))(
  "large values in an ordinary bucket: %s",
  (_, seed) => expect(runBlobs(seed)).toBe(""),
);
