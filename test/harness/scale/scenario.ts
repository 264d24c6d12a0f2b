/**
 * A simulated cluster forms, serves, takes a tenth more nodes while some are down, and restarts node by node. Clients
 * read and write all the time, and the checkers of `hutch sim` judge the run.
 */
import type { SimCluster } from "../../../src/simulator/cluster.ts";
import { drawPlan } from "../../../src/simulator/draw-plan.ts";
import { runPlan } from "../../../src/simulator/run.ts";
import type { Troubles } from "../../../src/simulator/troubles.ts";
import type { Verdict } from "../../../src/simulator/verdict.ts";
import { DEFAULT_WORKLOAD } from "../../../src/simulator/workload.ts";
import { cpuMs, flagsFor, isAtRest, partitionsFor } from "./measured-cluster.ts";

export interface Scenario {
  readonly nodes: number;
  /** The number of nodes that are down during the joins. */
  readonly down: number;
  readonly seed: number;
}

const GOAL_NODES = 100;
const GOAL_SECONDS = 600;
const VIRTUAL_MS_MAX = 1_200_000;
const SERVE_MS = 10_000;
const STEP_MS_MAX = 120_000;
const NODES_PER_JOINER = 10;
/** Anti-entropy runs within the minute that the checkers allow, and the joins wait less than the default. */
const KNOBS = { repairIntervalMs: "40s", passOverAfterMs: "20s" };
const WORKLOAD = { ...DEFAULT_WORKLOAD, keysPerBucket: 100, pauseMsMax: 400 };

/** @param tell is called at the end of each stage */
export function runScenario(
  { nodes, down, seed }: Scenario,
  tell: (stage: string) => void,
): Verdict {
  const plan = drawPlan(seed, {
    nodes,
    durationMs: VIRTUAL_MS_MAX,
    counters: 0,
    faults: [],
    changes: [],
    knobs: { ...flagsFor(partitionsFor(nodes)), ...KNOBS },
    workload: WORKLOAD,
  });
  const script = (cluster: SimCluster, troubles: Troubles): void => {
    const ended = (stage: string): void =>
      tell(`${stage} at ${Math.round(cluster.nowMs / 1000)} virtual s`);
    ended(`${nodes} nodes have formed`);
    cluster.world.run(SERVE_MS);
    const absent = Array.from({ length: down }, (_, i) => Math.floor(((i + 0.5) * nodes) / down));
    const outages = absent.map((index) => troubles.disturbed(index, Infinity));
    for (const index of absent) cluster.crash(index);
    grow(cluster, Math.ceil(nodes / NODES_PER_JOINER));
    ended(`${cluster.present.length - nodes} have joined while ${down} were down`);
    for (const index of absent) cluster.restart(index);
    const areAtRest = (): boolean => cluster.present.every((index) => isAtRest(cluster, index));
    cluster.waitFor("the change ends", areAtRest, STEP_MS_MAX);
    for (const outage of outages) outage.untilMs = cluster.nowMs;
    ended("all nodes serve under one layout");
    for (const index of cluster.present) restart(cluster, troubles, index);
    ended("each node has restarted");
    if (cluster.nowMs > plan.durationMs) throw cluster.broken("the clients run until the end");
  };
  // Every seed measures the same cluster.
  return runPlan({ ...plan, hasKey: false, olderNodes: [] }, { script });
}

/** Returns when every running node reads from a layout that contains the new nodes. */
function grow(cluster: SimCluster, count: number): void {
  for (let i = 0; i < count; i++) cluster.add();
  const { present } = cluster;
  const readsFromAll = (index: number): boolean =>
    cluster.isStarted(index) &&
    cluster.clusterOf(index).view.readLayout.members.length === present.length;
  const haveJoined = (): boolean => present.every((i) => !cluster.isUp(i) || readsFromAll(i));
  cluster.waitFor("the new nodes join", haveJoined, STEP_MS_MAX);
}

function restart(cluster: SimCluster, troubles: Troubles, index: number): void {
  const outage = troubles.disturbed(index, Infinity);
  cluster.world.runUntil(cluster.stop(index));
  cluster.restart(index);
  cluster.waitFor("a restarted node serves", () => isAtRest(cluster, index), STEP_MS_MAX);
  outage.untilMs = cluster.nowMs;
}

/** Sets the exit code if a checker fails. */
export function printScenario(scenario: Scenario): void {
  const [fromMs, fromCpuMs] = [performance.now(), cpuMs()];
  const cpuTime = (): string => `${Math.round((cpuMs() - fromCpuMs) / 1000)} s of CPU time`;
  console.log(`\nScenario, seed ${scenario.seed}`);
  const { violations, story, figures } = runScenario(scenario, (stage) =>
    console.log(`  ${stage} (${cpuTime()})`),
  );
  const { operations, ok, failed, unknown } = figures;
  console.log(
    `  ${operations} operations: ${ok} succeeded, ${failed} were refused or failed a condition, ${unknown} have an unknown outcome`,
  );
  const seconds = Math.round((performance.now() - fromMs) / 1000);
  const goal = scenario.nodes === GOAL_NODES ? ` (goal ${GOAL_SECONDS} s at most)` : "";
  const verdict = violations.length === 0 ? "all checkers hold" : "FAILED";
  console.log(`  ${verdict} after ${seconds} s of real time${goal} and ${cpuTime()}`);
  if (violations.length === 0) return;
  console.log(story);
  process.exitCode = 1;
}
