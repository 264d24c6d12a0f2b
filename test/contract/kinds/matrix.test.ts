/** Every kind of bucket and of value through every interface, on one node and on three. */
import { afterAll, beforeAll, describe, expect, setDefaultTimeout, spyOn, test } from "bun:test";
import { BUCKET_NAMES } from "./buckets.ts";
import { CELLS, outcomeAt } from "./cells.ts";
import { expectedAt } from "./differences.ts";
import { Site } from "./site.ts";

setDefaultTimeout(120_000);

describe.each([1, 3])("%d nodes", (nodes) => {
  let site: Site;
  let globalFetch: { mockRestore(): void };
  beforeAll(() => {
    site = new Site(`matrix/${nodes}`, nodes).withBuckets();
    // The clients of Upstash and unstorage take no other.
    globalFetch = spyOn(globalThis, "fetch").mockImplementation(site.fetch as typeof fetch);
  });
  afterAll(() => globalFetch.mockRestore());

  test.each(BUCKET_NAMES)("%s: each cell works, or differs as the table says", async (bucket) => {
    const surprises: string[] = [];
    for (const cell of CELLS.filter((each) => each.bucket === bucket)) {
      const [outcome, expected] = [await outcomeAt(site, cell), expectedAt(cell)];
      const name = [cell.operation, cell.value ?? [], cell.via].flat().join(" / ");
      if (outcome !== expected) surprises.push(`${name}: ${outcome}, want ${expected}`);
    }
    expect(surprises).toEqual([]);
  });
});
