/** The text output of `hutch bench`: the live line, the histogram and the final tables. */

import type { LatencyHistogram } from "../../load/latency-histogram.ts";
import {
  type BenchReport,
  differences,
  type LatencyReport,
  type Ratio,
  ratiosOf,
} from "./bench-report.ts";
import { bar, type Cell, type Column, countText, tableLines } from "../console/table.ts";
import { styled } from "../console/terminal.ts";

const BAR_PLACES = 30;
/** Above this share of a core, the client may be the bottleneck. */
const CLIENT_BUSY = 0.9;
/** Fewer overdue operations than this had only just become due when the clock stopped. */
const OVERDUE_MIN = 10;
/** The histogram overestimates by up to 1/64, and a latency of 1 ms belongs in the bar of 1 ms. */
const EDGE_SLACK = 1 + 1 / 64;
/** The upper edges of the bars in ms, far enough apart to be distinguished. */
const STEPS = [1, 2, 5] as const;

export function msText(ms: number): string {
  return ms.toFixed(ms < 10 ? 2 : ms < 1000 ? 1 : 0);
}

/** `12,345 ops/s   p50 0.40   p99 1.92   p99.9 4.10 ms`. */
export function liveLine(rate: number, latency: LatencyHistogram, failed: number): string {
  const [p50, p99, p999] = [0.5, 0.99, 0.999].map((q) => msText(latency.quantileMs(q)));
  const errors =
    failed === 0 ? "" : styled("red", `   ${countText(failed)} errors`, process.stderr);
  return `${countText(Math.round(rate)).padStart(9)} ops/s   p50 ${p50}   p99 ${p99}   p99.9 ${p999} ms${errors}`;
}

/** A bar for each range of latencies, in steps of 1, 2, 5. */
export function histogramLines(histogram: LatencyHistogram): string[] {
  const counts = new Map<number, number>();
  for (const [ms, count] of histogram.counts()) {
    const step = stepOf(ms);
    counts.set(step, (counts.get(step) ?? 0) + count);
  }
  const steps = [...counts.keys()];
  if (steps.length === 0) return [];
  const most = Math.max(...counts.values());
  const lines: string[] = [];
  for (let step = Math.min(...steps); step <= Math.max(...steps); step++) {
    const count = counts.get(step) ?? 0;
    const share = `${((count / histogram.count) * 100).toFixed(2).padStart(6)} %`;
    lines.push(
      `  ≤ ${edgeText(step).padStart(7)} ms  ${bar(count / most, BAR_PLACES)} ${share}  ${countText(count)}`.trimEnd(),
    );
  }
  return lines;
}

/** Which of the steps ..., 0.1, 0.2, 0.5, 1, 2, 5, 10, ... is the first that is not below `ms`. */
function stepOf(ms: number): number {
  let step = Math.floor(Math.log10(Math.max(ms, 0.001))) * STEPS.length;
  while (edgeOf(step) * EDGE_SLACK < ms) step++;
  return step;
}

function edgeOf(step: number): number {
  const power = Math.floor(step / STEPS.length);
  return STEPS[step - power * STEPS.length]! * 10 ** power;
}

function edgeText(step: number): string {
  return String(Number(edgeOf(step).toPrecision(1)));
}

type NamedLatency = readonly [operation: string, latency: LatencyReport];

export function reportLines(report: BenchReport, width: number): string[] {
  const perSecond = (count: number): number => Math.round(count / Math.max(report.seconds, 0.001));
  const columns: readonly Column<NamedLatency>[] = [
    { title: "operation", cell: ([name]) => name },
    { title: "count", align: "right", cell: ([, { count }]) => count },
    { title: "ops/s", align: "right", cell: ([, { count }]) => perSecond(count) },
    { title: "p50 ms", align: "right", cell: ([, { p50Ms }]) => msText(p50Ms) },
    { title: "p90 ms", align: "right", dropRank: 1, cell: ([, { p90Ms }]) => msText(p90Ms) },
    { title: "p99 ms", align: "right", cell: ([, { p99Ms }]) => msText(p99Ms) },
    { title: "p99.9 ms", align: "right", cell: ([, { p999Ms }]) => msText(p999Ms) },
    { title: "max ms", align: "right", cell: ([, { maxMs }]) => msText(maxMs) },
  ];
  return [
    ...tableLines(columns, Object.entries(report.latencies), width),
    "",
    ...problemLines(report, width),
    ...doubts(report),
  ];
}

function problemLines({ problems, failed, succeeded }: BenchReport, width: number): string[] {
  if (failed === 0) return [styled("green", "no errors")];
  const share = (count: number): string => `${((count * 100) / (failed + succeeded)).toFixed(2)} %`;
  const columns: readonly Column<readonly [name: string, count: number]>[] = [
    { title: "error", widthMin: 12, cell: ([name]) => ({ text: name, style: "red" }) },
    { title: "count", align: "right", cell: ([, count]) => count },
    { title: "of all", align: "right", cell: ([, count]) => share(count) },
  ];
  const rows = Object.entries(problems).sort(([, a], [, b]) => b - a);
  return tableLines(columns, rows, width);
}

/** Lists the reasons why the figures may not reflect the cluster's performance. */
function doubts({ clientCore, overdue, plan, rate }: BenchReport): string[] {
  const lines: string[] = [];
  if (clientCore >= CLIENT_BUSY)
    lines.push(
      "the client may be the limit: a process of the load took " +
        `${Math.round(clientCore * 100)} % of a core; try --processes ${plan.processes * 2}`,
    );
  if (overdue > Math.max(OVERDUE_MIN, (plan.rate ?? 0) / 100))
    lines.push(
      `the rate of ${countText(plan.rate ?? 0)}/s was not reached: ` +
        `${countText(Math.round(rate))}/s were completed, and ${countText(overdue)} operations ` +
        "were due at the end and had not been sent; the latencies do not include them",
    );
  return lines.map((line) => styled("yellow", line));
}

const RATIO_COLUMNS: readonly Column<Ratio>[] = [
  { title: "compared", cell: ({ what }) => what },
  { title: "then", align: "right", cell: (ratio) => figureText(ratio, ratio.then) },
  { title: "now", align: "right", cell: (ratio) => figureText(ratio, ratio.now) },
  { title: "now/then", align: "right", cell: ratioCell },
];

function figureText({ what }: Ratio, figure: number): string {
  return what === "operations/s" ? countText(Math.round(figure)) : msText(figure);
}

function ratioCell({ then, now, isBetter }: Ratio): Cell {
  const value = then === 0 ? 1 : now / then;
  const text = `${value.toFixed(2)}x`;
  return text === "1.00x" ? text : { text, style: isBetter(value) ? "green" : "red" };
}

export function compareLines(then: BenchReport, now: BenchReport, width: number): string[] {
  const warnings = differences(then, now).map((text) =>
    styled("yellow", `not the same load: ${text}`),
  );
  return ["", ...tableLines(RATIO_COLUMNS, ratiosOf(then, now), width), ...warnings];
}
