import { test } from "bun:test";
import { LARGE_MERGES } from "./large-merges.scenes.ts";

for (const [seed, scenario] of LARGE_MERGES.entries()) test(scenario.name, () => scenario(seed));
