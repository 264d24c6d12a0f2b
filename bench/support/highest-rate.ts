/** The search for the highest open-loop rate at which the p99 of reads and of writes stays below 10 ms. */
import type { Tally } from "../../src/load/tally.ts";
import { inMs, perSecond } from "./figures.ts";
import { watchStolenTime } from "./stolen-time.ts";

export const P99_MS_MAX = 10;
/** Of the reference workload. */
export const SHARES = { read: 5 / 6, write: 1 / 6 } as const;
export const RATE_MIN = 100;

export interface Search {
  readonly rateMin: number;
  /** Each attempt halves the range on a logarithmic scale. */
  readonly attemptCount: number;
}

/** For a closed loop of 6,000 a second, the last step is 14 %. */
const WIDE_SEARCH: Search = { rateMin: RATE_MIN, attemptCount: 5 };

/** Runs the reference workload at a rate. It may end as soon as `isDecided` returns true. */
export type Attempt = (rate: number, isDecided: (tally: Tally) => boolean) => Promise<Tally>;

/** Returns the tally of the fastest attempt that has held for `seconds`, if there is one. */
export async function highestRate(
  name: string,
  closedLoopRate: number,
  seconds: number,
  attempt: Attempt,
  { rateMin, attemptCount }: Search = WIDE_SEARCH,
): Promise<Tally | undefined> {
  let held: Tally | undefined;
  let [low, high] = [rateMin, Math.max(rateMin, closedLoopRate)];
  for (let count = 0; count < attemptCount; count++) {
    const rate = Math.round(Math.sqrt(low * high));
    const stolenPercent = watchStolenTime();
    const tally = await attempt(rate, (sofar) => hasMissed(sofar, rate * seconds));
    const [readMs, writeMs] = [tally.latencies.read, tally.latencies.write].map((latencies) =>
      latencies.quantileMs(0.99),
    );
    console.log(
      `${name} at ${perSecond(rate)}/s for ${Math.round((tally.endedMs - tally.startedMs) / 1000)} s: ` +
        `p99 ${inMs(readMs!)} ms for reads, ${inMs(writeMs!)} ms for writes, ` +
        `${stolenPercent()} % steal time${tally.problemText()}`,
    );
    if (Math.max(readMs!, writeMs!) >= P99_MS_MAX || hasMissed(tally, rate * seconds)) high = rate;
    else [low, held] = [rate, tally];
  }
  return held;
}

/** True once an operation has failed, or more are slow than the p99 of the whole attempt allows. */
export function hasMissed(tally: Tally, plannedCount: number): boolean {
  const isOver = (kind: keyof typeof SHARES): boolean => {
    const slow = [...tally.latencies[kind].counts()].filter(([ms]) => ms >= P99_MS_MAX);
    return slow.reduce((sum, [, count]) => sum + count, 0) > 0.01 * SHARES[kind] * plannedCount;
  };
  return tally.failed > 0 || isOver("read") || isOver("write");
}
