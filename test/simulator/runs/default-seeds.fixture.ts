/** `scripts/searches/sim-coverage.ts` runs this file with the seeds in `SEEDS`. */
import { expect, test } from "bun:test";
import { drawPlan } from "../../../src/simulator/draw-plan.ts";
import { runPlan } from "../../../src/simulator/run.ts";

test.each(process.env["SEEDS"]!.split(","))(
  "seed %s holds",
  (seed) => expect(runPlan(drawPlan(seed)).story).toBe(""),
  600_000,
);
