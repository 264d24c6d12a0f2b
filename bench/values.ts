/**
 * Values that merge by themselves, and a key that everybody reads: bun bench/values.ts [--seconds 5] [--rounds 5] [--beside ../other-checkout]
 *
 * Three nodes, connections to all of them. An increment beside a PUT; many clients on one counter, which has to be exact; an add to sets of some sizes, one at a
 * time. With `--beside` the hot key is read from another version, too. What is compared runs in turn; a ratio is the median of the rounds' ratios, with the lowest
 * and the highest.
 */
import { parseArgs } from "node:util";
import { resolve } from "node:path";
import { Prng } from "../src/base/prng.ts";
import { uniform } from "../src/load/key-choice.ts";
import { Load, type LoadOptions } from "../src/load/load-generator.ts";
import type { Tally } from "../src/load/tally.ts";
import { type Cluster, startHutchCluster } from "./support/clusters.ts";
import { countProtocol } from "./support/count-protocol.ts";
import { inMs, medianBy, perSecond, printTable } from "./support/figures.ts";
import { only } from "./support/run-load.ts";

const { values: options } = parseArgs({
  options: {
    seconds: { type: "string", default: "5" },
    rounds: { type: "string", default: "5" },
    beside: { type: "string" },
  },
});
const SECONDS = Number(options.seconds);
const ROUNDS = Number(options.rounds);
const NODES = 3;
const KEYS = 10_000;
const VALUE_BYTES = 100;
const WRITERS = 64;
const READERS = 256;
const MEMBERS = [10, 1000, 9000];
const ADDS = 20;
/** What one call takes. */
const ADDED_AT_ONCE = 1000;
/** The runtime compiles what is used. */
const WARMUP_ROUNDS = 2;

/** All that was sent is in the tally. */
async function run(load: LoadOptions): Promise<Tally> {
  const running = new Load(load);
  await running.start();
  await Bun.sleep(SECONDS * 1000);
  const tally = running.tally.end();
  await running.stop();
  if (tally.failed > 0) {
    console.log(`PROBLEMS${tally.problemText()}`);
    process.exitCode = 1;
  }
  return tally;
}

type Side = () => Promise<Tally>;

interface Pair {
  readonly ours: Tally;
  readonly theirs: Tally;
}

/** Each goes first in every other round. */
async function inTurn(ours: Side, theirs: Side): Promise<Pair[]> {
  const pairs: Pair[] = [];
  for (let round = -WARMUP_ROUNDS; round < ROUNDS; round++) {
    const first = await (round % 2 === 0 ? ours() : theirs());
    const second = await (round % 2 === 0 ? theirs() : ours());
    const pair =
      round % 2 === 0 ? { ours: first, theirs: second } : { ours: second, theirs: first };
    if (round >= 0) pairs.push(pair);
  }
  return pairs;
}

function pairRow(what: string, peer: string, pairs: readonly Pair[], goal: number): object {
  const ratios = pairs.map(({ ours, theirs }) => ours.rate / theirs.rate).sort((a, b) => a - b);
  const ratio = medianBy(ratios, (each) => each);
  const { ours, theirs } = medianBy(pairs, (pair) => pair.ours.rate / pair.theirs.rate);
  return {
    what,
    "hutch/s": perSecond(ours.rate),
    beside: peer,
    "its rate/s": perSecond(theirs.rate),
    ratio: `${ratio.toFixed(2)} (${ratios[0]!.toFixed(2)} to ${ratios.at(-1)!.toFixed(2)})`,
    goal: `${goal}x`,
    reached: ratio >= goal ? "yes" : "MISSED",
  };
}

const prng = new Prng("bench/values");

function writesOf({ targets, protocol }: Cluster, isCounting: boolean): Side {
  const workload = only("write", uniform(prng.fork(String(isCounting)), KEYS));
  const own = isCounting ? countProtocol("counts") : protocol(VALUE_BYTES);
  return () => run({ targets, protocol: own, workload, connections: WRITERS });
}

