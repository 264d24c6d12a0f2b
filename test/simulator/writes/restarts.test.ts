import { expect, test } from "bun:test";
import { freshSeeds } from "../../support/fresh-seeds.ts";
import { RESTART_SCENES, runBusyRestarts } from "./restart.scenes.ts";

test.each(Object.keys(RESTART_SCENES))("%s", (name) => RESTART_SCENES[name]!());

test.each([2, ...freshSeeds(1)])("orderly restarts lose no member of a set: seed %d", (seed) => {
  expect(runBusyRestarts(seed)).toBe("");
});
