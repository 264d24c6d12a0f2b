/** The horizon waits for every write that is still on its way, and operators see what it waits for. */
import { expect, test } from "bun:test";
import type { FindingsReport } from "../../../src/administration/findings.ts";
import { SimOperator } from "../../../src/simulator/operator.ts";
import { DEAD_MEMBER_SCENARIOS } from "./dead-members.scenes.ts";
import { GC_DELAY_MS, HORIZON_SCENARIOS, HorizonRun, ROUNDS_MS } from "./horizon.scenes.ts";
import { HORIZON_WAITER_SCENARIOS } from "./horizon-waiters.scenes.ts";

const SCENARIOS = [...HORIZON_SCENARIOS, ...HORIZON_WAITER_SCENARIOS, ...DEAD_MEMBER_SCENARIOS];

test.each(SCENARIOS.map((scenario) => [scenario.name, scenario] as const))("%s", (_, scenario) =>
  expect(() => scenario(1)).not.toThrow(),
);

test.each([
  [0, "start"],
  [2 * GC_DELAY_MS, "start"],
  [2 * GC_DELAY_MS, "remove"],
])(
  "a refused import of an export that is %d ms old names a remedy that works: %s the nodes",
  (ageMs, remedy) => {
    const run = new HorizonRun("remedy", 5);
    const { cluster, replicas, fallbacks } = run;
    run.write(replicas[0]!, "PUT", "ALL");
    const body = cluster.request(replicas[0]!, "/v1/export/plain").text;
    const init = { method: "POST", body, headers: { "Content-Type": "application/x-ndjson" } };
    const imported = (): string =>
      cluster.request(fallbacks[0]!, "/v1/import/plain?mode=merge", init).text;
    cluster.world.run(ageMs);
    for (const index of replicas.slice(1)) cluster.crash(index);
    cluster.world.run(3000);
    expect(imported()).toMatch(/quorum of primary replicas.*start the nodes that are down/);
    expect(imported()).toContain("or `hutch remove` lost ones, and import this record again");
    for (const index of replicas.slice(1)) {
      if (remedy === "start") cluster.restart(index);
      else cluster.destroy(index);
    }
    const operator = new SimOperator(cluster);
    for (const index of remedy === "remove" ? replicas.slice(1) : [])
      expect(cluster.world.runUntil(operator.remove(index))).toBe(true);
    cluster.quiesce();
    expect(JSON.parse(imported())).toMatchObject({ imported: 1, failed: 0 });
  },
);

function heldUpAt({ cluster }: HorizonRun, index: number) {
  const report: FindingsReport = JSON.parse(cluster.request(index, "/v1/cluster/findings").text);
  return report.findings.find(({ code }) => code === "collection-held-up");
}

test("a member that is down is named by the findings and the metrics, until it is removed", () => {
  const run = new HorizonRun("named", 4);
  const { cluster } = run;
  const [dead, near] = [run.fallbacks[0]!, run.replicas[0]!];
  run.expectAdvance();
  expect(heldUpAt(run, near)).toBeUndefined();
  cluster.crash(dead);
  run.write(near, "DELETE", "ALL");
  run.run(GC_DELAY_MS + ROUNDS_MS);
  expect(run.recordAt(near)).not.toBeEmpty();
  expect(heldUpAt(run, near)!.nodes).toEqual([cluster.names[dead]!]);
  expect(cluster.request(near, "/metrics").text).toContain(
    `hutch_collection_held_up_seconds{member="${cluster.names[dead]}"}`,
  );

  cluster.destroy(dead);
  expect(cluster.world.runUntil(new SimOperator(cluster).remove(dead))).toBe(true);
  cluster.quiesce();
  run.expectAdvance();
  run.run(5000);
  expect(run.recordAt(near)).toBeEmpty();
  expect(heldUpAt(run, near)).toBeUndefined();
});

test("a member that is up is named if a hint for it cannot be delivered", () => {
  const run = new HorizonRun("hinted", 4);
  const [holder, target] = [run.fallbacks[0]!, run.replicas[1]!];
  run.cluster.world.runUntil(run.addHint(holder, target, run.newValue(holder)));
  run.run(GC_DELAY_MS + ROUNDS_MS);
  expect(heldUpAt(run, holder)!.nodes).toEqual([run.cluster.names[target]!]);
});

test("the horizon advances although one member after the other is down", () => {
  const run = new HorizonRun("rolling", 5);
  const { cluster } = run;
  const startMs = run.local(0).nowMs();
  const [, ...others] = cluster.present.toSorted((a, b) =>
    run.local(a).id < run.local(b).id ? -1 : 1,
  );
  cluster.crash(others[0]!);
  for (let turn = 0; turn < 16 && run.horizonMs < startMs; turn++) {
    run.run(6000);
    cluster.crash(others[(turn + 1) % others.length]!);
    cluster.restart(others[turn % others.length]!);
  }
  expect(run.horizonMs).toBeGreaterThanOrEqual(startMs);
});

test("the horizon is on disk, so an outage after a restart of all nodes delays no older tombstone", () => {
  const run = new HorizonRun("stored", 4);
  const { cluster } = run;
  const near = run.replicas[0]!;
  run.write(near, "DELETE", "ALL");
  run.expectAdvance();
  run.run(1000);
  for (const index of cluster.present) cluster.powerLoss(index);
  for (const index of run.replicas) cluster.restart(index);
  cluster.world.run(GC_DELAY_MS + 5000);
  expect(run.recordAt(near)).toBeEmpty();
});

test("a node that knows no horizon yet expects no collection, however much time passes", () => {
  const run = new HorizonRun("no horizon", 3);
  run.cluster.crash(2);
  run.run(2 * GC_DELAY_MS);
  expect([run.horizonMs, run.local(0).time.horizon.collectedBeforeMs]).toEqual([0, 0]);
});
