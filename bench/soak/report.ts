/** What the soak bench prints: a row for each interval, a summary for each run, and the comparison of all runs. */
import { asRatio, inMs, median, perSecond, printTable, rangeText } from "../support/figures.ts";
import type { Plan, Rate } from "./plan.ts";
import {
  type Latencies,
  P99_MS_MAX,
  type Results,
  type Row,
  type Run,
  holdsP99,
  measuredRows,
  trendsOf,
} from "./results.ts";

type Column = readonly [title: string, width: number, text: (row: Row) => string];
type Figure = readonly [
  title: string,
  of: (run: Run) => number | undefined,
  text: (figure: number) => string,
];

const latencyColumns = (kind: "reads" | "writes"): Column[] => [
  [`${kind} p50`, 11, (row) => inMs(row[kind].p50)],
  ["p99", 7, (row) => inMs(row[kind].p99)],
  ["p99.9", 7, (row) => inMs(row[kind].p999)],
  ["longest", 7, (row) => inMs(row[kind].longest)],
];

const COLUMNS: readonly Column[] = [
  ["time", 7, ({ endSecond, isWarmup }) => clockText(endSecond) + (isWarmup ? "w" : " ")],
  ["rate", 6, ({ served }) => perSecond(served)],
  ...latencyColumns("reads"),
  ...latencyColumns("writes"),
  ["failed", 6, ({ failedCount }) => `${failedCount}`],
  ["MiB", 5, ({ memoryMib }) => `${memoryMib.at(-1)}`],
  ["peak", 5, ({ memoryMib }) => `${Math.max(...memoryMib)}`],
  ["fds", 5, ({ descriptors }) => `${descriptors}`],
  ["disk MiB", 8, ({ diskMib }) => `${diskMib}`],
  ["level 0", 7, ({ backlog }) => `${backlog ?? "-"}`],
  ["cores", 5, ({ serverCores }) => serverCores.toFixed(2)],
  ["generator", 9, ({ generatorCores }) => generatorCores.toFixed(2)],
];

const latencyFigures = (kind: "reads" | "writes"): Figure[] => [
  [`${kind}, p50`, (run) => run[kind].p50, inMs],
  [`${kind}, p99`, (run) => run[kind].p99, inMs],
  [`${kind}, p99.9`, (run) => run[kind].p999, inMs],
  [`${kind}, longest`, (run) => run[kind].longest, inMs],
];

const FIGURES: readonly Figure[] = [
  ["requests a second", ({ served }) => served, perSecond],
  ...latencyFigures("reads"),
  ...latencyFigures("writes"),
  ["memory at the end, MiB", ({ rows }) => rows.at(-1)!.memoryMib.at(-1), String],
  [
    "memory at its peak, MiB",
    ({ rows }) => Math.max(...rows.map((row) => Math.max(...row.memoryMib))),
    String,
  ],
  ["servers' CPU for a request, µs", cpuMicrosecondsOf, perSecond],
  ["longest pause for a collection", ({ collections }) => collections?.longestMs, inMs],
];

export function settingText(plan: Plan): string {
  const { workload, nodeCount, gigabytes, rowSeconds, nodeFlags, mappedTerabytes } = plan;
  return [
    `Workload ${workload}: ${nodeCount} x ${gigabytes} GB of compressed tables`,
    mappedTerabytes > 0 ? `, ${mappedTerabytes} TB mapped` : "",
    `, ${nodeFlags.length === 0 ? "default settings" : nodeFlags.join(" ")}.\n`,
    `A run has a warm-up (w) of ${clockText(plan.warmupRowCount * rowSeconds)} and is measured for `,
    `${clockText(plan.measuredRowCount * rowSeconds)}. Its files are read into the page cache first.\n`,
    "Latencies are in ms. Anonymous memory (MiB), descriptors, disk and level 0 are those of the largest node.",
  ].join("");
}

export function printHeading(name: string, rate: Rate): void {
  console.log(`\n${name}, ${rateText(rate)}`);
  console.log(COLUMNS.map(([title, width]) => title.padStart(width)).join(" "));
}

export function printRow(row: Row): void {
  console.log(COLUMNS.map(([, width, text]) => text(row).padStart(width)).join(" "));
}

