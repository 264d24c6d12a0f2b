import { expect, test } from "bun:test";
import { freshSeeds } from "../support/fresh-seeds.ts";
import { runClient } from "../support/scenarios/client-run.ts";

test.each(freshSeeds(6))(
  "the stored result is one that the order of the calls allows (seed %d)",
  (seed) => expect(runClient(seed)).toBe(""),
  60_000,
);
