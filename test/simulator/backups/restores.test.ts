import { expect, test } from "bun:test";
import { freshSeed } from "../../support/fresh-seeds.ts";
import { runRestores } from "./restore.scenes.ts";

const EVEN = 2 * (freshSeed() >>> 2);

// In seed 2750000, a node whose clock is ahead writes the last tombstone of a backup.
test.each([EVEN, EVEN + 1, 2750000])(
  "restores: the later backup wins, and deleted keys return only on request (seed %d)",
  (seed) => expect(runRestores(seed)).toBe(""),
);
