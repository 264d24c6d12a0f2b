import { test } from "bun:test";
import { freshSeeds } from "../../support/fresh-seeds.ts";
import { sliced } from "../../support/long-run.ts";
import { drawWrongClocks } from "./wrong-clock.scenes.ts";
import { WRONG_CLOCK_SCENARIOS } from "./wrong-clock-scenarios.ts";

test.each(Object.entries(WRONG_CLOCK_SCENARIOS))("%s", (_title, run) => run());

test.each([...sliced(freshSeeds(20), freshSeeds(2))])(
  "reboots and steps with wrong clocks lose no write and fail none (seed %d)",
  (seed) => drawWrongClocks(seed),
);