export function printRun(run: Run): void {
  const { collections, readBack } = run;
  const lines = [`reads: ${latenciesText(run.reads)}`, `writes: ${latenciesText(run.writes)}`];
  for (const [name, count] of Object.entries(run.problems))
    lines.push(`FAILED requests: ${count} x ${name}`);
  for (const [name, { first, last, isGrowing }] of trendsOf(run))
    lines.push(
      `${name}: ${isGrowing ? "GROWS" : "level"}, ${first} in the first third and ${last} in the last`,
    );
  if (measuredRows(run).length < 3)
    lines.push("descriptors, disk and backlog: not judged in fewer than three rows");
  lines.push(`page cache: the servers read ${run.diskReadMib} MiB from the disk`);
  if (collections !== undefined) {
    const { pauseCount, totalMs, longestMs, longestFullMs } = collections;
    const full =
      longestFullMs === 0 ? "no full collection" : `${inMs(longestFullMs)} in a full collection`;
    lines.push(
      `collections: ${pauseCount} pauses of ${inMs(totalMs)} in all, the longest ${inMs(longestMs)}, ${full}`,
    );
  }
  if (readBack !== undefined) {
    const outcome =
      readBack.losses.join("; ") || "nothing was lost, and the watchers missed nothing";
    lines.push(
      `read back: ${readBack.acknowledgedCount} acknowledged writes to ${readBack.keyCount} keys: ${outcome}`,
    );
  }
  console.log(`After the warm-up\n  ${lines.join("\n  ")}`);
}

/** A ratio is the median of the ratios within the pairs. */
export function printComparison({ plan, runs }: Results): void {
  for (const [rate, atRate] of Map.groupBy(runs, (run) => run.rate)) {
    const contestants = [...Map.groupBy(atRate, ({ name }) => name).values()];
    const rows = FIGURES.filter(([, of]) => of(atRate[0]!) !== undefined).map((figure) =>
      comparisonRow(figure, contestants),
    );
    const levels = contestants.map((own) => [own[0]!.name, levelMemoryText(own)]);
    const blank = Object.fromEntries(Object.keys(rows[0]!).map((column) => [column, ""]));
    rows.push({ figure: "runs with level memory", ...Object.fromEntries(levels) });
    printTable(
      `${plan.workload}, ${rateText(rate)}`,
      rows.map((row) => ({ ...blank, ...row })),
    );
  }
  if (plan.rates.length > 1) printHeldRates(runs);
}

/** The first contestant is this checkout. */
function comparisonRow(
  [title, of, text]: Figure,
  contestants: readonly Run[][],
): Record<string, string> {
  const row: Record<string, string> = { figure: title };
  const own = contestants[0]!.flatMap((run) => of(run) ?? []);
  for (const [index, runs] of contestants.entries()) {
    const figures = runs.flatMap((run) => of(run) ?? []);
    if (figures.length === 0) continue;
    row[runs[0]!.name] = cellOf(figures, text);
    const ratios = figures.slice(0, own.length).map((figure, pair) => own[pair]! / figure);
    if (index > 0) row[`ratio to ${runs[0]!.name}`] = cellOf(ratios, asRatio);
  }
  return row;
}

/** A rate counts if most of its runs held it. */
function printHeldRates(runs: readonly Run[]): void {
  console.log(`The rates at which both p99 stayed below ${P99_MS_MAX} ms:`);
  const openLoops = runs.filter(({ rate }) => rate !== "max");
  for (const [name, own] of Map.groupBy(openLoops, (run) => run.name)) {
    const held = [...Map.groupBy(own, ({ rate }) => Number(rate))]
      .filter(([, atRate]) => 2 * atRate.filter(holdsP99).length > atRate.length)
      .map(([rate]) => perSecond(rate));
    console.log(`  ${name}: ${held.join("; ") || "none"}`);
  }
}

/** Runs that were too short for a trend are not counted. */
function levelMemoryText(runs: readonly Run[]): string {
  const trends = runs.flatMap(trendsOf).filter(([name]) => name === "memory");
  return `${trends.filter(([, { isGrowing }]) => !isGrowing).length} of ${trends.length}`;
}

function cpuMicrosecondsOf(run: Run): number {
  const rows = measuredRows(run);
  return (
    (1e6 * rows.reduce((sum, { serverCores }) => sum + serverCores, 0)) / rows.length / run.served
  );
}

function cellOf(figures: readonly number[], text: (figure: number) => string): string {
  return figures.length === 1 ? text(median(figures)) : rangeText(figures, text);
}

function latenciesText({ p50, p99, p999, longest }: Latencies): string {
  return `p50 ${inMs(p50)}, p99 ${inMs(p99)}, p99.9 ${inMs(p999)}, longest ${inMs(longest)}`;
}

export function rateText(rate: Rate): string {
  return rate === "max" ? "closed loop" : `${perSecond(rate)} requests a second`;
}

function clockText(seconds: number): string {
  return `${Math.floor(seconds / 60)}:${`${seconds % 60}`.padStart(2, "0")}`;
}
