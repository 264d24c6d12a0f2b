/**
 * A strong bucket on three nodes beside three nodes of etcd: bun bench/strong.ts [--rounds 5] [--seconds 5] [--only PUT,GET]
 *
 * Both give each key one order. Writes, reads, names that are new, and 16 clients that swap the value of one key; then how long it takes until the keys of a killed
 * leader are written again. The same load goes to one and then to the other, each first in every other round. Strong keys are also set beside QUORUM of the same nodes.
 */
import { parseArgs } from "node:util";
import { Prng } from "../src/base/prng.ts";
import { uniform } from "../src/load/key-choice.ts";
import type { Target } from "../src/load/lane.ts";
import { type Protocol, hutchProtocol } from "../src/load/protocol.ts";
import { eachKeyOnce } from "../src/load/workload.ts";
import { type Cluster, startEtcdCluster, startHutchCluster } from "./support/clusters.ts";
import { etcdCreation } from "./support/etcd-protocol.ts";
import { inMs, printTable, rangeText } from "./support/figures.ts";
import { type RatePair, medianRow, printRatios } from "./support/ratios.ts";
import { only, runLoad, runThrough } from "./support/run-load.ts";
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
const SWAPPERS = 16;
const WRITTEN_AGAIN_MS_MAX = 10_000;

const prng = new Prng("bench/strong");
const hutch = await startHutchCluster(NODES);
const etcd = await startEtcdCluster(NODES);
const urlOf = ({ hostname, port }: Target): string => `http://${hostname}:${port}`;
const made = await fetch(`${urlOf(hutch.targets[0]!)}/v1/buckets/strong`, {
  method: "PUT",
  body: '{"strong":true}',
});
if (!made.ok) throw new Error(`the bucket was not made: ${await made.text()}`);

type Measurement = () => Promise<number>;

/** Rates of one kind of work, the goal being a share of the peer's. */
interface Comparison {
  readonly what: string;
  readonly peer: string;
  readonly goal: number;
  readonly own: Measurement;
  readonly theirs: Measurement;
}

async function rateOf(
  cluster: Cluster,
  protocol: Protocol,
  kind: "read" | "write",
  choose = uniform(prng, KEYS),
): Promise<number> {
  const { targets } = cluster;
  const options = { targets, protocol, workload: only(kind, choose), connections: CONNECTIONS };
  const tally = await runLoad(options, { seconds, warmupSeconds: 0.1 });
  if (tally.failed > 0) throw new Error(`${cluster.name}: ${tally.problemText()}`);
  return tally.rate;
}

const strong = hutchProtocol("strong", VALUE_BYTES);
const quorum = hutchProtocol("quorum", VALUE_BYTES);
const plainEtcd = etcd.protocol(VALUE_BYTES);
for (const [cluster, protocol] of [
  [hutch, strong],
  [hutch, quorum],
  [etcd, plainEtcd],
] as const)
  await runThrough({
    targets: cluster.targets,
    protocol,
    workload: eachKeyOnce("write", KEYS),
    connections: CONNECTIONS,
  });

/** Each name once, whoever asks for it. */
let lastName = KEYS;
const nextName = (): number => lastName++;

/** Swaps that succeed in a second, on one key. A client that is refused learns what is there by the refusal. */
async function swapRate(swap: (url: string, known: string) => Promise<Swapped>, cluster: Cluster) {
  const endMs = performance.now() + seconds * 1000;
  let count = 0;
  const swapper = async (index: number): Promise<void> => {
    const url = urlOf(cluster.targets[index % NODES]!);
    for (let known = ""; performance.now() < endMs;) {
      const swapped = await swap(url, known);
      known = swapped.known;
      if (swapped.isDone) count++;
    }
  };
  await Promise.all(Array.from({ length: SWAPPERS }, (_, index) => swapper(index)));
  return count / seconds;
}

interface Swapped {
  readonly isDone: boolean;
  /** What names the version that is there. */
  readonly known: string;
}

async function swapHere(url: string, known: string): Promise<Swapped> {
  const headers = known === "" ? { "If-None-Match": "*" } : { "If-Match": known };
  const answer = await fetch(`${url}/v1/kv/strong/swapped`, { method: "PUT", body: "x", headers });
  await answer.arrayBuffer();
  return { isDone: answer.status === 204, known: answer.headers.get("etag") ?? "" };
}

const SWAPPED = btoa("swapped");

