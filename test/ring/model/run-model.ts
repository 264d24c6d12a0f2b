/**
 * One run of the model of layout changes (docs/internals/testing.md). It checks three invariants:
 *
 *   1. No read quorum of a member that is not fenced misses a write that a strict quorum has acknowledged.
 *   2. No node drops the last copy of such a write.
 *   3. Once all members are up, the change ends.
 */
import { Faults } from "./faults.ts";
import { ModelCluster } from "./model-cluster.ts";
import { Operator } from "./operator.ts";
import { describeState } from "./trace.ts";

const FAULTY_MS = 8000;
const SETTLING_SECONDS_MAX = 120;

/** Runs the seed, which alone decides the run. The result has its `violation`. */
export function runModel(seed: number, trace?: (line: string) => void): ModelCluster {
  const cluster = new ModelCluster(seed, trace);
  const { dice, timeline, writes } = cluster;
  const operator = new Operator(cluster);
  const faults = new Faults(cluster, operator);
  let isChecked = true;
  cluster.changed.on(({ node, before }) => {
    isChecked = false;
    if (trace !== undefined) cluster.note(describeState(node));
    const lost = operator.lost?.member.id ?? "";
    if (node.view.state.removed.has(lost) && !before.removed.has(lost)) writes.noteRemoval(node);
    if (dice.chance(node.view.layouts[0] === before.layouts[0] ? 0.15 : 1)) writes.write(node);
  });
  const check = (): void => {
    if (!isChecked && cluster.violation === "") writes.checkReads();
    isChecked = true;
  };
  cluster.found();
  for (let count = 0; count < 24; count++) writes.write(dice.pick(cluster.running));
  if (dice.chance(0.5)) faults.strike(dice.pick(cluster.running).machine);
  for (let count = 1 + dice.below(3), atMs = 0; count > 0; count--) {
    atMs += dice.below(dice.pick([300, FAULTY_MS / 4]));
    timeline.after(atMs, () => operator.change());
  }
  timeline.pass(FAULTY_MS, check);
  faults.end();
  for (let second = 0; second < SETTLING_SECONDS_MAX; second++) {
    if (cluster.violation !== "" || hasEnded(cluster)) return cluster;
    timeline.pass(1000, check);
  }
  const states = cluster.running.map((node) => describeState(node));
  cluster.fail(`the change does not end: ${states.join("; ")}`);
  return cluster;
}

/** All members have the same single layout, in which none is absent or lost. */
function hasEnded({ running, machines }: ModelCluster): boolean {
  const newest = Math.max(...running.map(({ view }) => view.layout.version));
  return running.every(
    ({ view: { isChanging, state, layout, others } }) =>
      !isChanging &&
      layout.version === newest &&
      state.absences.size === 0 &&
      others.every((id) => !machines.get(id)!.isGone),
  );
}
