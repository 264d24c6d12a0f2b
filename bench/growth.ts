/**
 * Throughput and CPU time by the number of nodes, each with the same CPU quota:
 * bun bench/growth.ts [--rounds 5 --seconds 5]
 *
 *   --nodes 3,6,9      the contestants, which take turns in each round; `4x6` is four clusters of six at once
 *   --quota 0.15       cores for each node, or `none`; by default, all nodes of a contestant have at most 1.4 cores
 *   --warmup 6         seconds of load for each node of a contestant, before the quota applies
 *   --connections 32   to each node, in a closed loop
 *   --keys 20000       of the reference workload, for each contestant
 *
 * The nodes run from the source, or as the executable that `TESTED_PROGRAM` names.
 *
 * A larger cluster costs more for two reasons, which `--nodes 6,4x6,24` tells apart:
 *
 *   6 to 4x6    More processes share the machine and its caches. No node has more peers, so this is the machine's part.
 *   4x6 to 24   The processes, their keys and their warm-up are equal. Only the number of peers differs.
 *
 * The second table names causes. It subtracts the CPU time of the same nodes in an idle round, and counts how many
 * requests between nodes share a message, and how many writes share a sync. An executable that is compiled ahead of time
 * shows the ratios without a JIT.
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
import { positive, refuse } from "./support/options.ts";
import { runThrough } from "./support/run-load.ts";
import { discard } from "./support/stores.ts";
import { ROUND_OPTIONS, orderIn } from "./support/timed-rounds.ts";

const { values: options } = parseArgs({
  options: {
    ...ROUND_OPTIONS,
    nodes: { type: "string", default: "3,6,9" },
    quota: { type: "string" },
    warmup: { type: "string", default: "6" },
    connections: { type: "string", default: "32" },
    keys: { type: "string", default: "20000" },
  },
});
const SIZES = options.nodes.split(",").map(sizeOf);
const ROUNDS = positive("rounds", options.rounds);
const SECONDS = positive("seconds", options.seconds);
/** The rest of two cores is for the load generator. */
const ALL_QUOTAS_CORES_MAX = 1.4;
const QUOTA_CORES =
  options.quota === "none"
    ? undefined
    : options.quota === undefined
      ? Math.min(0.15, ...SIZES.map(({ nodes }) => ALL_QUOTAS_CORES_MAX / nodes))
      : positive("quota", options.quota);
const WARMUP_SECONDS = positive("warmup", options.warmup);
const KEYS = Math.ceil(positive("keys", options.keys));
const FILL_CONNECTIONS = 2;
const SHAPE = {
  keyPrefix: paddingTo(64),
  valueBytes: 1000,
  connections: positive("connections", options.connections),
} as const;
const WRITE_SHARE = 1 / 6;
/** The load runs for this long before a round counts, so that the queues are full. */
const LEAD_MS = 500;
const prng = new Prng("bench/growth");

/** The metrics whose growth during a round is counted, summed over the nodes. */
const COUNTED = {
  peerRequests: "hutch_peer_requests_total",
  messages: "hutch_peer_batches_total",
  syncs: "hutch_store_wal_sync_seconds_count",
} as const;
type Counts = Record<keyof typeof COUNTED, number>;

interface Size {
  readonly name: string;
  readonly clusterCount: number;
  /** Of all its clusters. */
  readonly nodes: number;
}

interface Round {
  readonly tally: Tally;
  /** The CPU use of all nodes. */
  readonly cores: number;
  /** These include the lead and the end of the load. */
  readonly counts: Counts & { readonly requests: number; readonly writes: number };
}

interface Contestant extends Size {
  /** Each cluster with one workload for each of its nodes. */
  readonly clusters: ReadonlyMap<Cluster, readonly Workload[]>;
  readonly rounds: Round[];
  idleCores: number;
}

function sizeOf(name: string): Size {
  const [, clusters = "1", each] = /^(?:([1-9]\d*)x)?([1-9]\d*)$/.exec(name) ?? [];
  if (each === undefined) refuse(`Cannot use --nodes "${name}": want a size such as 6 or 4x6`);
  return { name, clusterCount: Number(clusters), nodes: Number(clusters) * Number(each) };
}

