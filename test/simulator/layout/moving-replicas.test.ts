import { test } from "bun:test";
import { freshSeed } from "../../support/fresh-seeds.ts";
import { MOVING_SCENARIOS } from "./moving-replicas.scenes.ts";

test.each(Object.entries(MOVING_SCENARIOS))("%s", (_, run) => run(freshSeed()));
