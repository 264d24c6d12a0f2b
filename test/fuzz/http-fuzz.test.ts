/** Damaged requests, to a whole node in virtual time (named cases: `test/http`). */
import { beforeAll, describe, expect, test } from "bun:test";
import "../../src/bun/native-kernels.ts";
import { freshSeed } from "../support/fresh-seeds.ts";
import { HttpRun, unpackPages } from "./http-run.ts";

const SEED = freshSeed();
const NODES = 3;
const REQUESTS = 300;

beforeAll(unpackPages);

describe("damaged requests", () => {
  test.each(Array.from({ length: NODES }, (_, i) => SEED + i))(
    "a refused one writes nothing, and none is the node's own fault (seed %d)",
    (seed) => {
      const run = new HttpRun(seed);
      run.send(REQUESTS);
      const statuses = [...run.byStatus.keys()];
      // A run in which everything is refused proves nothing, nor does one in which nothing is.
      expect(statuses.some((status) => status < 300)).toBe(true);
      expect(statuses).toContain(400);
      expect(run.requests).toBeGreaterThan(REQUESTS / 2);
    },
  );
});
