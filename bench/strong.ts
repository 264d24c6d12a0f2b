/**
 * A strong bucket on three nodes beside three nodes of etcd over gRPC: bun bench/strong.ts [--rounds 5] [--seconds 5] [--only PUT,GET]
 *
 * Both give each key one order. Writes, reads, names that are new, and 16 clients that swap the value of one key; then how long it takes until the keys of a killed
 * leader are written again. The same load goes to one and then to the other, each first in every other round. Strong keys are also set beside QUORUM of the same nodes.
 */
import { parseArgs } from "node:util";
import { Prng } from "../src/base/prng.ts";
import { uniform } from "../src/load/key-choice.ts";
import type { Target } from "../src/load/lane.ts";
import { Load } from "../src/load/load-generator.ts";
import { hutchProtocol } from "../src/load/protocol.ts";
import { type Workload, eachKeyOnce } from "../src/load/workload.ts";
import {
  type StoreCluster,
  etcdLeaderOf,
  startEtcdCluster,
  startHutchCluster,
} from "./support/clusters.ts";
import { CallLoad, type StoreLoad } from "./support/call-load.ts";
import { etcdClient, etcdCreator } from "./support/etcd-client.ts";
import { inMs, printTable, rangeText } from "./support/figures.ts";
import { medianRow, ratioCells } from "./support/ratios.ts";
import { type RunningLoad, only, runThrough, throughputOf } from "./support/run-load.ts";
import { discard } from "./support/stores.ts";
import { ROUND_OPTIONS, orderIn } from "./support/timed-rounds.ts";

const { values } = parseArgs({
  options: {
    ...ROUND_OPTIONS,
    /** The rows to measure, such as `PUT,GET`. */
    only: { type: "string" },
  },
});
const ROUNDS = Number(values.rounds);
const SECONDS = Number(values.seconds);
/** For each measurement. With the writing of the keys, the nodes have had more than 8 s of load before the first round. */
const WARMUP_SECONDS = Math.min(1.5, SECONDS);
/** Of the current round. */
let seconds = WARMUP_SECONDS;
const NODES = 3;
const KEYS = 10_000;
const VALUE_BYTES = 100;
const CONNECTIONS = 64;
/** Few enough for a new cluster on a busy machine to refuse none of the writes. */
const FILLING_CONNECTIONS = 16;
const SWAPPERS = 16;
const WRITTEN_AGAIN_MS_MAX = 10_000;
/** The deadline of one write after a kill. */
const ATTEMPT_MS = 1000;

const prng = new Prng("bench/strong");
const hutch = await startHutchCluster(NODES);
const etcd = await startEtcdCluster(NODES);
const urlOf = ({ hostname, port }: Target): string => `http://${hostname}:${port}`;
const made = await fetch(`${urlOf(hutch.targets[0]!)}/v1/buckets/strong`, {
  method: "PUT",
  body: '{"strong":true}',
});
if (!made.ok) throw new Error(`the bucket was not made: ${await made.text()}`);

interface Figure {
  readonly rate: number;
  /** Of the three servers for one successful operation. */
  readonly cpuUs: number;
}

type Measurement = () => Promise<Figure>;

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

async function rateOf(
  side: Side,
  kind: "read" | "write",
  choose = uniform(prng, KEYS),
): Promise<Figure> {
  const { cluster } = side;
  const { tally, cpuUs } = await throughputOf(cluster, loadOf(side, only(kind, choose)), seconds);
  if (tally.failed > 0) throw new Error(`${cluster.name}: ${tally.problemText()}`);
  return { rate: tally.rate, cpuUs };
}

function bucketSide(bucket: string, ...headers: string[]): Side {
  const protocol = hutchProtocol(bucket, VALUE_BYTES, headers);
  return { cluster: hutch, load: (options) => new Load({ ...options, protocol }) };
}

const strong = bucketSide("strong");
const quorum = bucketSide("quorum");
const plainEtcd: Side = { cluster: etcd, load: (options) => etcd.load(options) };
const creatingEtcd: Side = { cluster: etcd, load: (options) => new CallLoad(etcdCreator, options) };
for (const side of [strong, quorum, plainEtcd])
  await runThrough(loadOf(side, eachKeyOnce("write", KEYS), FILLING_CONNECTIONS));

/** Each name once, whoever asks for it. */
let lastName = KEYS;
const nextName = (): number => lastName++;

