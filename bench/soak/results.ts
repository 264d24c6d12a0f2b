/** The results of the soak bench as they are saved, and the verdicts that follow from them. */
import { ALLOWANCES, type Trend, trendOf } from "../../test/harness/growth.ts";
import { type Plan, type Rate, isSearch } from "./plan.ts";

export const P99_MS_MAX = 10;
/** These problems are wrong answers, which no overload excuses. */
const WRONG_ANSWER = /^(wrong|404|not found)/;

/** This checkout, the version of `--base`, or another store. */
export type Role = "own" | "other" | "peer";

/** In milliseconds. */
export interface Latencies {
  readonly p50: number;
  readonly p99: number;
  readonly p999: number;
  readonly longest: number;
}

export interface Service {
  /** Successful requests a second. */
  readonly served: number;
  readonly reads: Latencies;
  readonly writes: Latencies;
}

export interface Holdings {
  readonly descriptors: number;
  /** Includes deleted files that are still open. */
  readonly diskMib: number;
  /** Tables in level 0. */
  readonly backlog: number | undefined;
}

export interface Row extends Service, Holdings {
  readonly endSecond: number;
  readonly isWarmup: boolean;
  readonly failedCount: number;
  /** A sample for each second. */
  readonly memoryMib: readonly number[];
  /** Of all servers together. */
  readonly serverCores: number;
  readonly generatorCores: number;
}

export interface ReadBack {
  readonly acknowledgedCount: number;
  readonly keyCount: number;
  /** One sentence for each kind of loss; empty if nothing was lost. */
  readonly losses: readonly string[];
}

export interface Collections {
  readonly pauseCount: number;
  readonly totalMs: number;
  readonly longestMs: number;
  /** 0 if no full collection ran. */
  readonly longestFullMs: number;
}

/** The latencies are pooled over all requests after the warm-up. */
export interface Run extends Service {
  readonly name: string;
  readonly role: Role;
  readonly rate: Rate;
  readonly rows: readonly Row[];
  /** The failed requests by cause, with those of the warm-up. */
  readonly problems: Readonly<Record<string, number>>;
  readonly diskReadMib: number;
  readonly collections: Collections | undefined;
  readonly readBack: ReadBack | undefined;
}

export interface Results {
  readonly plan: Plan;
  readonly runs: readonly Run[];
}

export const measuredRows = ({ rows }: Run): Row[] => rows.filter(({ isWarmup }) => !isWarmup);

/** The trends after the warm-up, without those whose series is too short. */
export function trendsOf(run: Run): [name: string, trend: Trend][] {
  const rows = measuredRows(run);
  const trends = {
    memory: trendOf(
      rows.flatMap(({ memoryMib }) => memoryMib),
      ALLOWANCES.memory,
    ),
    descriptors: trendOf(
      rows.map(({ descriptors }) => descriptors),
      ALLOWANCES.descriptors,
    ),
    disk: trendOf(
      rows.map(({ diskMib }) => diskMib),
      ALLOWANCES.disk,
    ),
    backlog: trendOf(
      rows.flatMap(({ backlog }) => backlog ?? []),
      ALLOWANCES.backlog,
    ),
  };
  return Object.entries(trends).flatMap(([name, trend]) =>
    trend === undefined ? [] : [[name, trend]],
  );
}

/** Whether both p99 stayed below `P99_MS_MAX`, without a failed request. */
export function holdsP99({ reads, writes, problems }: Run): boolean {
  return Math.max(reads.p99, writes.p99) < P99_MS_MAX && Object.keys(problems).length === 0;
}

/**
 * The reasons for which the bench fails. Wrong answers and lost writes count for every contestant. Failed requests and
 * growth count only for this checkout, and not in a search.
 */
export function faultsOf({ plan, runs }: Results): string[] {
  return runs.flatMap((run) => {
    const isJudged = run.role === "own" && !isSearch(plan);
    const problems = Object.entries(run.problems).filter(
      ([name]) => isJudged || WRONG_ANSWER.test(name),
    );
    const growing = trendsOf(run).filter(([, { isGrowing }]) => isJudged && isGrowing);
    return [
      ...problems.map(([name, count]) => `${count} x ${name}`),
      ...(run.readBack?.losses ?? []),
      ...growing.map(([name, { first, last }]) => `${name} grew from ${first} to ${last}`),
    ].map((fault) => `${run.name}: ${fault}`);
  });
}
