/**
 * A strong bucket on three nodes beside three nodes of etcd over gRPC: bun run bench strong [--rounds 5] [--seconds 5] [--only PUT,GET]
 *
 * Both give each key one order. Writes, reads, names that are new, and 16 clients that swap the value of one key; then how long it takes until the keys of a killed
 * leader are written again. The same load goes to one and then to the other, each first in every other round. Strong keys are also set beside QUORUM of the same nodes.
 *
 * The nodes have 10,000 keys and 64 connections. After a leader is killed, each attempt may take one second, so longer
 * times are rounded up to whole seconds.
 */
import { Prng } from "../../src/base/prng.ts";
import { type KeyChoice, uniform } from "../../src/load/key-choice.ts";
import { Load } from "../../src/load/load-generator.ts";
import { hutchProtocol } from "../../src/load/protocol.ts";
import { type Workload, eachKeyOnce } from "../../src/load/workload.ts";
import {
  type StoreCluster,
  etcdLeaderOf,
  startEtcdCluster,
  startHutchCluster,
  urlOf,
} from "../support/clusters.ts";
import { CallLoad, type StoreLoad } from "../support/call-load.ts";
import { type EtcdClient, etcdClient, etcdCreator } from "../support/etcd-client.ts";
import { inMs, printTable, rangeText } from "../support/figures.ts";
import { medianRow, ratioCells } from "../support/ratios.ts";
import { type RunningLoad, only, runThrough, throughputOf } from "../support/run-load.ts";
import { discard } from "../support/stores.ts";
import type { Driver, Suite } from "../support/driver.ts";

const NODES = 3;
const VALUE_BYTES = 100;
const CONNECTIONS = 64;
/** Few enough for a new cluster on a busy machine to refuse none of the writes. */
const FILLING_CONNECTIONS = 16;
const SWAPPERS = 16;
const SWAPS = `swaps of one key by ${SWAPPERS}`;
const WRITTEN_AGAIN_MS_MAX = 10_000;
/** The deadline of one write after a kill. */
const ATTEMPT_MS = 1000;

const prng = new Prng("bench/strong");

interface Stores {
  readonly hutch: StoreCluster;
  readonly etcd: StoreCluster;
  readonly etcdClients: EtcdClient[];
}

interface Figure {
  readonly rate: number;
  /** Of the three servers for one successful operation. */
  readonly cpuUs: number;
}

type Measurement = (seconds: number) => Promise<Figure>;

/** A cluster, and one way to send it reads and writes. */
interface Side {
  readonly cluster: StoreCluster;
  readonly load: (options: StoreLoad) => RunningLoad;
}

/** Rates of one kind of work, the goal being a share of the peer's. */
interface Comparison {
  readonly what: string;
  readonly peer: string;
  readonly goal: number;
  readonly own: Measurement;
  readonly theirs: Measurement;
}

function loadOf(
  { cluster, load }: Side,
  workload: Workload,
  connections = CONNECTIONS,
): RunningLoad {
  return load({
    targets: cluster.targets,
    workload,
    valueBytes: VALUE_BYTES,
    connections,
  });
}

function rateOf(side: Side, kind: "read" | "write", choose: KeyChoice): Measurement {
  const { cluster } = side;
  return async (seconds) => {
    const { tally, cpuUs } = await throughputOf(cluster, loadOf(side, only(kind, choose)), seconds);
    if (tally.failed > 0) throw new Error(`${cluster.name}: ${tally.problemText()}`);
    return { rate: tally.rate, cpuUs };
  };
}

function bucketSide(cluster: StoreCluster, bucket: string, ...headers: string[]): Side {
  const protocol = hutchProtocol(bucket, VALUE_BYTES, headers);
  return { cluster, load: (options) => new Load({ ...options, protocol }) };
}

/** Swaps that succeed in a second, on one key. A client that is refused learns what is there by the refusal. */
async function swapRate(
  swap: (node: number, known: string) => Promise<Swapped>,
  cluster: StoreCluster,
  seconds: number,
): Promise<Figure> {
  const cpuBefore = cluster.cpuSeconds();
  const endMs = performance.now() + seconds * 1000;
  let count = 0;
  const swapper = async (index: number): Promise<void> => {
    for (let known = ""; performance.now() < endMs;) {
      const swapped = await swap(index % NODES, known);
      known = swapped.known;
      if (swapped.isDone) count++;
    }
  };
  await Promise.all(Array.from({ length: SWAPPERS }, (_, index) => swapper(index)));
  return { rate: count / seconds, cpuUs: (1e6 * (cluster.cpuSeconds() - cpuBefore)) / count };
}

