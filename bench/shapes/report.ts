/** A line for each round, and a table of all of them. */
import {
  asRatio,
  inMs,
  median,
  perSecond,
  printTable,
  quantile,
  rangeText,
} from "../support/figures.ts";
import type { Problems } from "./bystander.ts";
import type { Round } from "./round.ts";

const rateText = (rate: number): string => (rate < 100 ? rate.toFixed(1) : perSecond(rate));

function problemText(all: readonly Problems[]): string {
  const byName = Map.groupBy(all.flatMap(Object.entries), ([name]) => name);
  return [...byName]
    .map(([name, counts]) => `${counts.reduce((sum, [, count]) => sum + count, 0)} ${name}`)
    .join(", ");
}

/** Of the calls of all these rounds together. */
function bystanderText(rounds: readonly Round[]): string {
  const calls = rounds.flatMap(({ bystander }) => bystander ?? []);
  if (calls.length === 0) return "";
  const [reads, writes] = (["readMs", "writeMs"] as const).map((kind) => {
    const times = calls.flatMap((each) => each[kind]);
    return `${inMs(median(times))}/${inMs(quantile(times, 0.99))}`;
  });
  const failed = problemText(calls.map(({ problems }) => problems));
  return `read ${reads}, write ${writes}${failed && `, FAILED: ${failed}`}`;
}

export function printRound(round: Round): void {
  const parts = [
    `  ${round.contestant.padEnd(8)}${String(round.callerCount).padStart(5)} callers`,
    `${rateText(round.rate).padStart(7)}/s`,
    `${inMs(round.cpuMs).padStart(6)} CPU ms`,
    `${(round.writtenBytes / 1000).toFixed(1).padStart(6)} KB written`,
    `+${Math.round(round.growthMiB)} to ${Math.round(round.peakMiB)} MiB`,
    problemText([round.problems]),
    round.bystander && `bystander p50/p99 ms: ${bystanderText([round])}`,
  ];
  console.log(parts.filter(Boolean).join("  "));
}

export function printSummary(all: readonly Round[]): void {
  const trials = Map.groupBy(all, ({ row, callerCount }) => `${row} ${callerCount}`);
  const lines = [...trials.values()].flatMap((trial) => {
    const sides = [...Map.groupBy(trial, ({ contestant }) => contestant).values()];
    return sides.map((rounds) => cellsOf(rounds, sides[0]!));
  });
  printTable("Medians; a ratio is the first contestant's rate to that of the line", lines);
}

function cellsOf(rounds: readonly Round[], first: readonly Round[]): object {
  const { row, callerCount, contestant } = rounds[0]!;
  const ratios = rounds.map(({ rate }, index) => first[index]!.rate / rate);
  return {
    row,
    callers: callerCount,
    on: contestant,
    "a second": rateText(median(rounds.map(({ rate }) => rate))),
    ratio: rounds === first ? "" : rangeText(ratios, asRatio),
    "CPU ms": inMs(median(rounds.map(({ cpuMs }) => cpuMs))),
    "most MiB more": Math.round(Math.max(...rounds.map(({ growthMiB }) => growthMiB))),
    errors: problemText(rounds.map(({ problems }) => problems)),
    "bystander p50/p99 ms": bystanderText(rounds),
  };
}
