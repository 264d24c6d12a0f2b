/** The rows of the bench, grouped by the clusters that they share. */
import { readFileSync } from "node:fs";
import { uniform } from "../../src/load/key-choice.ts";
import { hutchProtocol } from "../../src/load/protocol.ts";
import { eachKeyOnce } from "../../src/load/workload.ts";
import { type Cluster, urlOf } from "../support/clusters.ts";
import { freePorts } from "../../test/harness/free-port.ts";
import { orderIn } from "../support/timed-rounds.ts";
import {
  type Comparison,
  type Pair,
  SIDES,
  type Slice,
  both,
  showProblems,
  sumOf,
} from "./comparison.ts";
import { CONNECTIONS, VALUE_BYTES, closedLoop, fill, prng } from "./loads.ts";
import { PipelinedSets } from "./pipelined-sets.ts";
import { referenceRate } from "./reference-rate.ts";

const START_SECONDS = 10;
/** Five rounds fill two memtables of the default size. */
const PUTS_PER_MEMORY_SAMPLE = 120_000;
const BURST = 1000;
/** The share of the warm-up for a load that needs little code compiled. */
const SHORT_WARMUP = 0.4;

export const SCENARIOS = [
  { rows: ["start", "put", "get", "memory", "strong"], run: threeNodes },
  { rows: ["equal-memory"], run: memoryAfterEqualWork },
  { rows: ["one-put", "one-get", "redis"], run: oneNode },
  { rows: ["reference"], run: referenceRate },
  { rows: ["burst"], run: burst },
];

async function threeNodes(comparison: Comparison): Promise<void> {
  const { plan } = comparison;
  const clusters = await comparison.startBoth(3);
  const puts = closedLoop(plan, "write");
  if (comparison.wants("start")) {
    const slices = await comparison.alternate(
      "start",
      clusters,
      puts,
      START_SECONDS / plan.sliceSeconds,
    );
    comparison.addRates("start", "1.8x", slices);
  }
  await fill(plan, clusters);
  await comparison.throughput("put", "1.8x", clusters, puts);
  await comparison.throughput("get", "1.7x", clusters, closedLoop(plan, "read"), SHORT_WARMUP);
  if (comparison.wants("memory")) await memory(comparison, clusters);
  if (comparison.wants("strong")) await strongPuts(comparison, clusters);
}

/** Sampled after each slice of PUTs. */
async function memory(comparison: Comparison, clusters: Pair<Cluster>): Promise<void> {
  const samples: Pair<number[]> = [[], []];
  for (let round = 0; round < comparison.plan.roundCount; round++) {
    await comparison.alternate("memory", clusters, closedLoop(comparison.plan, "write"), 1);
    for (const side of SIDES) samples[side].push(meanResidentMib(clusters[side]));
  }
  comparison.add("memory, MiB a node", "at most 1x", samples);
}

/** A memtable takes its pages as it fills, and in equal times the faster version fills more of it. */
async function memoryAfterEqualWork(comparison: Comparison): Promise<void> {
  const { plan } = comparison;
  const clusters = await comparison.startBoth(3);
  const samples: Pair<number[]> = [[], []];
  for (let round = 1; round <= plan.roundCount; round++) {
    for (let puts = 0; puts < PUTS_PER_MEMORY_SAMPLE; puts += plan.keyCount)
      await fill(plan, clusters);
    const mebibytes = both(clusters, meanResidentMib);
    for (const side of SIDES) samples[side].push(mebibytes[side]);
    console.log(`round ${round}: ${mebibytes.map(Math.round).join(" / ")} MiB`);
  }
  comparison.add("memory after as many PUTs, MiB a node", "at most 1x", samples);
}

function meanResidentMib(cluster: Cluster): number {
  const pages = cluster.targets.map((_, index) =>
    readFileSync(`/proc/${cluster.pid(index)}/status`, "utf8"),
  );
  return sumOf(pages, (page) => Number(/VmRSS:\s*(\d+)/.exec(page)?.[1])) / 1024 / pages.length;
}

async function strongPuts(comparison: Comparison, clusters: Pair<Cluster>): Promise<void> {
  for (const { targets } of clusters) {
    const made = await fetch(`${urlOf(targets[0]!)}/v1/buckets/strong`, {
      method: "PUT",
      body: '{"strong":true}',
    });
    if (!made.ok) throw new Error(`Cannot create the strong bucket: ${await made.text()}`);
  }
  const protocol = hutchProtocol("strong", VALUE_BYTES);
  await fill(comparison.plan, clusters, protocol);
  const puts = closedLoop(comparison.plan, "write", { protocol });
  await comparison.throughput("strong", "1.3x", clusters, puts, SHORT_WARMUP);
}

async function oneNode(comparison: Comparison): Promise<void> {
  const { plan } = comparison;
  const ports = freePorts(2).map(({ client }) => client);
  const clusters = await Promise.all(
    both(SIDES, (side) => comparison.start(side, 1, ["--redis-port", String(ports[side])])),
  );
  await fill(plan, clusters);
  await comparison.throughput("one-put", "1.4x", clusters, closedLoop(plan, "write"), SHORT_WARMUP);
  await comparison.throughput("one-get", "1x", clusters, closedLoop(plan, "read"), SHORT_WARMUP);
  const choose = uniform(prng, plan.keyCount);
  await comparison.throughput(
    "redis",
    "1.4x",
    clusters,
    (_, side) => new PipelinedSets(ports[side]!, CONNECTIONS, choose),
    SHORT_WARMUP,
  );
}

/** Each burst meets a cluster that has just become ready, so only one is up at a time. */
async function burst(comparison: Comparison): Promise<void> {
  const slices: Pair<Slice[]> = [[], []];
  for (let round = 0; round < comparison.plan.roundCount; round++)
    for (const side of orderIn(round, SIDES)) {
      const cluster = await comparison.start(side, 3);
      const options = { workload: eachKeyOnce("write", BURST), connections: BURST };
      const load = closedLoop(comparison.plan, "write", options)(cluster);
      const before = cluster.cpuSeconds();
      // `start` sends all requests, and `stop` waits for their responses.
      await load.start();
      await load.stop();
      const tally = load.tally.end();
      slices[side].push({ tally, rate: tally.rate, cpuSeconds: cluster.cpuSeconds() - before });
      showProblems("burst", side, tally);
      await comparison.discardClusters();
    }
  const successes = both(slices, (side) => side.map(({ tally }) => tally.succeeded));
  comparison.add(`burst, successes of ${BURST}`, "no failure", successes, slices);
}
