/**
 * Beside one sick node or zone, the clients of the other nodes are served without errors and at their usual speed.
 * Whichever node a client asks, and at any time, no count is given twice.
 */
import type { Violation } from "./history.ts";

export interface TimedCall {
  readonly kind: string;
  readonly key: string;
  readonly node: string;
  readonly startMs: number;
  readonly endMs: number;
  /** "" for a success. */
  readonly failure: string;
  /** The result of an increment. */
  readonly count?: number;
}

/** A p99 may rise by this factor. */
const SLOWER_MAX = 2;
/** The p99 of a read is so short that one read repair doubles it, so it counts as that of a write. */
const USUAL_MS_MIN = 8;

export function checkNoFailures(calls: readonly TimedCall[]): Violation[] {
  return calls
    .filter(({ failure }) => failure !== "")
    .map((call) => ({
      invariant: "usual service",
      message: `${told(call)}: ${call.failure}`,
      key: call.key,
    }));
}

export function checkUsualSpeed(
  healthy: readonly TimedCall[],
  beside: readonly TimedCall[],
): Violation[] {
  return [...Map.groupBy(healthy, ({ kind }) => kind)].flatMap(([kind, usual]) => {
    const usualMs = p99Of(usual);
    const besideMs = p99Of(beside.filter((call) => call.kind === kind));
    if (besideMs <= SLOWER_MAX * Math.max(usualMs, USUAL_MS_MIN)) return [];
    const message = `the p99 of ${kind} is ${besideMs.toFixed(1)} ms, and was ${usualMs.toFixed(1)}`;
    return [{ invariant: "usual service", message, key: "" }];
  });
}

/** Of two increments of a key, the results differ, and that of the later one is higher. */
export function checkCounts(calls: readonly TimedCall[]): Violation[] {
  const counted = calls.filter(({ count }) => count !== undefined);
  return [...Map.groupBy(counted, ({ key }) => key)].flatMap(([key, own]) => {
    own.sort((a, b) => a.count! - b.count!); // all of them have one
    let latest = own[0]!;
    return own.slice(1).flatMap((call, at) => {
      const lower = own[at]!;
      if (lower.startMs > latest.startMs) latest = lower;
      const rival = lower.count === call.count ? lower : latest;
      if (rival.count !== call.count && rival.startMs <= call.endMs) return [];
      const message = `${told(call)} got ${call.count}, and ${told(rival)} got ${rival.count}`;
      return [{ invariant: "unique counts", message, key }];
    });
  });
}

/** Infinity without a call. */
export function p99Of(calls: readonly TimedCall[]): number {
  const sorted = calls.map(({ startMs, endMs }) => endMs - startMs).sort((a, b) => a - b);
  return sorted[Math.ceil(sorted.length * 0.99) - 1] ?? Infinity;
}

function told({ kind, node, startMs }: TimedCall): string {
  return `${kind} at ${node} from ${startMs.toFixed(1)}`;
}
