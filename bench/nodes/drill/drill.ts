/**
 * The drill of real nodes: bun run bench nodes --only real [--sizes 6,24] [--build jit|aot] [--steps STEP,...]
 *
 *   --program FILE       an executable that is already built, instead of `--build`
 *   --rate 50            calls a second (`checked-load.ts`)
 *   --seconds 5          of each round of idling, and of the load after a start or a detection
 *   --rounds 5           of idling
 *   --patience 180       seconds after which a wait fails
 *   --partitions N       instead of ten for each node, and at least the default
 *   --logs DIRECTORY     keeps the logs of the nodes
 *   --profile DIRECTORY  gets the CPU profile of n6 since its last start, also if the drill fails. Its samples
 *                        include waits for a core. `perf record -g -p PID` shows the kernel; the drill prints the id.
 *
 * For each size, all nodes start at once on loopback, in three racks and each as a host of its own. They have the
 * default timings, except that a join passes over a dead member after 10 s instead of five minutes. The chosen steps
 * follow in this order, and all but the first run under load:
 *
 *   idle      nothing happens, and no node is asked anything
 *   die       2 % of the nodes, all in rack 1, get SIGKILL. They stay down until `restart`.
 *   rack      rack 2 gets SIGKILL, and returns. After `die`, some keys meanwhile have one replica.
 *   join      one more node joins
 *   pause     all nodes get SIGSTOP for 3 s
 *   restart   all nodes get SIGKILL, and start at once
 *
 * `--steps none` only starts the nodes. At the end, every acknowledged write is read back.
 *
 * - All serve when each running node has been ready, with all others up and a layout of all nodes, and none syncs.
 *   At most four polls are in flight, and a round of them ends at the first node that is not there yet.
 * - A death is detected when every running node has logged it. Pauses and false verdicts also come from the logs
 *   (`node-logs.ts`).
 * - CPU time and memory are means over the nodes, from `/proc`. The CPU time of the start is that until all serve.
 *
 * The drill fails for a lost write, for a false verdict, and for a failed call whose key had a majority, unless that
 * call began before a death was detected or before all served after `pause` or `restart`. It stops, and tries no further
 * size, if a wait fails, a node exits, or less than 4 GiB of memory are free.
 */
import { resolve } from "node:path";
import type { CompactRing } from "../../../src/administration/reports.ts";
import { messageOf } from "../../../src/base/errors.ts";
import { partitionsFor } from "../../../test/harness/scale/measured-cluster.ts";
import { type BuildName, executableOf, isBuildName } from "../../support/executables.ts";
import { asRatio, latencyText, median, printTable } from "../../support/figures.ts";
import { positive, refuse, selected } from "../../support/options.ts";
import { anonymousMibOf, cpuSecondsOfProcess, openFilesOf } from "../../support/process-costs.ts";
import type { RealNode } from "../real-process.ts";
import { Calls, CheckedLoad } from "./checked-load.ts";
import { RackedCluster } from "./racked-cluster.ts";

const STEPS = ["idle", "die", "rack", "join", "pause", "restart"] as const;
const DYING_SHARE = 0.02;
const PAUSE_MS = 3000;
const PARTITIONS_MIN = 256;
const COMPLAINTS_SHOWN = 10;

export const DRILL_OPTIONS = {
  build: { type: "string" },
  program: { type: "string" },
  steps: { type: "string" },
  rate: { type: "string" },
  patience: { type: "string" },
  logs: { type: "string" },
  profile: { type: "string" },
} as const;

interface OwnOptions {
  readonly build: BuildName;
  readonly program: string | undefined;
  readonly steps: readonly (typeof STEPS)[number][];
  readonly rate: number;
  readonly patienceMs: number;
  readonly logs: string | undefined;
  readonly profile: string | undefined;
}

export interface DrillOptions extends OwnOptions {
  readonly sizes: readonly number[];
  readonly partitions: number | undefined;
  readonly rounds: number;
  readonly seconds: number;
}

export function drillOptionsOf(given: {
  readonly [Name in keyof typeof DRILL_OPTIONS]?: string;
}): OwnOptions {
  const { build = "jit", program, steps, rate = "50", patience = "180", logs, profile } = given;
  if (!isBuildName(build)) refuse(`Cannot use --build "${build}": want jit or aot`);
  if (program !== undefined && given.build !== undefined)
    refuse("Cannot use both --build and --program: choose one");
  return {
    build,
    program: program === undefined ? undefined : resolve(program),
    steps: steps === "none" ? [] : selected("steps", steps, STEPS),
    rate: positive("rate", rate),
    patienceMs: 1000 * positive("patience", patience),
    logs,
    profile,
  };
}