async function swapThere(url: string, known: string): Promise<Swapped> {
  const body = JSON.stringify({
    compare: [{ key: SWAPPED, target: "MOD", modRevision: known || "0" }],
    success: [{ requestPut: { key: SWAPPED, value: btoa("x") } }],
    failure: [{ requestRange: { key: SWAPPED } }],
  });
  const answer = await fetch(`${url}/v3/kv/txn`, { method: "POST", body });
  const { succeeded, header, responses } = (await answer.json()) as {
    succeeded?: boolean;
    header: { revision: string };
    responses: { response_range?: { kvs?: { mod_revision: string }[] } }[];
  };
  const found = responses[0]?.response_range?.kvs?.[0]?.mod_revision ?? "";
  return { isDone: succeeded === true, known: succeeded === true ? header.revision : found };
}

const strongPuts = (): Promise<number> => rateOf(hutch, strong, "write");
const strongGets = (): Promise<number> => rateOf(hutch, strong, "read");
const LINEARIZABLE = "etcd";
const comparisons: readonly Comparison[] = [
  {
    what: "PUT",
    peer: LINEARIZABLE,
    goal: 1,
    own: strongPuts,
    theirs: () => rateOf(etcd, plainEtcd, "write"),
  },
  {
    what: "GET",
    peer: LINEARIZABLE,
    goal: 3,
    own: strongGets,
    theirs: () => rateOf(etcd, plainEtcd, "read"),
  },
  {
    what: "new names",
    peer: LINEARIZABLE,
    goal: 0.8,
    own: () =>
      rateOf(hutch, hutchProtocol("strong", VALUE_BYTES, ["If-None-Match: *"]), "write", nextName),
    theirs: () => rateOf(etcd, etcdCreation(VALUE_BYTES), "write", nextName),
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
    theirs: () => rateOf(hutch, quorum, "write"),
  },
  {
    what: "GET",
    peer: "QUORUM",
    goal: 0.9,
    own: strongGets,
    theirs: () => rateOf(hutch, quorum, "read"),
  },
];

const selected = comparisons.filter(({ what }) => values.only?.split(",").includes(what) ?? true);
if (selected.length === 0) throw new Error(`Cannot select "${values.only}": no row has that name`);
const rounds = new Map<Comparison, RatePair[]>(selected.map((own) => [own, []]));
const measurements = [...new Set(selected.flatMap(({ own, theirs }) => [own, theirs]))];
for (const measure of measurements) await measure();
seconds = SECONDS;
for (let round = 0; round < ROUNDS; round++) {
  const rates = new Map<Measurement, number>();
  for (const measure of orderIn(round, measurements)) rates.set(measure, await measure());
  for (const [{ own, theirs }, pairs] of rounds) pairs.push([rates.get(own)!, rates.get(theirs)!]);
}
printRatios(
  `strong keys on three nodes, ${CONNECTIONS} connections, median of ${ROUNDS} rounds of ${SECONDS} s`,
  [...rounds].map(([{ what, peer, goal }, pairs]) => medianRow(what, pairs, peer, goal)),
);

/** Milliseconds from the death of the node behind `leader` until somebody has written `write` through another one. */
async function writtenAgainMs(
  cluster: Cluster,
  leader: number,
  write: (url: string) => Promise<boolean>,
): Promise<number> {
  const others = cluster.targets.filter((_, index) => index !== leader).map(urlOf);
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

async function writeHere(url: string): Promise<boolean> {
  const headers = { "Idempotency-Key": crypto.randomUUID(), "X-Timeout": "1s" };
  const sent = { method: "PUT", body: "x", headers };
  return (await fetch(`${url}/v1/kv/strong/led`, sent)).status === 204;
}

async function writeThere(url: string): Promise<boolean> {
  const body = JSON.stringify({ key: btoa("led"), value: btoa("x") });
  const signal = AbortSignal.timeout(1000);
  return (await fetch(`${url}/v3/kv/put`, { method: "POST", body, signal })).ok;
}

async function leaderThere(): Promise<number> {
  for (const [index, target] of etcd.targets.entries()) {
    const sent = { method: "POST", body: "{}" };
    const answer = await fetch(`${urlOf(target)}/v3/maintenance/status`, sent);
    const status = (await answer.json()) as { leader: string; header: { member_id: string } };
    if (status.leader === status.header.member_id) return index;
  }
  throw new Error("etcd has no leader");
}

// A cluster settles while the other one has its turn.
const afterKills = { hutch: [] as number[], etcd: [] as number[] };
for (let kill = 0; kill < ROUNDS; kill++) {
  await writeHere(urlOf(hutch.targets[0]!));
  afterKills.hutch.push(await writtenAgainMs(hutch, await leaderHere(), writeHere));
  afterKills.etcd.push(await writtenAgainMs(etcd, await leaderThere(), writeThere));
}
printTable(
  `until the key of a killed leader is written again, ${ROUNDS} kills (goal 100 ms)`,
  Object.entries(afterKills).map(([what, times]) => ({ what, ms: rangeText(times, inMs) })),
);
await hutch.stop();
await etcd.stop();
process.exit();
