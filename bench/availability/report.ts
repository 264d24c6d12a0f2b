/** The tables of the availability bench: one for each fault, and the totals. */
import { printTable } from "../support/figures.ts";
import type { Outcome, Phase } from "./application.ts";

const LOST_KEYS_SHOWN = 10;

/** One fault as the operator saw it. */
export interface Course {
  node: string;
  /** From the end of a fault, or from the start of a planned change; `undefined` if the cluster did not recover. */
  recoveryMs: number | undefined;
}

export interface Result extends Outcome {
  readonly store: string;
  readonly courses: ReadonlyMap<string, Course>;
}

export function printReport(results: readonly Result[], skips: readonly string[]): void {
  for (const name of Object.keys(results[0]!.phases)) {
    printTable(
      name,
      results.map((result) => phaseRow(result, name)),
    );
    for (const { store, phases } of results) printFirstErrors(store, phases[name]!);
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
      "other calls of hutch, in all faults",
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
    "longest, ms": Math.round(Math.max(...phases.map(({ longestMs }) => longestMs))),
  };
}
