import { test } from "bun:test";
import { freshSeed } from "../../support/fresh-seeds.ts";
import { FIT_SCENARIOS } from "./changes-fit.scenes.ts";

test.each(Object.entries(FIT_SCENARIOS))("%s", (_, run) => run(freshSeed()));
