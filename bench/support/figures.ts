/** How figures of load are printed and compared. */
import type { LatencyHistogram } from "../../src/load/latency-histogram.ts";

export const inMs = (ms: number): string => ms.toFixed(ms < 10 ? 2 : 1);

export const perSecond = (rate: number): string => Math.round(rate).toLocaleString("en");

export const asRatio = (ratio: number): string => `${ratio.toFixed(2)}x`;

/** `p50 / p99 / p99.9` in milliseconds. */
export function latencyText(histogram: LatencyHistogram): string {
  if (histogram.count === 0) return "";
  return [0.5, 0.99, 0.999].map((q) => inMs(histogram.quantileMs(q))).join(" / ");
}

/** The element whose figure is the median one: its other figures belong to the same run. */
export function medianBy<T>(items: readonly T[], figureOf: (item: T) => number): T {
  const ordered = [...items].sort((a, b) => figureOf(a) - figureOf(b));
  return ordered[(ordered.length - 1) >> 1]!;
}

export function printTable(title: string, rows: readonly object[]): void {
  console.log(`\n${title}`);
  console.log(Bun.inspect.table([...rows], { colors: false }));
}

export const median = (figures: readonly number[]): number => medianBy(figures, (figure) => figure);

/** `median (lowest to highest)`. */
export function rangeText(figures: readonly number[], text: (figure: number) => string): string {
  return `${text(median(figures))} (${text(Math.min(...figures))} to ${text(Math.max(...figures))})`;
}

/** The figure that the given share of the figures does not exceed. */
export function quantile(figures: readonly number[], share: number): number {
  if (figures.length === 0) throw new Error("Cannot take a quantile: nothing was measured");
  return Float64Array.from(figures).sort()[Math.max(0, Math.ceil(figures.length * share) - 1)]!;
}

/** A quantile of each round's latencies in milliseconds, as `median (lowest to highest)`. */
export function quantileRangeText(rounds: readonly LatencyHistogram[], share: number): string {
  const figures = rounds.filter(({ count }) => count > 0).map((round) => round.quantileMs(share));
  return figures.length === 0 ? "" : rangeText(figures, inMs);
}

/** Table cells for p50, p99 and p99.9 of the rounds. */
export function latencyCells(rounds: readonly LatencyHistogram[]): Record<string, string> {
  return {
    "p50 ms": quantileRangeText(rounds, 0.5),
    "p99 ms": quantileRangeText(rounds, 0.99),
    "p99.9 ms": quantileRangeText(rounds, 0.999),
  };
}
