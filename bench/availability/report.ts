/** The tables of the availability bench: one for each fault, and the totals. */
import { asRatio, inMs, printTable, quantile } from "../support/figures.ts";
import type { Outcome, Phase } from "./application.ts";

const LOST_KEYS_SHOWN = 10;
export const ALONE = "no fault, alone";
export const BESIDE = "no fault, beside the second tenant";

/** One fault as the operator saw it. */
export interface Course {
  node: string;
  /** From the end of a fault, or from the start of a planned change; `undefined` if the cluster did not recover. */
  recoveryMs: number | undefined;
}

export interface Result extends Outcome {
  readonly store: string;
  readonly courses: ReadonlyMap<string, Course>;
  /** The responses that the second tenant has got. */
  readonly secondCounts: Readonly<Record<string, number>> | undefined;
}

export function printReport(results: readonly Result[], skips: readonly string[]): void {
  for (const name of new Set(results.flatMap(({ phases }) => Object.keys(phases)))) {
    const measured = results.filter(({ phases }) => name in phases);
    printTable(
      name,
      measured.map((result) => phaseRow(result, name)),
    );
    for (const { store, phases } of measured) printFirstErrors(store, phases[name]!);
  }
  printTable(
    "all faults (goals: of at least 200,000 calls, 99.99 % succeed, and 99.9 % within a second)",
    results.map(totalRow),
  );
  const others = results.flatMap(({ store, others }) =>
    Object.entries(others).map(([call, phase]) => ({ store, call, phase })),
  );
  if (others.length > 0)
    printTable(
      "other calls of hutch, after the warm-up",
      others.map(({ store, call, phase }) => ({
        store,
        call,
        ...countsOf([phase]),
        errors: errorsOf(phase),
      })),
    );
  for (const { store, phase } of others) printFirstErrors(store, phase);
  for (const skip of skips) console.log(skip);
  printTable(
    "writes (goal: none is lost, and no increment counts twice)",
    results.map(({ store, acknowledgedCount, lostKeys, unreadableCount, counters }) => ({
      store,
      acknowledged: acknowledgedCount,
      lost: lostKeys.length,
      unreadable: unreadableCount,
      counters: counters?.counterCount ?? "",
      "counted twice": counters?.countedTwiceCount ?? "",
    })),
  );
  for (const { store, lostKeys } of results)
    for (const key of lostKeys.slice(0, LOST_KEYS_SHOWN)) console.log(`${store} LOST ${key}`);
  results.forEach(printSidecar);
}

function printSidecar({ store, phases, watched, secondCounts = {} }: Result): void {
  if (watched === undefined) return;
  const { connectionCount: connections, changeCount: changes, missedKeys } = watched;
  printTable("watcher (goal: it misses no change)", [
    { store, connections, changes, missed: missedKeys.length },
  ]);
  for (const key of missedKeys.slice(0, LOST_KEYS_SHOWN)) console.log(`${store} MISSED ${key}`);
  const msOf = (name: string, share: number): number => quantile(phases[name]!.latenciesMs, share);
  printTable(
    "first tenant without a fault (goal: its p99 at most doubles beside the second)",
    [0.5, 0.99].map((share) => ({
      latency: `p${100 * share}`,
      "alone, ms": inMs(msOf(ALONE, share)),
      "beside, ms": inMs(msOf(BESIDE, share)),
      ratio: asRatio(msOf(BESIDE, share) / msOf(ALONE, share)),
    })),
  );
  printTable("second tenant, which reads an absent key above its rate", [secondCounts]);
}

function printFirstErrors(store: string, { errors }: Phase): void {
  for (const [code, { first }] of Object.entries(errors))
    console.log(`${store}, first ${code}: ${first}`);
}

function phaseRow({ store, phases, courses }: Result, name: string): object {
  const [phase, course] = [phases[name]!, courses.get(name)];
  return {
    store,
    ...countsOf([phase]),
    ...(course && {
      node: course.node,
      "healthy after, s":
        course.recoveryMs === undefined ? "FAILED" : (course.recoveryMs / 1000).toFixed(1),
    }),
    errors: errorsOf(phase),
  };
}

function errorsOf({ errors }: Phase): string {
  return Object.entries(errors)
    .map(([code, { count }]) => `${count} x ${code}`)
    .join(", ");
}

function totalRow({ store, phases, courses }: Result): object {
  const counts = countsOf([...courses.keys()].map((name) => phases[name]!));
  const { calls, failed, "over 1 s": slow } = counts;
  // Rounding up could reach a goal that was missed.
  const percent = (count: number): string =>
    `${(Math.floor((1e6 * count) / calls) / 1e4).toFixed(4)} %`;
  return {
    store,
    ...counts,
    succeeded: percent(calls - failed),
    "within 1 s": percent(calls - failed - slow),
  };
}

function countsOf(
  phases: readonly Phase[],
): Record<"calls" | "failed" | "over 1 s" | "longest, ms", number> {
  const sum = (field: "calls" | "failed" | "slow"): number =>
    phases.reduce((total, phase) => total + phase[field], 0);
  return {
    calls: sum("calls"),
    failed: sum("failed"),
    "over 1 s": sum("slow"),
    "longest, ms": Math.round(
      phases.flatMap(({ latenciesMs }) => latenciesMs).reduce((a, b) => Math.max(a, b), 0),
    ),
  };
}
