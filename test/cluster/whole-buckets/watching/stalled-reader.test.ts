import { expect, test } from "bun:test";
import { runStalledReader } from "./stalled-reader.scenes.ts";

// A strong bucket with keys cannot change its replication factor.
test.each([
  ["siblings", 1],
  ["lww", 2000],
])(
  "a stalled reader misses no key that moves and then loses its other replicas: %s, %d bytes",
  (conflicts, valueBytes) => {
    expect(runStalledReader(1, { conflicts }, valueBytes)).toBe("");
  },
);
