/**
 * Throughput by the number of nodes, each with the same CPU quota: bun bench/growth.ts [--rounds 5 --seconds 5]
 *
 *   --nodes 3,6,9      the sizes of the clusters, which take turns in each round
 *   --quota 0.15       cores for each node
 *   --warmup 6         seconds of load for each node of a cluster, before the quota applies
 *   --connections 32   to each node, in a closed loop
 *   --keys 20000       of the reference workload
 */
import { parseArgs } from "node:util";
import { Prng } from "../src/base/prng.ts";
import { partitionOfKey } from "../src/client/transport/key-partition.ts";
import { KEY_BYTES, KEY_TEXT } from "../src/load/protocol.ts";
import { Tally } from "../src/load/tally.ts";
import { type Workload, eachKeyOnce } from "../src/load/workload.ts";
import { ControlGroups } from "./depth/limits.ts";
import { paddingTo } from "./reference/systems.ts";
import { temporaryDirectory } from "./support/cleanup.ts";
import { type Cluster, startHutchCluster, urlOf } from "./support/clusters.ts";
import { asRatio, perSecond, printTable, rangeText } from "./support/figures.ts";
import { positive } from "./support/options.ts";
import { runThrough } from "./support/run-load.ts";
import { discard } from "./support/stores.ts";
import { ROUND_OPTIONS, orderIn } from "./support/timed-rounds.ts";

const { values: options } = parseArgs({
  options: {
    ...ROUND_OPTIONS,
    nodes: { type: "string", default: "3,6,9" },
    quota: { type: "string", default: "0.15" },
    warmup: { type: "string", default: "6" },
    connections: { type: "string", default: "32" },
    keys: { type: "string", default: "20000" },
  },
});
const NODE_COUNTS = options.nodes.split(",").map((text) => positive("nodes", text));
const ROUNDS = positive("rounds", options.rounds);
const SECONDS = positive("seconds", options.seconds);
const QUOTA_CORES = positive("quota", options.quota);
const WARMUP_SECONDS = positive("warmup", options.warmup);
const KEYS = Math.ceil(positive("keys", options.keys));
const SHAPE = {
  keyPrefix: paddingTo(64),
  valueBytes: 1000,
  connections: positive("connections", options.connections),
} as const;
const WRITE_SHARE = 1 / 6;
/** The load runs for this long before a round counts, so that the queues are full. */
const LEAD_MS = 500;
const prng = new Prng("bench/growth");

interface Round {
  readonly tally: Tally;
  /** The CPU use of all nodes. */
  readonly cores: number;
}

interface Contestant {
  readonly cluster: Cluster;
  /** One for each node. */
  readonly workloads: readonly Workload[];
  readonly rounds: Round[];
}

/** As `hutch/client` routes them: a write goes to the first replica of its key, and a read to any replica. */
async function routedWorkloads({ targets }: Cluster): Promise<Workload[]> {
  const response = await fetch(`${urlOf(targets[0]!)}/v1/cluster/ring`);
  // The shape is that of docs/rest.md.
  const { q, partitions } = (await response.json()) as {
    q: number;
    partitions: { owners: string[] }[];
  };
  const replicas = Array.from({ length: KEYS }, (_, key) => {
    const name = SHAPE.keyPrefix + `${key}`.padStart(KEY_BYTES, KEY_TEXT);
    return partitions[partitionOfKey("bench", name, Math.log2(q))]!.owners;
  });
  return targets.map((_, index) => {
    const id = `n${index + 1}`;
    const read = [...replicas.keys()].filter((key) => replicas[key]!.includes(id));
    const write = read.filter((key) => replicas[key]![0] === id);
    if (write.length === 0) throw new Error(`Cannot measure: ${id} is the first replica of no key`);
    return {
      next(operation) {
        operation.kind = prng.float() < WRITE_SHARE ? "write" : "read";
        operation.key = prng.pick(operation.kind === "write" ? write : read);
        return true;
      },
      inserted: () => undefined,
    };
  });
}

