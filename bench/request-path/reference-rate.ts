/**
 * The rate of the reference workload at a p99 of 10 ms, for both reads and writes.
 *
 * The search of `bench reference` takes minutes for each figure. Here each round climbs one ladder of open-loop
 * rates, and the figure is interpolated above the highest rung that holds. A single slice may escape the flushes, so a
 * second row takes each rung's p99 over all rounds.
 */
import { uniform } from "../../src/load/key-choice.ts";
import { LatencyHistogram } from "../../src/load/latency-histogram.ts";
import { Load } from "../../src/load/load-generator.ts";
import { hutchProtocol } from "../../src/load/protocol.ts";
import { KeySpace, mixed } from "../../src/load/workload.ts";
import type { Cluster } from "../support/clusters.ts";
import { inMs } from "../support/figures.ts";
import { orderIn } from "../support/timed-rounds.ts";
import {
  type Comparison,
  type Pair,
  SIDES,
  SIDE_NAMES,
  type Slice,
  both,
  showProblems,
  sliceOf,
  sumOf,
} from "./comparison.ts";
import { CONNECTIONS, fill, prng } from "./loads.ts";

const RATES = [200, 400, 700, 1100, 1700, 2600, 4000];
const P99_MS_MAX = 10;
/** Longer slices than those of other rows, because a p99 needs samples. */
const SLICE_FACTOR = 1.5;
/** About 900 writes fill it, so that a short run has flushes. */
const FLUSHING_FLAGS = ["--memtable-bytes", "1MiB"];
/** Keys of 64 bytes, and values of 1 KB. */
const PROTOCOL = hutchProtocol(`bench/${"k".repeat(51)}`, 1000);

interface Rung {
  readonly slices: Slice[];
  flushCount: number;
}

export async function referenceRate(comparison: Comparison): Promise<void> {
  const { keyCount, roundCount, sliceSeconds } = comparison.plan;
  const clusters = await comparison.startBoth(3, FLUSHING_FLAGS);
  await fill(comparison.plan, clusters, PROTOCOL);
  const workload = mixed(
    prng,
    { read: 5 / 6, write: 1 / 6 },
    uniform(prng, keyCount),
    new KeySpace(keyCount),
  );
  const shape = { workload, protocol: PROTOCOL, connections: CONNECTIONS };
  await comparison.warmUp("reference", clusters, ({ targets }) => new Load({ ...shape, targets }));
  const ladders = both(SIDES, () => RATES.map((): Rung => ({ slices: [], flushCount: 0 })));
  for (let round = 0; round < roundCount; round++)
    for (const [index, ratePerSecond] of RATES.entries())
      for (const side of orderIn(round, SIDES)) {
        const [cluster, rung] = [clusters[side], ladders[side][index]!];
        const before = await flushCountOf(cluster);
        const load = new Load({ ...shape, targets: cluster.targets, ratePerSecond });
        rung.slices.push(await sliceOf(cluster, load, SLICE_FACTOR * sliceSeconds));
        rung.flushCount += (await flushCountOf(cluster)) - before;
        showProblems(`reference at ${ratePerSecond}/s`, side, load.tally);
      }
  report(comparison, ladders);
}

async function flushCountOf(cluster: Cluster): Promise<number> {
  return sumOf(await cluster.metrics(), (page) =>
    Number(/^hutch_store_flushes_total(?:{.*})? (\S+)/m.exec(page)?.[1]),
  );
}

function report(comparison: Comparison, ladders: Pair<Rung[]>): void {
  for (const side of SIDES) {
    const rungs = ladders[side].map(
      ({ slices, flushCount }, index) =>
        `${RATES[index]}/s ${inMs(p99MsOf(slices))} (${flushCount})`,
    );
    console.log(`${SIDE_NAMES[side]}, p99 in ms (flushes of all nodes): ${rungs.join(", ")}`);
  }
  const all = both(ladders, (ladder) => ladder.flatMap(({ slices }) => slices));
  const rounds = both(ladders, (ladder) =>
    ladder[0]!.slices.map((_, round) =>
      rateAtLimit(ladder.map(({ slices }) => p99MsOf([slices[round]!]))),
    ),
  );
  const pooled = both(ladders, (ladder) => [
    rateAtLimit(ladder.map(({ slices }) => p99MsOf(slices))),
  ]);
  comparison.add("reference, by round", "2x", rounds, all);
  comparison.add("reference, whole run", "2x", pooled, all);
}

/** The greater of the reads' and the writes'. A failure makes it infinite. */
function p99MsOf(slices: readonly Slice[]): number {
  const [reads, writes] = [new LatencyHistogram(), new LatencyHistogram()];
  for (const { tally } of slices) {
    if (tally.failed > 0) return Infinity;
    reads.add(tally.latencies.read);
    writes.add(tally.latencies.write);
  }
  return Math.max(reads.quantileMs(0.99), writes.quantileMs(0.99));
}

/** Interpolates on logarithmic scales. It is 0 if no rung holds, and at most the highest rung's rate. */
function rateAtLimit(p99sMs: readonly number[]): number {
  const index = p99sMs.findLastIndex((ms) => ms < P99_MS_MAX);
  if (index < 0) return 0;
  const [rate, nextRate] = [RATES[index]!, RATES[index + 1]];
  if (nextRate === undefined) return rate;
  const [heldMs, missedMs] = [p99sMs[index]!, p99sMs[index + 1]!];
  return rate * (nextRate / rate) ** (Math.log(P99_MS_MAX / heldMs) / Math.log(missedMs / heldMs));
}
