/**
 * One run of one contestant. The load begins once and ends once: an idle Bun process collects its garbage, so any pause
 * would hide the growth of its memory. The rows only exchange the tally into which the load counts.
 */
import { readFileSync, statSync } from "node:fs";
import type { LatencyHistogram } from "../../src/load/latency-histogram.ts";
import { Outcomes, Tally } from "../../src/load/tally.ts";
import { anonymousMib, diskReadMib, holdingsOf } from "./gauges.ts";
import { pausesIn } from "./gc-log.ts";
import { LockedFiles } from "./page-cache.ts";
import type { Plan, Rate } from "./plan.ts";
import { printHeading, printRow } from "./report.ts";
import {
  type Collections,
  type Latencies,
  P99_MS_MAX,
  type Row,
  type Run,
  type Service,
} from "./results.ts";
import type { Contestant, Servers, SoakLoad } from "./servers.ts";

export async function measureRun(contestant: Contestant, plan: Plan, rate: Rate): Promise<Run> {
  const { name, role } = contestant;
  await using servers = await contestant.start();
  using _locked = new LockedFiles(servers.directories);
  printHeading(name, rate);
  const recorder = new Recorder(servers, plan, rate);
  await recorder.start();
  for (let row = 0; row < plan.warmupRowCount; row++) await recorder.recordRow(true);
  const logs = servers.directories.map((_, index) => servers.processes.logFile(index));
  const logOffsets = logs.map((log) => statSync(log).size);
  const readBefore = diskReadMib(servers);
  for (let row = 0; row < plan.measuredRowCount && !recorder.hasMissed; row++)
    await recorder.recordRow(false);
  const logEnds = logs.map((log) => statSync(log).size);
  const readMib = Math.round(diskReadMib(servers) - readBefore);
  const recorded = await recorder.stop();
  const hasLog = plan.logsCollections && role !== "peer";
  const collections = hasLog ? collectionsIn(logs, logOffsets, logEnds) : undefined;
  return { name, role, rate, ...recorded, diskReadMib: readMib, collections };
}

class Recorder {
  readonly #servers: Servers;
  readonly #plan: Plan;
  readonly #rate: Rate;
  readonly #load: SoakLoad;
  /** A row is complete when the files are counted, and the next one does not wait for that. */
  readonly #rows: Promise<Row>[] = [];
  /** Has the latencies after the warm-up, and all problems. */
  readonly #pooled = new Outcomes();
  #measuredMs = 0;
  #startMs = 0;
  #second = 0;
  #cpuSeconds = 0;

  constructor(servers: Servers, plan: Plan, rate: Rate) {
    this.#servers = servers;
    this.#plan = plan;
    this.#rate = rate;
    this.#load = servers.load(rate);
  }

  /** In a list of rates, a run ends once more requests were slow than the p99 of the whole run allows. */
  get hasMissed(): boolean {
    const { rates, measuredRowCount, rowSeconds } = this.#plan;
    if (rates.length === 1 || this.#rate === "max") return false;
    const { read, write } = this.#pooled.latencies;
    const plannedCount = this.#rate * measuredRowCount * rowSeconds;
    return [read, write].some((histogram) => {
      const share = histogram.count / (read.count + write.count);
      let slowCount = 0;
      for (const [ms, count] of histogram.counts()) if (ms >= P99_MS_MAX) slowCount += count;
      return slowCount > 0.01 * share * plannedCount;
    });
  }

  async start(): Promise<void> {
    // The garbage of the preparation must not pause the generator later.
    Bun.gc(true);
    await this.#load.start();
    this.#startMs = performance.now();
    this.#cpuSeconds = this.#servers.processes.cpuSeconds();
  }

  async recordRow(isWarmup: boolean): Promise<void> {
    const { processes } = this.#servers;
    const memoryMib: number[] = [];
    while (memoryMib.length < this.#plan.rowSeconds) {
      await Bun.sleep(Math.max(0, this.#startMs + 1000 * ++this.#second - performance.now()));
      processes.expectRunning("go on measuring");
      memoryMib.push(anonymousMib(this.#servers));
    }
    const tally = this.#load.tally.end();
    this.#load.tally = new Tally();
    const ms = tally.endedMs - tally.startedMs;
    const cpuBefore = this.#cpuSeconds;
    this.#cpuSeconds = processes.cpuSeconds();
    this.#poolProblems(tally);
    if (!isWarmup) this.#poolLatencies(tally, ms);
    const figures = {
      ...{ endSecond: this.#second, isWarmup, memoryMib, failedCount: tally.failed },
      ...serviceOf(tally, ms),
      serverCores: (1000 * (this.#cpuSeconds - cpuBefore)) / ms,
      generatorCores: tally.generatorCores,
    };
    this.#rows.push(this.#completed(figures));
  }

  async stop(): Promise<Pick<Run, keyof Service | "rows" | "problems" | "readBack">> {
    const rows = await Promise.all(this.#rows);
    await this.#load.stop();
    this.#poolProblems(this.#load.tally);
    return {
      ...serviceOf(this.#pooled, this.#measuredMs),
      rows,
      problems: Object.fromEntries(this.#pooled.problems),
      readBack: await this.#load.readBack?.(),
    };
  }

  async #completed(figures: Omit<Row, "descriptors" | "diskMib" | "backlog">): Promise<Row> {
    const row = { ...figures, ...(await holdingsOf(this.#servers)) };
    printRow(row);
    return row;
  }

  #poolProblems({ problems }: Tally): void {
    for (const [name, count] of problems) this.#pooled.problem(name, count);
  }

  #poolLatencies({ latencies }: Tally, ms: number): void {
    this.#pooled.latencies.read.add(latencies.read);
    this.#pooled.latencies.write.add(latencies.write);
    this.#measuredMs += ms;
  }
}

function serviceOf({ succeeded, latencies }: Outcomes, ms: number): Service {
  return {
    served: (1000 * succeeded) / ms,
    reads: latenciesOf(latencies.read),
    writes: latenciesOf(latencies.write),
  };
}

function latenciesOf(histogram: LatencyHistogram): Latencies {
  return {
    p50: histogram.quantileMs(0.5),
    p99: histogram.quantileMs(0.99),
    p999: histogram.quantileMs(0.999),
    longest: histogram.maxMs,
  };
}

/** Of all nodes together, between two offsets in each log. */
function collectionsIn(
  logs: readonly string[],
  starts: readonly number[],
  ends: readonly number[],
): Collections {
  const pauses = logs.flatMap((log, index) =>
    pausesIn(readFileSync(log, "latin1").slice(0, ends[index]), starts[index]!),
  );
  const longestOf = (some: typeof pauses): number =>
    some.reduce((most, { ms }) => Math.max(most, ms), 0);
  return {
    pauseCount: pauses.length,
    totalMs: pauses.reduce((sum, { ms }) => sum + ms, 0),
    longestMs: longestOf(pauses),
    longestFullMs: longestOf(pauses.filter(({ isFull }) => isFull)),
  };
}