/** Returns false if the drill fails at any size. */
export async function runDrills(options: DrillOptions): Promise<boolean> {
  const executable = options.program ?? (await executableOf(options.build));
  const drills: Drill[] = [];
  for (const size of options.sizes) {
    const drill = new Drill(size, executable, options);
    drills.push(drill);
    if (!(await drill.run())) break;
  }
  const cellsOf = ({ figures }: Drill): [string, string][] =>
    [...figures].map(([name, figure]) => {
      const first = drills[0]!.figures;
      const base = figures === first ? 0 : (first.get(name) ?? 0);
      return [name, figure.toFixed(1) + (base > 0 ? ` (${asRatio(figure / base)})` : "")];
    });
  const rows = new Map<string, Record<string, string>>();
  for (const drill of drills)
    for (const [figure, cell] of cellsOf(drill))
      rows.set(figure, { figure, ...rows.get(figure), [`${drill.size} nodes`]: cell });
  printTable("by size, with the ratio to the first", [...rows.values()]);
  for (const { size, faults } of drills)
    console.log(
      `${size} nodes: ${faults.length === 0 ? "passed" : `FAILED: ${faults.join("; ")}`}`,
    );
  return drills.every(({ faults }) => faults.length === 0);
}

interface Phase {
  readonly name: string;
  /** Whether a call may fail although its key has a majority. */
  readonly calls: "may fail" | "must succeed";
  readonly outcomes: Calls;
  /** Unix ms. */
  readonly fromMs: number;
  untilMs: number;
}

class Drill {
  readonly size: number;
  readonly figures = new Map<string, number>();
  readonly faults: string[] = [];
  readonly #options: DrillOptions;
  readonly #cluster: RackedCluster;
  readonly #phases: Phase[] = [];
  #load: CheckedLoad | undefined;

  constructor(size: number, executable: string, options: DrillOptions) {
    const { partitions = Math.max(PARTITIONS_MIN, partitionsFor(size)) } = options;
    this.size = size;
    this.#options = options;
    this.#cluster = new RackedCluster({ ...options, size, partitions, executable });
  }

  /** Returns false if it had to stop. */
  async run(): Promise<boolean> {
    const { steps } = this.#options;
    console.log(`\n${this.size} nodes`);
    try {
      await this.#start();
      if (steps.includes("idle")) await this.#idle();
      if (steps.some((step) => step !== "idle")) await this.#underLoad();
      return true;
    } catch (error) {
      const unread = this.#load === undefined ? "" : ", so its writes were not read back";
      this.faults.push(`stopped in "${this.#phases.at(-1)!.name}"${unread}: ${messageOf(error)}`);
      return false;
    } finally {
      await Promise.all([this.#load?.stop(), this.#cluster.close()]);
      printTable(
        `${this.size} nodes`,
        this.#phases.map((phase) => this.#judge(phase)),
      );
    }
  }

  async #start(): Promise<void> {
    const seconds = await this.#phase("start", "may fail", async () => {
      for (let index = 0; index < this.size; index++) this.#cluster.add();
      await this.#cluster.untilAllServe();
    });
    this.figures.set("until all serve, s", seconds);
    this.figures.set("CPU time of a node to start, ms", 1000 * this.#mean(cpuSecondsOfProcess));
    this.#noteMemory("after the start");
  }

