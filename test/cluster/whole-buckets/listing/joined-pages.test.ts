import { test } from "bun:test";
import { freshSeeds } from "../../../support/fresh-seeds.ts";
import { sliced } from "../../../support/long-run.ts";
import { comparePages } from "./joined-pages.ts";

test.each([
  ["one node", 1],
  ["three nodes", 3],
  ["four nodes", 4],
  ["five nodes", 5],
])("each page equals the plain join of the replicas, with %s", async (_, nodes) => {
  for (const seed of freshSeeds(sliced(20, 2))) await comparePages(seed, nodes);
});
