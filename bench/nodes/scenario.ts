/**
 * A simulated cluster forms, serves, takes a tenth more nodes while some are down, and restarts node by node. Clients
 * read and write all the time, and the checkers of `hutch sim` judge the run.
 */
import type { SimCluster } from "../../src/simulator/cluster.ts";
import { drawPlan } from "../../src/simulator/draw-plan.ts";
import { runPlan } from "../../src/simulator/run.ts";
import type { Troubles } from "../../src/simulator/troubles.ts";
import type { Verdict } from "../../src/simulator/verdict.ts";
import { DEFAULT_WORKLOAD } from "../../src/simulator/workload.ts";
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
const LOOK_EVERY_MS = 250;
const NODES_PER_JOINER = 10;
/** The checkers give the replicas a minute to converge, so anti-entropy has to run within that time. */
const KNOBS = { repairIntervalMs: "40s" };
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
  const script = async (cluster: SimCluster, troubles: Troubles): Promise<void> => {
    const ended = (stage: string): void =>
      tell(`${stage} at ${Math.round(cluster.nowMs / 1000)} virtual s`);
    ended(`${nodes} nodes have formed`);
    await cluster.sleep(SERVE_MS);
    const absent = Array.from({ length: down }, (_, i) => Math.floor(((i + 0.5) * nodes) / down));
    const outages = absent.map((index) => troubles.disturbed(index, Infinity));
    for (const index of absent) cluster.crash(index);
    await grow(cluster, Math.ceil(nodes / NODES_PER_JOINER));
    ended(`${cluster.present.length - nodes} have joined while ${down} were down`);
    for (const index of absent) cluster.restart(index);
    await until(cluster, () => cluster.present.every((index) => isAtRest(cluster, index)));
    for (const outage of outages) outage.untilMs = cluster.nowMs;
    ended("all nodes serve under one layout");
    for (const index of cluster.present) await restart(cluster, troubles, index);
    ended("each node has restarted");
  };
  return runPlan(plan, { script });
}

/** Resolves when every running node reads from a layout that contains the new nodes. */
async function grow(cluster: SimCluster, count: number): Promise<void> {
  for (let i = 0; i < count; i++) cluster.add();
  const { present } = cluster;
  const readsFromAll = (index: number): boolean =>
    cluster.isStarted(index) &&
    cluster.clusterOf(index).view.readLayout.members.length === present.length;
  await until(cluster, () => present.every((index) => !cluster.isUp(index) || readsFromAll(index)));
}

async function restart(cluster: SimCluster, troubles: Troubles, index: number): Promise<void> {
  const outage = troubles.disturbed(index, Infinity);
  await cluster.stop(index);
  cluster.restart(index);
  await until(cluster, () => isAtRest(cluster, index));
  outage.untilMs = cluster.nowMs;
}

async function until(cluster: SimCluster, isSo: () => boolean): Promise<void> {
  do {
    await cluster.sleep(LOOK_EVERY_MS);
    if (cluster.isFailed) throw cluster.broken("a node ended", cluster.failures.join("; "));
  } while (!isSo());
}

/** Sets the exit code if a checker fails. */
export function printScenario(scenario: Scenario): void {
  const [fromMs, fromCpuMs] = [performance.now(), cpuMs()];
  const realSeconds = (): number => Math.round((performance.now() - fromMs) / 1000);
  const spent = (): string =>
    `${realSeconds()} s of real time, ${Math.round((cpuMs() - fromCpuMs) / 1000)} s of CPU time`;
  console.log(`\nScenario, seed ${scenario.seed}`);
  const { violations, story, figures } = runScenario(scenario, (stage) =>
    console.log(`  ${stage} (${spent()})`),
  );
  const { operations, ok, failed, unknown } = figures;
  console.log(
    `  ${operations} operations: ${ok} succeeded, ${failed} failed, ${unknown} with an unknown outcome`,
  );
  const goal =
    scenario.nodes === GOAL_NODES ? ` (goal ${GOAL_SECONDS} s of real time at most)` : "";
  console.log(
    `  ${violations.length === 0 ? "all checkers hold" : "FAILED"} after ${spent()}${goal}`,
  );
  if (violations.length === 0) return;
  console.log(story);
  process.exitCode = 1;
}
