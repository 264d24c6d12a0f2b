/** The one way that benches print: rates, and the ratio to the peer measured in the same run. */
import { asRatio, median, perSecond, printTable, rangeText } from "./figures.ts";
import { orderIn } from "./timed-rounds.ts";

/** Both rates of one round, in operations a second. */
export type RatePair = readonly [own: number, peerRate: number];

export interface RatioRow {
  readonly what: string;
  readonly rounds: readonly RatePair[];
  readonly peer: string;
  /** The ratio to reach, where there is one. */
  readonly goal?: number | undefined;
}

/** Both take turns, after one run each to warm up. */
export async function pairedRounds(
  rounds: number,
  own: () => Promise<number>,
  peer: () => Promise<number>,
): Promise<RatePair[]> {
  const pairs: RatePair[] = [];
  for (let round = 0; round <= rounds; round++) {
    const rates = new Map<unknown, number>();
    for (const measure of orderIn(round, [own, peer])) rates.set(measure, await measure());
    pairs.push([rates.get(own)!, rates.get(peer)!]);
  }
  return pairs.slice(1);
}

export function medianRow(
  what: string,
  rounds: readonly RatePair[],
  peer: string,
  goal?: number,
): RatioRow {
  return { what, rounds, peer, goal };
}

/** Each rate is its own median, and the ratio is the median of the rounds' ratios. */
export function ratioCells({ what, rounds, peer, goal }: RatioRow): Record<string, string> {
  const ownRates = rounds.map(([own]) => own);
  const peerRates = rounds.map(([, peerRate]) => peerRate);
  const ratios = rounds.map(([own, peerRate]) => own / peerRate);
  return {
    what,
    hutch: rangeText(ownRates, perSecond),
    peer,
    "peer's rate": rangeText(peerRates, perSecond),
    ratio: rangeText(ratios, asRatio),
    goal: goal === undefined ? "" : `${goal}x`,
    reached: goal === undefined ? "" : median(ratios) >= goal ? "yes" : "MISSED",
  };
}

export function printRatios(subject: string, rows: readonly RatioRow[]): void {
  printTable(subject, rows.map(ratioCells));
}
