/**
 * The default executable beside the one that is compiled ahead of time: bun run bench builds
 *
 * All rows have the reference workload, on uniform keys in SSTables that are in the page cache.
 *
 *   start   three new processes with 10 MB each: their CPU time until ready, and their first 4 s at 500 a second
 *   rate    one warm node with 1 GB, in a closed loop
 *   tail    its p99 at 4,000 a second, for `--hold` seconds without a break
 *   held    the highest rate at which the first build's node keeps its p99 below 10 ms for as long,
 *           and that of a bare Hono handler with a synced log
 *
 *   --builds jit,aot    the contestants: these two are built from this checkout, and any other is an executable's path
 *   --keep DIRECTORY    keeps the built stores there, and reuses them
 *   --write             records `held` for the manual, as a smoke run if --scale, --hold or --warmup differ
 */
import { resolve } from "node:path";
import type { Tally } from "../../src/load/tally.ts";
import { BuiltStore } from "../depth/built-store.ts";
import { type LoadedServer, startBareHandler } from "../headline/bare-handler.ts";
import { record, watchRun } from "../headline/record.ts";
import { anonymousMib } from "../soak/gauges.ts";
import { HutchNodes } from "../soak/hutch-nodes.ts";
import { keptTables } from "../soak/kept-data.ts";
import { LockedFiles } from "../soak/page-cache.ts";
import { readOptions } from "../soak/plan.ts";
import { CHECKOUT } from "../support/clusters.ts";
import type { Driver, Suite } from "../support/driver.ts";
import { executableOf, isBuildName } from "../support/executables.ts";
import { inMs, median, perSecond, printTable, rangeText } from "../support/figures.ts";
import { type Search, highestRate } from "../support/highest-rate.ts";
import { refuse } from "../support/options.ts";
import { type Throughput, runLoad, throughputOf } from "../support/run-load.ts";

const START = { gigabytes: 0.01, rate: 500, seconds: 4, roundsMax: 3 } as const;
const WARM_GIGABYTES = 1;
const TAIL_RATE = 4000;
/** For a closed loop of 9,000 a second, the last step is 7 %. */
const SEARCH: Search = { rateMin: 1000, attemptCount: 5 };
/** Before each attempt, for its new connections. */
const LEAD_SECONDS = 1;
const BARE = "a bare Hono handler";
const FLUSHES = "hutch_store_flushes_total";
/** The options that the manual's figure depends on. */
const METHOD = { scale: 1, hold: 60, warmup: 15 } as const;

export const suite: Suite = {
  rows: ["start", "rate", "tail", "held"],
  defaults: { builds: "jit,aot", keep: "", write: false, ...METHOD },
  quick: { scale: 0.01, hold: 1 },
  measure,
};

interface Build {
  readonly name: string;
  readonly executable: string;
}

async function measure(driver: Driver): Promise<void> {
  const names = driver.text("builds").split(",");
  for (const name of names)
    if (!isBuildName(name) && Bun.which(resolve(name)) === null)
      refuse(`Cannot use the build "${name}": want jit, aot or the path of an executable`);
  if (new Set(names).size < names.length) refuse("Cannot use --builds: it names a build twice");
  if (driver.flag("write") && !(names[0] === "jit" && driver.wants("held")))
    refuse("Cannot use --write: the manual needs the row held, with jit as the first build");
  const origin = await watchRun(
    Object.entries(METHOD).some(([name, value]) => driver.number(name) !== value),
  );
  const builds: Build[] = [];
  for (const name of names)
    builds.push({ name, executable: isBuildName(name) ? await executableOf(name) : resolve(name) });
  const comparison = new Comparison(driver, builds);
  if (driver.wants("start")) await comparison.newNodes();
  if (driver.rows.some((row) => row !== "start")) await comparison.warmNodes();
  printTable(`the builds, with ${origin().stolenPercent} % steal time`, comparison.table);
  if (driver.flag("write")) await record("one-node.json", { ...origin(), ...comparison.held });
}

const p99MsOf = (tally: Tally, kind: "read" | "write"): number =>
  tally.latencies[kind].quantileMs(0.99);

class Comparison {
  readonly table: object[] = [];
  held = { rate: 0, bareRate: 0 };
  readonly #driver: Driver;
  readonly #builds: readonly Build[];

  constructor(driver: Driver, builds: readonly Build[]) {
    this.#driver = driver;
    this.#builds = builds;
  }

