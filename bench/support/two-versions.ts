/** The same loads on this checkout and on another one, in turn. */
import { resolve } from "node:path";
import { Prng } from "../../src/base/prng.ts";
import { uniform } from "../../src/load/key-choice.ts";
import { eachKeyOnce } from "../../src/load/workload.ts";
import { type Cluster, startHutchCluster } from "./clusters.ts";
import { countProtocol } from "./count-protocol.ts";
import { inMs, medianBy, perSecond } from "./figures.ts";
import { only, runLoad, runThrough } from "./run-load.ts";

const KEYS = 100_000;
const VALUE_BYTES = 100;
/** Before each kind of load, for both: the runtime throws away compiled code that has rested for some seconds. */
const WARMUP_SECONDS = 5;

interface Figure {
  readonly rate: number;
  readonly p50Ms: number;
  readonly p99Ms: number;
  /** Of all nodes, for one operation. */
  readonly cpuUs: number;
}

/** A rate of 0 is a closed loop. */
export type NamedLoad = readonly [
  what: string,
  kind: "read" | "write" | "patch",
  ratePerSecond: number,
];

export interface Comparison {
  /** The directory of the other checkout. */
  readonly other: string;
  readonly nodeCount: number;
  readonly connections: number;
  readonly seconds: number;
  readonly rounds: number;
  readonly loads: readonly NamedLoad[];
}

/** The figures of both versions, then this one's rate, p99 and CPU time as ratios to the other's. */
export type ComparedLoad = Record<"what" | "this" | "other" | "rate" | "p99" | "cpu", string>;

/** Processor time of all nodes so far, in seconds. */
async function cpuSeconds(cluster: Cluster): Promise<number> {
  const pages = await cluster.metrics();
  const each = pages.map((page) =>
    Number(/^hutch_process_cpu_seconds_total(?:{.*})? (\S+)/m.exec(page)?.[1]),
  );
  return each.reduce((sum, seconds) => sum + seconds, 0);
}

async function measure(
  cluster: Cluster,
  [, kind, rate]: NamedLoad,
  connections: number,
  seconds: number,
): Promise<Figure> {
  const before = await cpuSeconds(cluster);
  const tally = await runLoad(
    {
      targets: cluster.targets,
      protocol: kind === "patch" ? countProtocol("counts", true) : cluster.protocol(VALUE_BYTES),
      workload: only(
        kind === "read" ? kind : "write",
        uniform(new Prng(`versions/${Math.random()}`), KEYS),
      ),
      connections,
      ...(rate > 0 ? { ratePerSecond: rate } : {}),
    },
    { seconds, warmupSeconds: 0 },
  );
  if (tally.failed > 0) console.log(`PROBLEMS${tally.problemText()}`);
  const latency = tally.latency();
  return {
    rate: tally.rate,
    p50Ms: latency.quantileMs(0.5),
    p99Ms: latency.quantileMs(0.99),
    cpuUs: (((await cpuSeconds(cluster)) - before) * 1e6) / tally.succeeded,
  };
}

async function prepared(
  { nodeCount, connections }: Comparison,
  checkout?: string,
): Promise<Cluster> {
  const cluster = await startHutchCluster(nodeCount, [], checkout);
  await runThrough({
    targets: cluster.targets,
    protocol: cluster.protocol(VALUE_BYTES),
    workload: eachKeyOnce("write", KEYS),
    connections,
  });
  return cluster;
}

/** Median of the rounds' ratios, with the lowest and the highest. */
function ratioText(ours: readonly Figure[], theirs: readonly Figure[], of: keyof Figure): string {
  const ratios = ours.map((figure, round) => figure[of] / theirs[round]![of]).sort((a, b) => a - b);
  const median = medianBy(ratios, (ratio) => ratio);
  return `${median.toFixed(2)} (${ratios[0]!.toFixed(2)} to ${ratios.at(-1)!.toFixed(2)})`;
}

const swapped = <Side>({ ours, theirs }: { ours: Side; theirs: Side }) => ({
  ours: theirs,
  theirs: ours,
});

export async function compareVersions(comparison: Comparison): Promise<ComparedLoad[]> {
  const { connections, seconds } = comparison;
  const ours = await prepared(comparison);
  const theirs = await prepared(comparison, resolve(comparison.other));
  const rows: ComparedLoad[] = [];
  for (const load of comparison.loads) {
    const rounds: { ours: Figure; theirs: Figure }[] = [];
    const run = (side: Cluster): Promise<Figure> => measure(side, load, connections, seconds);
    for (const side of [ours, theirs]) await measure(side, load, connections, WARMUP_SECONDS);
    for (let round = 0; round < comparison.rounds; round++)
      // Each goes first in every other round.
      if (round % 2 === 0) rounds.push({ ours: await run(ours), theirs: await run(theirs) });
      else rounds.push(swapped({ ours: await run(theirs), theirs: await run(ours) }));
    const all = {
      ours: rounds.map((round) => round.ours),
      theirs: rounds.map((round) => round.theirs),
    };
    const shown = (side: readonly Figure[]): string => {
      const { rate: perS, p50Ms, p99Ms, cpuUs } = medianBy(side, (figure) => figure.rate);
      return `${perSecond(perS)}/s, p50 ${inMs(p50Ms)}, p99 ${inMs(p99Ms)} ms, ${cpuUs.toFixed(0)} us`;
    };
    rows.push({
      what: load[0],
      this: shown(all.ours),
      other: shown(all.theirs),
      rate: ratioText(all.ours, all.theirs, "rate"),
      p99: ratioText(all.ours, all.theirs, "p99Ms"),
      cpu: ratioText(all.ours, all.theirs, "cpuUs"),
    });
  }
  await ours.stop();
  await theirs.stop();
  return rows;
}
