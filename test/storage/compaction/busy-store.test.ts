import { test } from "bun:test";
import { BUSY_STORE } from "./busy-store.scenes.ts";

for (const [seed, scenario] of BUSY_STORE.entries()) test(scenario.name, () => scenario(seed));
