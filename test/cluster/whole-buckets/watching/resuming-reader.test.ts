import { expect, test } from "bun:test";
import { runResumingReader } from "./resuming-reader.scenes.ts";

// A strong bucket with keys cannot change its replication factor.
test.each([
  ["new", "siblings"],
  ["hinted", "lww"],
])(
  "a reader that resumes while the former replicas of a moved key are down misses no %s write: %s",
  (write, conflicts) => {
    expect(runResumingReader(1, write, { conflicts })).toBe("");
  },
);
