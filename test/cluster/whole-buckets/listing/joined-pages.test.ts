import { test } from "bun:test";
import { freshSeeds } from "../../../support/fresh-seeds.ts";
import { sliced } from "../../../support/long-run.ts";
import { comparePages } from "./joined-pages.ts";

test.each([
  ["one node", 1, undefined],
  ["three nodes", 3, undefined],
  ["five nodes", 5, undefined],
  ["nodes of 0.5.0", 4, 10],
  ["nodes of an unknown version", 3, 0],
])("each page equals the plain join of the replicas, with %s", async (_, nodes, version) => {
  for (const seed of freshSeeds(sliced(20, 2))) await comparePages(seed, nodes, version);
});
