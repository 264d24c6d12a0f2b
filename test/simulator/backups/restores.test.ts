import { expect, test } from "bun:test";
import { freshSeed } from "../../support/fresh-seeds.ts";
import { runRestores } from "./restore.scenes.ts";

const EVEN = 2 * (freshSeed() >>> 2);

test.each([EVEN, EVEN + 1])(
  "restores: the later backup wins, and deleted keys return only on request (seed %d)",
  (seed) => expect(runRestores(seed)).toBe(""),
);
