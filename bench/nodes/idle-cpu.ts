/** The CPU time that an idle simulated node takes for a virtual second. It includes the time of the simulator. */
import { median, printTable, rangeText } from "../support/figures.ts";
import { SETTLE_MS } from "./costs.ts";
import { MeasuredCluster } from "./measured-cluster.ts";

export interface IdleCpuOptions {
  readonly sizes: readonly number[];
  /** By default the number grows with the cluster. */
  readonly partitions: number | undefined;
  readonly rounds: number;
  /** The least real time of a round. */
  readonly seconds: number;
}

/** A round reads the real clock after each step of this much virtual time. */
const STEP_MS = 5000;
const GOAL = { nodes: 100, against: 10, ratioMax: 1.5 };

export function printIdleCpu(options: IdleCpuOptions): void {
  const bySize = new Map(options.sizes.map((nodes) => [nodes, measureSize(nodes, options)]));
  printTable(
    `Idle simulated nodes, ${options.rounds} rounds of ${options.seconds} s of real time`,
    [...bySize].map(([nodes, figures]) => ({
      nodes,
      "CPU µs a virtual second, per node": rangeText(figures, (figure) => figure.toFixed(0)),
    })),
  );
  const [large, small] = [bySize.get(GOAL.nodes), bySize.get(GOAL.against)];
  if (large === undefined || small === undefined) return;
  const ratios = large.map((figure, round) => figure / small[round]!);
  const verdict = median(ratios) <= GOAL.ratioMax ? "met" : "MISSED";
  console.log(
    `${GOAL.nodes} nodes against ${GOAL.against}: ${rangeText(ratios, (ratio) => ratio.toFixed(2))} ` +
      `(goal ${GOAL.ratioMax}x at most, ${verdict})`,
  );
}

/** The first round warms up the JIT compiler, and is left out. */
function measureSize(nodes: number, { partitions, rounds, seconds }: IdleCpuOptions): number[] {
  const measured = new MeasuredCluster(nodes, partitions);
  measured.form();
  measured.idle(SETTLE_MS);
  return Array.from({ length: rounds + 1 }, () => runRound(measured, seconds) / nodes).slice(1);
}

/** Returns the CPU time of the process for a virtual second, in µs. */
function runRound(measured: MeasuredCluster, seconds: number): number {
  let [cpuMs, virtualMs] = [0, 0];
  const endMs = performance.now() + seconds * 1000;
  while (performance.now() < endMs) {
    const step = measured.idle(STEP_MS);
    cpuMs += step.cpuMs;
    virtualMs += step.virtualMs;
  }
  return (cpuMs * 1e6) / virtualMs;
}
