import { test } from "bun:test";
import { freshSeed } from "../../support/fresh-seeds.ts";
import { DAMAGED_BUCKETS_SCENARIOS } from "./damaged-buckets.scenes.ts";

test.each(Object.entries(DAMAGED_BUCKETS_SCENARIOS))("%s", (_, run) => run(freshSeed()));
