/**
 * Three nodes beside etcd over gRPC and NATS KV: bun run bench reference [--only start,warm,reference] [--rounds 5 --seconds 5 --hold 30]
 *
 *   start       PUTs in the `--first` ten seconds of a new cluster, and 1,000 simultaneous PUTs to a new cluster of hutch
 *   warm        PUTs and GETs of 100 bytes in a closed loop, with the servers' CPU time
 *   reference   keys of 64 bytes, values of 1 KB and five reads for each write: the highest open-loop rate at which
 *               the p99 of the reads and of the writes stays below 10 ms for `--hold` seconds
 *
 * The nodes have 20,000 keys and no TLS. NATS KV does not sync a write, and reads one replica.
 */
import { Prng } from "../../src/base/prng.ts";
import { uniform } from "../../src/load/key-choice.ts";
import { Load } from "../../src/load/load-generator.ts";
import type { Tally } from "../../src/load/tally.ts";
import { KeySpace, eachKeyOnce, mixed } from "../../src/load/workload.ts";
import { type LoadShape, SYSTEMS, type System } from "../reference/systems.ts";
import { startHutchCluster } from "../support/clusters.ts";
import { asRatio, inMs, median, perSecond, printTable, rangeText } from "../support/figures.ts";
import { P99_MS_MAX, RATE_MIN, SHARES, hasMissed } from "../support/highest-rate.ts";
import { only } from "../support/run-load.ts";
import type { Driver, Suite } from "../support/driver.ts";

const SMALL = { keyBytes: 12, valueBytes: 100, inFlight: 63 } as const;
const REFERENCE = { keyBytes: 64, valueBytes: 1000, inFlight: 255 } as const;
const BURST = 1000;
/** Each attempt at the reference workload has this share of the rate of the one before. */
const RATE_STEP = 0.8;
/** The default memtable would hold all writes of an attempt, which then had no flush and no compaction. */
const FLUSHING_FLAGS = ["--memtable-bytes", "8MiB"];
const NAMES = Object.keys(SYSTEMS);
const prng = new Prng("bench/reference");

interface Figure {
  readonly rate: number;
  readonly cpuUs: number;
}

async function measured(
  system: System,
  shape: LoadShape,
): Promise<Figure & { readonly tally: Tally }> {
  const before = system.cpuSeconds();
  const tally = await system.run(shape);
  if (tally.failed > 0) console.log(`PROBLEMS${tally.problemText()}`);
  return {
    tally,
    rate: tally.rate,
    cpuUs: (1e6 * (system.cpuSeconds() - before)) / tally.succeeded,
  };
}

/** Measures each system in each round, and returns one row for each system. */
async function rowsOf(
  driver: Driver,
  what: string,
  goal: number,
  measure: (name: string) => Promise<Figure>,
): Promise<object[]> {
  const figures = await driver.inRounds(NAMES, measure);
  return [...figures].map(([system, rounds]) => {
    const ratios = rounds.map(({ rate }, round) => figures.get("hutch")![round]!.rate / rate);
    return {
      ...{ what, system },
      "a second": rangeText(
        rounds.map(({ rate }) => rate),
        perSecond,
      ),
      "servers' CPU, µs": rangeText(
        rounds.map(({ cpuUs }) => cpuUs),
        (us) => us.toFixed(0),
      ),
      "hutch against it": system === "hutch" ? "" : rangeText(ratios, asRatio),
      goal: system === "etcd" ? `${goal}x${median(ratios) >= goal ? "" : " MISSED"}` : "",
    };
  });
}

async function start(driver: Driver): Promise<void> {
  const rows = await rowsOf(driver, `PUT, first ${driver.number("first")} s`, 1.1, async (name) => {
    const system = await SYSTEMS[name]!();
    const workload = only("write", uniform(prng, driver.count("keys")));
    return measured(system, { ...SMALL, workload, seconds: driver.number("first") }).finally(() =>
      system.stop(),
    );
  });
  printTable("a new cluster", rows);
  const refused: number[] = [];
  for (let round = 0; round < driver.roundCount; round++) refused.push(await refusedOfBurst());
  console.log(
    `refused of ${BURST} simultaneous PUTs to a new cluster: ${rangeText(refused, String)}, goal 0`,
  );
}

