/** A timed figure is the median of five rounds of at least five seconds. These are the parts that make such rounds. */

/** For `parseArgs`. */
export const ROUND_OPTIONS = {
  rounds: { type: "string", default: "5" },
  seconds: { type: "string", default: "5" },
} as const;

/** Every other round reverses the order, so that a drift of the machine favours no contestant. */
export function orderIn<T>(round: number, contestants: readonly T[]): readonly T[] {
  return round % 2 === 0 ? contestants : contestants.toReversed();
}

/** Repeats `work` until `seconds` are over, at least once. Returns the sum of its amounts, per second. */
export async function repeatFor(
  seconds: number,
  work: () => number | Promise<number>,
): Promise<number> {
  const startMs = performance.now();
  let amount = 0;
  do amount += await work();
  while (performance.now() - startMs < seconds * 1000);
  return amount / ((performance.now() - startMs) / 1000);
}

/** Milliseconds. */
export async function durationOf(work: () => Promise<unknown>): Promise<number> {
  const startMs = performance.now();
  await work();
  return performance.now() - startMs;
}