  async newNodes(): Promise<void> {
    const { plan } = readOptions(["--workload", "cluster"]);
    using store = await this.#store(START.gigabytes);
    const start = async ({ name, executable }: Build) => {
      await using nodes = await HutchNodes.start(plan, store, { executable });
      const cpuMs = 1000 * nodes.processes.cpuSeconds();
      const stretch = { seconds: START.seconds, warmupSeconds: 0 };
      const tally = await runLoad(nodes.referenceLoad(START.rate), stretch);
      const mib = anonymousMib(nodes);
      // A graceful shutdown takes seconds.
      await Promise.all(nodes.directories.map((_, index) => nodes.processes.kill(index)));
      return { cpuMs, mib, tally: this.#driver.checked(`the start of ${name}`, tally) };
    };
    const roundCount = Math.min(START.roundsMax, this.#driver.roundCount);
    const sides = [...(await this.#driver.inRounds(this.#builds, start, roundCount)).values()];
    this.#add("three new nodes: CPU ms until they are ready", sides, ({ cpuMs }) => cpuMs);
    this.#addP99s(`in their first ${START.seconds} s at ${START.rate}/s`, sides);
    this.#add("anonymous MiB of a node then", sides, ({ mib }) => mib);
  }

  async warmNodes(): Promise<void> {
    const driver = this.#driver;
    const { plan } = readOptions(["--workload", "single"]);
    await using stack = new AsyncDisposableStack();
    const store = stack.use(await this.#store(WARM_GIGABYTES * driver.number("scale")));
    const nodes: HutchNodes[] = [];
    for (const { name, executable } of this.#builds) {
      nodes.push(stack.use(await HutchNodes.start(plan, store, { executable })));
      console.log(`the node of ${name} has the pid ${nodes.at(-1)!.processes.pid(0)}`);
    }
    stack.use(new LockedFiles(nodes.flatMap(({ directories }) => directories)));
    const run = async (node: HutchNodes, seconds: number): Promise<Throughput> => {
      const result = await throughputOf(node.processes, node.referenceLoad("max"), seconds);
      driver.checked(`the closed loop of ${this.#builds[nodes.indexOf(node)]!.name}`, result.tally);
      return result;
    };
    await driver.warmUp(nodes, run);
    console.log("the warm-up is over");
    // The search needs the rate of a closed loop too.
    const roundCount = driver.wants("rate") ? driver.roundCount : 1;
    const sides = [...(await driver.inRounds(nodes, run, roundCount)).values()];
    if (driver.wants("rate")) {
      this.#add("one warm node: requests a second", sides, ({ tally }) => tally.rate);
      this.#add("its CPU µs for a request", sides, ({ cpuUs }) => cpuUs, inMs);
      const sizes = nodes.map((node) => [node]);
      this.#add("its anonymous MiB then", sizes, anonymousMib);
    }
    if (driver.wants("tail")) await this.#tail(nodes);
    if (driver.wants("held"))
      await this.#held(nodes[0]!, median(sides[0]!.map(({ tally }) => tally.rate)), store.keyCount);
  }

  /** The first build comes last, so that it is still warm for the search. */
  async #tail(nodes: readonly HutchNodes[]): Promise<void> {
    const seconds = this.#driver.number("hold");
    // The runtime discards the JIT's code while a node waits for its turn.
    const stretch = { seconds, warmupSeconds: 2 * this.#driver.seconds };
    const sides: { tally: Tally; flushCount: number }[][] = [];
    for (const [index, node] of [...nodes.entries()].toReversed()) {
      const [tally, before] = await Promise.all([
        runLoad(node.referenceLoad(TAIL_RATE), stretch),
        Bun.sleep(1000 * stretch.warmupSeconds).then(() => node.metric(FLUSHES)),
      ]);
      this.#driver.checked(`the tail of ${this.#builds[index]!.name}`, tally);
      sides.unshift([{ tally, flushCount: (await node.metric(FLUSHES)) - before }]);
    }
    this.#addP99s(`for ${seconds} s at ${perSecond(TAIL_RATE)}/s`, sides);
    this.#add("flushes in that time", sides, ({ flushCount }) => flushCount);
  }

  async #search(name: string, server: LoadedServer, closedLoopRate: number): Promise<number> {
    const seconds = this.#driver.number("hold");
    const held = await highestRate(
      name,
      closedLoopRate,
      seconds,
      (rate, isDecided) =>
        runLoad(server.referenceLoad(rate), { seconds, warmupSeconds: LEAD_SECONDS, isDecided }),
      SEARCH,
    );
    return Math.round(held?.rate ?? 0);
  }

  async #held(node: HutchNodes, closedLoopRate: number, keyCount: number): Promise<void> {
    const driver = this.#driver;
    const rate = await this.#search(this.#builds[0]!.name, node, closedLoopRate);
    // A compaction of the node must not delay the handler.
    await node.processes.kill(0);
    await using bare = await startBareHandler(keyCount);
    const stretch = { seconds: driver.seconds, warmupSeconds: driver.number("warmup") };
    const closedLoop = driver.checked(BARE, await runLoad(bare.referenceLoad("max"), stretch));
    const bareRate = await this.#search(BARE, bare, closedLoop.rate);
    this.held = { rate, bareRate };
    this.#add(
      `highest rate with a p99 below 10 ms for ${driver.number("hold")} s`,
      [[rate]],
      Number,
    );
    this.#add(`the same of ${BARE}`, [[bareRate]], Number);
  }

  async #store(gigabytes: number): Promise<BuiltStore> {
    const tables = await keptTables(this.#driver.text("keep"), CHECKOUT, gigabytes);
    return BuiltStore.open(CHECKOUT, tables);
  }

  #addP99s(when: string, sides: readonly (readonly { tally: Tally }[])[]): void {
    this.#add(`p99 ms of GETs ${when}`, sides, ({ tally }) => p99MsOf(tally, "read"), inMs);
    this.#add(`p99 ms of PUTs ${when}`, sides, ({ tally }) => p99MsOf(tally, "write"), inMs);
  }

  /** @param sides the rounds of each build */
  #add<Round>(
    what: string,
    sides: readonly (readonly Round[])[],
    figureOf: (round: Round) => number,
    text: (figure: number) => string = perSecond,
  ): void {
    const cells = sides.map((rounds) =>
      rounds.length > 1 ? rangeText(rounds.map(figureOf), text) : text(figureOf(rounds[0]!)),
    );
    console.log(`${what}: ${cells.join(" beside ")}`);
    const columns = cells.map((cell, index) => [this.#builds[index]!.name, cell]);
    this.table.push({ what, ...Object.fromEntries(columns) });
  }
}
