import { expect, test } from "bun:test";
import { drawPlan } from "../../../src/simulator/draw-plan.ts";
import { runPlan } from "../../../src/simulator/run.ts";
import { EARLY_RESPONSE_SCENES } from "./early-response.scenes.ts";
import { PAGE, tableOfRoundTrips } from "./round-trips.ts";

test("each call takes the round trips and syncs that the manual states", async () => {
  const table = tableOfRoundTrips();
  expect(await Bun.file(PAGE).text()).toContain(table);
  const atReplica = (call: string) => Number.parseInt(table.split(`| ${call} |`)[1].split("|")[1]);
  expect(["PUT", "PATCH", "DELETE", "conditional PUT", "`INCR`"].map(atReplica)).toEqual([
    1, 1, 1, 1, 1,
  ]);
  expect(["the client's `patch`", "the client's `update`"].map(atReplica)).toEqual([2, 3]);
});

test.each(Object.keys(EARLY_RESPONSE_SCENES))("%s", (name) => EARLY_RESPONSE_SCENES[name]());

test("all checkers hold with a distance between the nodes", () => {
  const options = { nodes: 3, clients: 4, durationMs: 3000, changes: [], distanceMs: 8 };
  const { story, plan } = runPlan(drawPlan(1, options));
  expect([story, plan.distanceMs]).toEqual(["", 8]);
});
