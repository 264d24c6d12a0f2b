/** Every kind of bucket and of value through every interface, on one node and on three. */
import { describe, expect, test } from "bun:test";
import { BUCKET_NAMES } from "./buckets.ts";
import { CELLS, outcomeAt } from "./cells.ts";
import { expectedAt } from "./differences.ts";
import { Site } from "./site.ts";

async function surprisesIn(site: Site): Promise<string[]> {
  using _ = site.asGlobalFetch();
  const surprises: string[] = [];
  for (const cell of CELLS.filter((each) => each.bucket === site.at.kind)) {
    const [outcome, expected] = [await outcomeAt(site, cell), expectedAt(cell)];
    const name = [cell.operation, cell.value ?? [], cell.via].flat().join(" / ");
    if (outcome !== expected) surprises.push(`${name}: ${outcome}, want ${expected}`);
  }
  return surprises;
}

describe.each([1, 3])("%d nodes", (nodes) => {
  test.each(BUCKET_NAMES)("%s: each cell works, or differs as the table says", async (bucket) => {
    expect(await surprisesIn(new Site("matrix", nodes, bucket))).toEqual([]);
  });
});

test.each(["strong-large", "cache", "follower"])(
  "%s: a grouped bucket works alike",
  async (kind) => {
    expect(await surprisesIn(new Site("matrix", 4, kind, {}, `${kind}:grouped`))).toEqual([]);
  },
);