async function refusedOfBurst(): Promise<number> {
  const cluster = await startHutchCluster(3);
  const { targets } = cluster;
  const protocol = cluster.protocol(SMALL.valueBytes);
  const load = new Load({
    targets,
    protocol,
    workload: eachKeyOnce("write", BURST),
    connections: BURST,
  });
  await load.start();
  await load.finished();
  await load.stop();
  await cluster.stop();
  if (load.tally.failed > 0) console.log(`burst${load.tally.problemText()}`);
  return load.tally.failed;
}

/** Starts all systems with their keys. One is under load at a time. */
async function withSystems(
  driver: Driver,
  sizes: Omit<LoadShape, "workload">,
  hutchFlags: string[],
  work: (systems: ReadonlyMap<string, System>) => Promise<void>,
): Promise<void> {
  const systems = new Map<string, System>();
  for (const name of NAMES) {
    const system = await SYSTEMS[name]!(hutchFlags);
    systems.set(name, system);
    await system.run({
      ...sizes,
      inFlight: SMALL.inFlight,
      workload: eachKeyOnce("write", driver.count("keys")),
    });
  }
  await work(systems);
  for (const system of systems.values()) await system.stop();
}

function warm(driver: Driver): Promise<void> {
  return withSystems(driver, SMALL, [], async (systems) => {
    const rows: object[] = [];
    for (const [what, kind, goal] of [
      ["PUT", "write", 1.4],
      ["GET", "read", 3.2],
    ] as const) {
      const run = (name: string, seconds: number): Promise<Figure> =>
        measured(systems.get(name)!, {
          ...SMALL,
          workload: only(kind, uniform(prng, driver.count("keys"))),
          seconds,
        });
      await driver.warmUp(NAMES, run);
      rows.push(...(await rowsOf(driver, what, goal, (name) => run(name, driver.seconds))));
    }
    driver.print(`warm, ${SMALL.inFlight} requests in flight`, rows);
  });
}

function reference(driver: Driver): Promise<void> {
  return withSystems(driver, REFERENCE, FLUSHING_FLAGS, async (systems) => {
    const rows = await rowsOf(driver, "reference", 2, (name) =>
      highestRate(driver, name, systems.get(name)!),
    );
    printTable(
      `the highest rate with a p99 below ${P99_MS_MAX} ms for ${driver.number("hold")} s`,
      rows,
    );
  });
}

/** Steps down from the closed loop's rate. */
async function highestRate(driver: Driver, name: string, system: System): Promise<Figure> {
  const workload = mixed(
    prng,
    SHARES,
    uniform(prng, driver.count("keys")),
    new KeySpace(driver.count("keys")),
  );
  const shape = { ...REFERENCE, workload };
  const closed = await system.run({ ...shape, inFlight: SMALL.inFlight, seconds: driver.seconds });
  const seconds = driver.number("hold");
  for (let rate = closed.rate * RATE_STEP; rate >= RATE_MIN; rate *= RATE_STEP) {
    const isDecided = (tally: Tally): boolean => hasMissed(tally, rate * seconds);
    const attempt = await measured(system, { ...shape, ratePerSecond: rate, seconds, isDecided });
    const { latencies, failed, startedMs, endedMs } = attempt.tally;
    const [readMs, writeMs] = [latencies.read.quantileMs(0.99), latencies.write.quantileMs(0.99)];
    console.log(
      `${name} at ${perSecond(rate)}/s for ${Math.round((endedMs - startedMs) / 1000)} s: ` +
        `p99 ${inMs(readMs)} ms for reads, ${inMs(writeMs)} ms for writes`,
    );
    if (Math.max(readMs, writeMs) < P99_MS_MAX && failed === 0) return attempt;
  }
  return { rate: 0, cpuUs: 0 };
}

const ROWS = { start, warm, reference };

export const suite: Suite = {
  rows: Object.keys(ROWS),
  defaults: { warmup: 10, first: 10, hold: 30, keys: 20_000 },
  quick: { first: 1, hold: 1, keys: 1000 },
  async measure(driver) {
    console.log(`systems: ${NAMES.join(", ")} (Debian has etcd-server and nats-server)`);
    for (const [name, row] of Object.entries(ROWS)) if (driver.wants(name)) await row(driver);
  },
};
