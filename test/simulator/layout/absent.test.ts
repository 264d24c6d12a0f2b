import { expect, test } from "bun:test";
import { Changes } from "../../../src/simulator/changes.ts";
import { SimCluster } from "../../../src/simulator/cluster.ts";
import { Nemesis } from "../../../src/simulator/nemesis.ts";
import { runPlan } from "../../../src/simulator/run.ts";
import { changeOf } from "../../support/models/arbitrary-plan.ts";
import {
  drawOutagePlan,
  returnBesideDead,
  runAbsentScenarios,
  runStaleDeletion,
} from "./absent.scenes.ts";

test("a stale member is fenced, keeps its writes, resurrects nothing, and a minority moves nothing", () => {
  expect(runAbsentScenarios(1)).toBe("");
});

test("an absence ends although the member holds hints for a dead one", () => returnBesideDead(1));

test("a layout change completes while a member is away, and all checkers hold", () => {
  const plan = drawOutagePlan(4);
  const { violations, faults } = runPlan({
    ...plan,
    durationMs: 8000,
    changes: plan.changes.slice(0, 1),
  });
  expect(violations).toEqual([]);
  expect(faults["change completed"]).toBeGreaterThan(0);
});

test("the next outage begins when the returning member has caught up, and its change completes too", () => {
  const flags = { passOverAfterMs: "200ms" };
  const cluster = new SimCluster("two outages", { nodes: 4, flags }).form();
  const changes = new Changes(cluster, new Nemesis(cluster, { downAtOnceMax: 1 }).troubles);
  const cutOff = cluster.cutOff.bind(cluster);
  const absentCounts: number[] = [];
  cluster.cutOff = (away) => {
    const counts = cluster.present.map((i) => cluster.clusterOf(i).view.state.absences.size);
    absentCounts.push(Math.max(...counts));
    return cutOff(away);
  };
  const outage = { how: "cut off", nodes: 1, mustComplete: true, afterMs: 500 } as const;
  const both = ["1", "2"].map((chance) => changeOf({ pauseMs: 0, chance, outage }));
  cluster.world.runUntil(changes.run(both), 120_000);
  expect([absentCounts, changes.outages.violations]).toEqual([[0, 0], []]);
});

test("a deletion by prefix at a member that was passed over keeps the later writes of a new member", () => {
  expect([1, 2, 3].map(runStaleDeletion)).toEqual(["", "", ""]);
});