interface Swapped {
  readonly isDone: boolean;
  /** What names the version that is there. */
  readonly known: string;
}

async function swapHere({ hutch }: Stores, node: number, known: string): Promise<Swapped> {
  const url = urlOf(hutch.targets[node]!);
  const headers = known === "" ? { "If-None-Match": "*" } : { "If-Match": known };
  const answer = await fetch(`${url}/v1/kv/strong/swapped`, { method: "PUT", body: "x", headers });
  await answer.arrayBuffer();
  return { isDone: answer.status === 204, known: answer.headers.get("etag") ?? "" };
}

const ONE_BYTE = Buffer.from("x");

async function swapThere({ etcdClients }: Stores, node: number, known: string): Promise<Swapped> {
  const { isDone, revision } = await etcdClients[node]!.swap("swapped", ONE_BYTE, Number(known));
  return { isDone, known: `${revision}` };
}

/** Writes the keys that the comparisons need. */
async function comparisonsOf(stores: Stores, keyCount: number): Promise<Comparison[]> {
  const { hutch, etcd } = stores;
  const [strong, quorum] = [bucketSide(hutch, "strong"), bucketSide(hutch, "quorum")];
  const plainEtcd: Side = { cluster: etcd, load: (options) => etcd.load(options) };
  const creatingEtcd: Side = {
    cluster: etcd,
    load: (options) => new CallLoad(etcdCreator, options),
  };
  for (const side of [strong, quorum, plainEtcd])
    await runThrough(loadOf(side, eachKeyOnce("write", keyCount), FILLING_CONNECTIONS));
  let lastName = keyCount;
  const nextName = (): number => lastName++;
  const anyKey = uniform(prng, keyCount);
  const [puts, gets] = [rateOf(strong, "write", anyKey), rateOf(strong, "read", anyKey)];
  return [
    { what: "PUT", peer: "etcd", goal: 1.1, own: puts, theirs: rateOf(plainEtcd, "write", anyKey) },
    { what: "GET", peer: "etcd", goal: 3, own: gets, theirs: rateOf(plainEtcd, "read", anyKey) },
    {
      what: "new names",
      peer: "etcd",
      goal: 0.8,
      own: rateOf(bucketSide(hutch, "strong", "If-None-Match: *"), "write", nextName),
      theirs: rateOf(creatingEtcd, "write", nextName),
    },
    {
      what: SWAPS,
      peer: "etcd",
      goal: 1,
      own: (seconds) => swapRate((node, known) => swapHere(stores, node, known), hutch, seconds),
      theirs: (seconds) => swapRate((node, known) => swapThere(stores, node, known), etcd, seconds),
    },
    { what: "PUT", peer: "QUORUM", goal: 0.9, own: puts, theirs: rateOf(quorum, "write", anyKey) },
    { what: "GET", peer: "QUORUM", goal: 0.9, own: gets, theirs: rateOf(quorum, "read", anyKey) },
  ];
}

function rowOf(
  { what, peer, goal, own, theirs }: Comparison,
  figures: ReadonlyMap<Measurement, readonly Figure[]>,
): object {
  const [ours, peers] = [figures.get(own)!, figures.get(theirs)!];
  const pairs = ours.map(({ rate }, round) => [rate, peers[round]!.rate] as const);
  const cpuText = (rounds: readonly Figure[]): string =>
    rangeText(
      rounds.map(({ cpuUs }) => cpuUs),
      (us) => us.toFixed(0),
    );
  return {
    ...ratioCells(medianRow(what, pairs, peer, goal)),
    "servers' CPU, µs": cpuText(ours),
    "peer's CPU, µs": cpuText(peers),
  };
}