  async #idle(): Promise<void> {
    const { rounds, seconds } = this.#options;
    const rates: number[] = [];
    await this.#phase("idle", "may fail", async () => {
      while (rates.length < rounds) {
        const [fromMs, before] = [performance.now(), this.#mean(cpuSecondsOfProcess)];
        await this.#cluster.watch(1000 * seconds);
        const usedMs = 1000 * (this.#mean(cpuSecondsOfProcess) - before);
        rates.push((1000 * usedMs) / (performance.now() - fromMs));
      }
    });
    console.log(`    CPU ms a second, by round: ${rates.map((ms) => ms.toFixed(1)).join(", ")}`);
    this.figures.set("CPU time of an idle node, ms a second", median(rates));
    this.#noteMemory("when idle");
  }

  async #underLoad(): Promise<void> {
    const { steps, rate, seconds } = this.#options;
    const cluster = this.#cluster;
    const ring = await cluster.nodes[0]!.get<CompactRing>("/v1/cluster/ring?compact=true");
    if (ring === undefined) throw new Error("n1 does not report the ring");
    const load = (this.#load = new CheckedLoad(cluster.running, ring, rate));
    await this.#phase("all are up", "must succeed", () => cluster.watch(1000 * seconds));
    if (steps.includes("die"))
      await this.#die("2 %", cluster.rack(1).slice(-Math.ceil(DYING_SHARE * this.size)), load);
    if (steps.includes("rack")) {
      await this.#die("a rack", cluster.rack(2), load);
      await this.#recover("the rack returns", "must succeed", async () =>
        cluster.restart(cluster.rack(2)),
      );
    }
    if (steps.includes("join"))
      await this.#recover("a node joins", "must succeed", async () => cluster.add());
    if (steps.includes("pause")) await this.#recover("all stop", "may fail", () => this.#pause());
    if (steps.includes("restart"))
      await this.#recover("all are killed and started", "may fail", async () => {
        await cluster.kill(cluster.running);
        cluster.restart(cluster.nodes);
      });
    await this.#phase("all serve", "must succeed", () => cluster.watch(1000 * seconds));
    await load.stop();
    this.#noteMemory("at the end");
    await this.#phase("read back", "must succeed", () => this.#readBack(load));
  }

  async #die(who: string, dying: readonly RealNode[], load: CheckedLoad): Promise<void> {
    const cluster = this.#cluster;
    await this.#phase(`${who}: until detected`, "may fail", async () => {
      load.targets = cluster.running.filter((node) => !dying.includes(node));
      const killedMs = Date.now();
      await cluster.kill(dying);
      const moments = (await cluster.untilDetected(dying)).sort((a, b) => a - b);
      this.figures.set(`${who}: first verdict, s`, (moments[0]! - killedMs) / 1000);
      this.figures.set(`${who}: known to all, s`, (moments.at(-1)! - killedMs) / 1000);
    });
    const holdMs = 1000 * this.#options.seconds;
    await this.#phase(`${who}: after detection`, "must succeed", () => cluster.watch(holdMs));
  }

  async #recover(name: string, calls: Phase["calls"], cause: () => Promise<void>): Promise<void> {
    const seconds = await this.#phase(name, calls, async () => {
      await cause();
      await this.#cluster.untilAllServe();
    });
    this.#load!.targets = this.#cluster.running;
    this.figures.set(`${name}: until all serve, s`, seconds);
  }

  async #pause(): Promise<void> {
    const { running } = this.#cluster;
    for (const node of running) node.signal("SIGSTOP");
    try {
      await this.#cluster.watch(PAUSE_MS);
    } finally {
      for (const node of running) node.signal("SIGCONT");
    }
  }

  async #readBack(load: CheckedLoad): Promise<void> {
    const lost = await load.readBack(() => this.#cluster.look());
    console.log(`    acknowledged writes: ${load.acknowledged.length}, lost: ${lost.length}`);
    for (const complaint of lost.slice(0, COMPLAINTS_SHOWN)) console.log(`    ${complaint}`);
    if (lost.length > 0) this.faults.push(`${lost.length} acknowledged writes are not returned`);
    if (load.acknowledged.length === 0) this.faults.push("no write was acknowledged");
  }

  /** Returns the seconds of `work`. It begins when the calls of the last phase have ended, so that it fails none. */
  async #phase(name: string, calls: Phase["calls"], work: () => Promise<void>): Promise<number> {
    const last = this.#phases.at(-1);
    const phase = { name, calls, outcomes: new Calls(), fromMs: Date.now(), untilMs: Infinity };
    this.#phases.push(phase);
    if (this.#load !== undefined) this.#load.calls = phase.outcomes;
    if (last !== undefined) last.untilMs = phase.fromMs;
    await Promise.all(last?.outcomes.inFlight ?? []);
    const startMs = performance.now();
    try {
      await work();
    } finally {
      phase.untilMs = Date.now();
    }
    const seconds = (performance.now() - startMs) / 1000;
    console.log(`  ${name}: ${seconds.toFixed(1)} s`);
    return seconds;
  }

  /** Notes the faults of a phase, and returns its row. */
  #judge({ name, calls, outcomes, fromMs, untilMs }: Phase): object {
    const { logs } = this.#cluster;
    const { tally, failedWithoutMajority } = outcomes;
    const verdicts = logs.falseVerdictsBetween(fromMs, untilMs);
    if (verdicts > 0) this.faults.push(`${verdicts} false verdicts in "${name}"`);
    if (calls === "must succeed" && tally.failed > 0)
      this.faults.push(`${tally.failed} failed calls in "${name}"`);
    return {
      phase: name,
      s: ((untilMs - fromMs) / 1000).toFixed(1),
      "false verdicts": verdicts,
      pauses: logs.pausesBetween(fromMs, untilMs),
      succeeded: tally.succeeded,
      "p50 / p99 / p99.9 ms": latencyText(tally.latency()),
      "failed without majority": failedWithoutMajority,
      "failed with majority": `${tally.failed}${tally.problemText()}`,
    };
  }

  #noteMemory(when: string): void {
    this.figures.set(`anonymous MiB of a node ${when}`, this.#mean(anonymousMibOf));
    this.figures.set(`its open files ${when}`, this.#mean(openFilesOf));
  }

  #mean(figureOf: (pid: number) => number): number {
    const { running } = this.#cluster;
    return running.reduce((sum, { pid }) => sum + figureOf(pid), 0) / running.length;
  }
}
