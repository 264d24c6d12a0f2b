/**
 * Values that merge by themselves, and a key that everybody reads: bun bench/values.ts [--seconds 5] [--rounds 5] [--beside ../other-checkout]
 *
 * Three nodes, connections to all of them. An increment beside a PUT; many clients on one counter, which has to be exact.
 * With `--beside` the hot key is read from another version, too. What is compared runs in turn; a ratio is the median of the rounds' ratios, with the lowest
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
import { perSecond, printTable, rangeText } from "./support/figures.ts";
import { type RatioRow, medianRow, printRatios } from "./support/ratios.ts";
import { only } from "./support/run-load.ts";
import { ROUND_OPTIONS, orderIn } from "./support/timed-rounds.ts";

const { values: options } = parseArgs({
  options: {
    ...ROUND_OPTIONS,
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
/** The JIT compiler needs so much load, which the contestants share. */
const WARMUP_SECONDS = Math.min(9, SECONDS * 2);

/** All that was sent is in the tally. */
async function run(load: LoadOptions, seconds: number): Promise<Tally> {
  const running = new Load(load);
  await running.start();
  await Bun.sleep(seconds * 1000);
  const tally = running.tally.end();
  await running.stop();
  if (tally.failed > 0) {
    console.log(`PROBLEMS${tally.problemText()}`);
    process.exitCode = 1;
  }
  return tally;
}

type Side = (seconds: number) => Promise<Tally>;

/** The rates of each side, round by round. */
async function inTurn(sides: readonly Side[]): Promise<number[][]> {
  for (const side of sides) await side(WARMUP_SECONDS / sides.length);
  const rates = new Map(sides.map((side) => [side, [] as number[]]));
  for (let round = 0; round < ROUNDS; round++)
    for (const side of orderIn(round, sides)) rates.get(side)!.push((await side(SECONDS)).rate);
  return [...rates.values()];
}

function pairRow(what: string, peer: string, rates: readonly number[][], goal: number): RatioRow {
  const pairs = rates[0]!.map((own, round) => [own, rates[1]![round]!] as const);
  return medianRow(what, pairs, peer, goal);
}

const prng = new Prng("bench/values");

function writesOf({ targets, protocol }: Cluster, isCounting: boolean): Side {
  const workload = only("write", uniform(prng.fork(String(isCounting)), KEYS));
  const own = isCounting ? countProtocol("counts") : protocol(VALUE_BYTES);
  return (seconds) => run({ targets, protocol: own, workload, connections: WRITERS }, seconds);
}

async function ask(cluster: Cluster, path: string): Promise<string> {
  const { hostname, port } = cluster.targets[0]!;
  const answer = await fetch(`http://${hostname}:${port}/v1/kv/${path}`);
  const text = await answer.text();
  if (!answer.ok) throw new Error(`GET ${path}: ${answer.status} ${text}`);
  return text;
}

/** The increments of the one counter, those of the warm-up included. */
let acknowledged = 0;

function oneCounter({ targets }: Cluster): Side {
  const load = { targets, protocol: countProtocol("one"), workload: only("write", () => 0) };
  return async (seconds) => {
    const tally = await run({ ...load, connections: WRITERS }, seconds);
    acknowledged += tally.succeeded;
    return tally;
  };
}

async function hotKey(cluster: Cluster, other: string): Promise<RatioRow> {
  const peer = await startHutchCluster(NODES, [], resolve(other));
  const readsOf = async (side: Cluster): Promise<Side> => {
    const { targets } = side;
    const protocol = side.protocol(VALUE_BYTES);
    const workload = only("write", () => 0);
    const load = new Load({ targets, protocol, workload, connections: 1 });
    await load.start();
    await load.stop();
    const reading = only("read", () => 0);
    return (seconds) =>
      run({ targets, protocol, workload: reading, connections: READERS }, seconds);
  };
  const rates = await inTurn([await readsOf(cluster), await readsOf(peer)]);
  await peer.stop();
  return pairRow(`GET of one key, ${READERS} connections`, other, rates, 2);
}

const cluster = await startHutchCluster(NODES);
const writes = await inTurn([
  writesOf(cluster, true),
  writesOf(cluster, false),
  oneCounter(cluster),
]);
const ratios = [pairRow("increment", "PUT", writes, 0.9)];
if (options.beside !== undefined) ratios.push(await hotKey(cluster, options.beside));
printRatios(`${NODES} nodes, ${ROUNDS} rounds of ${SECONDS} s`, ratios);
const count = Number(await ask(cluster, "one/user00000000"));
if (count !== acknowledged) process.exitCode = 1;
printTable(`${WRITERS} clients on one counter`, [
  { "increments/s": rangeText(writes[2]!, perSecond), acknowledged, count },
]);
await cluster.stop();
process.exit();
