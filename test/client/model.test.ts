import { expect, test } from "bun:test";
import { freshSeeds } from "../support/fresh-seeds.ts";
import { sliced } from "../support/long-run.ts";
import { runClient } from "./model.scenes.ts";
import { runSeveralClients } from "./several-clients.scenes.ts";

test.each(freshSeeds(sliced(6, 2)))(
  "the stored result is one that the order of the calls allows (seed %d)",
  (seed) => expect(runClient(seed)).toBe(""),
);

test.each(freshSeeds(sliced(2, 1)))(
  "clients with a node each lose nothing to each other (seed %d)",
  (seed) => expect(runSeveralClients(seed)).toBe(""),
);
