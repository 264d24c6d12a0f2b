import { expect, spyOn, test } from "bun:test";
import { USUAL_N } from "./model/machine.ts";
import { ModelCluster } from "./model/model-cluster.ts";
import { runModel } from "./model/run-model.ts";

const BLOCK_SEEDS = 500;

test.each([1, 501, 1001, 1501])("the invariants of layout changes hold from seed %d", (first) => {
  const runs = { passOver: 0, removal: 0, changeOfN: 0 };
  let writeCount = 0;
  for (let seed = first; seed < first + BLOCK_SEEDS; seed++) {
    const { violation, chosen, writes } = runModel(seed);
    expect(violation, `seed ${seed}`).toBe("");
    const proposals = [...chosen.values()];
    runs.passOver += Number(proposals.some(({ absent }) => absent !== undefined));
    runs.removal += Number(proposals.some(({ lost }) => lost.length > 0));
    runs.changeOfN += Number(proposals.some(({ layout }) => layout.copies !== undefined));
    writeCount += writes.all.length;
  }
  for (const [kind, count] of Object.entries(runs))
    expect(count, `runs with a ${kind}`).toBeGreaterThan(BLOCK_SEEDS / 20);
  expect(writeCount).toBeGreaterThan(20 * BLOCK_SEEDS);
});

test("a seed of the model repeats its run", () => {
  const traceOf = (seed: number): string[] => {
    const lines: string[] = [];
    runModel(seed, (line) => lines.push(line));
    return lines;
  };
  expect(traceOf(7)).toEqual(traceOf(7));
  expect(traceOf(7)).not.toEqual(traceOf(8));
});

test("a node whose leave ends during its handover for a later layout goes without an error", () => {
  const cluster = new ModelCluster(1);
  cluster.found();
  const [leaver, ...others] = cluster.running;
  for (const { machine } of others) cluster.crash(machine);
  const pushed = Promise.withResolvers<boolean>();
  const run = spyOn(leaver.manager["handover"], "run").mockReturnValue(pushed.promise);
  const learn = (state) => {
    void leaver.manager.merge(state);
    cluster.timeline.pass(5000, () => {});
  };
  const reported = (state, nodes, progress) =>
    nodes.reduce((next, { id }) => next.report(id, progress), state);

  const first = leaver.view.state;
  const leave = { kind: "leave", node: leaver.id } as const;
  const second = first.withLayout(
    first.stage([leave], { hlc: 1, node: leaver.id }).next(USUAL_N),
    [],
  );
  const third = second.withLayout(second.nextAs(second.newest), []);
  const synced = reported(third, [leaver, ...others], { ack: 3, sync: 2 });
  learn(synced.report(leaver.id, { syncAck: 2 }));
  expect(run).toHaveBeenCalledTimes(1);
  learn(reported(leaver.view.state, others, { syncAck: 2 }).retired());
  pushed.resolve(true);
  cluster.timeline.pass(5000, () => {});
  expect([cluster.violation, leaver.machine.isGone]).toEqual(["", true]);
});