/** Swaps that succeed in a second, on one key. A client that is refused learns what is there by the refusal. */
async function swapRate(
  swap: (node: number, known: string) => Promise<Swapped>,
  cluster: StoreCluster,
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

async function swapHere(node: number, known: string): Promise<Swapped> {
  const url = urlOf(hutch.targets[node]!);
  const headers = known === "" ? { "If-None-Match": "*" } : { "If-Match": known };
  const answer = await fetch(`${url}/v1/kv/strong/swapped`, { method: "PUT", body: "x", headers });
  await answer.arrayBuffer();
  return { isDone: answer.status === 204, known: answer.headers.get("etag") ?? "" };
}

const ONE_BYTE = Buffer.from("x");
const etcdClients = await Promise.all(etcd.targets.map(etcdClient));

async function swapThere(node: number, known: string): Promise<Swapped> {
  const { isDone, revision } = await etcdClients[node]!.swap("swapped", ONE_BYTE, Number(known));
  return { isDone, known: `${revision}` };
}

const strongPuts = (): Promise<Figure> => rateOf(strong, "write");
const strongGets = (): Promise<Figure> => rateOf(strong, "read");
const LINEARIZABLE = "etcd";
const comparisons: readonly Comparison[] = [
  {
    what: "PUT",
    peer: LINEARIZABLE,
    goal: 1.1,
    own: strongPuts,
    theirs: () => rateOf(plainEtcd, "write"),
  },
  {
    what: "GET",
    peer: LINEARIZABLE,
    goal: 3,
    own: strongGets,
    theirs: () => rateOf(plainEtcd, "read"),
  },
  {
    what: "new names",
    peer: LINEARIZABLE,
    goal: 0.8,
    own: () => rateOf(bucketSide("strong", "If-None-Match: *"), "write", nextName),
    theirs: () => rateOf(creatingEtcd, "write", nextName),
  },
  {
    what: `swaps of one key by ${SWAPPERS}`,
    peer: LINEARIZABLE,
    goal: 1,
    own: () => swapRate(swapHere, hutch),
    theirs: () => swapRate(swapThere, etcd),
  },
  {
    what: "PUT",
    peer: "QUORUM",
    goal: 0.9,
    own: strongPuts,
    theirs: () => rateOf(quorum, "write"),
  },
  {
    what: "GET",
    peer: "QUORUM",
    goal: 0.9,
    own: strongGets,
    theirs: () => rateOf(quorum, "read"),
  },
];

const selected = comparisons.filter(({ what }) => values.only?.split(",").includes(what) ?? true);
if (selected.length === 0) throw new Error(`Cannot select "${values.only}": no row has that name`);
const measurements = [...new Set(selected.flatMap(({ own, theirs }) => [own, theirs]))];
for (const measure of measurements) await measure();
seconds = SECONDS;
const figures = new Map(measurements.map((measure) => [measure, [] as Figure[]]));
for (let round = 0; round < ROUNDS; round++)
  for (const measure of orderIn(round, measurements)) figures.get(measure)!.push(await measure());

function rowOf({ what, peer, goal, own, theirs }: Comparison): object {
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

printTable(
  `strong keys on three nodes, ${CONNECTIONS} requests in flight, median of ${ROUNDS} rounds of ${SECONDS} s`,
  selected.map(rowOf),
);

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

async function leaderHere(): Promise<number> {
  const answer = await fetch(`${urlOf(hutch.targets[0]!)}/v1/kv/strong/led?explain=1`);
  const { lead } = (await answer.json()) as { lead: { node: string } };
  return Number(lead.node.slice(1)) - 1;
}

async function writeHere(node: number): Promise<boolean> {
  const url = urlOf(hutch.targets[node]!);
  const headers = { "Idempotency-Key": crypto.randomUUID(), "X-Timeout": `${ATTEMPT_MS}ms` };
  const sent = { method: "PUT", body: "x", headers };
  return (await fetch(`${url}/v1/kv/strong/led`, sent)).status === 204;
}

function writeThere(node: number): Promise<boolean> {
  const written = etcdClients[node]!.put("led", ONE_BYTE).then(() => true);
  return Promise.race([written, Bun.sleep(ATTEMPT_MS).then(() => false)]);
}

// A cluster settles while the other one has its turn.
const afterKills = { hutch: [] as number[], etcd: [] as number[] };
for (let kill = 0; kill < ROUNDS; kill++) {
  await writeHere(0);
  afterKills.hutch.push(await writtenAgainMs(hutch, await leaderHere(), writeHere));
  const leader = await etcdLeaderOf(etcd.targets);
  afterKills.etcd.push(await writtenAgainMs(etcd, leader, writeThere));
  etcdClients[leader] = await etcdClient(etcd.targets[leader]!);
}
printTable(
  `until the key of a killed leader is written again, ${ROUNDS} kills (goal 100 ms)`,
  Object.entries(afterKills).map(([what, times]) => ({ what, ms: rangeText(times, inMs) })),
);
await Promise.all([hutch, etcd].map(discard));
process.exit();
