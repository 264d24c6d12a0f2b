/**
 * The results of `hutch bench` as `--json` writes and `--compare` reads them, and the ratios
 * between two runs.
 */

import { readFileSync } from "node:fs";
import { HutchError } from "../../base/errors.ts";
import type { LatencyHistogram } from "../../load/latency-histogram.ts";
import { KINDS } from "../../load/workload.ts";
import type { BenchTotals } from "./bench-figures.ts";
import type { BenchPlan } from "./bench-plan.ts";
import { visible } from "../console/terminal.ts";
import { withReason } from "../console/with-reason.ts";
import { VERSION } from "../../base/version.ts";

const COMPARED = ["p50Ms", "p99Ms", "p999Ms"] as const;

export interface LatencyReport {
  readonly count: number;
  readonly p50Ms: number;
  readonly p90Ms: number;
  readonly p99Ms: number;
  readonly p999Ms: number;
  readonly maxMs: number;
}

export interface BenchReport {
  readonly hutch: string;
  /** RFC 3339. */
  readonly at: string;
  readonly urls: readonly string[];
  readonly plan: BenchPlan;
  readonly seconds: number;
  /** Successful operations per second. */
  readonly rate: number;
  readonly succeeded: number;
  readonly failed: number;
  /** By status and code. */
  readonly problems: Readonly<Record<string, number>>;
  /** Operations that were due and never sent, for lack of capacity. */
  readonly overdue: number;
  /** The CPU use of the busiest load process, in cores. */
  readonly clientCore: number;
  /** `all`, and one for each kind of operation that occurred. */
  readonly latencies: Readonly<Record<string, LatencyReport>>;
}

export function benchReport(
  plan: BenchPlan,
  urls: readonly string[],
  totals: BenchTotals,
  at: string,
): BenchReport {
  const kinds = KINDS.filter((kind) => totals.latencies[kind].count > 0);
  return {
    hutch: VERSION,
    at,
    urls,
    plan,
    seconds: totals.seconds,
    rate: totals.rate,
    succeeded: totals.succeeded,
    failed: totals.failed,
    problems: Object.fromEntries(totals.problems),
    overdue: totals.overdue,
    clientCore: totals.busiestCore,
    latencies: {
      all: latencyReport(totals.latency()),
      ...Object.fromEntries(kinds.map((kind) => [kind, latencyReport(totals.latencies[kind])])),
    },
  };
}

function latencyReport(histogram: LatencyHistogram): LatencyReport {
  const [p50Ms, p90Ms, p99Ms, p999Ms] = [0.5, 0.9, 0.99, 0.999].map((q) => histogram.quantileMs(q));
  const { count, maxMs } = histogram;
  return { count, p50Ms: p50Ms!, p90Ms: p90Ms!, p99Ms: p99Ms!, p999Ms: p999Ms!, maxMs };
}

/** @throws HutchError `usage` */
export function readReport(file: string): BenchReport {
  return withReason("usage", `Cannot compare with "${file}"`, () =>
    parseReport(readFileSync(file, "utf8")),
  );
}

/** @throws HutchError `usage`, and `SyntaxError` for invalid JSON */
export function parseReport(text: string): BenchReport {
  const report: unknown = JSON.parse(text);
  if (!isReport(report)) throw new HutchError("usage", "not what `hutch bench --json FILE` writes");
  return report;
}

/** Checks that all compared fields are present. */
function isReport(value: unknown): value is BenchReport {
  if (!isRecord(value)) return false;
  const { rate, urls, plan, latencies } = value;
  if (typeof rate !== "number" || !Array.isArray(urls) || !isRecord(plan)) return false;
  if (!isRecord(latencies) || latencies["all"] === undefined) return false;
  return Object.values(latencies).every(
    (latency) => isRecord(latency) && COMPARED.every((key) => typeof latency[key] === "number"),
  );
}

function isRecord(value: unknown): value is Readonly<Record<string, unknown>> {
  return typeof value === "object" && value !== null;
}

export interface Ratio {
  readonly what: string;
  readonly then: number;
  readonly now: number;
  readonly isBetter: (ratio: number) => boolean;
}

export function ratiosOf(then: BenchReport, now: BenchReport): Ratio[] {
  const lower = (ratio: number): boolean => ratio < 1;
  const ratios: Ratio[] = [
    { what: "operations/s", then: then.rate, now: now.rate, isBetter: (ratio) => ratio > 1 },
  ];
  for (const [name, report] of Object.entries(now.latencies)) {
    const earlier = then.latencies[name];
    if (earlier === undefined) continue;
    for (const key of COMPARED)
      ratios.push({
        what: `${name} ${key === "p999Ms" ? "p99.9" : key.slice(0, 3)} ms`,
        then: earlier[key],
        now: report[key],
        isBetter: lower,
      });
  }
  return ratios;
}

/** Lists the differences between two runs, because ratios between different loads mean little. */
export function differences(then: BenchReport, now: BenchReport): string[] {
  const earlier: Readonly<Record<string, unknown>> = { ...then.plan, nodes: then.urls.length };
  return Object.entries({ ...now.plan, nodes: now.urls.length })
    .filter(([name, value]) => JSON.stringify(earlier[name]) !== JSON.stringify(value))
    .map(([name, value]) => `${name} was ${shown(earlier[name])}, is ${shown(value)}`);
}

function shown(value: unknown): string {
  if (value === undefined) return "open";
  return visible(typeof value === "string" ? value : JSON.stringify(value));
}
