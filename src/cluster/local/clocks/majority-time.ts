/** What the clocks of a majority say about one node's clocks. The readings include that node's own. */
import { HLC_STEPS_PER_MS, hlcOfWallMs } from "../../../causality/hlc.ts";
import type { ClockReading } from "./clock-messages.ts";

/** A restart moves a hybrid clock forward by half a second, and a reading may be off by as much. */
const LEAD_MARGIN_MS = 2000;
/** Hybrid clocks that were ahead together differ by the time between their last writes. */
const TOGETHER_MS_MAX = 86_400_000;

/** The smallest majority of `count` nodes. */
const majorityOf = (count: number): number => Math.floor(count / 2) + 1;

/**
 * The reading that stands for the majority: the median of the closest majority whose wall clocks lie within
 * `driftMaxMs` of each other. Of two medians, it is the one nearer to `own`. Returns `undefined` if there is no such
 * majority among `memberCount` nodes.
 *
 * Exactly half of the nodes suffice if they are at least two, and no further node is heard. While wrong clocks are a
 * minority, one of those clocks is right.
 */
export function majorityReading(
  own: ClockReading,
  others: readonly ClockReading[],
  memberCount: number,
  driftMaxMs: number,
): ClockReading | undefined {
  const isHalf = others.length > 1 && 2 * others.length === memberCount;
  return (
    agreedReading(own, [own, ...others], majorityOf(memberCount), driftMaxMs) ??
    (isHalf ? agreedReading(own, others, others.length, driftMaxMs) : undefined)
  );
}

/** True if half of the nodes, and at least two, agree with `own`. No other time can then have a majority. */
export function isBackedByHalf(
  own: ClockReading,
  others: readonly ClockReading[],
  memberCount: number,
  driftMaxMs: number,
): boolean {
  const agreeing = others.filter(({ baseMs }) => Math.abs(baseMs - own.baseMs) <= driftMaxMs);
  return agreeing.length > 0 && 2 * (agreeing.length + 1) >= memberCount;
}

function agreedReading(
  own: ClockReading,
  readings: readonly ClockReading[],
  needed: number,
  driftMaxMs: number,
): ClockReading | undefined {
  const sorted = readings.toSorted((a, b) => a.baseMs - b.baseMs);
  const spanAt = (start: number): number =>
    sorted[start + needed - 1]!.baseMs - sorted[start]!.baseMs;
  if (sorted.length < needed) return undefined;
  let best = 0;
  for (let start = 1; start + needed <= sorted.length; start++)
    if (spanAt(start) < spanAt(best)) best = start;
  if (spanAt(best) > driftMaxMs) return undefined;
  const lower = sorted[best + Math.floor((needed - 1) / 2)]!;
  const upper = sorted[best + Math.floor(needed / 2)]!;
  return Math.abs(lower.baseMs - own.baseMs) <= Math.abs(upper.baseMs - own.baseMs) ? lower : upper;
}

export interface HybridVerdict {
  /** The hybrid time that the cluster has reached ahead of its wall clocks; 0 if it is not ahead. */
  readonly floorHlc: number;
  /** A hybrid clock above this is ahead by itself. */
  readonly limitHlc: number;
}

/**
 * Decides whether hybrid clocks in the future are the mistake of a minority, or the history of the whole cluster.
 * Returns `undefined` if that depends on members that were not heard.
 */
export function hybridVerdict(
  hlcs: readonly number[],
  memberCount: number,
  majorityMs: number,
  driftMaxMs: number,
): HybridVerdict | undefined {
  // A right clock may be ahead by drift-max, and adopt a timestamp that is ahead of it by as much.
  const limitHlc = hlcOfWallMs(majorityMs + 2 * driftMaxMs + LEAD_MARGIN_MS);
  const ahead = hlcs.filter((hlc) => hlc > limitHlc).sort((a, b) => a - b);
  const needed = majorityOf(memberCount);
  if (hlcs.length - ahead.length >= needed) return { floorHlc: 0, limitHlc };
  const blocking = ahead.at(needed - memberCount - 1);
  if (blocking === undefined) return undefined;
  const togetherHlc = blocking + TOGETHER_MS_MAX * HLC_STEPS_PER_MS;
  return { floorHlc: ahead.findLast((hlc) => hlc <= togetherHlc)!, limitHlc: togetherHlc };
}
