/**
 * Values that merge by themselves, and a key that everybody reads: bun run bench values [--seconds 5] [--rounds 5] [--base ../other-checkout]
 *
 * Three nodes, connections to all of them. An increment beside a PUT; many clients on one counter, which has to be exact.
 * With `--base` the hot key is read from another version, too. What is compared runs in turn; a ratio is the median of the rounds' ratios, with the lowest
 * and the highest.
 */
import { Prng } from "../../src/base/prng.ts";
import { uniform } from "../../src/load/key-choice.ts";
import { Load, type LoadOptions } from "../../src/load/load-generator.ts";
import type { Tally } from "../../src/load/tally.ts";
import { type Cluster, startHutchCluster } from "../support/clusters.ts";
import { countProtocol } from "../support/count-protocol.ts";
import { perSecond, rangeText } from "../support/figures.ts";
import { type RatioRow, medianRow, ratioCells } from "../support/ratios.ts";
import { only } from "../support/run-load.ts";
import type { Driver, Suite } from "../support/driver.ts";

const NODES = 3;
const KEYS = 10_000;
const VALUE_BYTES = 100;
const WRITERS = 64;
const READERS = 256;

/** All that was sent is in the tally. */
async function run(load: LoadOptions, seconds: number): Promise<Tally> {
  const running = new Load(load);
  await running.start();
  await Bun.sleep(seconds * 1000);
  const tally = running.tally.end();
  await running.stop();
  return tally;
}

type Side = (seconds: number) => Promise<Tally>;

/** The rates of each side, round by round. */
async function inTurn(driver: Driver, row: string, sides: readonly Side[]): Promise<number[][]> {
  const rateOf = async (side: Side, seconds: number): Promise<number> =>
    driver.checked(row, await side(seconds)).rate;
  await driver.warmUp(sides, rateOf);
  return [...(await driver.inRounds(sides, rateOf)).values()];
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

async function increments(driver: Driver, cluster: Cluster): Promise<void> {
  const rates = await inTurn(driver, "increment", [
    writesOf(cluster, true),
    writesOf(cluster, false),
  ]);
  driver.print(`${NODES} nodes`, [ratioCells(pairRow("increment", "PUT", rates, 0.9))]);
}

async function oneCounter(driver: Driver, cluster: Cluster): Promise<void> {
  const { targets } = cluster;
  const load = { targets, protocol: countProtocol("one"), workload: only("write", () => 0) };
  let acknowledged = 0;
  const side: Side = async (seconds) => {
    const tally = await run({ ...load, connections: WRITERS }, seconds);
    acknowledged += tally.succeeded;
    return tally;
  };
  const [rates] = await inTurn(driver, "one-counter", [side]);
  const count = Number(await ask(cluster, "one/user00000000"));
  if (count !== acknowledged)
    driver.fail("one-counter", `it counts ${count}, want ${acknowledged}`);
  driver.print(`${WRITERS} clients on one counter`, [
    { "increments/s": rangeText(rates!, perSecond), acknowledged, count },
  ]);
}

async function hotKey(driver: Driver, cluster: Cluster): Promise<void> {
  const other = driver.text("base");
  if (other === "") return console.log("hot-key is skipped, because it needs --base");
  const peer = await startHutchCluster(NODES, [], await driver.base());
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
  const rates = await inTurn(driver, "hot-key", [await readsOf(cluster), await readsOf(peer)]);
  await peer.stop();
  driver.print(`${READERS} connections`, [ratioCells(pairRow("GET of one key", other, rates, 2))]);
}

const ROWS = { increment: increments, "one-counter": oneCounter, "hot-key": hotKey };

export const suite: Suite = {
  rows: Object.keys(ROWS),
  defaults: { base: "" },
  async measure(driver) {
    const cluster = await startHutchCluster(NODES);
    for (const [name, row] of Object.entries(ROWS))
      if (driver.wants(name)) await row(driver, cluster);
  },
};