async function ask(cluster: Cluster, path: string, init: RequestInit = {}): Promise<string> {
  const { hostname, port } = cluster.targets[0]!;
  const answer = await fetch(`http://${hostname}:${port}/v1/kv/${path}`, init);
  const text = await answer.text();
  if (!answer.ok) throw new Error(`${init.method ?? "GET"} ${path}: ${answer.status} ${text}`);
  return text;
}

async function oneCounter(cluster: Cluster): Promise<object> {
  const protocol = countProtocol("one");
  const { targets } = cluster;
  const workload = only("write", () => 0);
  const tallies: Tally[] = [];
  for (let round = 0; round < ROUNDS; round++)
    tallies.push(await run({ targets, protocol, workload, connections: WRITERS }));
  const counted = tallies.reduce((sum, { succeeded }) => sum + succeeded, 0);
  const count = Number(await ask(cluster, "one/user00000000"));
  if (count !== counted) process.exitCode = 1;
  const rates = tallies.map(({ rate }) => rate).sort((a, b) => a - b);
  return {
    what: `${WRITERS} clients on one counter`,
    "increments/s": perSecond(medianBy(rates, (rate) => rate)),
    range: `${perSecond(rates[0]!)} to ${perSecond(rates.at(-1)!)}`,
    acknowledged: counted,
    count,
  };
}

async function adds(cluster: Cluster, members: number): Promise<object> {
  const path = `sets/${members}`;
  const patch = (change: object, headers = {}): Promise<string> =>
    ask(cluster, path, { method: "PATCH", body: JSON.stringify(change), headers });
  for (let from = 0; from < members; from += ADDED_AT_ONCE) {
    const count = Math.min(ADDED_AT_ONCE, members - from);
    await patch({ add: Array.from({ length: count }, (_, i) => `member-${from + i}`) });
  }
  const timed = async (work: () => Promise<unknown>): Promise<string> => {
    const times: number[] = [];
    for (let i = 0; i < 2 * ADDS; i++) {
      const startedMs = performance.now();
      await work();
      if (i >= ADDS) times.push(performance.now() - startedMs);
    }
    times.sort((a, b) => a - b);
    const middle = medianBy(times, (ms) => ms);
    return `${inMs(middle)} (${inMs(times[0]!)} to ${inMs(times.at(-1)!)})`;
  };
  let next = 0;
  const one = () => ({ add: [`new-${next++}`] });
  return {
    members,
    "add, ms": await timed(() => patch(one())),
    "without the value": await timed(() => patch(one(), { Prefer: "return=minimal" })),
    "GET, ms": await timed(() => ask(cluster, path)),
  };
}

async function hotKey(cluster: Cluster, other: string): Promise<object> {
  const peer = await startHutchCluster(NODES, [], resolve(other));
  const readsOf = async (side: Cluster): Promise<Side> => {
    const { targets } = side;
    const protocol = side.protocol(VALUE_BYTES);
    const workload = only("write", () => 0);
    const load = new Load({ targets, protocol, workload, connections: 1 });
    await load.start();
    await load.stop();
    const reading = only("read", () => 0);
    return () => run({ targets, protocol, workload: reading, connections: READERS });
  };
  const pairs = await inTurn(await readsOf(cluster), await readsOf(peer));
  await peer.stop();
  return pairRow(`GET of one key, ${READERS} connections`, other, pairs, 2);
}

const cluster = await startHutchCluster(NODES);
const increments = await inTurn(writesOf(cluster, true), writesOf(cluster, false));
const ratios = [pairRow("increment", "PUT", increments, 0.9)];
if (options.beside !== undefined) ratios.push(await hotKey(cluster, options.beside));
printTable(`${NODES} nodes, ${ROUNDS} rounds of ${SECONDS} s`, ratios);
printTable("One counter", [await oneCounter(cluster)]);
const sizes: object[] = [];
for (const members of MEMBERS) sizes.push(await adds(cluster, members));
printTable(`A set, one client, median of ${ADDS} (range)`, sizes);
await cluster.stop();
process.exit();
