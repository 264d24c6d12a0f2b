/** A key may be written for ever. */
import { test } from "bun:test";
import { freshSeed } from "../../support/fresh-seeds.ts";
import { sliced } from "../../support/long-run.ts";
import { KINDS, WRITES_IN_CI, continueOldKeys, growOld } from "./age.scenes.ts";

const WRITES = sliced(1000, WRITES_IN_CI);

test.each(Object.entries(KINDS))(`a key takes each write ${WRITES} times (%s)`, (_, kind) =>
  growOld(kind, freshSeed(), WRITES),
);

test("a key with a thousand actors takes every write, and its backup restores", () =>
  continueOldKeys(freshSeed()));
