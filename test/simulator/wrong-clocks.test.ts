import { test } from "bun:test";
import { freshSeeds } from "../support/fresh-seeds.ts";
import { sliced } from "../support/long-run.ts";
import { drawWrongClocks } from "../support/scenarios/wrong-clock-run.ts";
import { WRONG_CLOCK_SCENARIOS } from "../support/scenarios/wrong-clock-scenarios.ts";

const TIMEOUT_MS = 120_000;

test.each(Object.entries(WRONG_CLOCK_SCENARIOS))("%s", (_title, run) => run(), TIMEOUT_MS);

test.each([...sliced(freshSeeds(20), freshSeeds(2))])(
  "reboots and steps with wrong clocks lose no write and fail none (seed %d)",
  (seed) => drawWrongClocks(seed),
  TIMEOUT_MS,
);