/** As `hutch/client` routes them: a write goes to the first replica of its key, and a read to any replica. */
async function routedWorkloads({ targets }: Cluster, keys: number): Promise<Workload[]> {
  const response = await fetch(`${urlOf(targets[0]!)}/v1/cluster/ring`);
  // The shape is that of docs/reference/rest.md.
  const { q, partitions } = (await response.json()) as {
    q: number;
    partitions: { owners: string[] }[];
  };
  const replicas = Array.from({ length: keys }, (_, key) => {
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

function cpuSecondsOf({ clusters }: Contestant): number {
  return clusters.keys().reduce((sum, cluster) => sum + cluster.cpuSeconds(), 0);
}

async function coresDuring(contestant: Contestant, seconds: number): Promise<number> {
  const [fromMs, before] = [performance.now(), cpuSecondsOf(contestant)];
  await Bun.sleep(seconds * 1000);
  return (1000 * (cpuSecondsOf(contestant) - before)) / (performance.now() - fromMs);
}

async function countsOf({ clusters, nodes }: Contestant): Promise<Counts> {
  const pages = (await Promise.all(clusters.keys().map((cluster) => cluster.metrics()))).flat();
  const sumOf = (name: string): number => {
    const found = pages.flatMap((page) => new RegExp(`^${name} (\\S+)`, "m").exec(page)?.[1] ?? []);
    if (found.length < nodes)
      throw new Error(`Cannot count ${name}: ${found.length} of ${nodes} nodes report it`);
    return found.reduce((sum, text) => sum + Number(text), 0);
  };
  // A single node has no peers to count.
  const hasPeers = nodes > clusters.size;
  return {
    peerRequests: hasPeers ? sumOf(COUNTED.peerRequests) : 0,
    messages: hasPeers ? sumOf(COUNTED.messages) : 0,
    syncs: sumOf(COUNTED.syncs),
  };
}

async function measure(contestant: Contestant, seconds: number): Promise<Round> {
  const loads = [...contestant.clusters].flatMap(([cluster, workloads]) =>
    workloads.map((workload, index) =>
      cluster.load({ ...SHAPE, workload, targets: [cluster.targets[index]!] }),
    ),
  );
  const countInto = (tally: Tally): Tally => {
    for (const load of loads) load.tally = tally;
    return tally;
  };
  const before = await countsOf(contestant);
  await Promise.all(loads.map((load) => load.start()));
  const started = loads.map((load) => load.tally);
  await Bun.sleep(LEAD_MS);
  const tally = countInto(new Tally());
  const cores = await coresDuring(contestant, seconds);
  tally.end();
  const drained = countInto(new Tally());
  await Promise.all(loads.map((load) => load.stop()));
  const after = await countsOf(contestant);
  for (const [name, count] of drained.problems) tally.problem(name, count);
  console.log(
    `${contestant.name} nodes: ${perSecond(tally.rate)}/s on ${cores.toFixed(2)} cores${tally.problemText()}`,
  );
  const all = [...started, tally, drained];
  const counts = {
    peerRequests: after.peerRequests - before.peerRequests,
    messages: after.messages - before.messages,
    syncs: after.syncs - before.syncs,
    requests: all.reduce((sum, each) => sum + each.succeeded, 0),
    writes: all.reduce((sum, each) => sum + each.latencies.write.count, 0),
  };
  return { tally, cores, counts };
}

async function warmedUp(size: Size): Promise<Contestant> {
  const keys = Math.ceil(KEYS / size.clusterCount);
  const clusters = new Map<Cluster, Workload[]>();
  while (clusters.size < size.clusterCount) {
    // The preset `local` would spend a part of the quota on frequent gossip and anti-entropy.
    const cluster = await startHutchCluster(size.nodes / size.clusterCount, ["--preset", "lan"]);
    const { targets } = cluster;
    const workload = eachKeyOnce("write", keys);
    // Many new nodes on two cores would miss deadlines under the full load.
    await runThrough(cluster.load({ ...SHAPE, connections: FILL_CONNECTIONS, targets, workload }));
    clusters.set(cluster, await routedWorkloads(cluster, keys));
  }
  const contestant = { ...size, clusters, rounds: [], idleCores: 0 };
  await measure(contestant, WARMUP_SECONDS * size.nodes);
  return contestant;
}

type Figure = (round: Round, contestant: Contestant) => number;

const cpuUs: Figure = ({ tally, cores }) => (1e6 * cores) / tally.rate;
const busyCpuUs: Figure = ({ tally, cores }, { idleCores }) =>
  (1e6 * (cores - idleCores)) / tally.rate;
const inHundredths = (figure: number): string => figure.toFixed(2);

function cell(contestant: Contestant, figureOf: Figure, text = perSecond): string {
  return rangeText(
    contestant.rounds.map((round) => figureOf(round, contestant)),
    text,
  );
}

function ratioCell(contestant: Contestant, base: Contestant, figureOf: Figure): string {
  const ratios = contestant.rounds.map(
    (round, index) => figureOf(round, contestant) / figureOf(base.rounds[index]!, base),
  );
  return rangeText(ratios, asRatio);
}

function rowOf(each: Contestant, first: Contestant): object {
  return {
    nodes: each.name,
    "a second": cell(each, ({ tally }) => tally.rate),
    ratio: ratioCell(each, first, ({ tally }) => tally.rate),
    "CPU time, µs": cell(each, cpuUs),
    "its ratio": ratioCell(each, first, cpuUs),
    ...(QUOTA_CORES !== undefined && {
      "quota used, %": cell(each, ({ cores }) => (100 * cores) / (each.nodes * QUOTA_CORES)),
    }),
    "generator, % of a core": cell(each, ({ tally }) => 100 * tally.generatorCores),
    failed: each.rounds.reduce((sum, { tally }) => sum + tally.failed, 0),
  };
}

function causesOf(each: Contestant, previous: Contestant): object {
  const share = (of: keyof Round["counts"], to: keyof Round["counts"]): string =>
    cell(each, ({ counts }) => (counts[to] === 0 ? 0 : counts[of] / counts[to]), inHundredths);
  return {
    nodes: each.name,
    "idle node, CPU ms a second": ((1000 * each.idleCores) / each.nodes).toFixed(1),
    "CPU time without that, µs": cell(each, busyCpuUs),
    "to the row above": ratioCell(each, previous, busyCpuUs),
    "peer requests for a request": share("peerRequests", "requests"),
    "peer requests in a message": share("peerRequests", "messages"),
    "syncs for a write": share("syncs", "writes"),
  };
}

const directory = temporaryDirectory("growth");
const quotas = SIZES.map(({ nodes }) =>
  Array.from(
    { length: QUOTA_CORES === undefined ? 0 : nodes },
    () => new ControlGroups(["cpu"], directory, QUOTA_CORES),
  ),
);
const [refusal] = quotas.flat().flatMap(({ refused }) => [...refused.values()]);
if (refusal !== undefined) {
  console.log(`skipped: this machine cannot set a quota, so try --quota none: ${refusal}`);
  process.exit(0);
}

console.log("warm-up, without quotas");
const contestants: Contestant[] = [];
for (const size of SIZES) contestants.push(await warmedUp(size));
for (const [place, { clusters }] of contestants.entries()) {
  const pids = [...clusters.keys()].flatMap((one) => one.targets.map((_, index) => one.pid(index)));
  quotas[place]!.forEach((quota, index) => quota.add(pids[index]!));
}
console.log(`${QUOTA_CORES?.toFixed(3) ?? "all"} cores for each node`);
for (let round = 0; round < ROUNDS; round++)
  for (const each of orderIn(round, contestants)) each.rounds.push(await measure(each, SECONDS));
// The first of two idle rounds lets compactions and collections end.
await Bun.sleep(SECONDS * 1000);
await Promise.all(
  contestants.map(async (each) => (each.idleCores = await coresDuring(each, SECONDS))),
);
printTable(
  `the reference workload, median of ${ROUNDS} rounds of ${SECONDS} s ` +
    "(goals: 2.4x the rate for nine nodes against three, and at most 1.3x the CPU time for 24 against six)",
  contestants.map((each) => rowOf(each, contestants[0]!)),
);
printTable(
  "what a request costs",
  contestants.map((each, place) => causesOf(each, contestants[Math.max(0, place - 1)]!)),
);
await Promise.all(contestants.flatMap(({ clusters }) => [...clusters.keys()]).map(discard));
process.exit(
  contestants.some(({ rounds }) => rounds.some(({ tally }) => tally.failed > 0)) ? 1 : 0,
);