async function rates(driver: Driver, stores: Stores): Promise<void> {
  const comparisons = await comparisonsOf(stores, driver.count("keys"));
  const selected = comparisons.filter(({ what }) => driver.wants(what));
  const measurements = [...new Set(selected.flatMap(({ own, theirs }) => [own, theirs]))];
  await driver.warmUp(measurements, (measure, seconds) => measure(seconds));
  const figures = await driver.inRounds(measurements, (measure, seconds) => measure(seconds));
  driver.print(
    `strong keys on three nodes, ${CONNECTIONS} requests in flight`,
    selected.map((comparison) => rowOf(comparison, figures)),
  );
}

/** Milliseconds from the death of the node behind `leader` until somebody has written `write` through another one. */
async function writtenAgainMs(
  cluster: StoreCluster,
  leader: number,
  write: (node: number) => Promise<boolean>,
): Promise<number> {
  const others = [...cluster.targets.keys()].filter((index) => index !== leader);
  await cluster.kill(leader);
  const startMs = performance.now();
  let isWritten = false;
  for (let attempt = 0; !isWritten; attempt++) {
    if (performance.now() > startMs + WRITTEN_AGAIN_MS_MAX)
      throw new Error(`${cluster.name}: nobody leads ${WRITTEN_AGAIN_MS_MAX} ms after a kill`);
    isWritten = await write(others[attempt % others.length]!).catch(() => false);
    if (!isWritten) await Bun.sleep(1);
  }
  const ms = performance.now() - startMs;
  cluster.restart(leader);
  while (!(await cluster.isReady(leader))) await Bun.sleep(50);
  return ms;
}

async function leaderHere({ hutch }: Stores): Promise<number> {
  const answer = await fetch(`${urlOf(hutch.targets[0]!)}/v1/kv/strong/led?explain=1`);
  const { lead } = (await answer.json()) as { lead: { node: string } };
  return Number(lead.node.slice(1)) - 1;
}

async function writeHere({ hutch }: Stores, node: number): Promise<boolean> {
  const url = urlOf(hutch.targets[node]!);
  const headers = { "Idempotency-Key": crypto.randomUUID(), "X-Timeout": `${ATTEMPT_MS}ms` };
  const sent = { method: "PUT", body: "x", headers };
  return (await fetch(`${url}/v1/kv/strong/led`, sent)).status === 204;
}

function writeThere({ etcdClients }: Stores, node: number): Promise<boolean> {
  const written = etcdClients[node]!.put("led", ONE_BYTE).then(() => true);
  return Promise.race([written, Bun.sleep(ATTEMPT_MS).then(() => false)]);
}

/** The order never changes, so that a cluster settles while the other one has its turn. */
async function kills({ roundCount }: Driver, stores: Stores): Promise<void> {
  const { hutch, etcd, etcdClients } = stores;
  const afterKills = { hutch: [] as number[], etcd: [] as number[] };
  for (let kill = 0; kill < roundCount; kill++) {
    await writeHere(stores, 0);
    afterKills.hutch.push(
      await writtenAgainMs(hutch, await leaderHere(stores), (node) => writeHere(stores, node)),
    );
    const leader = await etcdLeaderOf(etcd.targets);
    afterKills.etcd.push(await writtenAgainMs(etcd, leader, (node) => writeThere(stores, node)));
    etcdClients[leader] = await etcdClient(etcd.targets[leader]!);
  }
  printTable(
    `until the key of a killed leader is written again, ${roundCount} kills (goal 100 ms)`,
    Object.entries(afterKills).map(([what, times]) => ({ what, ms: rangeText(times, inMs) })),
  );
}

export const suite: Suite = {
  rows: ["PUT", "GET", "new names", SWAPS],
  // With the writing of the keys, the nodes have had more than 8 s of load before the first round.
  defaults: { warmup: 1.5, keys: 10_000 },
  quick: { keys: 1000 },
  async measure(driver) {
    const [hutch, etcd] = [await startHutchCluster(NODES), await startEtcdCluster(NODES)];
    const made = await fetch(`${urlOf(hutch.targets[0]!)}/v1/buckets/strong`, {
      method: "PUT",
      body: '{"strong":true}',
    });
    if (!made.ok) throw new Error(`the bucket was not made: ${await made.text()}`);
    const stores = { hutch, etcd, etcdClients: await Promise.all(etcd.targets.map(etcdClient)) };
    await rates(driver, stores);
    await kills(driver, stores);
    await Promise.all([hutch, etcd].map(discard));
  },
};
