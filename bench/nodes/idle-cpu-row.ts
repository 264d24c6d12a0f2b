/** Measures one row of `idle-cpu.ts`. It takes an `IdleRow` as JSON, and prints the µs of each round as JSON. */
import type { SimWorld } from "../../src/simulated-world/world.ts";
import { SETTLE_MS } from "./costs.ts";
import { MeasuredCluster, cpuMs } from "../../test/harness/scale/measured-cluster.ts";

export interface IdleRow {
  /** The size of each cluster. */
  readonly nodes: number;
  readonly clusters: number;
  readonly partitions: number | undefined;
  readonly rounds: number;
  readonly seconds: number;
}

/** A round reads the real clock after each step of this much virtual time. */
const STEP_MS = 5000;
const FIRST_PORT = 7101;
/** The client ports of a cluster lie 100 below its peer ports. */
const PORTS_PER_CLUSTER = 200;

function measure(row: IdleRow): number[] {
  const { nodes, clusters, partitions, rounds, seconds } = row;
  const first = new MeasuredCluster(nodes, partitions);
  first.form();
  const { world } = first.cluster;
  for (let at = 1; at < clusters; at++) {
    const basePort = FIRST_PORT + at * PORTS_PER_CLUSTER;
    new MeasuredCluster(nodes, partitions, { world, basePort, prefix: `c${at}n` }).form();
  }
  world.run(SETTLE_MS);
  const perNode = (): number => runRound(world, seconds) / (nodes * clusters);
  // The first round warms up the JIT compiler, and is left out.
  return Array.from({ length: rounds + 1 }, perNode).slice(1);
}

/** Returns the CPU time of the process for a virtual second, in µs. */
function runRound(world: SimWorld, seconds: number): number {
  const [fromCpuMs, endMs] = [cpuMs(), performance.now() + seconds * 1000];
  let virtualMs = 0;
  for (; performance.now() < endMs; virtualMs += STEP_MS) world.run(STEP_MS);
  return ((cpuMs() - fromCpuMs) * 1e6) / virtualMs;
}

console.log(JSON.stringify(measure(JSON.parse(process.argv[2]!) as IdleRow)));
