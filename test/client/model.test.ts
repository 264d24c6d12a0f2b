import { expect, test } from "bun:test";
import { freshSeeds } from "../support/fresh-seeds.ts";
import { runClientScenes } from "./client.scenes.ts";
import { runClient } from "./model.scenes.ts";
import { runSeveralClients } from "./several-clients.scenes.ts";

test("unusual arguments are refused, and the rare paths of getOrSet hold", async () => {
  expect(await runClientScenes()).toBe("");
});

test.each(freshSeeds(6))(
  "the stored result is one that the order of the calls allows (seed %d)",
  (seed) => expect(runClient(seed)).toBe(""),
);

test.each(freshSeeds(2))("clients with a node each lose nothing to each other (seed %d)", (seed) =>
  expect(runSeveralClients(seed)).toBe(""),
);
