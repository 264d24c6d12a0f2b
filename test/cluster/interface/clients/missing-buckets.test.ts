/** Creating a bucket takes the role `admin`. */
import { test } from "bun:test";
import { sliced } from "../../../support/long-run.ts";
import { SCENARIOS } from "./missing-buckets.scenes.ts";

const SEEDS = Array.from({ length: 20 }, (_, seed) => seed);

test.each(SCENARIOS)("%s", (_, run) => {
  for (const seed of sliced(SEEDS, [0, 1])) run(seed);
});