async function measure({ cluster, workloads }: Contestant, seconds: number): Promise<Round> {
  const loads = workloads.map((workload, index) =>
    cluster.load({ ...SHAPE, workload, targets: [cluster.targets[index]!] }),
  );
  await Promise.all(loads.map((load) => load.start()));
  await Bun.sleep(LEAD_MS);
  const [before, tally, drained] = [cluster.cpuSeconds(), new Tally(), new Tally()];
  for (const load of loads) load.tally = tally;
  await Bun.sleep(seconds * 1000);
  const cores = (1000 * (cluster.cpuSeconds() - before)) / (tally.end().endedMs - tally.startedMs);
  for (const load of loads) load.tally = drained;
  await Promise.all(loads.map((load) => load.stop()));
  for (const [name, count] of drained.problems) tally.problem(name, count);
  console.log(
    `${loads.length} nodes: ${perSecond(tally.rate)}/s on ${cores.toFixed(2)} cores${tally.problemText()}`,
  );
  return { tally, cores };
}

async function warmedUp(nodeCount: number): Promise<Contestant> {
  // The preset `local` would spend a part of the quota on frequent gossip and anti-entropy.
  const cluster = await startHutchCluster(nodeCount, ["--preset", "lan"]);
  const { targets } = cluster;
  await runThrough(cluster.load({ ...SHAPE, targets, workload: eachKeyOnce("write", KEYS) }));
  const contestant = { cluster, workloads: await routedWorkloads(cluster), rounds: [] };
  await measure(contestant, WARMUP_SECONDS * nodeCount);
  return contestant;
}

function rowOf({ workloads: { length: nodes }, rounds }: Contestant, first: Contestant): object {
  const cell = (figureOf: (round: Round, index: number) => number, text = perSecond): string =>
    rangeText(rounds.map(figureOf), text);
  return {
    nodes,
    "a second": cell(({ tally }) => tally.rate),
    ratio: cell(({ tally }, index) => tally.rate / first.rounds[index]!.tally.rate, asRatio),
    "CPU time, µs": cell(({ tally, cores }) => (1e6 * cores) / tally.rate),
    "quota used, %": cell(({ cores }) => (100 * cores) / (nodes * QUOTA_CORES)),
    "generator, % of a core": cell(({ tally }) => 100 * tally.generatorCores),
    failed: rounds.reduce((sum, { tally }) => sum + tally.failed, 0),
  };
}

const directory = temporaryDirectory("growth");
const quotas = NODE_COUNTS.map((length) =>
  Array.from({ length }, () => new ControlGroups(["cpu"], directory, QUOTA_CORES)),
);
const [refusal] = quotas.flat().flatMap(({ refused }) => [...refused.values()]);
if (refusal !== undefined) {
  console.log(`skipped: this machine cannot set a quota of ${QUOTA_CORES} cores: ${refusal}`);
  process.exit(0);
}

console.log("warm-up, without quotas");
const contestants: Contestant[] = [];
for (const nodeCount of NODE_COUNTS) contestants.push(await warmedUp(nodeCount));
for (const [place, { cluster }] of contestants.entries())
  quotas[place]!.forEach((quota, index) => quota.add(cluster.pid(index)));
console.log(`${QUOTA_CORES} cores for each node`);
for (let round = 0; round < ROUNDS; round++)
  for (const each of orderIn(round, contestants)) each.rounds.push(await measure(each, SECONDS));
printTable(
  `the reference workload, median of ${ROUNDS} rounds of ${SECONDS} s (goal: 2.4x for nine nodes against three)`,
  contestants.map((each) => rowOf(each, contestants[0]!)),
);
await Promise.all(contestants.map(({ cluster }) => discard(cluster)));
process.exit(
  contestants.some(({ rounds }) => rounds.some(({ tally }) => tally.failed > 0)) ? 1 : 0,
);
