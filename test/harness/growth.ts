/**
 * Whether a series is level: the median of its last third exceeds that of its first third by no more than an allowance.
 * Medians ignore the peak of a flush, and a sawtooth whose period is shorter than a third.
 */

/** The larger of the two applies. */
export interface Allowance {
  readonly amount: number;
  /** Of the first median. */
  readonly share: number;
}

export interface Trend {
  readonly first: number;
  readonly last: number;
  readonly isGrowing: boolean;
}

export const ALLOWANCES = {
  /** In MiB: one memtable. */
  memory: { amount: 64, share: 0.1 },
  /** A compaction opens its inputs and outputs, and a client may add connections. */
  descriptors: { amount: 32, share: 0.1 },
  /** In MiB: a full level 0 with a log, or the old versions that the upper levels of a larger store hold. */
  disk: { amount: 320, share: 0.25 },
  /** In tables: level 0 is merged when it has four. */
  backlog: { amount: 4, share: 0 },
} as const satisfies Record<string, Allowance>;

/** Returns `undefined` for a series that is too short to have thirds. */
export function trendOf(
  series: readonly number[],
  { amount, share }: Allowance,
): Trend | undefined {
  const third = Math.floor(series.length / 3);
  if (third === 0) return undefined;
  const [first, last] = [median(series.slice(0, third)), median(series.slice(-third))];
  return { first, last, isGrowing: last - first > Math.max(amount, share * first) };
}

function median(figures: readonly number[]): number {
  return figures.toSorted((a, b) => a - b)[(figures.length - 1) >> 1]!;
}
